// Finds code that asks for `Intl`, `crypto.subtle` or `Request` and `Response`. A member before 0.3.0 would fail the events of such code.
// Methods such as `localeCompare` do not count: they ran there too, though without locales.
import { type Failure, FORMS_OF_0_3_0, hasIntl } from '@halley/model'
import type { ClassRecord } from './record.ts'

/** The comment by which a bundle asks for them (model/src/bundle.ts). */
const ASKS_FOR_THEM = /^\/\/ halley globals: .*\b(?:subtle|http)\b/m

const TOO_NEW: Failure = {
  code: 'CODE_INVALID',
  message:
    'the code uses Intl, crypto.subtle or onRequest, and a member runs a version of Halley before 0.3.0, which lacks them; nothing was done. Update that node'
}

/** @param readByAll the latest form that all members read */
export function codeRefusal(
  readByAll: number,
  sources: readonly (string | undefined)[]
): Failure | undefined {
  return readByAll < FORMS_OF_0_3_0 && sources.some(needsNewerGlobals) ? TOO_NEW : undefined
}

export function needsNewerGlobals(source: string | undefined): boolean {
  return source !== undefined && (ASKS_FOR_THEM.test(source) || (hasIntl(source) && /\bIntl\b/.test(source)))
}

/** The classes whose latest version needs them, by the sources that this node has cached. Workflows pause instead of failing. */
export function classesWithNewerGlobals(
  records: ReadonlyMap<string, ClassRecord>,
  cached: (hash: string) => string | undefined
): string[] {
  return [...records]
    .filter(([, { isWorkflow, state }]) => !isWorkflow && state !== 'removed')
    .filter(([, { versions }]) => versions.slice(-1).some(({ hash }) => needsNewerGlobals(cached(hash))))
    .map(([name]) => name)
}
