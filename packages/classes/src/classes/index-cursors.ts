// The cursors of an index's pages. A cursor is the position of a page's last entry in base64url, after a mark that says where it belongs.
//
//   q and 8 hex digits   a hash of the query: its index, its direction, and the values and prefixes in its `where`
//   8 hex digits         a hash of the class and the key. Release 0.3.0 writes and reads only this form
//
// Bounds such as `gt` are not in the hash, because one like `{ gt: new Date() }` moves from page to page.
import {
  declaredTypes,
  type IndexDefinition,
  type IndexQuery,
  isPlainObject,
  POSITION_BYTES,
  type Span,
  sha256,
  spanOfRange
} from '@halley/model'
import { HalleyError } from '@halley/requests'

export interface Paging {
  readonly className: string
  readonly index: string
  readonly definition: IndexDefinition
  readonly query: IndexQuery
}

/** @param isLegacy whether a node of release 0.3.0 may be asked for the next page */
export function cursorAt(position: string, paging: Paging, isLegacy: boolean): string {
  return (isLegacy ? keyMark : queryMark)(paging) + Buffer.from(position, 'latin1').toString('base64url')
}

/** The positions that a page may have: those of the query's range that follow its cursor. @throws CodedError REQUEST_INVALID */
export function spanOfPage(paging: Paging): Span {
  const { after, reverse = false } = paging.query
  const span = { ...spanOfRange(paging.definition, paging.query), reverse }
  if (after === undefined) return span
  const position = positionIn(after, paging)
  if (reverse) return position < span.before ? { ...span, before: position } : span
  return position > span.after ? { ...span, after: position } : span
}

function positionIn(cursor: string, paging: Paging): string {
  const isText = typeof cursor === 'string' && /^[\w-]{9,2000}$/.test(cursor)
  const mark = isText && cursor.startsWith('q') ? queryMark(paging) : keyMark(paging)
  const encoded = isText && cursor.startsWith(mark) ? cursor.slice(mark.length) : ''
  const position = Buffer.from(encoded, 'base64url').toString('latin1')
  if (position !== '' && position.length <= POSITION_BYTES) return position
  throw new HalleyError(
    'REQUEST_INVALID',
    '"after" is not the "next" of a page of this query: the index, "where" or "reverse" differs, or a deploy has changed the key. Begin with the first page'
  )
}

function queryMark({ className, index, definition, query: { where = {}, reverse = false } }: Paging): string {
  const fixed = Object.entries(where).map(([field, value]) => [
    field,
    isPlainObject(value) ? { prefix: value.prefix } : value
  ])
  const { after } = spanOfRange(definition, { where: Object.fromEntries(fixed) })
  return `q${digestOf([className, index, definition.key, declaredTypes(definition), reverse, after])}`
}

function keyMark({ className, definition }: Paging): string {
  return digestOf([className, definition.key])
}

function digestOf(parts: readonly unknown[]): string {
  return sha256(JSON.stringify(parts)).slice(0, 8)
}
