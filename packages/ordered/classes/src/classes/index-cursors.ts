// The cursors of an index's pages. A cursor is the position of the last entry that a page has
// covered: the fields of its key and then its instance's id, as Latin-1 text that sorts like them.
// A span is an interval of positions.
//
//   8 hex digits, position      a hash of the class and the key, so it serves any query in that
//                               order, also in reverse
//   s, tag, encrypted position  of a query with a filter. The tag covers the position and the hash
//                               of the query
//
// The hash of a query covers its index, its direction, and the values and prefixes in its `where`.
// Bounds such as `gt`, lists and filters are not in the hash, because one like `{ gt: new Date() }`
// moves from page to page. That is safe, since a cursor only ever narrows what the query selects.
//
// The cursor of a filtered query is sealed: encrypted and authenticated. It is encrypted because
// the page may end at an entry that the filter hides. It has a tag because a client that could
// forge cursors could find hidden entries by bisection, from where pages reach the limit of a scan.
// A page without a filter is sealed too if it ends at an entry that an upgrade may hide.
// Sealing is deterministic (the tag is the IV, as in SIV), because a watch compares results.
//
// A live page is one page of a list that a client keeps watching
// (interfaces/client/src/react/pages.ts). It names both its borders, as `after.until`. A border is
// empty at that end of the query.
import { createCipheriv, createHmac, timingSafeEqual } from 'node:crypto'
import {
  declaredTypes,
  type IndexDefinition,
  type IndexQuery,
  isInSpan,
  isValueList,
  POSITION_BYTES,
  spanOfRange
} from '@halley/class-model'
import { type HalleyError, invalidRequest } from '@halley/local-client'
import { isPlainObject, sha256 } from '@halley/model'

export interface Paging {
  readonly className: string
  readonly index: string
  readonly definition: IndexDefinition
  readonly query: IndexQuery
}

/** The positions between which a page lies. `until` belongs to it, and `after` does not. */
export interface Borders {
  readonly after: string | undefined
  readonly until: string | undefined
}

const TAG_BYTES = 16

/**
 * The cursors in a query's `after`. Only a live page has `until`.
 * @throws HalleyError REQUEST_INVALID
 */
export function cursorsIn({ after }: IndexQuery): {
  readonly after?: string
  readonly until?: string
} {
  if (after === undefined) return {}
  const parts = typeof after === 'string' && /^([\w-]{0,2000})(?:\.([\w-]{0,2000}))?$/.exec(after)
  if (!parts || after === '') throw foreign()
  const [, first, until] = parts
  return { ...(first && { after: first }), ...(until !== undefined && { until }) }
}

/** Whether a cursor of this query has to be unsealed. */
export function isSealed(cursor: string | undefined, { filter }: IndexQuery): boolean {
  return !!cursor && (filter !== undefined || cursor.startsWith('s'))
}

/** @param secret is needed if a cursor is sealed. @throws HalleyError REQUEST_INVALID */
export function bordersOf(paging: Paging, secret: string | undefined): Borders {
  const positionIn = (cursor: string | undefined): string | undefined => {
    if (!cursor) return undefined
    const isPlain = secret === undefined || !isSealed(cursor, paging.query)
    const position = isPlain ? plainPosition(cursor, paging) : unsealed(cursor, paging, secret)
    if (position === '' || position.length > POSITION_BYTES) throw foreign()
    return position
  }
  const { after, until } = cursorsIn(paging.query)
  const borders = { after: positionIn(after), until: positionIn(until) }
  if (until !== undefined && !fitsQuery(borders, paging)) throw foreign()
  return borders
}

/**
 * Whether a live page's borders lie within its query, and in its direction. If not, the query has
 * changed, and the list has to begin again.
 */
function fitsQuery({ after, until }: Borders, { definition, query }: Paging): boolean {
  const { where = {}, reverse } = query
  // The part of `where` that cannot move between pages: its values and prefixes, up to the first
  // list.
  const fixed = []
  for (const field of definition.key) {
    const wanted = where[field]
    if (wanted === undefined || isValueList(wanted)) break
    fixed.push([field, isPlainObject(wanted) ? { prefix: wanted.prefix } : wanted])
  }
  const span = spanOfRange(definition, { where: Object.fromEntries(fixed) })
  if (![after, until].every((border) => border === undefined || isInSpan(border, span)))
    return false
  if (after === undefined || until === undefined) return true
  return reverse ? after >= until : after <= until
}

export function plainCursor(position: string, paging: Paging): string {
  return keyMark(paging) + Buffer.from(position, 'latin1').toString('base64url')
}

/** The position in a plain cursor, or '' if the cursor is for another class or key. */
function plainPosition(cursor: string, paging: Paging): string {
  const mark = keyMark(paging)
  return cursor.startsWith(mark)
    ? Buffer.from(cursor.slice(mark.length), 'base64url').toString('latin1')
    : ''
}

/**
 * Seals a position.
 * @param isHidden whether the filter may have hidden the entry. The cursor is then padded, so that
 *   its length reveals nothing
 */
export function sealedCursor(
  position: string,
  paging: Paging,
  secret: string,
  isHidden: boolean
): string {
  // The plain text is the position's length in two bytes, the position, and any padding.
  const text = Buffer.alloc(2 + (isHidden ? POSITION_BYTES : position.length))
  text.write(position, text.writeUInt16BE(position.length), 'latin1')
  const tag = tagOf(text, paging, secret)
  return `s${Buffer.concat([tag, crypted(text, tag, secret)]).toString('base64url')}`
}

/** The position in a sealed cursor, or '' if the cursor is not one of this query. */
function unsealed(cursor: string, paging: Paging, secret: string): string {
  const bytes = Buffer.from(cursor.slice(1), 'base64url')
  if (!cursor.startsWith('s') || bytes.length < TAG_BYTES + 2) return ''
  const tag = bytes.subarray(0, TAG_BYTES)
  const text = crypted(bytes.subarray(TAG_BYTES), tag, secret)
  if (!timingSafeEqual(tag, tagOf(text, paging, secret))) return ''
  return text.toString('latin1', 2, 2 + text.readUInt16BE())
}

function tagOf(text: Buffer, paging: Paging, secret: string): Buffer {
  const kind = paging.query.filter === undefined ? 'unfiltered' : 'tag'
  const mac = createHmac('sha256', secret).update(`${kind} ${queryHash(paging)}`)
  return mac.update(text).digest().subarray(0, TAG_BYTES)
}

/** Encrypts, and decrypts. */
function crypted(bytes: Buffer, tag: Buffer, secret: string): Buffer {
  return createCipheriv(
    'aes-256-ctr',
    createHmac('sha256', secret).update('key').digest(),
    tag
  ).update(bytes)
}

function queryHash({
  className,
  index,
  definition,
  query: { where = {}, reverse = false }
}: Paging): string {
  const fixed = Object.entries(where).map(([field, value]) => {
    if (isValueList(value)) return [field, null]
    return [field, isPlainObject(value) ? { prefix: value.prefix } : value]
  })
  const { after } = spanOfRange(definition, { where: Object.fromEntries(fixed) })
  return sha256(
    JSON.stringify([className, index, definition.key, declaredTypes(definition), reverse, after])
  )
}

function keyMark({ className, definition }: Paging): string {
  return sha256(JSON.stringify([className, definition.key])).slice(0, 8)
}

function foreign(): HalleyError {
  return invalidRequest(
    '"after" is not the "next" of a page of this query: the index, "where" or "reverse" differs, only one of the two has a filter, or a deploy has changed the key. Begin with the first page'
  )
}
