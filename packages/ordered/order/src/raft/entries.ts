// The entries of a Raft log, and their encoding. Every write passes through it, so the encoder and
// decoder are written by hand for speed.
import { KEY_BYTES, LARGE_RECORD_BYTES, Reader, WireError, Writer } from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { type Codec, checked, latin1, orUndefined, whole } from '../wire/codec.ts'
import { READ_CHANGES } from './entry-size.ts'
import { MEMBERS, type Members } from './members.ts'

/**
 * The state machine is a sorted map, and an entry says which keys to set and remove. So applying an
 * entry runs no code, and applying it twice is harmless.
 */
export interface Entry {
  readonly term: number
  readonly changes: readonly Change[]
  /** New members. They count from the moment the entry is in a log, committed or not. */
  readonly members?: Members
}

/** Highest index, term or round that can be read. Keys have six bytes for an index. */
export const HIGHEST = 2 ** 48 - 2 ** 32

/** An index, a term or a round. */
export const COUNTER = whole(0, HIGHEST)

/** Longest key of the state: an object's key, and what objects/format.ts puts in front of it. */
const STATE_KEY_BYTES = KEY_BYTES + 64

const OUTSIDE = 'the key is outside the state'

/** A key of the state, or the empty text that comes before all keys. */
export const STATE_BOUND = checked(
  latin1(STATE_KEY_BYTES),
  (key) => key === '' || key.charCodeAt(0) < 0x80,
  OUTSIDE
)

export const STATE_KEY = checked(STATE_BOUND, (key) => key !== '', 'the key is empty')

const NEW_MEMBERS = orUndefined(MEMBERS)

const NO_BYTES = new Uint8Array(0)

/**
 * An entry with its bytes. It is encoded once, by its leader, and each member stores and sends
 * these bytes. A follower leaves the changes encoded, since a checkpoint needs only the last value
 * of each key.
 */
class EncodedEntry implements Entry {
  readonly term: number
  readonly bytes: Uint8Array
  readonly #changes: readonly Change[] | undefined

  constructor(term: number, bytes: Uint8Array, changes?: readonly Change[]) {
    this.term = term
    this.bytes = bytes
    this.#changes = changes
  }

  /** At a follower, each use decodes them. */
  get changes(): readonly Change[] {
    return this.#changes ?? changesIn(this.bytes)
  }

  get isDecoded(): boolean {
    return this.#changes !== undefined
  }
}

/** A new entry of a leader. */
export function entryOf(term: number, changes: readonly Change[], members?: Members): Entry {
  if (members !== undefined) return { term, changes, members }
  return changes.length === 0
    ? emptyEntry(term)
    : new EncodedEntry(term, encode(term, changes), changes)
}

let lastEmpty = new EncodedEntry(-1, NO_BYTES, [])

/** Entries without changes come in long runs, which share one object. */
function emptyEntry(term: number): Entry {
  if (lastEmpty.term !== term) lastEmpty = new EncodedEntry(term, encode(term, []).slice(), [])
  return lastEmpty
}

export function entryBytes(entry: Entry): Uint8Array {
  return entry instanceof EncodedEntry
    ? entry.bytes
    : encode(entry.term, entry.changes, entry.members)
}

const entryWriter = new Writer()

/** term · changes, each: key · value, which is empty for a removal · optional members */
function encode(term: number, changes: readonly Change[], members?: Members): Uint8Array {
  entryWriter.begin().varint(term)
  entryWriter.varint(changes.length)
  for (let at = 0; at < changes.length; at++) {
    const change = changes[at] as Change
    entryWriter.latin1(change[0])
    entryWriter.bytes(change[1] ?? NO_BYTES)
  }
  NEW_MEMBERS.write(entryWriter, members)
  return entryWriter.transient()
}

export const LOG_ENTRY: Codec<Entry> = {
  write: (to, entry) => to.raw(entryBytes(entry)),
  read(from) {
    const start = from.at
    const term = COUNTER.read(from, 'term')
    const count = from.varint('changes', 0, READ_CHANGES)
    for (let left = count; left > 0; left--) {
      const keyBytes = from.varint('the length of the key', 1, STATE_KEY_BYTES)
      if (from.byte() >= 0x80) throw new WireError(OUTSIDE)
      from.skip(keyBytes - 1)
      from.skip(from.varint('the value', 0, LARGE_RECORD_BYTES))
    }
    const members = NEW_MEMBERS.read(from, 'members')
    if (count === 0 && members === undefined) return emptyEntry(term)
    const entry = new EncodedEntry(term, from.copySince(start))
    return members === undefined ? entry : { term, changes: entry.changes, members }
  }
}

/**
 * Calls `visit` with each key of an entry, and with where its value lies in `bytes`.
 * @param bytes an encoded entry that has been checked already
 */
function visitChanges(
  bytes: Uint8Array,
  visit: (key: string, start: number, end: number) => void
): void {
  const from = new Reader(bytes)
  from.varint('term')
  for (let left = from.varint('changes'); left > 0; left--) {
    const key = from.latin1('the key', STATE_KEY_BYTES)
    const length = from.varint('the value')
    from.skip(length)
    visit(key, from.at - length, from.at)
  }
}

function changesIn(bytes: Uint8Array): Change[] {
  const changes: Change[] = []
  visitChanges(bytes, (key, start, end) => changes.push([key, valueIn(bytes, start, end)]))
  return changes
}

function valueIn(bytes: Uint8Array, start: number, end: number): Uint8Array | null {
  return start === end ? null : bytes.subarray(start, end)
}

/**
 * The last value of each key in a run of entries, which are added from the last to the first.
 * Overwritten values are not decoded.
 */
export class LastValues {
  readonly values = new Map<string, Uint8Array | null>()
  /**
   * Three items for each change of the entry that is being added: key, start and end of the value.
   */
  readonly #places: (string | number)[] = []
  /** How many items of `#places` are in use. The array is reused from entry to entry. */
  #found = 0

  addEarlier(entry: Entry): void {
    if (entry instanceof EncodedEntry && !entry.isDecoded) return this.#addEncoded(entry.bytes)
    const { changes } = entry
    for (let at = changes.length - 1; at >= 0; at--) {
      const change = changes[at] as Change
      if (!this.values.has(change[0])) this.values.set(change[0], change[1])
    }
  }

  #addEncoded(bytes: Uint8Array): void {
    const places = this.#places
    this.#found = 0
    visitChanges(bytes, this.#note)
    for (let at = this.#found - 3; at >= 0; at -= 3) {
      const key = places[at] as string
      if (!this.values.has(key))
        this.values.set(key, valueIn(bytes, places[at + 1] as number, places[at + 2] as number))
    }
  }

  readonly #note = (key: string, start: number, end: number): void => {
    this.#places[this.#found++] = key
    this.#places[this.#found++] = start
    this.#places[this.#found++] = end
  }
}
