// Wire encoding of messages: the type (1 byte), the id, and then the fields of that type.
// packages/dht/model/wire.md has a table of them. The frequent types are written here, and the
// others are declared in rare-messages.ts.

import type { Mutable } from '@halley/basics'
import type { Message } from '../peers/message.ts'
import { FRAME_BYTES } from '../settings/limits.ts'
import type { Codec } from './codecs.ts'
import { readKey, readNode } from './parts.ts'
import { RARE_MESSAGES } from './rare-messages.ts'
import { type Reader, WireError } from './reader.ts'
import { readCausalHistory, readRecord, writeCausalHistory, writeRecord } from './record.ts'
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
  report: 33,
  lock: 34,
  unlock: 35,
  same: 37,
  end: 40,
  ended: 41,
  history: 42,
  'read-many': 43,
  records: 44,
  'import-many': 45,
  imported: 46,
  'probe-many': 47,
  'write-many': 48,
  flags: 49
} as const satisfies Record<Message['type'], number>

/** A `record` has no byte for flags, so one with `full` or `early` has a number of its own. */
const [FULL_RECORD, EARLY_RECORD] = [31, 36]

/** The same for `sums` with `fetches`. */
const FETCHING_SUMS = 38

/** The second flag is `hint` in a write, and `knows` in a read. */
const [BACKGROUND, HINT, KNOWS, BRIEF] = [1, 2, 2, 4]

/** @param record writes the record of a message that has one, which is always its last part */
export function writeMessage(to: Writer, message: Message, record = writeRecord): void {
  to.byte(typeOf(message))
  to.varint(message.id)
  switch (message.type) {
    case 'request':
      return writeRequest(to, message)
    case 'response':
      return writeResponse(to, message.response)
    case 'confirm':
      return to.varint(message.request)
    case 'read':
      to.byte(
        (message.background ? BACKGROUND : 0) |
          (message.knows ? KNOWS : 0) |
          (message.brief ? BRIEF : 0)
      )
      to.text(message.key)
      if (message.knows !== undefined) writeCausalHistory(to, message.knows)
      return
    case 'history':
      return writeCausalHistory(to, message.history)
    case 'record':
      return record(to, message.record)
    case 'write':
      to.byte((message.background ? BACKGROUND : 0) | (message.hint === undefined ? 0 : HINT))
      to.text(message.key)
      if (message.hint !== undefined) to.text(message.hint)
      return record(to, message.record)
    case 'failed':
      return writeFailure(to, message.failure)
    case 'ordered':
      return to.bytes(message.body)
    case 'confirmed':
    case 'same':
    case 'stored':
      return
    default: {
      const codec: Codec<object> = RARE_MESSAGES[message.type]
      return codec.write(to, message)
    }
  }
}

function typeOf(message: Message): number {
  if (message.type === 'record' && message.full) return FULL_RECORD
  if (message.type === 'record' && message.early) return EARLY_RECORD
  if (message.type === 'sums' && message.fetches) return FETCHING_SUMS
  return TYPES[message.type]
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
    case TYPES.read:
      return readRead(from, id)
    case TYPES.same:
      return { type: 'same', id }
    case TYPES.history:
      return { type: 'history', id, history: readCausalHistory(from) }
    case TYPES.record:
      return { type: 'record', id, record: readRecord(from, true) }
    case FULL_RECORD:
      return { type: 'record', id, record: readRecord(from, true), full: true }
    case EARLY_RECORD:
      return { type: 'record', id, record: readRecord(from, true), early: true }
    case TYPES.write:
      return readWrite(from, id, record)
    case TYPES.stored:
      return { type: 'stored', id }
    case TYPES.failed:
      return { type: 'failed', id, failure: readFailure(from) }
    case TYPES.ordered:
      return { type: 'ordered', id, body: from.view('the body', FRAME_BYTES) }
    case FETCHING_SUMS:
      return { type: 'sums', id, ...RARE_MESSAGES.sums.read(from, 'sums'), fetches: true }
    default:
      return readRare(from, type, id)
  }
}

const RARE_TYPES = Object.keys(RARE_MESSAGES) as (keyof typeof RARE_MESSAGES)[]

function readRare(from: Reader, byte: number, id: number): Message {
  const type = RARE_TYPES.find((type) => TYPES[type] === byte)
  if (type === undefined) throw new WireError(`${byte} is not the type of a message`)
  return { type, id, ...RARE_MESSAGES[type].read(from, type) } as Message
}

function readRead(from: Reader, id: number): Message {
  const flags = from.flags('the read', BACKGROUND | KNOWS | BRIEF)
  const read: Mutable<Message & { type: 'read' }> = { type: 'read', id, key: readKey(from) }
  if (flags & BACKGROUND) read.background = true
  if (flags & BRIEF) read.brief = true
  if (flags & KNOWS) read.knows = readCausalHistory(from)
  return read
}

function readWrite(from: Reader, id: number, record: typeof readRecord): Message {
  const flags = from.flags('the write', BACKGROUND | HINT)
  const key = readKey(from)
  const hint = flags & HINT ? { hint: readNode(from) } : {}
  const background = flags & BACKGROUND ? { background: true as const } : {}
  return { type: 'write', id, key, record: record(from, true), ...hint, ...background }
}
