// Wire encoding of the queries and results of rooms (messages.ts).
import {
  bareKey,
  CONNECTION_ID_CHARACTERS,
  type ConnectionTerms,
  type EncodedValue,
  isConnectionId,
  type Key,
  LEAVE_REASONS,
  orderedKey,
  type Reader,
  ROOM_LIMITS,
  readKey,
  readNode,
  USER_BYTES,
  WireError,
  type Writer
} from '@halley/model'
import { readBoolean, readOptional, writeList, writeOptional } from '../wire/raft.ts'
import {
  ANNOUNCED,
  LISTED_CONNECTIONS,
  type ListedConnection,
  PAGE_ITEMS,
  type PeerChange,
  type RoomEntry,
  type RoomQuery,
  type RoomResult
} from './messages.ts'

/** Only the leader makes the event `leave`. */
const EVENTS = ['join', 'call', 'emit'] as const

/** The reasons that a gateway may give. */
const OWN_REASONS = LEAVE_REASONS.slice(0, 3)

const ENTRIES = ['joined', 'left', 'event', 'resumed'] as const

/** An audience is part of its event's bytes. */
const AUDIENCE = ROOM_LIMITS.eventBytes / CONNECTION_ID_CHARACTERS

export function writeConnectionTerms(to: Writer, { id, event }: ConnectionTerms): void {
  to.text(id)
  to.byte((EVENTS as readonly string[]).indexOf(event))
}

export function readConnectionTerms(from: Reader): ConnectionTerms {
  return { id: readId(from), event: from.oneOf('the event', EVENTS) }
}

export function writeRoomQuery(to: Writer, query: RoomQuery): void {
  if (query.kind === 'connections') return writeRoom(to, query.key)
  to.text(query.gateway)
  to.text(query.stream)
  if (query.kind === 'listen') return to.varint(query.page)
  to.varint(query.number)
  writeList(to, query.values, (_, { key, id, presence }) => {
    writeRoom(to, key)
    to.text(id)
    to.bytes(presence)
  })
  writeList(to, query.leaves, (_, { key, id, reason }) => {
    writeRoom(to, key)
    to.text(id)
    to.byte(LEAVE_REASONS.indexOf(reason))
  })
}

export function readRoomQuery(from: Reader, kind: RoomQuery['kind']): RoomQuery {
  if (kind === 'connections') return { kind, key: readRoom(from) }
  const [gateway, stream] = [readNode(from), readStream(from)]
  if (kind === 'listen') return { kind, gateway, stream, page: from.varint('the page') }
  return {
    kind,
    gateway,
    stream,
    number: from.varint('the number'),
    values: from.list('values', ANNOUNCED, () => ({
      key: readRoom(from),
      id: readId(from),
      presence: readSmallValue(from)
    })),
    leaves: from.list('leaves', ANNOUNCED, () => ({
      key: readRoom(from),
      id: readId(from),
      reason: from.oneOf('the reason', OWN_REASONS)
    }))
  }
}

export function writeRoomResult(to: Writer, result: RoomResult): void {
  if (result.kind === 'announced') return
  if (result.kind === 'connections') {
    to.varint(result.size)
    return writeList(to, result.connections, writeListed)
  }
  to.text(result.stream)
  to.varint(result.page)
  writeList(to, result.entries, writeEntry)
  writeList(to, result.peers, (_, { key, isFirst, changes }) => {
    writeRoom(to, key)
    to.byte(Number(isFirst))
    writeList(to, changes, writeChange)
  })
}

export function readRoomResult(from: Reader, kind: RoomResult['kind']): RoomResult {
  if (kind === 'announced') return { kind }
  if (kind === 'connections')
    return {
      kind,
      size: from.varint('the size'),
      connections: from.list('connections', LISTED_CONNECTIONS, readListed)
    }
  return {
    kind,
    stream: readStream(from),
    page: from.varint('the page'),
    entries: from.list('entries', PAGE_ITEMS, readEntry),
    peers: from.list('rooms', PAGE_ITEMS, () => ({
      key: readRoom(from),
      isFirst: readBoolean(from, 'first'),
      changes: from.list('changes', PAGE_ITEMS, readChange)
    }))
  }
}

