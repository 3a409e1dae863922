// Helpers for requests where a certain failure is an expected outcome rather than an error, such as losing the race of a conditional write.
import type { HalleyError } from '@halley/local-client'
import { CodedError } from '@halley/model'

/** The result of the request, or undefined if it fails with this code. */
export async function unlessFails<T>(code: HalleyError['code'], request: T): Promise<Awaited<T> | undefined> {
  try {
    return await request
  } catch (error) {
    if (error instanceof CodedError && error.code === code) return undefined
    throw error
  }
}

/** The result of a write with `ifAbsent` or `ifMatch`, or undefined if its condition did not hold. */
export function unlessUnmet<T>(write: Promise<T>): Promise<T | undefined> {
  return unlessFails('PRECONDITION_FAILED', write)
}
