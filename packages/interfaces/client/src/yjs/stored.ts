// How the log of a Yjs document (log.ts) is stored in the rows of its instance, and helpers that
// build and check the document. It runs in the sandbox.
//
//   yjs/log/KEY          an entry of the log: a small update, or the description of its parts
//   yjs/part/ID/INDEX    a part
//   yjs/upload/ID        the parts that a client has sent so far
import { comet } from '@halley/aso'
import * as Y from 'yjs'
import { cut, joined, type Parts } from './protocol.ts'

export interface StoredParts extends Parts {
  readonly bytes: number
}

/** An update as it is stored: its bytes if it is small, or else the description of its parts. */
export type Stored = Uint8Array | StoredParts

/**
 * An event (one run of a method or a timer) may read 1 MiB, and change 1,000 rows. These limits
 * leave a margin.
 */
export const EVENT_BYTES = 950_000
export const EVENT_ROWS = 900

/**
 * The most structs (Yjs's units of content) that a snapshot may have. With twice as many, building
 * and encoding the document can exceed the sandbox's limit on the work of one event.
 */
export const EVENT_STRUCTS = 25_000

/**
 * A larger update is stored as parts, so that a page of the log stays within what one event may
 * read.
 */
export const INLINE_BYTES = 2_000

export const entries = () => comet.rows.within<Stored>('yjs/log/')
export const uploads = () =>
  comet.rows.within<StoredParts & { readonly isIdle?: true }>('yjs/upload/')
export const partsOf = (id: string) => comet.rows.within<Uint8Array>(`yjs/part/${id}/`)

export function entriesAfter(after: string, limit: number) {
  return entries().list({ ...(after !== '' && { after }), limit })
}

/** Writes the parts of a large update, and returns what to keep in its place. */
export function store(bytes: Uint8Array): Stored {
  if (bytes.length <= INLINE_BYTES) return bytes
  const [id, parts] = [crypto.randomUUID(), cut(bytes)]
  for (const [index, part] of parts.entries()) partsOf(id).put(`${index}`, part)
  return { id, count: parts.length, bytes: bytes.length }
}

export function load(stored: Stored): Uint8Array {
  if (stored instanceof Uint8Array) return stored
  const parts = partsOf(stored.id)
  return joined(
    Array.from({ length: stored.count }, (_, index) => parts.get(`${index}`) as Uint8Array)
  )
}

export function dropParts(stored: Stored): void {
  if (stored instanceof Uint8Array) return
  for (let index = 0; index < stored.count; index++) partsOf(stored.id).delete(`${index}`)
}

export function bytesOf(stored: Stored): number {
  return stored instanceof Uint8Array ? stored.length : stored.bytes
}

export function rowsOf(stored: Stored): number {
  return stored instanceof Uint8Array ? 1 : 1 + stored.count
}

/**
 * Builds a document from updates. They share one transaction, because Yjs would otherwise tidy the
 * formats of rich text, which is an edit.
 */
export function documentOf(updates: readonly Uint8Array[]): Y.Doc {
  const doc = new Y.Doc()
  doc.transact(() => {
    for (const update of updates) Y.applyUpdate(doc, update)
  })
  return doc
}

/**
 * Checks that the encoded document has the same content as `doc`. Dropping a history
 * (overwritten.ts) rewrites the internal structures of Yjs, but leaves the shared types of `doc` as
 * they were, so they serve as the reference. @throws Error if the content differs
 */
export function checkContent(doc: Y.Doc, encoded: Uint8Array): void {
  if (contentOf(documentOf([encoded]).share) !== contentOf(doc.share))
    throw new Error(
      'a snapshot would change the document, so its log is kept. Report this with your version of Yjs'
    )
}

/** A text that is the same for the same content, however Yjs has split or joined the items. */
function contentOf(roots: Y.Doc['share']): string {
  // A replacer for JSON, which accepts bigints, and writes only the length of binary data such as a
  // picture.
  const plain = (_: string, value: unknown) =>
    typeof value === 'bigint' ? `${value}` : value instanceof Uint8Array ? value.length : value
  const ofItem = ({ content }: Y.Item): string => {
    if (content instanceof Y.ContentType) return `(${ofType(content.type)})`
    if (content instanceof Y.ContentString) return content.str
    return `${JSON.stringify(content.getContent(), plain).slice(1, -1)},`
  }
  const ofType = ({ _map, _start }: Pick<Y.Map<unknown>, '_map' | '_start'>): string => {
    const entries: string[] = []
    for (const [key, item] of _map) if (!item.deleted) entries.push(`${key}:${ofItem(item)}`)
    let text = entries.sort().join('')
    for (let item = _start; item !== null; item = item.right)
      if (!item.deleted) text += ofItem(item)
    return text
  }
  const named = [...roots].map(([name, type]) => [name, ofType(type)])
  return JSON.stringify(named.filter(([, text]) => text !== '').sort())
}

export function structsIn(doc: Y.Doc): number {
  return [...doc.store.clients.values()].reduce((sum, { length }) => sum + length, 0)
}

/**
 * Merges updates into one. `Y.mergeUpdates` sorts all its inputs again for each struct, so it gets
 * only 16 at a time.
 */
export function merged(updates: Uint8Array[]): Uint8Array {
  if (updates.length <= 16) return Y.mergeUpdates(updates)
  const length = Math.ceil(updates.length / 16)
  return merged(Array.from({ length }, (_, at) => merged(updates.slice(16 * at, 16 * at + 16))))
}
