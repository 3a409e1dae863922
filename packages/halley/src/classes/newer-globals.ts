// Refuses code that asks for `Intl`, `crypto.subtle` or `Request` and `Response` while a member runs a version without them. That member would fail the code's events,
// or sort and format differently, so a result would depend on the node that computes it.
import { type Failure, FORMS_OF_0_3_0 } from '@halley/model'

/** The comment by which a bundle asks for them (model/src/bundle.ts). */
const ASKS_FOR_THEM = /^\/\/ halley globals: .*\b(?:intl|subtle|http)\b/m

const TOO_NEW: Failure = {
  code: 'CODE_INVALID',
  message:
    'the code uses Intl, a method that follows a locale, crypto.subtle or onRequest, and a member runs a version of Halley before 0.3.0, which lacks them; nothing was done. Update that node'
}

/** @param readByAll the latest form that all members read */
export function codeRefusal(
  readByAll: number,
  sources: readonly (string | undefined)[]
): Failure | undefined {
  return readByAll < FORMS_OF_0_3_0 && sources.some((source = '') => ASKS_FOR_THEM.test(source))
    ? TOO_NEW
    : undefined
}
