// Retries requests to the Halley network with exponential backoff, while the node is busy or slow.
import { setTimeout } from 'node:timers/promises'
import { HalleyError } from 'halley'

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
