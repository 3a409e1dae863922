// Parses and validates the arguments of the simulator's command line.
import { parseArgs } from 'node:util'
import { DISHONEST_SEED, ODD_SEED, ORDERED_SEED } from '../plan/plan.ts'

export const USAGE =
  'use --seed N [--trace], --plan FILE [--trace], --shrink N, --seeds A..B [--digest], --minutes M or --measure NAME; --fair runs without faults; --ordered draws worlds with ordered objects, --dishonest with owned keys and nodes that lie, --odd with odd participants; --workers N sets the number of threads'

/**
 * The flags that choose a kind of simulation (a "family"), each with the letter that its seeds
 * begin with.
 */
export const FAMILIES = [
  { flag: 'ordered', prefix: ORDERED_SEED },
  { flag: 'dishonest', prefix: DISHONEST_SEED },
  { flag: 'odd', prefix: ODD_SEED }
] as const

export type Command = ReturnType<typeof readCommand>

/**
 * @param threads the number of threads, unless --workers says otherwise
 * @throws Error with one line that says what is wrong
 */
export function readCommand(args: string[], threads: number) {
  const [first, name, ...rest] = args
  if (first === '--measure') {
    if (name === undefined) throw new Error('--measure takes a name')
    return { what: 'measure' as const, name, rest }
  }
  const { values } = parseArgs({
    args,
    options: {
      seed: { type: 'string' },
      plan: { type: 'string' },
      shrink: { type: 'string' },
      seeds: { type: 'string' },
      minutes: { type: 'string' },
      workers: { type: 'string', default: String(threads) },
      trace: { type: 'boolean', default: false },
      digest: { type: 'boolean', default: false },
      fair: { type: 'boolean', default: false },
      dishonest: { type: 'boolean', default: false },
      odd: { type: 'boolean', default: false },
      ordered: { type: 'boolean', default: false }
    }
  })
  const { seed, plan, shrink, seeds, minutes, trace, digest, fair } = values
  const family = FAMILIES.find(({ flag }) => values[flag])?.prefix ?? ''
  if ([seed, plan, shrink, seeds, minutes].filter((value) => value !== undefined).length !== 1)
    throw new Error('name exactly one thing to run')
  if (trace && seed === undefined && plan === undefined)
    throw new Error('--trace goes with --seed or --plan')
  if (digest && seeds === undefined) throw new Error('--digest goes with --seeds')
  if (seed !== undefined)
    return { what: 'seed' as const, seed: family + whole('--seed', seed), trace, fair }
  if (plan !== undefined) return { what: 'plan' as const, file: plan, trace }
  if (shrink !== undefined)
    return { what: 'shrink' as const, seed: family + whole('--shrink', shrink), fair }
  const workers = Math.max(1, whole('--workers', values.workers))
  if (minutes === undefined)
    return { what: 'seeds' as const, ...range(seeds ?? ''), family, digest, fair, workers }
  if (!/^\d+(\.\d+)?$/.test(minutes)) throw new Error(`--minutes takes a number, not "${minutes}"`)
  return { what: 'hunt' as const, minutes: Number(minutes), family, fair, workers }
}

function range(seeds: string): { from: number; to: number } {
  const [from, to, ...rest] = seeds.split('..')
  if (from === undefined || to === undefined || rest.length > 0)
    throw new Error(`--seeds takes a range such as 1..200, not "${seeds}"`)
  const found = { from: whole('--seeds', from), to: whole('--seeds', to) }
  if (found.from > found.to) throw new Error(`the range ${seeds} is empty`)
  return found
}

function whole(name: string, text: string): number {
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new Error(`${name} takes whole numbers, not "${text}"`)
}
