// What a row of the suite `breadth` consists of, and how it is measured.
import { median } from '../figures.ts'
import { cpuMicrosOf, cpuSecondsOf } from '../network/usage.ts'
import type { InterfaceName, Subject, Verbs } from './interfaces.ts'

/** A row at one size, through one interface. */
export interface Trial extends Required<Omit<Subject, 'halley' | 'pids'>> {
  readonly size: number
  /** No other trial has this name. It is valid as a key, a prefix, and the name of a class. */
  readonly name: string
  /** Its end follows the measurement, so it also takes the checks that should not be timed. */
  readonly stack: AsyncDisposableStack
  /** The processes that count. A row adds those that it starts. */
  readonly pids: number[]
  readonly halley: NonNullable<Subject['halley']>
}

/** What is timed. It checks its result, and leaves the size as it is. @param turn counts from 1 */
export type Act = (turn: number) => Promise<unknown>

export interface Row<Verb extends keyof Verbs = keyof Verbs> {
  /** N stands for the size. */
  readonly what: string
  readonly size: number
  /** Whether the work that the user asks for grows with the size. */
  readonly work: 'constant' | 'linear'
  /** The row runs through each interface that has this verb. */
  readonly verb: Verb
  /**
   * A command may take minutes, and the test network's time passes only while a request is awaited.
   */
  readonly skips?: readonly InterfaceName[]
  /** The act runs only once, on a new system. */
  readonly isCold?: true
  /** If etcd lacks the verb: the row whose figures for etcd, scaled to N, are the baseline. */
  readonly beside?: string
  /** The act is N requests, so its baseline is N sets. */
  readonly countsRequests?: true
  prepare(verb: Verbs[Verb], trial: Trial): Promise<Act>
}

/** Infers the type of the verb. */
export const row = <Verb extends keyof Verbs>(definition: Row<Verb>) => definition as unknown as Row

/** In milliseconds of CPU. */
export interface Pace {
  readonly warmUpMs: number
  readonly roundMs: number
  readonly rounds: number
}

/** CPU time so far: of this process, of the commands that it has run, and of these processes. */
function cpuMsOf(pids: readonly number[]): number {
  const { user, system } = process.cpuUsage()
  return (user + system + cpuMicrosOf(pids)) / 1_000 + 1_000 * cpuSecondsOf(process.pid, 'children')
}

/**
 * The milliseconds of CPU for one act, at each size. The sizes take turns, so that noise hits them
 * alike.
 */
export async function measure(sizes: readonly { act: Act; pids: readonly number[] }[], pace: Pace) {
  const sides = sizes.map((side) => ({ ...side, turns: 0, samples: [] as number[] }))
  // Counting CPU time gives a busy machine as many acts as an idle one, and so the same warm-up.
  const repeat = async (side: (typeof sides)[number], ms: number): Promise<number> => {
    const { turns, pids } = side
    const before = cpuMsOf(pids)
    let usedMs = 0
    do {
      const end = performance.now() + ms - usedMs
      do await side.act(++side.turns)
      while (performance.now() < end)
      usedMs = cpuMsOf(pids) - before
    } while (usedMs < ms)
    return usedMs / (side.turns - turns)
  }
  if (pace.warmUpMs > 0) for (const side of sides) await repeat(side, pace.warmUpMs)
  for (let round = 0; round < pace.rounds; round++)
    for (const side of sides) side.samples.push(await repeat(side, pace.roundMs))
  return sides.map(({ samples }) => median(samples))
}
