// Debounces the log messages of event-monitor.ts. A condition is something that lasts, such as a
// node that is down or a disk that refuses writes. It is reported when it begins and when it is
// over, and never in between.
//
//   clear ──holds for `afterMs`──► reported: it begins ──over for a while──► reported: it is over
//                                     ▲                       │
//                                     └────── holds again ────┘   nothing is reported
//
// A flapping condition would still fill the log. So each time it returns, it has to stay away for
// longer before its end is reported: 5 s, 10 s, 20 s and so on, up to an hour. That makes fewer
// than 50 lines on the first day, and at most 48 on each further one.
import type { Millis } from '@halley/basics'

const FIRST_WAIT_MS = 5_000
const LONGEST_WAIT_MS = 3_600_000

export class DebouncedCondition {
  readonly #afterMs: Millis
  readonly #clearMs: Millis
  /** How long the condition has to stay away before its end is reported. */
  #waitMs: Millis
  /** When it began to hold. Undefined while it is clear. */
  #since: Millis | undefined
  /** When a reported condition stopped holding. Undefined while it holds. */
  #overSince: Millis | undefined
  #endedAt = Number.NEGATIVE_INFINITY
  /** Whether the condition has begun, and is not over. */
  isReported = false
  /** How long it lasted the last time. */
  lastedMs: Millis = 0

  /**
   * @param afterMs it begins when it has held for this long
   * @param clearMs it is over when it has not held for this long; longer if it has returned
   */
  constructor(afterMs: Millis, clearMs: Millis) {
    this.#afterMs = afterMs
    this.#clearMs = clearMs
    this.#waitMs = clearMs
  }

  /** @param holds whether it holds now. Undefined: unknown, so nothing changes */
  check(holds: boolean | undefined, now: Millis): 'begins' | 'ends' | undefined {
    if (holds === undefined) return undefined
    return holds ? this.#holds(now) : this.#doesNotHold(now)
  }

  /** Whether the condition has begun to hold, and its end has not been reported. */
  get isOpen(): boolean {
    return this.#since !== undefined
  }

  /** Whether the condition is reported, and holds or has stopped less than `ms` ago. */
  hasHeldWithin(ms: Millis, now: Millis): boolean {
    return this.isReported && now - (this.#overSince ?? now) < ms
  }

  #holds(now: Millis): 'begins' | undefined {
    this.#overSince = undefined
    this.#since ??= now
    if (this.isReported || now - this.#since < this.#afterMs) return undefined
    const isFlapping = now - this.#endedAt < LONGEST_WAIT_MS
    this.#waitMs = isFlapping
      ? Math.min(LONGEST_WAIT_MS, Math.max(FIRST_WAIT_MS, 2 * this.#waitMs))
      : this.#clearMs
    this.isReported = true
    return 'begins'
  }

  #doesNotHold(now: Millis): 'ends' | undefined {
    if (!this.isReported) {
      this.#since = undefined
      return undefined
    }
    this.#overSince ??= now
    if (now - this.#overSince < this.#waitMs) return undefined
    this.lastedMs = this.#overSince - (this.#since ?? this.#overSince)
    this.#since = undefined
    this.#overSince = undefined
    this.#endedAt = now
    this.isReported = false
    return 'ends'
  }
}
