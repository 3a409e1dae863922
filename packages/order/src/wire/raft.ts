// Wire encoding of Raft's log entries and messages (../raft/messages.ts). The comment above each write function lists the fields in order.
import {
  KEY_BYTES,
  LARGE_RECORD_BYTES,
  REPLICAS,
  type Reader,
  readNode,
  WireError,
  Writer
} from '@halley/model'
import type { Change, Pair } from '../disk/journal.ts'
import { READ_CHANGES } from '../raft/entry-size.ts'
import { type MemberId, type Members, NONCE_DIGITS, nodeOf } from '../raft/members.ts'
import {
  type Checkpoint,
  type Entry,
  HIGHEST,
  PACES,
  type Position,
  type RaftMessage
} from '../raft/messages.ts'
import { whole } from './codec.ts'

/** Longest key of the state: an object's key, and what objects/format.ts puts in front of it. */
const STATE_KEY_BYTES = KEY_BYTES + 64

/** More entries or pairs than any message has. */
const ITEMS = 10_000

/** An index, a term or a round. */
export const COUNTER = whole(0, HIGHEST)

export function readCounter(from: Reader, name: string): number {
  return from.varint(name, 0, HIGHEST)
}

export function readBoolean(from: Reader, name: string): boolean {
  return from.flags(name, 1) === 1
}

export function writeList<T>(to: Writer, items: readonly T[], write: (to: Writer, item: T) => void): void {
  to.varint(items.length)
  for (const item of items) write(to, item)
}

/** whether it is there (1 byte) · the item */
export function writeOptional<T>(
  to: Writer,
  item: T | undefined,
  write: (to: Writer, item: T) => void
): void {
  to.byte(item === undefined ? 0 : 1)
  if (item !== undefined) write(to, item)
}

export function readOptional<T>(from: Reader, read: (from: Reader) => T): T | undefined {
  return readBoolean(from, 'an optional part') ? read(from) : undefined
}

/** nonce (8 bytes) · node */
export function writeMember(to: Writer, member: MemberId): void {
  to.hex(member.slice(0, NONCE_DIGITS), NONCE_DIGITS)
  to.text(nodeOf(member))
}

export function readMember(from: Reader): MemberId {
  return from.actor() + readNode(from)
}

/** index · term */
export function writePosition(to: Writer, { index, term }: Position): void {
  to.varint(index)
  to.varint(term)
}

export function readPosition(from: Reader): Position {
  return { index: readCounter(from, 'the index'), term: readCounter(from, 'the term') }
}

const [OUTGOING, FORMING] = [1, 2]

/** flags (outgoing, forming) · voters · outgoing voters */
export function writeMembers(to: Writer, { voters, outgoing, isForming }: Members): void {
  to.byte((outgoing === undefined ? 0 : OUTGOING) | (isForming ? FORMING : 0))
  writeList(to, voters, writeMember)
  if (outgoing !== undefined) writeList(to, outgoing, writeMember)
}

export function readMembers(from: Reader): Members {
  const flags = from.flags('the members', OUTGOING | FORMING)
  return {
    voters: from.list('voters', REPLICAS, readMember),
    ...(flags & OUTGOING ? { outgoing: from.list('voters', REPLICAS, readMember) } : {}),
    ...(flags & FORMING ? { isForming: true } : {})
  }
}

/** position · members */
export function writeCheckpoint(to: Writer, checkpoint: Checkpoint): void {
  writePosition(to, checkpoint)
  writeMembers(to, checkpoint.members)
}

export function readCheckpoint(from: Reader): Checkpoint {
  return { ...readPosition(from), members: readMembers(from) }
}

export function writeStateKey(to: Writer, key: string): void {
  to.varint(key.length)
  for (let at = 0; at < key.length; at++) to.byte(key.charCodeAt(at))
}

function readStateKey(from: Reader): string {
  const bytes = from.view('the key', STATE_KEY_BYTES)
  if ((bytes[0] ?? 0) >= 0x80) throw new WireError('the key is outside the state')
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1')
}

const NO_BYTES = new Uint8Array(0)

/** key · value, which is empty for a removal */
function writeChange(to: Writer, [key, value]: Change): void {
  writeStateKey(to, key)
  to.bytes(value ?? NO_BYTES)
}

function readChangedKey(from: Reader): string {
  const key = readStateKey(from)
  if (key === '') throw new WireError('the key is empty')
  return key
}

function readPair(from: Reader): Pair {
  const [key, value] = [readChangedKey(from), from.bytes('the value', LARGE_RECORD_BYTES)]
  if (value.length === 0) throw new WireError('a value of the snapshot is empty')
  return [key, value]
}

