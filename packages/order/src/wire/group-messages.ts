// Wire encoding of the messages about Raft groups. They travel in the body of the message `ordered`. Fields are written in the order
// in which ../group-messages.ts lists and explains them.
//
// ../order.ts defines member, group set and epoch.
import {
  bareKey,
  type ClientResponse,
  KEY_BYTES,
  LARGE_RECORD_BYTES,
  ModelError,
  type NodeId,
  orderedKey,
  REPLICAS,
  Reader,
  readCaller,
  readKey,
  readNode,
  readRecord,
  readRequest,
  readResponse,
  WireError,
  Writer,
  writeCaller,
  writeRecord,
  writeRequest,
  writeResponse
} from '@halley/model'
import { type GroupSet, MAX_GROUPS, PLEDGE, readGroupSet, writeGroupSet } from '../disk/layout.ts'
import {
  DEAD_LETTER_QUERIES,
  type GroupMessage,
  type GroupMessageBody,
  type GroupStatus,
  type Listed,
  MEMBER_STATES,
  OUTBOX_QUERIES,
  type Query,
  type Result
} from '../group-messages.ts'
import { ELECTORATE_NODES } from '../groups/electorate.ts'
import { GROUPS, INDEX_REQUEST, INDEX_RESULT, TERM_CHECKS } from '../indexes/format.ts'
import {
  readBacklog,
  readDelivered,
  readDelivery,
  readOutbox,
  writeBacklog,
  writeDelivered,
  writeDelivery,
  writeOutbox
} from '../outbox/wire.ts'
import { CONNECTION_TERMS, isRoomQuery, ROOM_QUERIES, ROOM_RESULTS } from '../rooms/messages.ts'
import type { Codec } from './codec.ts'
import {
  readCut,
  readOutboxQuery,
  readOutboxResult,
  writeCut,
  writeOutboxQuery,
  writeOutboxResult
} from './operators.ts'
import {
  readBoolean,
  readCounter,
  readMember,
  readMembers,
  readOptional,
  readPosition,
  readRaftMessage,
  writeList,
  writeMember,
  writeMembers,
  writeOptional,
  writePosition,
  writeRaftMessage
} from './raft.ts'
import { readRowQuery, readRowsPage, writeRowQuery, writeRowsPage } from './rows.ts'

export interface Packet {
  /** Undefined if the sender does not know that the groups were created. */
  readonly groupSet: GroupSet | undefined
  readonly messages: readonly GroupMessage[]
}

/** The maximum number of objects on a page. */
const PAGE_OBJECTS = 1_000

/** A packet is closed at this size, so that it stays on the connection's lane for small messages. */
const PACKET_BYTES = 16 * 1024

const writer = new Writer()

/** optional group set · messages up to the end, each: type (1 byte) · group · epoch · its fields */
export function encodePackets({ groupSet, messages }: Packet): Uint8Array[] {
  const packets: Uint8Array[] = []
  for (let at = 0; at < messages.length; ) {
    writeOptional(writer.begin(), groupSet, writeGroupSet)
    do writeGroupMessage(writer, messages[at++] as GroupMessage)
    while (at < messages.length && writer.length < PACKET_BYTES)
    packets.push(writer.shared())
  }
  return packets
}

/** Undefined if the bytes are malformed. */
export function decodePacket(bytes: Uint8Array): Packet | undefined {
  try {
    const from = new Reader(bytes)
    const groupSet = readOptional(from, readGroupSet)
    const messages: GroupMessage[] = []
    while (from.at < bytes.length) {
      if (from.at > PACKET_BYTES) throw new WireError('the packet has too many messages')
      messages.push(readGroupMessage(from))
    }
    return { groupSet, messages }
  } catch (error) {
    if (error instanceof WireError || error instanceof ModelError) return undefined
    throw error
  }
}

/** Why another node could not read the message, if so. It would drop the whole packet, with the messages of other groups. */
export function whyUnreadable(message: GroupMessage): string | undefined {
  writeGroupMessage(writer.begin(), message)
  const bytes = writer.shared()
  if (bytes.length > LARGE_RECORD_BYTES)
    return `it takes ${bytes.length} bytes; at most ${LARGE_RECORD_BYTES} are allowed`
  try {
    readGroupMessage(new Reader(bytes))
    return undefined
  } catch (error) {
    if (error instanceof WireError || error instanceof ModelError) return error.message
    throw error
  }
}

