// The old form of an object's code (../record/code.ts), as releases up to 0.3.0 store it, and as
// exports have it. That form has no place for `removed` and `isDeployed`, so they are written as
// extra entries (marks) in the list of handler names:
//
//   (had)TEXT    a piece of the removed fields. Joined, the pieces are an optional Bloom filter
//                (removed-filter.ts) and then the names. Each name is URI-encoded, and follows `+`
//                if the field had a value, or else `=`
//   (deployed)   `isDeployed`

import { CODE_FIELDS, type Code, type RemovedField, type RemovedFields } from '../record/code.ts'
import { sha256 } from '../record/key.ts'
import { HANDLER_CHARACTERS, HANDLERS } from '../settings/limits.ts'
import { FILTER_CHARACTERS, withNames } from './removed-filter.ts'

const DEPLOYED = '(deployed)'
const HAD = '(had)'
const PIECE = HANDLER_CHARACTERS - HAD.length

/** The code with fields in place of its marks. */
export function fromLegacyCode(code: Code): Code {
  if (!code.handlers.some(isMark)) return code
  const pieces = code.handlers.filter((name) => name.startsWith(HAD))
  const text = pieces.map((piece) => piece.slice(HAD.length)).join('')
  return {
    ...code,
    handlers: code.handlers.filter((name) => !isMark(name)),
    ...(code.handlers.includes(DEPLOYED) && { isDeployed: true }),
    ...(text !== '' && { removed: removedIn(text) })
  }
}

/**
 * The names of the handlers and the marks, within the limit of 0.3.0. Beyond about 1,200
 * characters, names move into the filter.
 */
export function toLegacyHandlers(code: Code): readonly string[] {
  const { handlers, removed } = code
  // One name is always left for DEPLOYED.
  const room = Math.max(0, HANDLERS - 1 - handlers.length) * PIECE
  return withMarks(code, removed ? fitted(removed, room) : '').slice(0, HANDLERS)
}

/** The names of the handlers and the marks, however many there are. */
export function exportedHandlers(code: Code): readonly string[] {
  return withMarks(code, code.removed ? textOf(code.removed) : '')
}

/**
 * The id under which a Raft group stores the code. It covers the old form, because stored ids do.
 */
export function idOfCode(code: Code): string {
  const { isDeployed: _, removed: __, ...rest } = code
  const laterFields = CODE_FIELDS.toHex(rest) ?? ''
  return sha256(JSON.stringify([code.hash, toLegacyHandlers(code), code.signature]) + laterFields)
}

function isMark(name: string): boolean {
  return name === DEPLOYED || name.startsWith(HAD)
}

function withMarks({ handlers, isDeployed }: Code, removed: string): string[] {
  const names = [...handlers]
  for (let at = 0; at < removed.length; at += PIECE) names.push(HAD + removed.slice(at, at + PIECE))
  return isDeployed ? [...names, DEPLOYED] : names
}

function textOf({ fields, filter = '' }: RemovedFields): string {
  return filter + fields.map(entryOf).join('')
}

function entryOf({ name, hadValue }: RemovedField): string {
  return (hadValue ? '+' : '=') + encodeURIComponent(name)
}

function removedIn(text: string): RemovedFields {
  const entries = text.split(/(?=[+=])/)
  const filter = /^[+=]/.test(text) ? undefined : entries.shift()
  const fields = entries.map((entry) => ({
    name: decoded(entry.slice(1)),
    hadValue: entry[0] === '+'
  }))
  return filter === undefined ? { fields } : { fields, filter }
}

/** A text that is not URI-encoded stays as it is. */
function decoded(name: string): string {
  try {
    return decodeURIComponent(name)
  } catch {
    return name
  }
}

/**
 * The text of the removed fields, in at most `room` characters. Names move into the Bloom filter
 * until the rest fits. Fields that had a value move first, because declaring such a field again
 * fails in any case if the value is gone.
 */
function fitted(removed: RemovedFields, room: number): string {
  const whole = textOf(removed)
  if (whole.length <= room) return whole
  // A name that no field has keeps different lists from having the same text, and so the same
  // `idOfCode`.
  const digest = { name: `\0${sha256(whole).slice(0, 12)}`, hadValue: false }
  const kept = new Set([...removed.fields, digest])
  const moved: string[] = []
  let length = FILTER_CHARACTERS + textOf({ fields: [...kept] }).length
  for (const field of removed.fields.toSorted((a, b) => Number(b.hadValue) - Number(a.hadValue))) {
    if (length <= room) break
    moved.push(field.name)
    kept.delete(field)
    length -= entryOf(field).length
  }
  return textOf({ fields: [...kept], filter: withNames(removed.filter, moved) }).slice(0, room)
}