/** An entry is encoded once, by its leader. Each member stores and sends these bytes. A copy of an entry does not inherit them. */
const ENCODED = Symbol('encoded')

function withBytes(entry: Entry, value: Uint8Array): Entry {
  return Object.defineProperty(entry, ENCODED, { value })
}

const entryWriter = new Writer()

/** term · changes · optional members */
export function entryBytes(entry: Entry & { readonly [ENCODED]?: Uint8Array }): Uint8Array {
  const known = entry[ENCODED]
  if (known !== undefined) return known
  entryWriter.begin().varint(entry.term)
  writeList(entryWriter, entry.changes, writeChange)
  writeOptional(entryWriter, entry.members, writeMembers)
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

export function writeEntry(to: Writer, entry: Entry): void {
  to.raw(entryBytes(entry))
}

/** The values are views of one copy of the entry's bytes. */
export function readEntry(from: Reader): Entry {
  const start = from.at
  const term = readCounter(from, 'the term')
  const places = from.list('changes', READ_CHANGES, () => {
    const [key, length] = [readChangedKey(from), from.varint('the value', 0, LARGE_RECORD_BYTES)]
    from.skip(length)
    return { key, length, end: from.at - start }
  })
  const members = readOptional(from, readMembers)
  if (places.length === 0 && members === undefined) return emptyEntry(term)
  const bytes = from.copySince(start)
  const changes = places.map(
    ({ key, length, end }): Change => [key, length === 0 ? null : bytes.subarray(end - length, end)]
  )
  return withBytes(members === undefined ? { term, changes } : { term, changes, members }, bytes)
}

const TYPES = [
  'vote',
  'voted',
  'append',
  'appended',
  'mismatch',
  'snapshot',
  'installed',
  'campaign',
  'unquiesce'
] as const
const BALLOTS = ['pre', 'real', 'transfer'] as const

/** type (1 byte) · term · round, if the type has one · the other fields, in the order of raft/messages.ts */
export function writeRaftMessage(to: Writer, message: RaftMessage): void {
  to.byte(TYPES.indexOf(message.type))
  to.varint(message.term)
  if ('round' in message) to.varint(message.round)
  switch (message.type) {
    case 'vote':
      to.byte(BALLOTS.indexOf(message.ballot))
      return writePosition(to, message.last)
    case 'voted':
      to.byte(BALLOTS.indexOf(message.ballot))
      return to.byte(Number(message.isGranted))
    case 'append':
      writePosition(to, message.previous)
      writeList(to, message.entries, writeEntry)
      to.varint(message.commit)
      to.varint(message.shared)
      return to.byte(PACES.indexOf(message.pace))
    case 'appended':
      return to.varint(message.index)
    case 'mismatch':
      to.varint(message.previous)
      return to.varint(message.hint)
    case 'snapshot':
      writeCheckpoint(to, message.checkpoint)
      writeStateKey(to, message.after)
      writeList(to, message.pairs, writeChange)
      return to.byte(Number(message.isLast))
    case 'installed':
      to.varint(message.index)
      return writeStateKey(to, message.upTo)
    case 'campaign':
    case 'unquiesce':
      return
  }
}

export function readRaftMessage(from: Reader): RaftMessage {
  const type = from.oneOf('the type', TYPES)
  const term = readCounter(from, 'the term')
  if (type === 'campaign' || type === 'unquiesce') return { type, term }
  if (type === 'vote')
    return { type, term, ballot: from.oneOf('the ballot', BALLOTS), last: readPosition(from) }
  if (type === 'voted')
    return { type, term, ballot: from.oneOf('the ballot', BALLOTS), isGranted: readBoolean(from, 'the vote') }
  const round = readCounter(from, 'the round')
  const index = (): number => readCounter(from, 'the index')
  switch (type) {
    case 'append': {
      const [previous, entries] = [readPosition(from), from.list('entries', ITEMS, readEntry)]
      return {
        type,
        term,
        round,
        previous,
        entries,
        commit: index(),
        shared: index(),
        pace: from.oneOf('the pace', PACES)
      }
    }
    case 'appended':
      return { type, term, round, index: index() }
    case 'mismatch':
      return { type, term, round, previous: index(), hint: index() }
    case 'snapshot': {
      const [checkpoint, after] = [readCheckpoint(from), readStateKey(from)]
      const pairs = from.list('pairs', ITEMS, readPair)
      return { type, term, round, checkpoint, after, pairs, isLast: readBoolean(from, 'last') }
    }
    case 'installed':
      return { type, term, round, index: index(), upTo: readStateKey(from) }
  }
}
