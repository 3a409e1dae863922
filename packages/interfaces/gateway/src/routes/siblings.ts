// How the answer to a get, and a state of a watch, show concurrent versions.
import { conflictAt } from '@halley/model/conflict'
import type { GetResult } from 'halley'
import { tagOf } from '../parsing/tags.ts'
import type { JsonWriter } from './json-forms.ts'

export const SIBLING_FIELDS = {
  siblings: 'if there are concurrent versions: `value`, `version` and `ownedBy` of each',
  isConflict:
    'with `siblings`: `true` if there is no `value`, and `false` if the last of them is the value'
}

export function siblingFields(
  { siblings = [], isConflict, context }: GetResult,
  toJson: JsonWriter
): object {
  const all = siblings.map((sibling) => ({ ...sibling, value: toJson(sibling.value) }))
  if (!isConflict) return { siblings: all, isConflict: false }
  const { code, message, details } = conflictAt(context)
  return { siblings: all, isConflict, error: { code, message, ...details } }
}

/**
 * The ETag of a get's result (../parsing/tags.ts). A conflict may show a single sibling, and then
 * counts as two, because its tag must differ from that of a single version.
 */
export function tagOfRead({ found, context, siblings }: GetResult): string {
  if (!found) return tagOf(context, 0)
  return tagOf(context, siblings && Math.max(siblings.length, 2))
}
