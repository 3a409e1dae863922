// Estimates an experiment's progress and remaining time. Runs can differ in size a thousandfold
// when the number of nodes is swept, so each is weighted by the number of requests that it will
// simulate.
import { steadyMs } from '@halley/clock'
import type { Settings } from '../experiment/settings.ts'
import type { Finished, Task } from './runs.ts'
import { sum } from './statistics.ts'

/** No remaining time is estimated before this, because the speed is not yet known well enough. */
const FIRST_MS = 2_000

export class Progress {
  readonly #sizes: ReadonlyMap<Task, number>
  readonly #finished: Map<Task, Finished>
  readonly #onChange: (progress: Progress) => void
  readonly #shares = new Map<Task, number>()
  readonly #began = steadyMs()
  readonly #all: number
  /** The work that earlier commands had done. It does not count for the speed. */
  readonly #before: number

  /** @param finished the runs that have finished; `finish` adds to it */
  constructor(
    tasks: readonly Task[],
    finished: Map<Task, Finished>,
    onChange: (progress: Progress) => void
  ) {
    this.#sizes = new Map(
      tasks.map((task) => [task, tasks.length === 1 ? 1 : sizeOf(task.settings)])
    )
    this.#all = sum(this.#sizes.values())
    this.#finished = finished
    this.#onChange = onChange
    this.#before = this.#done
  }

  note(task: Task, share: number): void {
    // A run has finished only when its results are on the disk.
    this.#shares.set(task, Math.min(share, 0.999))
    this.#onChange(this)
  }

  finish(task: Task, result: Finished): void {
    this.#finished.set(task, result)
    this.#onChange(this)
  }

  get runs(): number {
    return this.#sizes.size
  }

  get finished(): number {
    return this.#finished.size
  }

  get share(): number {
    return this.#done / this.#all
  }

  /** Undefined until there is enough data for an estimate. */
  get secondsLeft(): number | undefined {
    const [took, done] = [steadyMs() - this.#began, this.#done - this.#before]
    if (took < FIRST_MS || done === 0) return undefined
    return ((this.#all - this.#done) * (took / done)) / 1_000
  }

  get #done(): number {
    let done = 0
    for (const [task, size] of this.#sizes)
      done += this.#finished.has(task) ? size : size * (this.#shares.get(task) ?? 0)
    return done
  }
}

/**
 * A run's estimated work: its lookups, including routing table refreshes, plus a setup cost for
 * each node.
 */
export function sizeOf({ nodes, phases, overlay, churn }: Settings): number {
  const isMoving =
    churn.sessions.distribution !== 'none' || churn.rate !== undefined || churn.trace !== undefined
  const hasBuckets = overlay.protocol !== 'ring' && overlay.protocol !== 'chord'
  // Under churn, a node refreshes about log2(nodes) buckets in each interval `overlay.refresh`.
  const refreshes =
    isMoving && hasBuckets && overlay.refresh > 0 ? Math.log2(nodes) / overlay.refresh : 0
  return phases.reduce((sum, { duration, workload }) => {
    const asked =
      workload.lookups ??
      (workload.rate === undefined
        ? (nodes * duration) / workload.every
        : (workload.rate * duration) / 1_000)
    return sum + asked + nodes * refreshes * duration
  }, nodes / 5)
}