function writeEntry(to: Writer, entry: RoomEntry): void {
  to.byte(ENTRIES.indexOf(entry.type))
  if (entry.type === 'resumed') return
  writeRoom(to, entry.key)
  if (entry.type === 'event') {
    to.text(entry.name)
    to.bytes(entry.value)
    for (const ids of [entry.to, entry.except])
      writeOptional(to, ids, (_, all) => writeList(to, all, writeText))
    return
  }
  to.text(entry.id)
  if (entry.type === 'joined') return to.byte(Number(entry.isResumed))
  to.byte(LEAVE_REASONS.indexOf(entry.reason))
  writeOptional(to, entry.message, writeText)
}

function readEntry(from: Reader): RoomEntry {
  const type = from.oneOf('the entry', ENTRIES)
  if (type === 'resumed') return { type }
  const key = readRoom(from)
  if (type === 'joined') return { type, key, id: readId(from), isResumed: readBoolean(from, 'resumed') }
  if (type === 'left')
    return {
      type,
      key,
      id: readId(from),
      reason: from.oneOf('the reason', LEAVE_REASONS),
      message: readMessage(from)
    }
  const readIds = () => readOptional(from, () => from.list('connections', AUDIENCE, readId))
  return {
    type,
    key,
    name: from.utf8('the name', ROOM_LIMITS.nameBytes),
    value: from.bytes('the event', ROOM_LIMITS.eventBytes),
    to: readIds(),
    except: readIds()
  }
}

function writeChange(to: Writer, { id, presence, identity }: PeerChange): void {
  to.text(id)
  writeOptional(to, presence, writeBytes)
  writeOptional(to, identity, writeIdentity)
}

function readChange(from: Reader): PeerChange {
  return {
    id: readId(from),
    presence: readOptional(from, readSmallValue),
    identity: readOptional(from, readIdentity)
  }
}

type Identity = NonNullable<PeerChange['identity']>

function writeIdentity(to: Writer, { user, info }: Identity): void {
  writeOptional(to, user, writeText)
  writeOptional(to, info, writeBytes)
}

function readIdentity(from: Reader): Identity {
  return {
    user: readOptional(from, () => from.utf8('the user', USER_BYTES)),
    info: readOptional(from, readSmallValue)
  }
}

function writeListed(to: Writer, listed: ListedConnection): void {
  to.text(listed.id)
  to.text(listed.gateway)
  writeIdentity(to, listed)
  writeOptional(to, listed.address, writeText)
  to.varint(listed.joinedAt)
  to.byte(Number(listed.isListed))
  writeOptional(to, listed.message, writeText)
  writeOptional(to, listed.presence, writeBytes)
}

function readListed(from: Reader): ListedConnection {
  return {
    id: readId(from),
    gateway: from.utf8('the gateway', 128),
    ...readIdentity(from),
    address: readOptional(from, () => from.utf8('the address', 64)),
    joinedAt: from.varint('joinedAt'),
    isListed: readBoolean(from, 'listed'),
    message: readMessage(from),
    presence: readOptional(from, readSmallValue)
  }
}

function writeRoom(to: Writer, key: Key): void {
  to.text(bareKey(key))
}

function readRoom(from: Reader): Key {
  return orderedKey(readKey(from))
}

function readId(from: Reader): string {
  const id = from.text('the connection', CONNECTION_ID_CHARACTERS)
  if (isConnectionId(id)) return id
  throw new WireError('this is no id of a connection')
}

function readStream(from: Reader): string {
  return from.text('the stream', 16)
}

function readMessage(from: Reader): string | undefined {
  return readOptional(from, () => from.utf8('the message', ROOM_LIMITS.messageBytes))
}

function readSmallValue(from: Reader): EncodedValue {
  return from.bytes('the value', ROOM_LIMITS.presenceBytes)
}

function writeText(to: Writer, text: string): void {
  to.text(text)
}

function writeBytes(to: Writer, bytes: Uint8Array): void {
  to.bytes(bytes)
}
