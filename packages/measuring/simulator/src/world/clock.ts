// The clocks of a simulated machine. A node sees no other time.
//
// The wall clock is wrong by some seconds, and a fault may set it. The monotonic clock is never
// set. Both drift.
import type { Millis } from '@halley/basics'

export interface ClockOptions {
  /** Milliseconds by which the wall clock is ahead of the world's time. */
  readonly offsetMs: number
  /** How much faster than the world the clock runs: 0.001 gains a millisecond per second. */
  readonly drift: number
}

export const TRUE_CLOCK: ClockOptions = { offsetMs: 0, drift: 0 }

/**
 * The wall clock at the beginning of the world: a day in 2030, so that timestamps look like
 * timestamps.
 */
export const EPOCH_MS = 1_900_000_000_000

/**
 * The monotonic clock at the beginning of the world. It is far from the wall clock, so that a node
 * that confuses the two fails at once.
 */
const STEADY_MS = 1_000_000_000

export class Clock {
  options: ClockOptions
  #suspendedMs: Millis = 0
  /** The world's time at which the last suspension ends. */
  #resumesAt: Millis = 0

  constructor(options: ClockOptions) {
    this.options = options
  }

  /** Sets the wall clock forwards or backwards. */
  step(byMs: Millis): void {
    this.options = { ...this.options, offsetMs: this.options.offsetMs + byMs }
  }

  /**
   * Suspends the machine. Its monotonic clock stops for this time, as on Linux, and does not go
   * back if suspensions overlap.
   */
  suspend(worldMs: Millis, forMs: Millis): void {
    const from = Math.max(worldMs, this.#resumesAt)
    this.#resumesAt = Math.max(from, worldMs + forMs)
    this.#suspendedMs += this.#resumesAt - from
  }

  /** The wall clock's reading, in whole milliseconds since the epoch. */
  wall(worldMs: Millis): Millis {
    return readingOf(this.options, worldMs)
  }

  /** The monotonic clock's reading, in whole milliseconds. */
  steady(worldMs: Millis): Millis {
    const runMs = Math.max(worldMs, this.#resumesAt) - this.#suspendedMs
    return Math.floor(STEADY_MS + runMs * (1 + this.options.drift))
  }

  /**
   * The world's time at which the monotonic clock has reached `at`. It is rounded up, so that
   * nothing happens too early.
   */
  worldTimeOf(at: Millis): Millis {
    return (Math.ceil(at) - STEADY_MS) / (1 + this.options.drift) + this.#suspendedMs + 0.01
  }
}

/** What a wall clock with these options shows. */
export function readingOf({ offsetMs, drift }: ClockOptions, worldMs: Millis): Millis {
  return Math.floor(EPOCH_MS + offsetMs + worldMs * (1 + drift))
}
