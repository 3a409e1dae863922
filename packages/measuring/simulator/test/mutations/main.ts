// Runs the mutation check. For each planted fault, it prints which run and which check have caught
// it. The exit code is 1 if any survives.
//
//   node packages/measuring/simulator/test/mutations/main.ts [SEEDS] [WORD]
//       Runs at most SEEDS (1000), and only the faults that contain WORD.
import { SEEDS, survivorsOf } from './search.ts'
import { MUTATIONS } from './table.ts'

const [seeds = SEEDS, word = ''] = process.argv.slice(2)
const planted = MUTATIONS.filter(({ what, file }) => `${what} ${file}`.includes(word))
const survivors = await survivorsOf(planted, console.log, Number(seeds))
for (const { what } of survivors) console.log(`${what}: SURVIVED`)
console.log(`${survivors.length} of ${planted.length} faults survived ${seeds} seeds`)
process.exitCode = survivors.length === 0 && planted.length > 0 ? 0 : 1
