// Keeps the updates of a Yjs document as a log in rows (stored.ts), and compacts it. It runs in the
// sandbox, for document.ts. An "event" is one run of a method or a timer there, and may read and
// change only so much (stored.ts). A "tick" is the event of a timer.
//
// Appending reads nothing but the update, so it costs the same in a document of any size. A timer
// compacts in one of two ways:
//
//   snapshot   builds the Y.Doc, which drops deleted content, and replaces all entries with its
//              state. That costs in proportion to the document, so it waits until a fixed share
//              (GROWTH) has been added or deleted. A log that one event cannot read takes several
//              ticks (rebuild.ts). Further ticks remove the replaced entries.
//   merge      replaces the newest entries with one. That costs in proportion to these entries.
//
// The result has the key of the last entry that it replaces, so a client that reads on from any
// position misses nothing. The exception is a snapshot that has copied the values of often-written
// map keys (overwritten.ts). Clients have to receive it, so it gets a new key.
import { comet, Refusal } from '@halley/aso'
import * as Y from 'yjs'
import { copyValues } from './overwritten.ts'
import { type Entry, PART_BYTES, type Page, UPLOAD_PARTS } from './protocol.ts'
import { type Built, dropRebuild, emptyRebuild, Rebuild, type RebuildState } from './rebuild.ts'
import {
  bytesOf,
  checkContent,
  documentOf,
  dropParts,
  EVENT_BYTES,
  EVENT_ROWS,
  EVENT_STRUCTS,
  entries,
  entriesAfter,
  INLINE_BYTES,
  load,
  merged,
  partsOf,
  rowsOf,
  type Stored,
  store,
  structsIn,
  uploads
} from './stored.ts'

/** The part of the log that is a field of the instance. */
export interface LogState {
  /** The key of the last entry. */
  head: string
  /**
   * The bytes and the structs (Yjs's units of content) of all entries. Each struct becomes an
   * object when the document is built.
   */
  bytes: number
  structs: number
  /** The rows that the entries and their parts take. */
  rows: number
  /**
   * `bytes` after the last snapshot, or after the last attempt at one. 0 makes the next one due.
   */
  snapshotBytes: number
  /**
   * The characters and values that were deleted since the last snapshot. Absent in a log that an
   * earlier release has stored: see `upgrade`.
   */
  deleted?: number
  /** The entries after this key have not been compacted, and `fresh` counts them. */
  compacted: string
  fresh: number
  /** The timers for a compaction are set. */
  isDue: boolean
  /**
   * The key of a snapshot, while the entries that it has replaced are yet to be removed. The counts
   * above leave those entries out.
   */
  start?: string
  /** The key of the last snapshot that has copied values. */
  copied?: string
  /**
   * Snapshots may copy values under Yjs client ids of 32 bits (overwritten.ts). Absent if a
   * provider of an earlier release may have read the document, because that recognises a copy only
   * by a longer id.
   */
  hasShortIds?: true
  /**
   * The progress of a snapshot that takes several ticks, with the value that `compacted` had when
   * it began. If `compacted` has changed since, the progress is void.
   */
  rebuild?: RebuildState & { readonly compacted: string }
}

// On these timers, document.ts calls `compact`, `skipSnapshot`, `requestSnapshot` and
// `sweepUploads`, in this order. `#schedule` sets the first two together, and marks that with
// `isDue`. A compaction that succeeds clears the fallback, which therefore fires only if none has
// succeeded for a minute.
export const COMPACT_TIMER = 'yjs-compact'
export const FALLBACK_TIMER = 'yjs-fallback'
export const DELETIONS_TIMER = 'yjs-deletions'
export const UPLOADS_TIMER = 'yjs-uploads'

const PAGE_ROWS = 100

/** The log is compacted after this many updates. */
const FRESH = 200

/**
 * A log with more rows takes several ticks for a snapshot, because their keys would use too much of
 * what an event may read.
 */
const SNAPSHOT_ROWS = 2_000

/**
 * A snapshot is due when the log has this many times the bytes of the last one. A deleted character
 * counts as an added one.
 */
const GROWTH = 1.25

/**
 * The delay of the snapshot that follows a deletion, which may have freed something as large as a
 * picture. It grows with the snapshot's cost.
 */
const DELETIONS_MS = { least: 10_000, perStruct: 20, perByte: 0.1 }

/** An upload without a new part for this long has been abandoned. */
const UPLOAD_MS = 600_000

/** What an update adds to the counts of `LogState`. */
interface Measure {
  readonly structs: number
  readonly deleted: number
}

