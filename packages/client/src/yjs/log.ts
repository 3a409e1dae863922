// Stores the updates of a Yjs document in rows, and compacts them. It runs in the sandbox.
//
//   yjs/log/KEY          a small update, or the description of its parts
//   yjs/part/ID/INDEX    a part
//   yjs/upload/ID        the parts that a client has sent so far
//
// Appending reads nothing but the update, so it costs the same in a document of any size. A timer compacts in one of two ways:
//
//   snapshot   builds the Y.Doc, which drops deleted content, and replaces all entries with its state. That costs in proportion to the
//              document, so it waits until the log has grown by a fixed share, and one event has to be able to read the whole log.
//   merge      replaces the newest entries with one. That costs in proportion to these entries.
//
// The result has the key of the last entry that it replaces. So the entries after any position still have all that came after it.
import { comet, Refusal } from '@halley/aso'
import * as Y from 'yjs'
import { cut, type Entry, joined, PART_BYTES, type Page, type Parts } from './protocol.ts'

/** The part of the log that is a field of the instance. */
export interface LogState {
  /** The key of the last entry. */
  head: string
  /** Of all entries. Each struct becomes an object when the document is built. */
  bytes: number
  structs: number
  rows: number
  snapshotBytes: number
  /** The entries after this key have not been compacted, and `fresh` counts them. */
  compacted: string
  fresh: number
  isDue: boolean
}

interface StoredParts extends Parts {
  readonly bytes: number
}

type Stored = Uint8Array | StoredParts

export const COMPACT_TIMER = 'yjs-compact'
export const FALLBACK_TIMER = 'yjs-fallback'
export const UPLOADS_TIMER = 'yjs-uploads'

/** A larger update is stored as parts, so that a page of the log stays within what one event may read. */
const INLINE_BYTES = 2_000
const PAGE_ROWS = 100

/** The log is compacted after this many updates. */
const FRESH = 200

/** One event may read 1 MiB, and change 1,000 rows. */
const EVENT_BYTES = 950_000
const EVENT_ROWS = 900

/** With twice as many structs, building and encoding the document can exceed the steps of an event. */
const SNAPSHOT_STRUCTS = 25_000

/** A snapshot is due when the log has this many times the bytes of the last one. */
const GROWTH = 1.25

/** The largest update has 25 MB. */
const UPLOAD_PARTS = 800

/** An upload without a new part for this long has been abandoned. */
const UPLOAD_MS = 600_000

const entries = () => comet.rows.within<Stored>('yjs/log/')
const uploads = () => comet.rows.within<StoredParts & { readonly isIdle?: true }>('yjs/upload/')
const partsOf = (id: string) => comet.rows.within<Uint8Array>(`yjs/part/${id}/`)

export function emptyLog(): LogState {
  return { head: '', bytes: 0, structs: 0, rows: 0, snapshotBytes: 0, compacted: '', fresh: 0, isDue: false }
}

export class Log {
  readonly #state: LogState

  constructor(state: LogState) {
    this.#state = state
  }

  /** @throws Refusal UPDATE_INVALID */
  append(update: Uint8Array): Entry {
    const structs = structsOf(update)
    const stored = store(update)
    const isSmall = stored instanceof Uint8Array || update.length <= PART_BYTES
    return {
      key: this.#add(stored, structs),
      update: isSmall ? update : { id: stored.id, count: stored.count }
    }
  }

  /** Keeps a part until `finish`. The parts arrive in order. @throws Refusal UPDATE_INVALID, UPDATE_TOO_LARGE, UPLOAD_UNKNOWN */
  upload(id: string, index: number, part: Uint8Array): void {
    if (!/^[0-9a-f]{32}$/.test(id) || part.length === 0 || part.length > PART_BYTES)
      throw new Refusal('UPDATE_INVALID', `an upload has 32 hex digits, and parts of ${PART_BYTES} bytes`)
    if (index >= UPLOAD_PARTS) throw tooLarge(UPLOAD_PARTS * PART_BYTES)
    const { count, bytes } = uploads().get(id) ?? { count: 0, bytes: 0 }
    // Every reader knows the ids of finished uploads, whose parts must not change.
    if (index !== count || bytes !== count * PART_BYTES || partsOf(id).get(`${index}`) !== undefined)
      throw unknownUpload()
    if (uploads().list({ limit: 1 }).length === 0) comet.setTimer(UPLOADS_TIMER, { after: UPLOAD_MS })
    partsOf(id).put(`${index}`, part)
    uploads().put(id, { id, count: count + 1, bytes: bytes + part.length })
  }