const TYPES = [
  'raft',
  'vacant',
  'invite',
  'joined',
  'dismiss',
  'find',
  'found',
  'ask',
  'answer',
  'recover',
  'claim',
  'pledge',
  'release',
  'confirm',
  'confirmed'
] as const

function writeGroupMessage(to: Writer, message: GroupMessage): void {
  to.byte(TYPES.indexOf(message.type))
  to.varint(message.group)
  to.varint(message.epoch)
  switch (message.type) {
    case 'raft':
      writeMember(to, message.from)
      writeMember(to, message.to)
      return writeRaftMessage(to, message.rpc)
    case 'vacant':
    case 'joined':
      return writeMember(to, message.member)
    case 'invite':
      return to.varint(message.term)
    case 'dismiss':
      return writeMemberInTerm(to, message)
    case 'find':
      to.byte(Number(message.creates))
      return writeOptional(to, message.stray, writeMemberInTerm)
    case 'found':
      return writeOptional(to, message.status, writeGroupStatus)
    case 'ask':
    case 'answer':
      to.text(message.origin)
      to.varint(message.id)
      return message.type === 'ask' ? writeQuery(to, message.query) : writeResult(to, message.result)
    case 'recover':
      return
    case 'confirm':
      to.varint(message.round)
      return TERM_CHECKS.write(to, message.checks)
    case 'confirmed':
      to.varint(message.round)
      return GROUPS.write(to, message.denied)
    case 'claim':
    case 'release':
      return to.varint(message.round)
    case 'pledge':
      PLEDGE.write(to, message)
      writeList(to, message.nodes, writeText)
      return to.byte(Number(message.mayHaveForgotten))
  }
}

function readGroupMessage(from: Reader): GroupMessage {
  const type = from.oneOf('the type', TYPES)
  const [group, epoch] = [from.varint('the group', 0, MAX_GROUPS - 1), readCounter(from, 'the epoch')]
  return { group, epoch, ...readBody(from, type) }
}

function readBody(from: Reader, type: GroupMessage['type']): GroupMessageBody {
  switch (type) {
    case 'raft':
      return { type, from: readMember(from), to: readMember(from), rpc: readRaftMessage(from) }
    case 'vacant':
    case 'joined':
      return { type, member: readMember(from) }
    case 'invite':
      return { type, term: readCounter(from, 'the term') }
    case 'dismiss':
      return { type, ...readMemberInTerm(from) }
    case 'find':
      return { type, creates: readBoolean(from, 'creates'), stray: readOptional(from, readMemberInTerm) }
    case 'found':
      return { type, status: readOptional(from, readGroupStatus) }
    case 'ask':
      return { type, origin: readNode(from), id: from.varint('the id'), query: readQuery(from) }
    case 'answer':
      return { type, origin: readNode(from), id: from.varint('the id'), result: readResult(from) }
    case 'recover':
      return { type }
    case 'confirm':
      return { type, round: from.varint('the round'), checks: TERM_CHECKS.read(from, 'checks') }
    case 'confirmed':
      return { type, round: from.varint('the round'), denied: GROUPS.read(from, 'denied') }
    case 'claim':
    case 'release':
      return { type, round: from.varint('the round') }
    case 'pledge':
      return {
        type,
        ...PLEDGE.read(from),
        nodes: from.list('the nodes', ELECTORATE_NODES, () => readNode(from)),
        mayHaveForgotten: readBoolean(from, 'forgotten')
      }
  }
}

function writeMemberInTerm(
  to: Writer,
  { member, term }: { readonly member: string; readonly term: number }
): void {
  writeMember(to, member)
  to.varint(term)
}

function readMemberInTerm(from: Reader): { readonly member: string; readonly term: number } {
  return { member: readMember(from), term: readCounter(from, 'the term') }
}

function writeText(to: Writer, text: string | NodeId): void {
  to.text(text)
}

function writeGroupStatus(to: Writer, { member, term, last, members, leader, leading }: GroupStatus): void {
  writeOptional(to, member, writeMember)
  to.varint(term)
  writePosition(to, last)
  writeMembers(to, members)
  writeOptional(to, leader, writeText)
  writeOptional(to, leading, (_, { isServing, isFresh, states, backlog }) => {
    to.byte(Number(isServing))
    to.byte(Number(isFresh))
    writeList(to, states, (_, state) => to.byte(MEMBER_STATES.indexOf(state)))
    writeOptional(to, backlog, writeBacklog)
  })
}

