// Control flow for asynchronous work: retries, bounded parallel loops, and waits that a signal can
// end. Web pages load this file too.
//
// Nothing here sets a timer. The caller passes its own `sleep`, because a node of the test network
// runs on simulated time. The formula for the pauses is `backoffMs` in
// packages/dht/model/src/requests/retries.ts, where the synchronous cores can use it too.

export interface RetryPolicy {
  /**
   * The milliseconds to wait before the next attempt, or `give up` to rethrow the error.
   * @param retries how often the attempt has been repeated so far: 0 after the first failure
   */
  pauseAfter(error: unknown, retries: number): number | 'give up'
  sleep(ms: number): Promise<unknown>
}

/** Repeats the attempt until it succeeds or the policy gives up. */
export async function retry<T>(
  attempt: () => T | Promise<T>,
  { pauseAfter, sleep }: RetryPolicy
): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await attempt()
    } catch (error) {
      const pauseMs = pauseAfter(error, retries)
      if (pauseMs === 'give up') throw error
      await sleep(pauseMs)
    }
  }
}

export interface EachOptions {
  /** The number of workers, each of which has one call in flight. */
  readonly atOnce: number
  /** No call begins after this signal has aborted. */
  readonly signal?: AbortSignal | undefined
  /**
   * What happens between the first failure and the loop's rejection with that error:
   * - `drain` (default): no further call begins, and the loop waits for those in flight.
   * - `abandon`: no further call begins, and the loop rejects at once.
   * - `continue`: only the worker that failed stops, and the loop waits while the others take the
   *   remaining items.
   */
  readonly onFailure?: 'drain' | 'abandon' | 'continue'
}

/** Calls `act` for the items in order, with a limited number of calls in flight. */
export async function eachOf<T>(
  items: Iterable<T>,
  { atOnce, signal, onFailure = 'drain' }: EachOptions,
  act: (item: T) => Promise<unknown>
): Promise<void> {
  const remaining = items[Symbol.iterator]()
  const errors: unknown[] = []
  const work = async (): Promise<void> => {
    try {
      // With `for … of`, a worker that fails would close the iterator for all.
      for (let next = remaining.next(); !next.done; next = remaining.next()) {
        signal?.throwIfAborted()
        if (errors.length > 0 && onFailure !== 'continue') return
        await act(next.value)
      }
    } catch (error) {
      errors.push(error)
      if (onFailure === 'abandon') throw error
    }
  }
  await Promise.all(Array.from({ length: atOnce }, work))
  if (errors.length > 0) throw errors[0]
}

/** Rejects with the signal's reason as soon as it aborts. The work itself continues. */
export function untilAborted<T>(work: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return work
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason)
    if (signal.aborted) abort()
    signal.addEventListener('abort', abort)
    void work.then(resolve, reject).then(() => signal.removeEventListener('abort', abort))
  })
}
