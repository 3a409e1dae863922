// The changes that are durable in the write-ahead log but not in the database yet. They are kept in
// memory, and read before the database, so that a read sees everything that was acknowledged.
//
// There are two generations, one for each segment of the log. While the older one is being written
// to the database, new changes go into the newer one. It is harmless that the database already has
// a part of the older generation: the pending changes hide it.
import assert from 'node:assert/strict'
import { SortedMap } from '@halley/basics'
import { type Engine, type Span, spanAsText, spanBeyond } from '../engine.ts'
import { borrowBytes, toText } from '../keys.ts'
import { addWriteSize, emptyWriteSize, type WriteSize } from '../lmdb/room.ts'
import { bySpace, type Change, type Entry, type Space } from '../port.ts'

const EVERYTHING: Span = { after: undefined, before: undefined }

/** The pending changes of one segment of the log. */
export class Generation {
  /** The changes in each space, by key. */
  readonly spaces = bySpace(() => new SortedMap<Change>())
  /** The most disk space that these changes can take in the database. */
  demand: WriteSize
  /**
   * Whether nothing was added. Changes that have cancelled each other still take a part of the log.
   */
  isEmpty = true

  /** @param pageBytes the size of a page in the database to which the changes will be written */
  constructor(pageBytes: number) {
    this.demand = emptyWriteSize(pageBytes)
  }

  /**
   * Adds changes without copying them. Of several changes to one key the last one counts. A new key
   * that is removed again leaves nothing, so the database never sees most entries of a Raft log.
   */
  add(changes: readonly Change[]): void {
    const cancelled: Change[] = []
    for (const change of changes) {
      const space = this.spaces[change.space]
      const key = toText(change.key)
      const earlier = space.get(key)
      // A removal cancels the put that created the key. A put that replaces an earlier change does
      // not count as creating it, because the database may have the key.
      if (change.value === null && earlier?.isNew === true && earlier.value !== null) {
        space.delete(key)
        cancelled.push(earlier, change)
      } else
        space.set(key, change.isNew === true && earlier !== undefined ? asKnown(change) : change)
    }
    this.demand = addWriteSize(addWriteSize(this.demand, changes), cancelled, -1)
    this.isEmpty &&= changes.length === 0
  }

  /** All changes in the order of the database, so that neighbours share its pages. */
  *ordered(): Generator<Change> {
    for (const changes of Object.values(this.spaces))
      for (const key of changes.keys({})) yield changes.get(key)!
  }
}

/**
 * The change without its promise that the key is new, so that a later removal does not cancel it.
 */
function asKnown(change: Change): Change {
  return { ...change, isNew: false }
}

export class PendingChanges {
  readonly #pageBytes: number
  newer: Generation
  older: Generation | undefined

  /** @param pageBytes the size of a page in the database */
  constructor(pageBytes: number) {
    this.#pageBytes = pageBytes
    this.newer = new Generation(pageBytes)
  }

