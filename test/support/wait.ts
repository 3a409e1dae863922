// Waits for what no event announces. Tests and benchmarks use this instead of a fixed sleep, which
// fails on a busy machine.
import { setImmediate, setTimeout } from 'node:timers/promises'

/** Long enough for a machine whose cores are busy. */
export const LIMIT_MS = 60_000

const MAX_PAUSE_MS = 100

/** Bound here, because some tests mock the clock. */
const now = performance.now.bind(performance)

type Falsy = false | undefined | null | 0 | ''

/**
 * Polls until the condition returns something truthy, and returns that. Each pause is a tenth of
 * the time waited so far, so a quick change is seen at once and a slow one costs little.
 *
 * @param what is awaited, for the error. A function is called at the limit, so it can report the
 *   last state.
 */
export async function until<T>(
  condition: () => T | Falsy | Promise<T | Falsy>,
  what: string | (() => string) = String(condition),
  limitMs = LIMIT_MS
): Promise<T> {
  const start = now()
  for (;;) {
    const waitedMs = now() - start
    const result = await condition()
    if (result) return result
    if (waitedMs > limitMs)
      throw new Error(
        `waited ${limitMs / 1_000} s for: ${typeof what === 'string' ? what : what()}`
      )
    await (waitedMs < 10 ? setImmediate() : setTimeout(Math.min(MAX_PAUSE_MS, waitedMs / 10)))
  }
}

/**
 * Repeats an attempt until it does not throw, and returns its result. At the limit, the error names
 * the last failure.
 */
export async function eventually<T>(attempt: () => Promise<T>, limitMs = LIMIT_MS): Promise<T> {
  let failure: unknown
  const succeeded = async (): Promise<[T] | undefined> => {
    try {
      return [await attempt()]
    } catch (error) {
      failure = error
      return undefined
    }
  }
  const [result] = await until(
    succeeded,
    () => `an attempt that does not fail with ${failure}`,
    limitMs
  )
  return result
}
