// Wire encoding of messages: the type (1 byte), the id, and then the fields of that type. docs/internals/wire.md has a table of them.
import { bareKey, parseKey } from '../key.ts'
import { FRAME_BYTES, KEY_BYTES, REQUEST_ID_CHARACTERS, VALUE_BYTES } from '../limits.ts'
import type { Message } from '../message.ts'
import { HIGHEST_OBJECT_LIMITS } from '../object-limits.ts'
import { readCapability } from './caller.ts'
import { readHash, writeHash } from './code.ts'
import {
  readCompare,
  readCopySummary,
  readKnown,
  readLease,
  readLeased,
  readList,
  readListing,
  readSums,
  readVersions,
  readWatch,
  writeCompare,
  writeCopySummary,
  writeKnown,
  writeLease,
  writeList,
  writeListing,
  writeSums,
  writeVersions,
  writeWatch
} from './comparison.ts'
import { readGossipDigest, readMembers, readPartitions, writeMembers } from './members.ts'
import { readCoordinate, readKey, readNode, writeCoordinate } from './parts.ts'
import { type Reader, WireError } from './reader.ts'
import { readRecord, writeRecord } from './record.ts'
import { readRequest, writeRequest } from './request.ts'
import { readFailure, readResponse, writeFailure, writeResponse } from './response.ts'
import type { Writer } from './writer.ts'

/** The byte for each type. A number is never reused. */
const TYPES = {
  request: 1,
  response: 2,
  confirm: 3,
  confirmed: 4,
  reply: 5,
  read: 6,
  record: 7,
  write: 8,
  stored: 9,
  failed: 10,
  ping: 11,
  pong: 12,
  gossip: 13,
  gossiped: 14,
  members: 15,
  compare: 16,
  sums: 17,
  list: 18,
  listing: 19,
  versions: 20,
  known: 21,
  lease: 22,
  leased: 23,
  traced: 24,
  watch: 25,
  present: 26,
  ordered: 27,
  catalog: 28,
  fetch: 29,
  source: 30,
  inquiry: 32,
  report: 33
} as const satisfies Record<Message['type'], number>

/** A `record` has no byte for flags, so one with `full` has a number of its own. */
const FULL_RECORD = 31

/** Room for the longest id of an instance, with each byte escaped in JSON. */
const INQUIRY_BYTES = 8 * KEY_BYTES

const [BACKGROUND, HINT] = [1, 2]
const [COORDINATES, WALL] = [1, 2]
const SOURCE = 1

/** @param record writes the record of a message that has one, which is always its last part */
export function writeMessage(to: Writer, message: Message, record = writeRecord): void {
  to.byte(message.type === 'record' && message.full ? FULL_RECORD : TYPES[message.type])
  to.varint(message.id)
  switch (message.type) {
    case 'request':
      return writeRequest(to, message)
    case 'response':
      return writeResponse(to, message.response)
    case 'confirm':
      return to.varint(message.request)
    case 'reply':
      to.text(message.key)
      to.text(message.capability)
      return to.bytes(message.data)
    case 'read':
      to.byte(message.background ? BACKGROUND : 0)
      return to.text(message.key)
    case 'record':
      return record(to, message.record)
    case 'write':
      to.byte((message.background ? BACKGROUND : 0) | (message.hint === undefined ? 0 : HINT))
      to.text(message.key)
      if (message.hint !== undefined) to.text(message.hint)
      return record(to, message.record)
    case 'failed':
      return writeFailure(to, message.failure)
    case 'pong':
      to.byte((message.coordinates === undefined ? 0 : COORDINATES) | (message.wall === undefined ? 0 : WALL))
      if (message.coordinates !== undefined) writeCoordinate(to, message.coordinates)
      return message.wall === undefined ? undefined : to.varint(message.wall)
    case 'gossip':
      to.varint(message.partitions)
      return to.raw(message.digest)
    case 'gossiped':
      to.varint(message.partitions)
      to.raw(message.digest)
      return writeMembers(to, message.members)
    case 'members':
      to.varint(message.partitions)
      return writeMembers(to, message.members)
    case 'compare':
      return writeCompare(to, message)
    case 'sums':
      return writeSums(to, message)
    case 'list':
      return writeList(to, message)
    case 'listing':
      return writeListing(to, message)
    case 'versions':
      return writeVersions(to, message)
    case 'known':
      return writeKnown(to, message)
    case 'lease':
      return writeLease(to, message)
    case 'leased':
      return to.bytes(message.digest)
    case 'traced':
      return to.text(message.request)
    case 'watch':
      return writeWatch(to, message)
    case 'present':
      return writeCopySummary(to, message)
    case 'ordered':
    case 'inquiry':
    case 'report':
      return to.bytes(message.body)
    case 'catalog':
      return to.varint(message.revision)
    case 'fetch':
      return writeHash(to, message.hash)
    case 'source':
      to.byte(message.source === undefined ? 0 : SOURCE)
      writeHash(to, message.hash)
      return message.source === undefined ? undefined : to.text(message.source)
    case 'confirmed':
    case 'stored':
    case 'ping':
      return
  }
}

