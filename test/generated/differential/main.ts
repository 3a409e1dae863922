// `npm run differential`: compares generated classes in Halley and in plain Node.js, and generated
// workflows with a reference.
//
//   npm run differential -- --seeds 1000     seeds 0 to 999; prints the head of each failure
//   npm run differential -- --seed 7         one seed; prints its classes and calls if it fails
//   npm run differential -- --workflows      the same for workflows
import { parseArgs } from 'node:util'
import { compare } from './run.ts'
import { compareRuns } from './workflows/run.ts'

const { values } = parseArgs({
  options: { seed: { type: 'string' }, seeds: { type: 'string' }, workflows: { type: 'boolean' } }
})
const [first, count] = [Number(values.seed ?? 0), Number(values.seeds ?? (values.seed ? 1 : 100))]
if (![first, count].every(Number.isSafeInteger))
  throw new RangeError('--seed and --seeds take whole numbers')

let failures = 0
for (let seed = first; seed < first + count; seed++)
  await (values.workflows ? compareRuns : compare)(seed).catch((error: Error) => {
    failures++
    const text = error.name === 'AssertionError' ? error.message : `seed ${seed}\n${error.stack}`
    process.stdout.write(`${count === 1 ? text : text.split('\nafter:')[0]}\n\n`)
  })
process.stdout.write(`${count - failures} of ${count} seeds agree\n`)
if (failures > 0) process.exitCode = 1
