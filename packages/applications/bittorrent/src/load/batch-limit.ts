// Limits the UDP tracker's batches to what a round of the ledger can serve promptly. A gateway
// reads packets while its round waits for other nodes, so under overload each batch would be larger
// and slower than the one before.
import { FRESH_MS, OVERLOADED_WAIT_MS } from './backlog.ts'

/** A round with fewer announcements is not slow because of them. */
const MIN_BATCH = 500

export class BatchLimit {
  /** When the current series of large batches began, and when the last of them ended. */
  #beganAt = 0
  #endedAt = Number.NEGATIVE_INFINITY
  #size = MIN_BATCH

  /** A burst is served in full. @param openedAt when the batch got its first announcement */
  sizeOf(openedAt: number): number {
    const isLasting =
      this.#continues(openedAt) && this.#endedAt - this.#beganAt > OVERLOADED_WAIT_MS
    return isLasting ? this.#size : Number.POSITIVE_INFINITY
  }

  ended(size: number, openedAt: number, now: number): void {
    if (size < MIN_BATCH) return
    if (!this.#continues(openedAt)) this.#beganAt = openedAt
    const roundMs = now - Math.max(openedAt, this.#endedAt)
    this.#size = Math.max(MIN_BATCH, Math.floor((size * FRESH_MS) / roundMs))
    this.#endedAt = now
  }

  #continues(openedAt: number): boolean {
    return openedAt - this.#endedAt < FRESH_MS
  }
}
