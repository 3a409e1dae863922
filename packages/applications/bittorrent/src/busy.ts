// Retries requests to the Halley network with exponential backoff, while the node is busy or slow,
// and limits how long clients wait for them.
import { setTimeout } from 'node:timers/promises'
import { retry } from '@halley/clock'
import { backoffMs } from '@halley/model/retries'
import { HalleyError } from 'halley'
import { BittorrentError } from './errors.ts'

/** The pauses add up to three seconds. After the last retry the error is passed on. */
const FIRST_PAUSE_MS = 100
const RETRIES = 5

/**
 * Retries a request that the node refuses as BUSY. The refusal has changed nothing, and BitTorrent
 * clients would wait minutes to retry.
 */
export function whileBusy<T>(request: () => Promise<T>): Promise<T> {
  return repeat(request, ['BUSY'])
}

/**
 * Retries a request that has timed out or missed its quorum. The request has to be idempotent. This
 * is for the parts of a long job, which should not fail because of one slow node.
 */
export function whileSlow<T>(request: () => Promise<T>): Promise<T> {
  return repeat(request, ['TIMEOUT', 'READ_QUORUM_UNMET', 'WRITE_QUORUM_UNMET'])
}

function repeat<T>(request: () => Promise<T>, codes: readonly string[]): Promise<T> {
  return retry(request, {
    sleep: setTimeout,
    pauseAfter: (error, retries) => {
      const isRetryable = error instanceof HalleyError && codes.includes(error.code)
      return isRetryable && retries < RETRIES ? backoffMs(retries, FIRST_PAUSE_MS) : 'give up'
    }
  })
}

/**
 * How long a client of the DHT waits for a swarm's object. That is longer than the wait for a round
 * of the ledger (ledger/limits.ts), and less than the 5 s after which some clients give up.
 */
const OBJECT_WAIT_MS = 4_500

/**
 * Limits the wait for a result that is a promise. Any other result is returned as it is.
 * @throws BittorrentError SWARM_UNREACHABLE
 */
export function inTime<T>(result: T, limitMs = OBJECT_WAIT_MS): T {
  return result instanceof Promise ? (within(limitMs, result) as T) : result
}

/**
 * A timeout is counted in steps of this length, so that a pause of this process does not use it up.
 */
const STEP_MS = 100

/**
 * Waits at most `ms` for a request. After a timeout the request itself continues.
 * @throws BittorrentError SWARM_UNREACHABLE
 */
export function within<T>(ms: number, request: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>()
  let waitedMs = 0
  const timer = setInterval(() => {
    waitedMs += STEP_MS
    if (waitedMs >= ms)
      late.reject(
        new BittorrentError('SWARM_UNREACHABLE', `the network did not answer within ${ms} ms`)
      )
  }, STEP_MS)
  return Promise.race([request, late.promise]).finally(() => clearInterval(timer))
}
