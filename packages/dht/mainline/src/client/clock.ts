// The clock and timers of the Mainline client and of ../meetings. They are behind an interface so
// that tests can replace them.
import { steadyMs, wallMs } from '@halley/clock'

export interface Clock {
  /** Milliseconds of the monotonic clock. */
  now(): number
  /** Milliseconds since 1970. */
  wall(): number
  /** Returns a function that cancels the call. */
  after(ms: number, then: () => void): () => void
}

export const MACHINE_CLOCK: Clock = {
  now: steadyMs,
  wall: wallMs,
  after(ms, then) {
    const timer = setTimeout(then, Math.max(0, ms))
    return () => clearTimeout(timer)
  }
}

/** Resolves early if the signal aborts. */
export async function sleep(clock: Clock, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return
  const { promise, resolve } = Promise.withResolvers<unknown>()
  const cancel = clock.after(ms, () => resolve(undefined))
  signal.addEventListener('abort', resolve)
  await promise
  signal.removeEventListener('abort', resolve)
  cancel()
}