  /**
   * Appends an upload. One that is too large for an event to read is stored unchecked.
   * @param check has to see the update
   * @throws Refusal UPDATE_INVALID, UPDATE_TOO_LARGE, UPLOAD_UNKNOWN
   */
  finish(id: string, check: ((update: Uint8Array) => void) | undefined): Entry {
    const upload = uploads().get(id)
    if (upload === undefined) throw unknownUpload()
    uploads().delete(id)
    const { count, bytes } = upload
    const whole = bytes > EVENT_BYTES ? undefined : load(upload)
    if (whole !== undefined) check?.(whole)
    else if (check !== undefined) throw tooLarge(EVENT_BYTES)
    const key = this.#add({ id, count, bytes }, whole === undefined ? 0 : structsOf(whole))
    return { key, update: { id, count } }
  }

  has(key: string): boolean {
    return entries().get(key) !== undefined
  }

  page(after: string): Page {
    const page: Entry[] = []
    let bytes = 0
    for (const { key, value } of entries().list({ ...(after !== '' && { after }), limit: PAGE_ROWS })) {
      const isInParts = !(value instanceof Uint8Array) && value.count > 1
      bytes += isInParts ? 0 : bytesOf(value)
      if (bytes > PART_BYTES) break
      page.push({ key, update: isInParts ? { id: value.id, count: value.count } : load(value) })
    }
    return { entries: page, isLast: (page.at(-1)?.key ?? after) >= this.#state.head }
  }

  /** Undefined if its entry has been compacted. */
  part(id: string, index: number): Uint8Array | undefined {
    return partsOf(id).get(`${index}`)
  }

  /** @throws Refusal DOCUMENT_TOO_LARGE */
  document(): Y.Doc {
    if (this.#state.bytes > EVENT_BYTES)
      throw new Refusal('DOCUMENT_TOO_LARGE', `a method can load a document of ${EVENT_BYTES} bytes at most`)
    return documentOf(this.#all())
  }

  compact(): void {
    const state = this.#state
    state.isDue = false
    comet.clearTimer(FALLBACK_TIMER)
    if (this.#wantsSnapshot() && state.rows <= EVENT_ROWS) this.#snapshot()
    else this.#merge()
    this.#schedule()
  }

  /** A tick that exceeds a limit cannot catch that, and would be repeated forever. So the snapshot is put off until the log has grown again. */
  skipSnapshot(): void {
    comet.clearTimer(COMPACT_TIMER)
    this.#state.snapshotBytes = this.#state.bytes
    this.compact()
  }

  /** Marks the uploads, and later removes those that still have the mark. One may have most of the rows that an event can delete. */
  sweepUploads(): void {
    const pending = uploads().list({ limit: EVENT_ROWS })
    const abandoned = pending.find(({ value }) => value.isIdle)
    if (abandoned === undefined)
      for (const { key, value } of pending) uploads().put(key, { ...value, isIdle: true })
    else {
      dropParts(abandoned.value)
      uploads().delete(abandoned.key)
    }
    if (pending.length > 0) comet.setTimer(UPLOADS_TIMER, { after: abandoned ? '1s' : UPLOAD_MS })
  }

  #add(stored: Stored, structs: number): string {
    const state = this.#state
    const number = Number.parseInt(state.head || '0', 10) + 1
    state.head = `${String(number).padStart(12, '0')}-${Math.random().toString(36).slice(2, 10)}`
    this.#put(state.head, stored)
    state.structs += structs
    state.fresh++
    this.#schedule()
    return state.head
  }

  #schedule(): void {
    const state = this.#state
    const hasGrown =
      state.bytes - state.snapshotBytes > PART_BYTES && state.fresh > 0 && this.#wantsSnapshot()
    if (state.isDue || (state.fresh < FRESH && !hasGrown)) return
    state.isDue = true
    comet.setTimer(COMPACT_TIMER, { after: '1s' })
    comet.setTimer(FALLBACK_TIMER, { after: '1m' })
  }

  #wantsSnapshot(): boolean {
    const { bytes, structs, snapshotBytes } = this.#state
    return bytes >= GROWTH * snapshotBytes && bytes <= EVENT_BYTES && structs <= SNAPSHOT_STRUCTS
  }

  #snapshot(): void {
    const state = this.#state
    const all = this.#all()
    const doc = documentOf(all)
    const snapshot = Y.encodeStateAsUpdate(doc)
    this.#replace(all, snapshot)
    state.structs = [...doc.store.clients.values()].reduce((sum, { length }) => sum + length, 0)
    state.snapshotBytes = snapshot.length
    state.compacted = state.head
    state.fresh = 0
  }

