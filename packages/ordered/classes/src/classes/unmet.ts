// A helper for conditional writes (`ifAbsent`, `ifMatch`) where losing the race is an expected outcome rather than an error.
import type { HalleyError } from '@halley/local-client'

/** The result of the write, or undefined if its condition did not hold. */
export function unlessUnmet<T>(write: Promise<T>): Promise<T | undefined> {
  return write.catch((error: HalleyError) => {
    if (error.code !== 'PRECONDITION_FAILED') throw error
    return undefined
  })
}