/** @param record reads the record of a `write`, which is its last part */
export function readMessage(from: Reader, record = readRecord): Message {
  const type = from.byte()
  const id = from.varint('the id')
  switch (type) {
    case TYPES.request:
      return { type: 'request', id, ...readRequest(from) }
    case TYPES.response:
      return { type: 'response', id, response: readResponse(from) }
    case TYPES.confirm:
      return { type: 'confirm', id, request: from.varint('the request') }
    case TYPES.confirmed:
      return { type: 'confirmed', id }
    case TYPES.reply:
      return readReply(from, id)
    case TYPES.read:
      return readRead(from, id)
    case TYPES.record:
      return { type: 'record', id, record: readRecord(from, true) }
    case FULL_RECORD:
      return { type: 'record', id, record: readRecord(from, true), full: true }
    case TYPES.write:
      return readWrite(from, id, record)
    case TYPES.stored:
      return { type: 'stored', id }
    case TYPES.failed:
      return { type: 'failed', id, failure: readFailure(from) }
    case TYPES.ping:
      return { type: 'ping', id }
    case TYPES.pong: {
      const flags = from.flags('the pong', COORDINATES | WALL)
      return {
        type: 'pong',
        id,
        ...(flags & COORDINATES ? { coordinates: readCoordinate(from) } : {}),
        ...(flags & WALL ? { wall: from.varint('the wall clock') } : {})
      }
    }
    case TYPES.gossip:
      return { type: 'gossip', id, partitions: readPartitions(from), digest: readGossipDigest(from) }
    case TYPES.gossiped: {
      const [partitions, digest] = [readPartitions(from), readGossipDigest(from)]
      return { type: 'gossiped', id, partitions, digest, members: readMembers(from) }
    }
    case TYPES.members:
      return { type: 'members', id, partitions: readPartitions(from), members: readMembers(from) }
    case TYPES.compare:
      return readCompare(from, id)
    case TYPES.sums:
      return readSums(from, id)
    case TYPES.list:
      return readList(from, id)
    case TYPES.listing:
      return readListing(from, id)
    case TYPES.versions:
      return readVersions(from, id)
    case TYPES.known:
      return readKnown(from, id)
    case TYPES.lease:
      return readLease(from, id)
    case TYPES.leased:
      return readLeased(from, id)
    case TYPES.traced:
      return { type: 'traced', id, request: from.text('the request', REQUEST_ID_CHARACTERS) }
    case TYPES.watch:
      return readWatch(from, id)
    case TYPES.present:
      return readCopySummary(from, id)
    case TYPES.ordered:
      return { type: 'ordered', id, body: from.bytes('the body', FRAME_BYTES) }
    case TYPES.inquiry:
      return { type: 'inquiry', id, body: from.bytes('the body', INQUIRY_BYTES) }
    case TYPES.report:
      return { type: 'report', id, body: from.bytes('the body', FRAME_BYTES) }
    case TYPES.catalog:
      return { type: 'catalog', id, revision: from.varint('the revision') }
    case TYPES.fetch:
      return { type: 'fetch', id, hash: readHash(from) }
    case TYPES.source:
      return readSource(from, id)
    default:
      throw new WireError(`${type} is not the type of a message`)
  }
}

function readReply(from: Reader, id: number): Message {
  // The key of an ordered object has one more byte, which marks its key space.
  const key = from.utf8('the key', KEY_BYTES + 1)
  parseKey(bareKey(key))
  const capability = readCapability(from)
  return { type: 'reply', id, key, capability, data: from.bytes('the data', VALUE_BYTES) }
}

function readSource(from: Reader, id: number): Message {
  const flags = from.flags('the source', SOURCE)
  const answer = { type: 'source', id, hash: readHash(from) } as const
  return flags === 0
    ? answer
    : { ...answer, source: from.utf8('the source', HIGHEST_OBJECT_LIMITS.codeBytes) }
}

function readRead(from: Reader, id: number): Message {
  const flags = from.flags('the read', BACKGROUND)
  const key = readKey(from)
  return flags === 0 ? { type: 'read', id, key } : { type: 'read', id, key, background: true }
}

function readWrite(from: Reader, id: number, record: typeof readRecord): Message {
  const flags = from.flags('the write', BACKGROUND | HINT)
  const key = readKey(from)
  const hint = flags & HINT ? { hint: readNode(from) } : {}
  const background = flags & BACKGROUND ? { background: true as const } : {}
  return { type: 'write', id, key, record: record(from, true), ...hint, ...background }
}