  /** Merges runs of entries that fit into one part. Larger entries stay as they are. */
  #merge(): void {
    const state = this.#state
    let [rows, bytes] = [0, 0]
    while (state.fresh > 0 && rows <= EVENT_ROWS / 2 && bytes <= EVENT_BYTES / 3) {
      const after = state.compacted === '' ? {} : { after: state.compacted }
      const listed = entries().list({ ...after, limit: FRESH })
      let runBytes = 0
      const end = listed.findIndex(({ value }) => {
        runBytes += bytesOf(value)
        return runBytes > PART_BYTES
      })
      const run = end < 0 ? listed : listed.slice(0, Math.max(1, end))
      if (run.length > 1) this.#replace(run, merged(run.map(({ value }) => load(value))))
      state.compacted = (run.at(-1) as Row).key
      state.fresh -= run.length
      rows += run.reduce((sum, { value }) => sum + rowsOf(value), 0)
      bytes += listed.reduce((sum, { value }) => sum + Math.min(bytesOf(value), INLINE_BYTES), PART_BYTES)
    }
  }

  #all(): Row[] {
    const all: Row[] = []
    while (all.at(-1)?.key !== (this.#state.head || undefined))
      all.push(...entries().list({ start: `${all.at(-1)?.key ?? ''}!`, limit: 1_000 }))
    return all
  }

  #replace(rows: readonly Row[], update: Uint8Array): void {
    for (const { key, value } of rows) {
      entries().delete(key)
      if (!(value instanceof Uint8Array)) dropParts(value)
      this.#state.bytes -= bytesOf(value)
      this.#state.rows -= rowsOf(value)
    }
    this.#put((rows.at(-1) as Row).key, store(update))
  }

  #put(key: string, stored: Stored): void {
    entries().put(key, stored)
    this.#state.bytes += bytesOf(stored)
    this.#state.rows += rowsOf(stored)
  }
}

interface Row {
  readonly key: string
  readonly value: Stored
}

function store(update: Uint8Array): Stored {
  if (update.length <= INLINE_BYTES) return update
  const [id, parts] = [crypto.randomUUID(), cut(update)]
  for (const [index, part] of parts.entries()) partsOf(id).put(`${index}`, part)
  return { id, count: parts.length, bytes: update.length }
}

function load(stored: Stored): Uint8Array {
  if (stored instanceof Uint8Array) return stored
  const parts = partsOf(stored.id)
  return joined(Array.from({ length: stored.count }, (_, index) => parts.get(`${index}`) as Uint8Array))
}

function dropParts({ id, count }: Parts): void {
  for (let index = 0; index < count; index++) partsOf(id).delete(`${index}`)
}

function bytesOf(stored: Stored): number {
  return stored instanceof Uint8Array ? stored.length : stored.bytes
}

function rowsOf(stored: Stored): number {
  return stored instanceof Uint8Array ? 1 : 1 + stored.count
}

function documentOf(rows: readonly Row[]): Y.Doc {
  const doc = new Y.Doc()
  doc.transact(() => {
    for (const { value } of rows) Y.applyUpdate(doc, load(value))
  })
  return doc
}

/** `Y.mergeUpdates` sorts all its inputs again for each struct, so it gets a few at a time. */
function merged(updates: Uint8Array[]): Uint8Array {
  if (updates.length <= 16) return Y.mergeUpdates(updates)
  const length = Math.ceil(updates.length / 16)
  return merged(Array.from({ length }, (_, at) => merged(updates.slice(16 * at, 16 * at + 16))))
}

/** Stored garbage would fail in every client, and in each compaction. @throws Refusal UPDATE_INVALID */
function structsOf(update: Uint8Array): number {
  try {
    return Y.decodeUpdate(update).structs.length
  } catch (error) {
    throw new Refusal('UPDATE_INVALID', `this is not an update of Yjs: ${(error as Error).message}`)
  }
}

function tooLarge(allowed: number): Refusal {
  return new Refusal('UPDATE_TOO_LARGE', `an update may have ${allowed} bytes`)
}

function unknownUpload(): Refusal {
  return new Refusal('UPLOAD_UNKNOWN', 'the upload has expired, or lacks an earlier part; begin a new one')
}
