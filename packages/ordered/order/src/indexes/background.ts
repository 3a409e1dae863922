// Paces the background work on indexes (backfills, and the removal of dropped indexes) in all
// groups that a node leads. One step runs at a time. The next waits until that step is committed,
// and then as long again. So the work takes at most half of the time, and slows down under load.
import type { Millis } from '@halley/basics'

/**
 * Takes one step of the work. If it returns `appended`, it calls `committed` once its log entry is
 * committed, unless the leader's term ends first.
 */
export type Job = (committed: () => void) => 'appended' | 'later' | 'done'

const SHORTEST_PAUSE_MS = 2

/**
 * How long other jobs wait for a step that is not committed, and how long all wait when none can
 * continue.
 */
const PATIENCE_MS = 500

export class Background {
  readonly #now: () => Millis
  readonly #jobs = new Set<Job>()
  /**
   * The jobs whose last step is not committed, and when each is called again regardless. A job
   * whose term has ended never calls `committed`, but returns `done` when it is called again.
   */
  readonly #waiting = new Map<Job, Millis>()
  #nextAt: Millis = 0

  constructor(now: () => Millis) {
    this.#now = now
  }

  get deadline(): Millis {
    return this.#jobs.size === 0 ? Number.POSITIVE_INFINITY : this.#nextAt
  }

  add(job: Job): void {
    if (this.#jobs.size === 0) this.#nextAt = 0
    this.#jobs.add(job)
  }

  tick(): void {
    const since = this.#now()
    if (since < this.deadline) return
    this.#nextAt = since + PATIENCE_MS
    for (const job of this.#jobs) {
      if (since < (this.#waiting.get(job) ?? since)) continue
      this.#waiting.delete(job)
      const outcome = job(() => {
        this.#waiting.delete(job)
        this.#nextAt =
          this.#now() + Math.min(Math.max(SHORTEST_PAUSE_MS, this.#now() - since), PATIENCE_MS)
      })
      if (outcome === 'done') this.#jobs.delete(job)
      if (outcome === 'appended') return void this.#waiting.set(job, since + 10 * PATIENCE_MS)
    }
  }
}
