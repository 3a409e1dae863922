// `npm run merges`: compares the test network with a model of docs/build/objects/concurrent.md.
//
//   npm run merges -- --seeds 50                        seeds 1 to 50, with 60 histories each
//   npm run merges -- --seed 7 --history 12             repeats one history
//   npm run merges -- --seed 7 --history 12 --shrink    the fewest of its steps that still fail
import { parseArgs } from 'node:util'
import { check, type Result, shrink, summarize } from './check.ts'
import { drawWorld } from './histories.ts'

const text = { type: 'string' } as const
const { values } = parseArgs({
  options: { seed: text, seeds: text, history: text, shrink: { type: 'boolean' } }
})
const first = Number(values.seed ?? 1)
const count = Number(values.seeds ?? (values.seed ? 1 : 10))
const only = values.history === undefined ? undefined : [Number(values.history)]
if (![first, count, ...(only ?? [])].every(Number.isSafeInteger) || count < 1)
  throw new RangeError('--seed, --seeds and --history take whole numbers, and --seeds at least 1')

const results: Result[] = []
for (let seed = first; seed < first + count; seed++) {
  const world = drawWorld(seed, only)
  for (const result of await check(world)) {
    results.push(result)
    if (result.failure)
      console.log(`${(values.shrink ? await shrink(world, result) : result).failure}\n`)
  }
}

console.log(summarize(results).lines.join('\n'))
const failures = results.filter(({ failure }) => failure).length
console.log(`${results.length - failures} of ${results.length} histories pass`)
if (failures > 0) process.exitCode = 1
