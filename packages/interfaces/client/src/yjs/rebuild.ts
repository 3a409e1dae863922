// Builds the Y.Doc of a log (log.ts) that is too large for one event, in steps of one tick each. It
// succeeds if the content is small enough, however long its history is. It runs in the sandbox,
// where an event (one run of a method or a timer) may read only about 1 MB. A "struct" is Yjs's
// unit of content, and its "origin" is the item after which it was inserted.
//
// Two passes follow each other through the log, and each step stores where they are:
//
//   scan   gathers all deletions, and counts the items that later ones name as their origin.
//   fold   adds structs to a draft of the document. Thanks to the scan, it can drop at once what is
//          deleted later, and the history of map keys that nothing later needs (overwritten.ts). So
//          the draft never gets much larger than the result.
//
// The fold runs only while the scan is at the end of the log. Clients never see the draft.
import * as Y from 'yjs'
import { shortenHistories, uncopyable } from './overwritten.ts'
import { NOTHING, PART_BYTES } from './protocol.ts'
import {
  bytesOf,
  checkContent,
  documentOf,
  dropParts,
  EVENT_BYTES,
  EVENT_STRUCTS,
  entriesAfter,
  load,
  merged,
  partsOf,
  type Stored,
  store,
  structsIn
} from './stored.ts'
import { type Cursor, type Id, type Struct, UpdateReader, UpdateWriter } from './structs.ts'

/** The entries up to `after` have been read, and the next one up to the cursor. */
interface Position {
  after: string
  cursor: Cursor | null
}

export interface RebuildState {
  scanned: Position
  folded: Position
  /** The document that the fold has built so far, as one update. */
  draft: Stored
  /** The number of structs in the draft. */
  structs: number
  /** The deletions that the scan has found, as one update. */
  deletions: Stored
  /** A `Notes`, as JSON. */
  notes: Stored
  /** Map keys that keep their history, because their value cannot be copied (`#finish`). */
  spared: string[]
}

/**
 * What else a step leaves for the next: the counts of `Origins`, and the map keys whose history has
 * been shortened.
 */
interface Notes {
  readonly origins: ReturnType<Origins['toJSON']>
  readonly shortened: readonly string[]
}

export interface Built {
  readonly doc: Y.Doc
  /** The map keys whose values have to be copied. */
  readonly shortened: ReadonlySet<string>
}

/**
 * The most structs that one step builds, those of the draft included. It is a little more than a
 * snapshot may have, so that a draft of that size still makes progress.
 */
const FOLDED_STRUCTS = EVENT_STRUCTS + 3_000

/** Scanning this many structs costs as much as folding one. */
const SCANS_PER_FOLD = 3

/**
 * For estimating the structs of an update from its size: few structs take fewer bytes than this.
 */
const STRUCT_BYTES = 4

/** Entries are listed this many at a time, and each has a key of about this many bytes. */
const LISTED = { rows: 20, keyBytes: 40 }

/** Thrown when the event may read no more. */
const SPENT = Symbol('spent')

export function emptyRebuild(spared: string[] = []): RebuildState {
  const start = () => ({ after: '', cursor: null })
  const notes = encodeNotes({ origins: [], shortened: [] })
  return {
    scanned: start(),
    folded: start(),
    draft: NOTHING,
    structs: 0,
    deletions: NOTHING,
    notes,
    spared
  }
}

export function dropRebuild({ draft, deletions, notes }: RebuildState): void {
  for (const stored of [draft, deletions, notes]) dropParts(stored)
}

/** One step of a rebuild. */
export class Rebuild {
  readonly #state: RebuildState
  readonly #head: string
  readonly #origins: Origins
  readonly #shortened: Set<string>
  #deletions: Uint8Array
  #bytesLeft = EVENT_BYTES

