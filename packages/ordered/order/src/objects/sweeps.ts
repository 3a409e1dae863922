// Paces the removal of expired receipts and other garbage in all groups that a node leads. The
// receipts of ten minutes expire together, in all groups at about the same time, and removing them
// in one step would freeze the node. So the sweeps take turns, one log entry at a time.
//
// Unlike the work on indexes (../indexes/background.ts), sweeps do not slow down under load,
// because load is what makes the garbage.
import type { Millis } from '@halley/basics'

/** Appends at most one entry of removals, and returns how many keys it removes. */
export type Sweep = () => number

/** The pace of the removals. It is faster than a node can write receipts. */
const KEYS_PER_MS = 25

export class Sweeps {
  readonly #waiting = new Set<Sweep>()
  #nextAt: Millis = 0

  get deadline(): Millis {
    return this.#waiting.size === 0 ? Number.POSITIVE_INFINITY : this.#nextAt
  }

  /** The sweep gets turns until it removes nothing. */
  add(sweep: Sweep): void {
    this.#waiting.add(sweep)
  }

  tick(now: Millis): void {
    if (now < this.#nextAt) return
    for (const sweep of this.#waiting) {
      this.#waiting.delete(sweep)
      const removed = sweep()
      if (removed === 0) continue
      this.#waiting.add(sweep)
      this.#nextAt = now + Math.ceil(removed / KEYS_PER_MS)
      return
    }
  }
}
