// Limits how many announcements the UDP tracker (../tracker/udp-tracker.ts) serves in one round of
// the ledger, so that a round takes about FRESH_MS. A gateway keeps reading packets while a round
// waits for other nodes. Without a limit, each batch under overload would be larger and slower than
// the one before.
import { FRESH_MS, OVERLOADED_WAIT_MS } from './backlog.ts'

/** A round with fewer announcements is not slow because of them. */
const MIN_BATCH = 500

export class BatchLimit {
  /** When the current series of large batches began, and when the last of them ended. */
  #beganAt = 0
  #endedAt = Number.NEGATIVE_INFINITY
  #size = MIN_BATCH

  /**
   * The most announcements that a batch may have. There is no limit until large batches have
   * followed each other for OVERLOADED_WAIT_MS, so a burst is served in full.
   * @param openedAt when the batch got its first announcement
   */
  sizeOf(openedAt: number): number {
    const isLasting =
      this.#continues(openedAt) && this.#endedAt - this.#beganAt > OVERLOADED_WAIT_MS
    return isLasting ? this.#size : Number.POSITIVE_INFINITY
  }

  /** Records a batch that was served, and derives the limit from the time that its round took. */
  ended(size: number, openedAt: number, now: number): void {
    if (size < MIN_BATCH) return
    if (!this.#continues(openedAt)) this.#beganAt = openedAt
    const roundMs = now - Math.max(openedAt, this.#endedAt)
    this.#size = Math.max(MIN_BATCH, Math.floor((size * FRESH_MS) / roundMs))
    this.#endedAt = now
  }

  /** Whether a batch follows the last large one closely enough to belong to the same series. */
  #continues(openedAt: number): boolean {
    return openedAt - this.#endedAt < FRESH_MS
  }
}
