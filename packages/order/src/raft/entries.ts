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

/** An entry is encoded once, by its leader. Each member stores and sends these bytes. A copy of an entry does not inherit them. */
const ENCODED = Symbol('encoded')

function withBytes(entry: Entry, value: Uint8Array): Entry {
  return Object.defineProperty(entry, ENCODED, { value })
}

const entryWriter = new Writer()

/** term · changes, each: key · value, which is empty for a removal · optional members */
export function entryBytes(entry: Entry & { readonly [ENCODED]?: Uint8Array }): Uint8Array {
  const known = entry[ENCODED]
  if (known !== undefined) return known
  entryWriter.begin().varint(entry.term)
  entryWriter.varint(entry.changes.length)
  for (const [key, value] of entry.changes) {
    STATE_KEY.write(entryWriter, key)
    entryWriter.bytes(value ?? NO_BYTES)
  }
  NEW_MEMBERS.write(entryWriter, entry.members)
  const bytes = entryWriter.copied()
  withBytes(entry, bytes)
  return bytes
}

let lastEmpty: Entry = { term: 0, changes: [] }

/** Entries without changes come in long runs, which share one object. */
export function emptyEntry(term: number): Entry {
  if (lastEmpty.term !== term) lastEmpty = { term, changes: [] }
  return lastEmpty
}

export const LOG_ENTRY: Codec<Entry> = {
  write: (to, entry) => to.raw(entryBytes(entry)),
  /** The values are views of one copy of the entry's bytes. */
  read(from) {
    const start = from.at
    const term = COUNTER.read(from, 'term')
    const places = from.list('changes', READ_CHANGES, () => {
      const [key, length] = [STATE_KEY.read(from, 'the key'), from.varint('the value', 0, LARGE_RECORD_BYTES)]
      from.skip(length)
      return { key, length, end: from.at - start }
    })
    const members = NEW_MEMBERS.read(from, 'members')
    if (places.length === 0 && members === undefined) return emptyEntry(term)
    const bytes = from.copySince(start)
    const changes = places.map(
      ({ key, length, end }): Change => [key, length === 0 ? null : bytes.subarray(end - length, end)]
    )
    return withBytes(members === undefined ? { term, changes } : { term, changes, members }, bytes)
  }
}