function readGroupStatus(from: Reader): GroupStatus {
  return {
    member: readOptional(from, readMember),
    term: readCounter(from, 'the term'),
    last: readPosition(from),
    members: readMembers(from),
    leader: readOptional(from, readNode),
    leading: readOptional(from, () => ({
      isServing: readBoolean(from, 'serving'),
      isFresh: readBoolean(from, 'fresh'),
      states: from.list('states', 2 * REPLICAS, () => from.oneOf('the state', MEMBER_STATES)),
      backlog: readOptional(from, readBacklog)
    }))
  }
}

const QUERIES = [
  'request',
  'watch',
  'list',
  'rows',
  'stage',
  'deliver',
  ...OUTBOX_QUERIES,
  'at',
  ...DEAD_LETTER_QUERIES,
  'index',
  'as',
  'listen',
  'announce',
  'connections'
] as const

/** Keys are written without the mark of ordered ones. A query that reads a consistent snapshot follows `at` and the snapshot's id, and the call of a room's connection follows `as` and that connection. */
function writeQuery(to: Writer, query: Query): void {
  if (query.kind !== 'step' && 'cut' in query && query.cut !== undefined) {
    to.byte(QUERIES.indexOf('at'))
    writeCut(to, query.cut)
  }
  if (query.kind === 'request' && query.caller.connection !== undefined) {
    to.byte(QUERIES.indexOf('as'))
    CONNECTION_TERMS.write(to, query.caller.connection)
  }
  to.byte(QUERIES.indexOf(query.kind))
  switch (query.kind) {
    case 'request':
      writeRequest(to, { request: { ...query.request, key: bareKey(query.request.key) } })
      return writeCaller(to, query.caller, false)
    case 'watch':
      to.text(bareKey(query.key))
      return to.varint(query.revision)
    case 'list':
      to.text(query.prefix)
      to.text(query.after)
      to.varint(query.limit)
      return to.byte(Number(query.withRecords))
    case 'rows':
    case 'stage':
      return writeRowQuery(to, query)
    case 'deliver':
      return writeDelivery(to, query)
    case 'index':
      return INDEX_REQUEST.write(to, query)
    default:
      return isRoomQuery(query)
        ? (ROOM_QUERIES[query.kind] as Codec<object>).write(to, query)
        : writeOutboxQuery(to, query)
  }
}

const AT_CUT: readonly string[] = ['list', 'rows', 'sends', 'received', 'dead']

function readQuery(from: Reader, kind = from.oneOf('the query', QUERIES)): Query {
  switch (kind) {
    case 'at': {
      const [cut, inner] = [readCut(from), from.oneOf('the query', QUERIES)]
      if (!AT_CUT.includes(inner)) throw new WireError('this query cannot read a cut')
      return Object.assign(readQuery(from, inner), { cut })
    }
    case 'request': {
      const { request } = readRequest(from)
      return { kind, request: { ...request, key: orderedKey(request.key) }, caller: readCaller(from).caller }
    }
    case 'as': {
      const connection = CONNECTION_TERMS.read(from, kind)
      const query = from.oneOf('the query', QUERIES) === 'request' ? readQuery(from, 'request') : undefined
      if (query?.kind !== 'request' || query.request.op !== 'call')
        throw new WireError('a connection can only call')
      return { ...query, caller: { ...query.caller, connection } }
    }
    case 'listen':
    case 'announce':
    case 'connections':
      return { kind, ...ROOM_QUERIES[kind].read(from, kind) } as Query
    case 'deliver':
      return { kind, ...readDelivery(from) }
    case 'index':
      return { kind, ...INDEX_REQUEST.read(from, kind) }
    case 'watch':
      return { kind, key: orderedKey(readKey(from)), revision: from.varint('the revision') }
    case 'rows':
    case 'stage':
      return readRowQuery(from, kind)
    case 'list': {
      const [prefix, after] = [from.utf8('the prefix', KEY_BYTES), from.utf8('after', KEY_BYTES)]
      return {
        kind,
        prefix,
        after,
        limit: from.varint('the limit', 1, PAGE_OBJECTS),
        withRecords: readBoolean(from, 'records')
      }
    }
    default:
      return readOutboxQuery(from, kind)
  }
}

