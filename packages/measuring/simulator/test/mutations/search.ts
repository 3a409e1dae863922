// Finds a run of the simulator that catches each planted fault. The faulty source is loaded in a
// thread (worker.ts), so that no other test meets it.
import { on } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Violation } from '../../src/check/story.ts'
import { MUTATIONS, type Mutation, type Run } from './table.ts'

/** The simulator has to catch every fault within this many seeds. */
export const SEEDS = 1_000

export interface Task {
  /** The positions of the faults in the table. */
  readonly indexes: readonly number[]
  /** How many seeds are tried for the faults that no recorded run or kept plan catches. */
  readonly seeds: number
}

/** The seed or the plan that has caught a fault by itself, and its first violation. */
export interface Verdict {
  readonly index: number
  readonly by: Run
  readonly violation: Violation
}

/**
 * Returns the faults that survive. `say` is told what has caught each of the others, and what to
 * record if the table names another run.
 */
export async function survivorsOf(
  faults: readonly Mutation[],
  say: (line: string) => void,
  seeds = SEEDS
): Promise<Mutation[]> {
  const survivors = new Set(faults)
  const workerData: Task = { indexes: faults.map((fault) => MUTATIONS.indexOf(fault)), seeds }
  const worker = new Worker(new URL('./worker.ts', import.meta.url), { workerData })
  for await (const [verdict] of on(worker, 'message', { close: ['exit'] })) {
    const { index, by, violation } = verdict as Verdict
    const fault = MUTATIONS[index]!
    survivors.delete(fault)
    const advice = by === fault.caughtBy ? '' : `; record \`caughtBy: ${by}\` in table.ts`
    say(
      `${fault.what}: caught by ${typeof by === 'number' ? `seed ${by}` : by} ("${violation.check}")${advice}`
    )
  }
  return [...survivors]
}