  /** @param head the key of the log's last entry */
  constructor(state: RebuildState, head: string) {
    this.#state = state
    this.#head = head
    const notes: Notes = JSON.parse(new TextDecoder().decode(this.#load(state.notes)))
    this.#origins = new Origins(notes.origins)
    this.#shortened = new Set(notes.shortened)
    this.#deletions = this.#load(state.deletions)
  }

  /**
   * Scans, then folds with the structs and bytes that the scan has left. `too large`: neither pass
   * made progress, or the draft exceeds a snapshot's structs.
   */
  run(): Built | 'unfinished' | 'too large' {
    const state = this.#state
    const bytesBefore = this.#bytesLeft
    const scanned = this.#scan()
    const isScanned = state.scanned.after === this.#head
    // A scan of the latest edits is no progress, because a writer adds some before each step.
    const hasScanned = isScanned ? bytesBefore - this.#bytesLeft > 2 * PART_BYTES : scanned > 0
    const allowed = FOLDED_STRUCTS - state.structs - scanned / SCANS_PER_FOLD
    const mayFold = isScanned && allowed > 0 && bytesOf(state.draft) < this.#bytesLeft
    const doc = mayFold ? this.#fold(allowed) : undefined
    if (doc === undefined && !hasScanned) return 'too large'
    if (doc !== undefined && state.folded.after === this.#head) return this.#finish(doc)
    if (doc !== undefined) this.#keepDraft(doc)
    if (state.structs > EVENT_STRUCTS) return 'too large'
    this.#keep('deletions', this.#deletions)
    this.#keep(
      'notes',
      encodeNotes({ origins: this.#origins.toJSON(), shortened: [...this.#shortened] })
    )
    return 'unfinished'
  }

  /** Continues the scan. Returns how many structs and entries it has passed. */
  #scan(): number {
    const deletions = [this.#deletions]
    const count = this.#read(this.#state.scanned, SCANS_PER_FOLD * FOLDED_STRUCTS, {
      struct: ({ origin }) => this.#origins.count(origin, 1),
      end: (reader) => deletions.push(reader.deletions())
    })
    this.#deletions = merged(deletions)
    return count
  }

  /**
   * Adds about `allowed` further structs to the draft, and returns the resulting document.
   * Undefined if it has made no progress.
   */
  #fold(allowed: number): Y.Doc | undefined {
    const [updates, writer] = [[this.#load(this.#state.draft)], new UpdateWriter()]
    const count = this.#read(this.#state.folded, allowed, {
      struct: (struct, reader) => {
        // A large struct that is deleted later is added without its content, which may be more than
        // an event can read. Yjs itself drops the contents of smaller ones.
        const isSkipped = struct.to - struct.from > PART_BYTES && this.#isDeleted(struct)
        writer.add(struct, isSkipped ? reader.encodeDeleted(struct) : reader.encode(struct))
        this.#origins.count(struct.origin, -1)
      },
      end: () => updates.push(writer.take())
    })
    this.#state.structs += count
    return count === 0 ? undefined : documentOf([...updates, writer.take(), this.#deletions])
  }

  #isDeleted({ client, clock, length }: Struct): boolean {
    const ranges = Y.decodeUpdate(this.#deletions).ds.clients.get(client) ?? []
    return ranges.some((range) => range.clock <= clock && clock + length <= range.clock + range.len)
  }

  /** Shortens the long histories in the draft, and stores it for the next step. */
  #keepDraft(doc: Y.Doc): void {
    const state = this.#state
    // No history is shortened while structs wait for the rest of their update, because those may
    // name any item as their origin.
    const isWhole = doc.store.pendingStructs === null
    const names = isWhole ? shortenHistories(doc, this.#origins.itemsIn(doc), state.spared) : []
    for (const name of names) this.#shortened.add(name)
    if (isWhole) state.structs = structsIn(doc)
    // These are the deletions of later structs, and the next step applies all deletions again.
    doc.store.pendingDs = null
    const draft = Y.encodeStateAsUpdate(doc)
    if (names.length > 0) checkContent(doc, draft)
    this.#keep('draft', draft)
  }

  /**
   * Only the end of the log shows whether the value of a key can be copied. If one cannot, the
   * rebuild begins again, and spares that key's history.
   */
  #finish(doc: Y.Doc): Built | 'unfinished' {
    const state = this.#state
    const spared = uncopyable(doc, this.#shortened)
    if (spared.length === 0) return { doc, shortened: this.#shortened }
    dropRebuild(state)
    Object.assign(state, emptyRebuild([...state.spared, ...spared]))
    return 'unfinished'
  }

  /**
   * Moves the position on, as far as this event can read. Returns the number of structs and of
   * entries that it has passed.
   */
  #read(
    position: Position,
    allowed: number,
    visit: { struct(struct: Struct, reader: UpdateReader): void; end(reader: UpdateReader): void }
  ): number {
    let count = 0
    try {
      for (const { key, value } of this.#entriesAfter(position.after)) {
        const bytes = bytesOf(value)
        // The structs of an update may depend on each other in any order, so only one that fills a
        // step by itself is cut.
        if (count > 0 && (count + bytes / STRUCT_BYTES > allowed || bytes > this.#bytesLeft)) break
        const reader = new UpdateReader(bytes, (index) => this.#part(value, index), position.cursor)
        for (let struct = reader.next(); struct !== undefined; struct = reader.next()) {
          visit.struct(struct, reader)
          position.cursor = { ...reader.cursor }
          if (++count >= allowed) return count
        }
        visit.end(reader)
        Object.assign(position, { after: key, cursor: null })
        count++
      }
    } catch (error) {
      if (error !== SPENT) throw error
    }
    return count
  }

  *#entriesAfter(start: string) {
    for (let after = start; after !== this.#head && this.#bytesLeft > 0;) {
      const rows = entriesAfter(after, LISTED.rows)
      for (const { value } of rows)
        this.#bytesLeft -= LISTED.keyBytes + (value instanceof Uint8Array ? value.length : 0)
      yield* rows
      after = rows.at(-1)?.key ?? this.#head
    }
  }

  #part(stored: Stored, index: number): Uint8Array {
    if (stored instanceof Uint8Array) return stored
    if (this.#bytesLeft <= 0) throw SPENT
    const part = partsOf(stored.id).get(`${index}`) as Uint8Array
    this.#bytesLeft -= part.length
    return part
  }

  #load(stored: Stored): Uint8Array {
    this.#bytesLeft -= bytesOf(stored)
    return load(stored)
  }

  /** Replaces one of the stored results of the rebuild. */
  #keep(name: 'draft' | 'deletions' | 'notes', bytes: Uint8Array): void {
    dropParts(this.#state[name])
    this.#state[name] = store(bytes)
  }
}

/**
 * How often each id is named as an origin. Only the changes of that count from one clock to the
 * next are kept, so the million ids of a history take a few numbers: naming the clocks 5, 6 and 7
 * once each gives {5: +1, 8: -1}. The scan counts up and the fold down, so what remains is named by
 * structs that are not folded yet.
 */
class Origins {
  readonly #changes: Map<number, Map<number, number>>

  constructor(json: Notes['origins']) {
    this.#changes = new Map(json.map(([client, changes]) => [client, new Map(changes)]))
  }

  count(origin: Id | undefined, times: number): void {
    if (origin === undefined) return
    const changes = this.#changes.get(origin.client) ?? new Map<number, number>()
    this.#changes.set(origin.client, changes)
    addTo(changes, origin.clock, times)
    addTo(changes, origin.clock + 1, -times)
  }

  /** The structs that have an id whose count is above 0. */
  itemsIn(doc: Y.Doc): Set<Y.Item | Y.GC> {
    const named = new Set<Y.Item | Y.GC>()
    for (const [client, changes] of this.#changes) {
      // The structs and the changes are both sorted by clock, so one pass sums the changes up. A
      // struct is named if the count at its first id is above 0, or changes within its ids.
      const clocks = [...changes.keys(), Number.POSITIVE_INFINITY].sort((a, b) => a - b)
      let [next, count] = [0, 0]
      for (const struct of doc.store.clients.get(client) ?? []) {
        const { clock } = struct.id
        while ((clocks[next] as number) <= clock)
          count += changes.get(clocks[next++] as number) as number
        if (count > 0 || (clocks[next] as number) < clock + struct.length) named.add(struct)
      }
    }
    return named
  }

  toJSON(): [client: number, changes: [clock: number, change: number][]][] {
    return [...this.#changes].map(([client, changes]) => [client, [...changes]])
  }
}

function addTo(numbers: Map<number, number>, key: number, more: number): void {
  const sum = (numbers.get(key) ?? 0) + more
  if (sum === 0) numbers.delete(key)
  else numbers.set(key, sum)
}

function encodeNotes(notes: Notes): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(notes))
}