const RESULTS = [
  'elsewhere',
  'response',
  'presence',
  'page',
  'rows',
  'delivered',
  'count',
  'sends',
  'received',
  'dead',
  'indexed',
  'heard',
  'announced',
  'connections'
] as const

function writeResult(to: Writer, result: Result): void {
  to.byte(RESULTS.indexOf(result.kind))
  switch (result.kind) {
    case 'elsewhere':
      return to.byte(Number(result.mayHaveRun))
    case 'response':
      writeResponseWithOutbox(to, result.response)
      return to.byte(Number(result.isRecorded))
    case 'delivered':
      return writeDelivered(to, result)
    case 'indexed':
      return INDEX_RESULT.write(to, result)
    case 'presence':
      to.varint(result.revision)
      return to.byte(Number(result.exists))
    case 'page':
      writeList(to, result.objects, writeListed)
      writeList(to, result.unread, writeText)
      return writeOptional(to, result.next, writeText)
    case 'rows':
      return writeRowsPage(to, result)
    case 'heard':
    case 'announced':
    case 'connections':
      return (ROOM_RESULTS[result.kind] as Codec<object>).write(to, result)
    default:
      return writeOutboxResult(to, result)
  }
}

function readResult(from: Reader): Result {
  const kind = from.oneOf('the result', RESULTS)
  switch (kind) {
    case 'elsewhere':
      return { kind, mayHaveRun: readBoolean(from, 'the outcome') }
    case 'response':
      return { kind, response: readResponseWithOutbox(from), isRecorded: readBoolean(from, 'recorded') }
    case 'delivered':
      return { kind, ...readDelivered(from) }
    case 'indexed':
      return { kind, ...INDEX_RESULT.read(from, kind) }
    case 'presence':
      return { kind, revision: from.varint('the revision'), exists: readBoolean(from, 'exists') }
    case 'rows':
      return { kind, ...readRowsPage(from) }
    case 'heard':
    case 'announced':
    case 'connections':
      return { kind, ...ROOM_RESULTS[kind].read(from, kind) } as Result
    case 'page': {
      const objects = from.list('objects', PAGE_OBJECTS, readListed)
      return {
        kind,
        objects,
        unread: from.list('keys', PAGE_OBJECTS, readKey),
        next: readOptional(from, readKey)
      }
    }
    default:
      return readOutboxResult(from, kind)
  }
}

/** Only the inspection of an ordered object has an outbox. */
function writeResponseWithOutbox(to: Writer, response: ClientResponse): void {
  writeResponse(to, response)
  if (response.ok && response.op === 'inspect') writeOptional(to, response.outbox, writeOutbox)
}

function readResponseWithOutbox(from: Reader): ClientResponse {
  const response = readResponse(from)
  if (!response.ok || response.op !== 'inspect') return response
  const outbox = readOptional(from, readOutbox)
  return outbox === undefined ? response : { ...response, outbox }
}

const [RECORD, ROWS] = [1, 2]

function writeListed(
  to: Writer,
  { key, revision, stateBytes, writtenAt, codeHash, record, hasRows }: Listed
): void {
  to.text(key)
  for (const number of [revision, stateBytes, writtenAt]) to.varint(number)
  writeOptional(to, codeHash, writeHash)
  to.byte((record ? RECORD : 0) | (hasRows ? ROWS : 0))
  if (record) writeRecord(to, record)
}

function readListed(from: Reader): Listed {
  const listed = {
    key: readKey(from),
    revision: from.varint('the revision'),
    stateBytes: from.varint('the bytes'),
    writtenAt: from.varint('writtenAt'),
    codeHash: readOptional(from, readHash)
  }
  const flags = from.flags('the object', RECORD | ROWS)
  return {
    ...listed,
    record: flags & RECORD ? readRecord(from) : undefined,
    ...(flags & ROWS ? { hasRows: true } : {})
  }
}

/** A SHA-256: 32 bytes. */
function writeHash(to: Writer, hash: string): void {
  to.hex(hash, 64)
}

function readHash(from: Reader): string {
  return from.hex(32)
}
