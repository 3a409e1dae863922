// A token bucket, the mechanism of the node's rate limits. It reads no clock: callers pass the
// time.
import type { Millis } from './time.ts'

/** A bucket holds at most `size` tokens, and gains `gain` of them in `everyMs`, continuously. */
export interface Rate {
  readonly size: number
  readonly gain: number
  readonly everyMs: Millis
}

export class TokenBucket {
  readonly #rate: Rate
  #tokens: number
  #at: Millis

  /** A bucket starts full, unless it is restored with what it held at an earlier time. */
  constructor(rate: Rate, at: Millis = 0, tokens = rate.size) {
    this.#rate = rate
    this.#at = at
    this.#tokens = Math.min(rate.size, tokens)
  }

  /** The tokens as of the last refill; negative while the bucket is overdrawn. */
  get tokens(): number {
    return this.#tokens
  }

  /** The time of the last refill. */
  get at(): Millis {
    return this.#at
  }

  /**
   * Adds what was gained since the last refill, and returns the tokens. A clock that was set back
   * neither adds nor removes any.
   * @param slowdown divides the gain
   */
  refill(now: Millis, slowdown = 1): number {
    const { size, gain, everyMs } = this.#rate
    this.#tokens = Math.min(
      size,
      this.#tokens + (Math.max(0, now - this.#at) * gain) / everyMs / slowdown
    )
    this.#at = now
    return this.#tokens
  }

  /** Takes `count` tokens, or none if fewer are left. */
  take(now: Millis, count = 1): boolean {
    if (this.refill(now) < count) return false
    this.charge(count)
    return true
  }

  /** Takes `count` tokens even if that overdraws the bucket, and returns the rest. Refill first. */
  charge(count: number): number {
    this.#tokens -= count
    return this.#tokens
  }
}
