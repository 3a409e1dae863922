// Limits how many of a node's groups begin an election at the same time.
//
// After a restart, all groups need one. A thousand elections at once would delay each other's
// messages until they time out, and begin again. So they take turns, and a group that a client
// waits for skips the queue.
import type { Millis } from '@halley/basics'

/** A cluster with no more groups than this never waits. */
const AT_ONCE = 64

export class Campaigns {
  /** When the turn of each group ends at the latest, earliest first. */
  readonly #running = new Map<number, Millis>()
  readonly #needed = new Set<number>()
  readonly #turnMs: Millis

  /** @param turnMs groups without a majority do not hold up the others for longer than this */
  constructor(turnMs: Millis) {
    this.#turnMs = turnMs
  }

  /** A client waits for the group. */
  need(group: number): void {
    this.#needed.add(group)
  }

  /** Whether the group may begin an election now. If so, its turn begins. */
  admits(group: number, now: Millis): boolean {
    this.#running.delete(group)
    for (const [other, until] of this.#running) {
      if (until > now) break
      this.#running.delete(other)
    }
    if (!this.#needed.delete(group) && this.#running.size >= AT_ONCE) return false
    this.#running.set(group, now + this.#turnMs)
    return true
  }

  /** Ends the group's turn, because it serves requests now. */
  ended(group: number): void {
    this.#running.delete(group)
  }
}
