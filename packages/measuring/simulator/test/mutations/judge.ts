// Runs the simulator with one planted fault at a time. The faulty source is loaded in a thread (worker.ts), so that no other test meets it.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import type { Violation } from '../../src/check/story.ts'
import { MUTATIONS, type Mutation, type Run } from './table.ts'

/** The simulator has to catch every fault within this many seeds. */
export const SEEDS = 1_000

export interface Task {
  /** The index of the fault in the table. */
  readonly index: number
  /** How many seeds are tried if the recorded run does not catch the fault. */
  readonly seeds: number
}

/** The seed or the plan that has caught a fault, and its first violation. */
export interface Verdict {
  readonly by: Run
  readonly violation: Violation
}

export class Judge {
  readonly #worker = new Worker(new URL('./worker.ts', import.meta.url))
  /** Rejects when the thread has thrown, so that later faults fail too, and do not wait for ever. */
  readonly #ended = once(this.#worker, 'exit')

  /** Returns undefined if the fault survives. One call at a time. */
  async judge(mutation: Mutation, seeds = SEEDS): Promise<Verdict | undefined> {
    this.#worker.postMessage({ index: MUTATIONS.indexOf(mutation), seeds } satisfies Task)
    const [verdict] = await Promise.race([once(this.#worker, 'message'), this.#ended.then(() => [])])
    return verdict
  }

  async close(): Promise<void> {
    await this.#worker.terminate()
  }
}

/** Says which check has caught the fault, and what to record if the table names another run or none. */
export function describe({ caughtBy }: Mutation, { by, violation }: Verdict): string {
  const advice = by === caughtBy ? '' : `; record \`caughtBy: ${by}\` in table.ts`
  return `caught by ${typeof by === 'number' ? `seed ${by}` : by} ("${violation.check}")${advice}`
}
