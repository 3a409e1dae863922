// For conditional writes whose failure is an answer.
import type { HalleyError } from '../errors.ts'

/** The result of the write, or undefined if its condition did not hold. */
export function unlessUnmet<T>(write: Promise<T>): Promise<T | undefined> {
  return write.catch((error: HalleyError) => {
    if (error.code !== 'PRECONDITION_FAILED') throw error
    return undefined
  })
}
