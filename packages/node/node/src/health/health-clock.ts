// The clocks and timers of the health checks (health.ts), as an interface, so that the test network
// can run the same checks in simulated time.
import { setTimeout } from 'node:timers/promises'
import type { Millis } from '@halley/basics'
import { every, wallMs } from '@halley/clock'
import { steadyNow } from '../driver/clock.ts'

export interface HealthClock {
  /** The monotonic clock of the cores. */
  readonly steady: () => Millis
  readonly wall: () => Millis
  readonly sleep: (ms: Millis) => Promise<void>
  /** Returns a function that stops the timer. */
  readonly every: (ms: Millis, act: () => void) => () => void
  /** From 0 to 1. It spreads the checks of many nodes over time. */
  readonly jitter: () => number
}

export const MACHINE_CLOCK: HealthClock = {
  steady: steadyNow,
  wall: wallMs,
  sleep: (ms) => setTimeout(ms),
  every,
  jitter: () => Math.random()
}
