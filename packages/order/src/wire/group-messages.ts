// Wire encoding of the messages about Raft groups. They travel in the body of the message `ordered`. Fields are written in the order
// in which ../group-messages.ts lists and explains them.
//
// ../order.ts defines member, group set and epoch.
import {
  LARGE_RECORD_BYTES,
  ModelError,
  type NodeId,
  REPLICAS,
  Reader,
  readNode,
  WireError,
  Writer
} from '@halley/model'
import { type GroupSet, MAX_GROUPS, PLEDGE, readGroupSet, writeGroupSet } from '../disk/layout.ts'
import {
  type GroupMessage,
  type GroupMessageBody,
  type GroupStatus,
  MEMBER_STATES
} from '../group-messages.ts'
import { ELECTORATE_NODES } from '../groups/electorate.ts'
import { GROUPS, TERM_CHECKS } from '../indexes/format.ts'
import { BACKLOG } from '../outbox/wire.ts'
import { RESULTS } from '../questions.ts'
import { union } from './codec.ts'
import { QUERY } from './queries.ts'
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

export interface Packet {
  /** Undefined if the sender does not know that the groups were created. */
  readonly groupSet: GroupSet | undefined
  readonly messages: readonly GroupMessage[]
}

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

const RESULT = union('kind', RESULTS)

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
      return message.type === 'ask' ? QUERY.write(to, message.query) : RESULT.write(to, message.result)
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
      return { type, origin: readNode(from), id: from.varint('the id'), query: QUERY.read(from, 'query') }
    case 'answer':
      return { type, origin: readNode(from), id: from.varint('the id'), result: RESULT.read(from, 'result') }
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
    writeOptional(to, backlog, BACKLOG.write)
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
      backlog: readOptional(from, () => BACKLOG.read(from, 'backlog'))
    }))
  }
}
