// The entries of a Raft log, and their bytes. Every write takes this way, so the writer and the reader of an entry are written by hand.
import { KEY_BYTES, LARGE_RECORD_BYTES, Writer } from '@halley/model'
import type { Change } from '../disk/journal.ts'
import { type Codec, checked, latin1, orUndefined, whole } from '../wire/codec.ts'
import { READ_CHANGES } from './entry-size.ts'
import { MEMBERS, type Members } from './members.ts'

/**
 * The state machine is a sorted map, and an entry says which keys to set and remove. So applying an entry runs no code, and applying it
 * twice is harmless.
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

/** A key of the state, or the empty text that comes before all keys. */
export const STATE_BOUND = checked(
  latin1(STATE_KEY_BYTES),
  (key) => key === '' || key.charCodeAt(0) < 0x80,
  'the key is outside the state'
)

export const STATE_KEY = checked(STATE_BOUND, (key) => key !== '', 'the key is empty')

const NEW_MEMBERS = orUndefined(MEMBERS)

const NO_BYTES = new Uint8Array(0)

/** As a base class, this has its subclass add private fields to the entry. That takes a tenth of the time of defining a hidden property. */
function itself(entry: Entry): Entry {
  return entry
}

/** An entry is encoded once, by its leader. Each member stores and sends these bytes. A copy of an entry does not inherit them. */
class Encoded extends (itself as unknown as new (entry: Entry) => object) {
  readonly #bytes: Uint8Array

  constructor(entry: Entry, bytes: Uint8Array) {
    super(entry)
    this.#bytes = bytes
  }

  static bytesOf(entry: Entry): Uint8Array | undefined {
    return #bytes in entry ? entry.#bytes : undefined
  }
}

function withBytes(entry: Entry, bytes: Uint8Array): Entry {
  return new Encoded(entry, bytes) as object as Entry
}

const entryWriter = new Writer()

/** term · changes, each: key · value, which is empty for a removal · optional members */
export function entryBytes(entry: Entry): Uint8Array {
  const known = Encoded.bytesOf(entry)
  if (known !== undefined) return known
  entryWriter.begin().varint(entry.term)
  entryWriter.varint(entry.changes.length)
  for (const change of entry.changes) {
    entryWriter.latin1(change[0])
    entryWriter.bytes(change[1] ?? NO_BYTES)
  }
  NEW_MEMBERS.write(entryWriter, entry.members)
  const bytes = entryWriter.transient()
  withBytes(entry, bytes)
  return bytes
}

let lastEmpty: Entry = { term: 0, changes: [] }

/** Entries without changes come in long runs, which share one object. */
export function emptyEntry(term: number): Entry {
  if (lastEmpty.term !== term) lastEmpty = { term, changes: [] }
  return lastEmpty
}

/** For each change of the entry that is being read: its key, the length of its value, and where that ends. */
const places: (string | number)[] = []
const KEPT_PLACES = 1_024

export const LOG_ENTRY: Codec<Entry> = {
  write: (to, entry) => to.raw(entryBytes(entry)),
  /** The values are views of one copy of the entry's bytes. */
  read(from) {
    const start = from.at
    const term = COUNTER.read(from, 'term')
    let found = 0
    for (let left = from.varint('changes', 0, READ_CHANGES); left > 0; left--) {
      const key = STATE_KEY.read(from, 'the key')
      const length = from.varint('the value', 0, LARGE_RECORD_BYTES)
      from.skip(length)
      places[found++] = key
      places[found++] = length
      places[found++] = from.at - start
    }
    const members = NEW_MEMBERS.read(from, 'members')
    if (found === 0 && members === undefined) return emptyEntry(term)
    const bytes = from.copySince(start)
    const changes = new Array<Change>(found / 3)
    for (let at = 0; at < found; at += 3) {
      const length = places[at + 1] as number
      const end = places[at + 2] as number
      changes[at / 3] = [places[at] as string, length === 0 ? null : bytes.subarray(end - length, end)]
    }
    if (found > KEPT_PLACES) places.length = 0
    return withBytes(members === undefined ? { term, changes } : { term, changes, members }, bytes)
  }
}
