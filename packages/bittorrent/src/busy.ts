// Repeats requests that the node refuses as BUSY. Such a request has changed nothing, and BitTorrent clients would wait minutes to retry.
import { setTimeout } from 'node:timers/promises'
import { HalleyError } from 'halley'

/** The backoff in milliseconds. After the last try the error is passed on. */
const WAITS_MS = [100, 200, 400, 800, 1_600]

export async function whileBusy<T>(request: () => Promise<T>): Promise<T> {
  for (const waitMs of WAITS_MS) {
    try {
      return await request()
    } catch (error) {
      if (!(error instanceof HalleyError && error.code === 'BUSY')) throw error
      await setTimeout(waitMs)
    }
  }
  return request()
}
