// Checks of the input that several requests share: whole numbers, and the cursors of pages.
import { invalidRequest } from './errors.ts'

/** Whether it is a whole number from 0 to `most`. */
export function isWhole(number: unknown, most = Number.MAX_SAFE_INTEGER): boolean {
  return Number.isInteger(number) && Number(number) >= 0 && Number(number) <= most
}

export const BAD_CURSOR = 'the next page is asked for with the "next" of the page before'

/** The `next` of a page: all that the following page has to know, as opaque text. */
export function encodeCursor(cursor: object): string {
  return Buffer.from(JSON.stringify(cursor)).toString('base64url')
}

/**
 * @param isValid gets any JSON that a client has sent, and may throw instead of returning false
 * @throws HalleyError REQUEST_INVALID
 */
export function decodeCursor<Cursor>(text: string, isValid: (cursor: Cursor) => boolean): Cursor {
  try {
    const cursor: Cursor = JSON.parse(Buffer.from(text, 'base64url').toString())
    if (isValid(cursor)) return cursor
  } catch {
    // Not a cursor: the error below says so.
  }
  throw invalidRequest(BAD_CURSOR)
}