  /** Begins a new generation. Returns the previous one, which is the older one from then on. */
  nextGeneration(): Generation {
    assert.ok(this.older === undefined, 'the generation before is in the database')
    this.older = this.newer
    this.newer = new Generation(this.#pageBytes)
    return this.older
  }

  /** Forgets the older generation, because the database has it. */
  dropOlder(): void {
    this.older = undefined
  }

  /** Forgets everything, because the database has it. */
  clear(): void {
    this.older = undefined
    this.newer = new Generation(this.#pageBytes)
  }

  /**
   * A snapshot of the changes, which later ones do not affect. It has them all in its newer
   * generation.
   */
  copy(): PendingChanges {
    const copied = new PendingChanges(this.#pageBytes)
    // `add` drops a key that is created and then removed. The checkpoint may have written a new key
    // of the older generation by now, so its removal has to be kept. Hence `asKnown`.
    if (this.older !== undefined) copied.newer.add(Array.from(this.older.ordered(), asKnown))
    copied.newer.add([...this.newer.ordered()])
    return copied
  }

  get(space: Space, key: Uint8Array): Change | undefined {
    if (this.newer.isEmpty && this.older === undefined) return undefined
    return this.#find(space, toText(key))
  }

  /** Whether there are changes in this space. */
  has(space: Space): boolean {
    return this.newer.spaces[space].size > 0 || (this.older?.spaces[space].size ?? 0) > 0
  }

  /** The changes within the span, in the order of their keys, one for each key. */
  within(space: Space, span: Span = EVERYTHING): Change[] {
    const newer = this.newer.spaces[space].keys(spanAsText(span))
    const older = this.older?.spaces[space].keys(spanAsText(span)) ?? []
    const keys = older.length === 0 ? newer : [...new Set([...older, ...newer])].sort()
    if (span.reverse && older.length > 0) keys.reverse()
    return keys.map((key) => this.#find(space, key)!)
  }

  #find(space: Space, key: string): Change | undefined {
    return this.newer.spaces[space].get(key) ?? this.older?.spaces[space].get(key)
  }
}

/**
 * If all entries of a chunk were removed by pending changes, the next chunk is this many times as
 * large.
 */
const GROWTH = 4
const MAX_ENTRIES = 1_000

/** Like the `chunk` of an engine: the entries of the database with the pending changes applied. */
export function mergedChunk(
  pending: PendingChanges,
  database: Pick<Engine, 'chunk'>,
  space: Space,
  span: Span,
  entries: number,
  bytes: number
): Entry[] {
  let rest = span
  let wanted = entries
  for (;;) {
    const stored = database.chunk(space, rest, wanted, bytes)
    const end = stored.at(-1)?.key
    // Changes after the last entry of this chunk belong to the next one.
    const found = merge(
      stored,
      changesUpTo(pending, space, rest, end),
      entries,
      bytes,
      span.reverse ? -1 : 1
    )
    if (found.length > 0 || end === undefined) return found
    rest = spanBeyond(rest, end)
    wanted = Math.min(MAX_ENTRIES, wanted * GROWTH)
  }
}

/** The pending changes in the span, up to and including the key `end`. Without `end`, all. */
function changesUpTo(
  pending: PendingChanges,
  space: Space,
  span: Span,
  end?: Uint8Array
): Change[] {
  if (end === undefined) return pending.within(space, span)
  const earlier = pending.within(
    space,
    span.reverse ? { ...span, after: end } : { ...span, before: end }
  )
  const last = pending.get(space, end)
  return last === undefined ? earlier : [...earlier, last]
}

/**
 * Applies sorted changes to sorted entries, until the result has `entries` entries or `bytes`
 * bytes.
 * @param direction -1 if both lists are in descending order
 */
function merge(
  stored: readonly Entry[],
  changes: readonly Change[],
  entries: number,
  bytes: number,
  direction: 1 | -1
): Entry[] {
  if (changes.length === 0) return stored.slice(0, entries)
  const found: Entry[] = []
  let left = bytes
  let [entryAt, changeAt] = [0, 0]
  while (
    found.length < entries &&
    left > 0 &&
    (entryAt < stored.length || changeAt < changes.length)
  ) {
    const [entry, change] = [stored[entryAt], changes[changeAt]]
    // Negative if the stored entry comes first, and 0 if the change replaces it.
    let order = entry === undefined ? 1 : -1
    if (entry && change) order = direction * Buffer.compare(entry.key, borrowBytes(change.key))
    if (order <= 0) entryAt++
    if (order >= 0) changeAt++
    const next = order < 0 ? entry : entryOf(change!)
    if (next === undefined) continue
    found.push(next)
    left -= next.key.length + next.value.length
  }
  return found
}

/** A copy of the entry that the change makes; undefined if it removes one. */
function entryOf({ key, value }: Change): Entry | undefined {
  return value === null
    ? undefined
    : { key: new Uint8Array(borrowBytes(key)), value: new Uint8Array(value) }
}
