// Runs the mutation check on all cores. For each planted fault, it prints which seed and which check have caught it. The exit code is 1 if
// any fault survives.
//
//   node packages/measuring/simulator/test/mutations/main.ts [SEEDS] [WORD]     at most SEEDS for each fault (1000); only faults that contain WORD
import { availableParallelism } from 'node:os'
import { describe, Judge, SEEDS } from './judge.ts'
import { MUTATIONS } from './table.ts'

const [seeds = SEEDS, word = ''] = process.argv.slice(2)
const waiting = MUTATIONS.filter(({ what, file }) => `${what} ${file}`.includes(word))
const planted = waiting.length
let survived = 0

await Promise.all(Array.from({ length: Math.min(availableParallelism(), planted) }, work))
console.log(`${survived} of ${planted} faults survived ${seeds} seeds`)
process.exitCode = survived === 0 && planted > 0 ? 0 : 1

async function work(): Promise<void> {
  const judge = new Judge()
  for (let mutation = waiting.shift(); mutation !== undefined; mutation = waiting.shift()) {
    const verdict = await judge.judge(mutation, Number(seeds))
    if (verdict === undefined) survived++
    console.log(`${mutation.what}: ${verdict === undefined ? 'SURVIVED' : describe(mutation, verdict)}`)
  }
  await judge.close()
}
