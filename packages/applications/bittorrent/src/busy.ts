// Retries requests to the Halley network with exponential backoff, while the node is busy or slow, and limits how long clients wait for them.
import { setTimeout } from 'node:timers/promises'
import { HalleyError } from 'halley'
import { BittorrentError } from './errors.ts'

/** The backoff in milliseconds. After the last try the error is passed on. */
const WAITS_MS = [100, 200, 400, 800, 1_600]

/** Retries a request that the node refuses as BUSY. The refusal has changed nothing, and BitTorrent clients would wait minutes to retry. */
export function whileBusy<T>(request: () => Promise<T>): Promise<T> {
  return repeat(request, ['BUSY'])
}

/** Retries an idempotent part of a long job, which one slow node should not undo. */
export function whileSlow<T>(request: () => Promise<T>): Promise<T> {
  return repeat(request, ['TIMEOUT', 'READ_QUORUM_UNMET', 'WRITE_QUORUM_UNMET'])
}

async function repeat<T>(request: () => Promise<T>, codes: readonly string[]): Promise<T> {
  for (const waitMs of WAITS_MS) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof HalleyError && codes.includes(error.code))) throw error
      await setTimeout(waitMs)
    }
  }
  return request()
}

/** How long a client waits for an object: longer than for a round of the ledger, and less than the 5 s after which some give up. */
const OBJECT_WAIT_MS = 4_500

/** Limits a client's wait for a result, unless that is there already. @throws BittorrentError SWARM_UNREACHABLE */
export function inTime<T>(result: T): T {
  return result instanceof Promise ? (within(OBJECT_WAIT_MS, result) as T) : result
}

/** A timeout is counted in steps of this length, so that a pause of this process does not use it up. */
const STEP_MS = 100

/** Waits for a request, which continues if it takes too long. @throws BittorrentError SWARM_UNREACHABLE */
export function within<T>(ms: number, request: Promise<T>): Promise<T> {
  const late = Promise.withResolvers<never>()
  let waitedMs = 0
  const timer = setInterval(() => {
    waitedMs += STEP_MS
    if (waitedMs >= ms)
      late.reject(new BittorrentError('SWARM_UNREACHABLE', `the network did not answer within ${ms} ms`))
  }, STEP_MS)
  return Promise.race([request, late.promise]).finally(() => clearInterval(timer))
}
