// Paces the review: the pass over the overdue timers that are on the disk but not in memory
// (timers.ts). There may be a million that cannot run, so a review in which nothing succeeds must
// be cheap. One in which ticks succeed runs at full speed.
import type { Millis } from '@halley/basics'
import type { TimerEntry } from '@halley/model'

/** The next review begins this long after a timer that could not run was left on the disk. */
const REVIEW_MS = 60_000

/**
 * Once an overdue tick has succeeded, the next review begins within this time. Whatever held that
 * tick up may have held up the others too.
 */
const SOON_MS = 2_000

/** Each timer that a review leaves on the disk again delays its next page by this much. */
const PAUSE_MS = 1

export class TimerReview {
  /** When the next review begins. Undefined if no timer was left since the last one began. */
  #nextAt: Millis | undefined
  /** The review in progress: the last timer that it has read, and when it may read on. */
  #current: { after: TimerEntry | undefined; resumeAt: Millis } | undefined

  /** When the next page is to be read. Undefined if there is nothing to review. */
  get pageAt(): Millis | undefined {
    return this.#current?.resumeAt ?? this.#nextAt
  }

  /** Timers were left on the disk without an attempt. */
  skipped(now: Millis): void {
    this.#nextAt = now
  }

  /** A timer that could not run was left on the disk. @param isReviewed the review had read it */
  left(now: Millis, isReviewed: boolean): void {
    this.#nextAt ??= now + REVIEW_MS
    if (isReviewed && this.#current !== undefined)
      this.#current.resumeAt = Math.max(this.#current.resumeAt, now) + PAUSE_MS
  }

  /** An overdue tick has succeeded. */
  succeeded(now: Millis): void {
    if (this.#nextAt !== undefined) this.#nextAt = Math.min(this.#nextAt, now + SOON_MS)
  }

  /** Continues the review, or begins one. Returns the timer after which its next page begins. */
  nextPage(now: Millis): TimerEntry | undefined {
    if (this.#current === undefined) {
      this.#current = { after: undefined, resumeAt: now }
      this.#nextAt = undefined
    }
    return this.#current.after
  }

  /** A page was read. @param last its last timer; undefined if the review ends with it */
  pageRead(last: TimerEntry | undefined, now: Millis): void {
    this.#current = last && { after: last, resumeAt: now }
  }
}