/** For an upload that is too large to be read and measured. */
const UNCHECKED: Measure = { structs: 0, deleted: 0 }

export function emptyLog(): LogState {
  const sizes = { bytes: 0, structs: 0, rows: 0, snapshotBytes: 0, deleted: 0 }
  return { head: '', ...sizes, compacted: '', fresh: 0, isDue: false, hasShortIds: true }
}

export class Log {
  readonly #state: LogState

  constructor(state: LogState) {
    this.#state = state
  }

  /** @throws Refusal UPDATE_INVALID */
  append(update: Uint8Array): Entry {
    const measured = measure(update)
    const stored = store(update)
    return entryOf(this.#add(stored, measured), stored, update)
  }

  /**
   * Keeps a part until `finish`. The parts arrive in order.
   * @throws Refusal UPDATE_INVALID, UPDATE_TOO_LARGE, UPLOAD_UNKNOWN
   */
  upload(id: string, index: number, part: Uint8Array): void {
    if (!/^[0-9a-f]{32}$/.test(id) || part.length === 0 || part.length > PART_BYTES)
      throw new Refusal(
        'UPDATE_INVALID',
        `an upload has 32 hex digits, and parts of ${PART_BYTES} bytes`
      )
    if (index >= UPLOAD_PARTS) throw tooLarge(UPLOAD_PARTS * PART_BYTES)
    const { count, bytes } = uploads().get(id) ?? { count: 0, bytes: 0 }
    // The part has to be the next one, after full parts only. It must not exist yet either: every
    // reader knows the ids of finished uploads, and could otherwise overwrite their parts.
    if (
      index !== count ||
      bytes !== count * PART_BYTES ||
      partsOf(id).get(`${index}`) !== undefined
    )
      throw unknownUpload()
    if (uploads().list({ limit: 1 }).length === 0)
      comet.setTimer(UPLOADS_TIMER, { after: UPLOAD_MS })
    partsOf(id).put(`${index}`, part)
    uploads().put(id, { id, count: count + 1, bytes: bytes + part.length })
  }

  /**
   * Appends an upload. One that is too large for an event to read is stored unchecked.
   * @param check is called with the whole update. If it is given, an upload that is too large to
   *   read is refused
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
    const key = this.#add({ id, count, bytes }, whole === undefined ? UNCHECKED : measure(whole))
    return { key, update: { id, count } }
  }

  has(key: string): boolean {
    return entries().get(key) !== undefined
  }

  /** The entries after a key, as many as fit into one answer. */
  page(after: string): Page {
    // Only providers of earlier releases read from the empty key (`START` in protocol.ts).
    if (after === '') delete this.#state.hasShortIds
    const page: Entry[] = []
    let bytes = 0
    for (const { key, value } of this.#list(after, PAGE_ROWS)) {
      const isInParts = !(value instanceof Uint8Array) && value.count > 1
      bytes += isInParts ? 0 : bytesOf(value)
      if (bytes > PART_BYTES) break
      page.push({ key, update: isInParts ? { id: value.id, count: value.count } : load(value) })
    }
    return { entries: page, isLast: (page.at(-1)?.key ?? after) >= this.#state.head }
  }

  /** One part of a large entry. Undefined if the entry has been compacted. */
  part(id: string, index: number): Uint8Array | undefined {
    return partsOf(id).get(`${index}`)
  }

  /** Builds the Y.Doc from all entries. @throws Refusal DOCUMENT_TOO_LARGE */
  document(): Y.Doc {
    if (this.#state.bytes > EVENT_BYTES)
      throw new Refusal(
        'DOCUMENT_TOO_LARGE',
        `a method can load a document of ${EVENT_BYTES} bytes at most`
      )
    const all: Row[] = []
    while ((all.at(-1)?.key ?? '') !== this.#state.head)
      all.push(...this.#list(all.at(-1)?.key ?? '', 1_000))
    return documentOf(all.map(({ value }) => load(value)))
  }

  /** The last snapshot. There has to be one. */
  snapshot(): Uint8Array {
    return load((this.#list('', 1)[0] as Row).value)
  }

  /**
   * Does one tick of compaction: removes entries that a snapshot has replaced, works on a snapshot,
   * or merges. Returns a snapshot that has copied values, because the clients have to be sent that.
   */
  compact(): Entry | undefined {
    const state = this.#state
    let entry: Entry | undefined
    state.isDue = false
    comet.clearTimer(FALLBACK_TIMER)
    if (state.start !== undefined) this.#removeReplaced(state.start)
    else if (state.rebuild !== undefined || this.#wantsSnapshot()) entry = this.#takeSnapshot()
    else this.#merge()
    this.#schedule()
    return entry
  }

  /**
   * Gives up a snapshot until the log has changed again. A tick that exceeds a limit or fails
   * `checkContent` would otherwise be repeated forever.
   */
  skipSnapshot(): void {
    comet.clearTimer(COMPACT_TIMER)
    this.#endSnapshot()
    this.compact()
  }

  /** Makes the next compaction a snapshot, however little the log has grown. */
  requestSnapshot(): void {
    Object.assign(this.#state, { snapshotBytes: 0, deleted: 0 })
    this.#schedule()
  }

  /**
   * Requests a snapshot for a log that an earlier release has stored, which has no `deleted`. Such
   * a log may be long and lack a snapshot.
   */
  upgrade(): void {
    if (this.#state.deleted === undefined) this.requestSnapshot()
  }

  /**
   * Removes abandoned uploads: one tick marks all uploads as idle, and later ticks remove those
   * that still have the mark. A tick removes only one upload, because its parts may be most of the
   * rows that an event can delete.
   */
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

  /** Lists the entries after a key, without those that a snapshot has replaced. */
  #list(after: string, limit: number): Row[] {
    const { start = '' } = this.#state
    return after < start ? entries().list({ start, limit }) : entriesAfter(after, limit)
  }

  /** Appends an entry, and returns its key. */
  #add(stored: Stored, { structs, deleted }: Measure): string {
    const state = this.#state
    this.upgrade()
    state.head = keyAfter(state.head)
    this.#put(state.head, stored)
    state.structs += structs
    state.fresh++
    // The first deletion since the last snapshot sets the timer for the next one (DELETIONS_MS).
    // `deleted` counts values and not their bytes, so GROWTH alone would miss the deletion of a
    // large value. A log that fits into one part has too little to free.
    if (deleted > 0 && state.deleted === 0 && state.bytes > PART_BYTES) {
      const { least, perStruct, perByte } = DELETIONS_MS
      const after = Math.ceil(least + perStruct * state.structs + perByte * state.bytes)
      comet.setTimer(DELETIONS_TIMER, { after })
    }
    state.deleted = (state.deleted ?? 0) + deleted
    this.#schedule()
    return state.head
  }

  /** Sets the timers for a compaction, if one is unfinished or the log has changed enough. */
  #schedule(): void {
    const state = this.#state
    const { bytes, snapshotBytes, deleted = 0, fresh, start, rebuild } = state
    // `hasChanged` needs more than a part of changes as well as GROWTH, or a small document would
    // get a snapshot every few keystrokes.
    const hasBegun = (start ?? rebuild) !== undefined
    const hasChanged = bytes + deleted - snapshotBytes > PART_BYTES && this.#wantsSnapshot()
    if (state.isDue || !(hasBegun || hasChanged || fresh >= FRESH)) return
    state.isDue = true
    comet.setTimer(COMPACT_TIMER, { after: hasBegun ? 100 : '1s' })
    comet.setTimer(FALLBACK_TIMER, { after: '1m' })
  }

  #wantsSnapshot(): boolean {
    const { bytes, snapshotBytes, deleted = 0 } = this.#state
    return bytes + deleted >= GROWTH * snapshotBytes
  }

  /** Takes a snapshot in this tick if the log is small enough, and else does one step of one. */
  #takeSnapshot(): Entry | undefined {
    const state = this.#state
    // A rebuild starts over if the entries that it was reading have been compacted. That happens if
    // the class was rolled back to a release without rebuilds.
    if (state.rebuild?.compacted !== state.compacted) this.#dropRebuild()
    if (state.bytes <= EVENT_BYTES && state.structs <= EVENT_STRUCTS && state.rows <= SNAPSHOT_ROWS)
      return this.#replaceAll({ doc: this.document(), shortened: new Set() })
    state.rebuild ??= { ...emptyRebuild(), compacted: state.compacted }
    const outcome = new Rebuild(state.rebuild, state.head).run()
    if (outcome === 'too large') this.#endSnapshot()
    return typeof outcome === 'string' ? undefined : this.#replaceAll(outcome)
  }

  /** Stores the built document as a snapshot. Returns its entry if it has copied values. */
  #replaceAll({ doc, shortened }: Built): Entry | undefined {
    const state = this.#state
    const hasCopies = copyValues(doc, shortened, comet.getSystemTime(), state.hasShortIds === true)
    const snapshot = Y.encodeStateAsUpdate(doc)
    if (hasCopies) checkContent(doc, snapshot)
    const stored = store(snapshot)
    // A snapshot with copies is appended under a new key. Any other overwrites the last entry,
    // whose parts are dropped first. Later ticks remove the entries before it (`start`).
    if (hasCopies) state.head = state.copied = keyAfter(state.head)
    else dropParts(entries().get(state.head) as Stored)
    const { head } = state
    Object.assign(state, {
      bytes: 0,
      rows: 0,
      structs: structsIn(doc),
      start: head,
      compacted: head,
      fresh: 0
    })
    this.#put(head, stored)
    this.#endSnapshot()
    return hasCopies ? entryOf(head, stored, snapshot) : undefined
  }

  /**
   * Ends a snapshot. The next one waits for further changes, whether this one has succeeded or not.
   */
  #endSnapshot(): void {
    const state = this.#state
    this.#dropRebuild()
    state.snapshotBytes = state.bytes
    state.deleted = 0
    comet.clearTimer(DELETIONS_TIMER)
  }

  #dropRebuild(): void {
    if (this.#state.rebuild !== undefined) dropRebuild(this.#state.rebuild)
    delete this.#state.rebuild
  }

  /** Removes entries before the snapshot at `start`, as many as one event may. */
  #removeReplaced(start: string): void {
    let rows = 0
    // Listing reads up to INLINE_BYTES for each entry, which limits how many one event may list.
    for (const { key, value } of entriesAfter('', Math.floor(EVENT_BYTES / INLINE_BYTES))) {
      if (key >= start) return void delete this.#state.start
      rows += rowsOf(value)
      if (rows > EVENT_ROWS) return
      entries().delete(key)
      dropParts(value)
    }
  }

  /** Merges runs of entries that fit into one part. Larger entries stay as they are. */
  #merge(): void {
    const state = this.#state
    // What this event may have changed and read so far. A round reads its listing, with up to
    // INLINE_BYTES for each entry, and loads at most one part's worth.
    let [rows, bytes] = [0, 0]
    while (state.fresh > 0 && rows <= EVENT_ROWS / 2 && bytes <= EVENT_BYTES / 3) {
      const listed = entriesAfter(state.compacted, FRESH)
      let runBytes = 0
      const end = listed.findIndex(({ value }) => {
        runBytes += bytesOf(value)
        return runBytes > PART_BYTES
      })
      // An entry that exceeds a part by itself is a run of one, and is only passed over.
      const run = end < 0 ? listed : listed.slice(0, Math.max(1, end))
      if (run.length > 1) this.#replace(run, merged(run.map(({ value }) => load(value))))
      state.compacted = (run.at(-1) as Row).key
      state.fresh -= run.length
      rows += run.reduce((sum, { value }) => sum + rowsOf(value), 0)
      bytes += listed.reduce(
        (sum, { value }) => sum + Math.min(bytesOf(value), INLINE_BYTES),
        PART_BYTES
      )
    }
  }

  /** Replaces consecutive entries with one, under the key of the last. */
  #replace(rows: readonly Row[], update: Uint8Array): void {
    for (const { key, value } of rows) {
      entries().delete(key)
      dropParts(value)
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

/** The key of the next entry: a counter and random characters, as in `000000000042-k3x9q1ab`. */
function keyAfter(key: string): string {
  const number = Number.parseInt(key || '0', 10) + 1
  return `${String(number).padStart(12, '0')}-${Math.random().toString(36).slice(2, 10)}`
}

/** An entry as clients get it: with its update, or with the id of its parts if it is large. */
function entryOf(key: string, stored: Stored, update: Uint8Array): Entry {
  const isSmall = stored instanceof Uint8Array || update.length <= PART_BYTES
  return { key, update: isSmall ? update : { id: stored.id, count: stored.count } }
}

/**
 * Validates an update, and counts its structs and deletions. Stored garbage would fail in every
 * client and each compaction. @throws Refusal UPDATE_INVALID
 */
function measure(update: Uint8Array): Measure {
  try {
    const { structs, ds } = Y.decodeUpdate(update)
    const deleted = [...ds.clients.values()].flat().reduce((sum, { len }) => sum + len, 0)
    return { structs: structs.length, deleted }
  } catch (error) {
    throw new Refusal('UPDATE_INVALID', `this is not an update of Yjs: ${(error as Error).message}`)
  }
}

function tooLarge(allowed: number): Refusal {
  return new Refusal('UPDATE_TOO_LARGE', `an update may have ${allowed} bytes`)
}

function unknownUpload(): Refusal {
  return new Refusal(
    'UPLOAD_UNKNOWN',
    'the upload has expired, or lacks an earlier part; begin a new one'
  )
}
