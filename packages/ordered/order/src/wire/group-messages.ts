// Packs the messages about Raft groups (../group-messages.ts) into packets, which travel in the
// body of the message `ordered`.
//
// ../order.ts defines member, group set and epoch.
import {
  LARGE_RECORD_BYTES,
  ModelError,
  PAYLOAD_BYTES,
  Reader,
  type Reply,
  readsOf,
  WireError,
  Writer
} from '@halley/model'
import { GROUP, GROUP_SET, type GroupSet } from '../disk/layout.ts'
import { GROUP_MESSAGES, type GroupMessage } from '../group-messages.ts'
import { COUNTER } from '../raft/entries.ts'
import type { Codec } from './codec.ts'

export interface Packet {
  /** Undefined if the sender does not know that the groups were created. */
  readonly groupSet: GroupSet | undefined
  readonly messages: readonly GroupMessage[]
}

/**
 * A packet is closed at this size, so that it stays on the connection's lane for small messages.
 */
const PACKET_BYTES = 16 * 1024

/**
 * The flags of a packet. The previous release sets `UNCONVERTED` on entries and snapshots. It is
 * ignored.
 */
const [HAS_GROUP_SET, UNCONVERTED] = [1, 2]

const writer = new Writer()

/** flags · group set · messages up to the end, each: type (1 byte) · group · epoch · its fields */
export function encodePackets({ groupSet, messages }: Packet): Uint8Array[] {
  const packets: Uint8Array[] = []
  for (let at = 0; at < messages.length;) {
    writer.begin().byte(groupSet ? HAS_GROUP_SET : 0)
    if (groupSet) GROUP_SET.write(writer, groupSet)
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
    const flags = from.flags('the packet', HAS_GROUP_SET | UNCONVERTED)
    const groupSet = flags & HAS_GROUP_SET ? GROUP_SET.read(from, 'groupSet') : undefined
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

/**
 * Why another node could not read the message, if so. It would drop the whole packet, with the
 * messages of other groups.
 */
export function whyUnreadable(message: GroupMessage): string | undefined {
  if (isPlainCall(message)) return undefined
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

/**
 * Whether the message is a small call or its result, in which the node has made or checked every
 * part. Most are, and need no trial decoding.
 */
function isPlainCall(message: GroupMessage): boolean {
  if (message.type === 'ask' && message.query.kind === 'request') {
    const { request, caller } = message.query
    const hasMore =
      (caller.login ?? caller.proof ?? caller.connection ?? caller.object) !== undefined
    return request.op === 'call' && request.payload.length <= PAYLOAD_BYTES && !hasMore
  }
  if (message.type !== 'answer' || message.result.kind !== 'response') return false
  const { response } = message.result
  if (!response.ok || response.op !== 'get' || readsOf(response) !== undefined) return false
  return (
    response.replies.length === 1 && (response.replies[0] as Reply).value.length <= PAYLOAD_BYTES
  )
}

const TYPES = Object.keys(GROUP_MESSAGES) as GroupMessage['type'][]

function writeGroupMessage(to: Writer, message: GroupMessage): void {
  const fields: Codec<object> = GROUP_MESSAGES[message.type]
  to.byte(TYPES.indexOf(message.type))
  to.varint(message.group)
  to.varint(message.epoch)
  fields.write(to, message)
}

function readGroupMessage(from: Reader): GroupMessage {
  const type = from.oneOf('type', TYPES)
  const group = GROUP.read(from, 'group')
  const epoch = COUNTER.read(from, 'epoch')
  // The usual messages are built as one literal, with the fields in their senders' order, so that
  // V8 gives them the same shape.
  if (type === 'raft') {
    const { from: sender, to, rpc } = GROUP_MESSAGES.raft.fields
    return {
      type,
      group,
      epoch,
      from: sender.read(from, 'from'),
      to: to.read(from, 'to'),
      rpc: rpc.read(from, 'rpc')
    }
  }
  if (type !== 'ask' && type !== 'answer')
    return Object.assign(
      { type, group, epoch },
      GROUP_MESSAGES[type].read(from, type)
    ) as GroupMessage
  const { ask, answer } = GROUP_MESSAGES
  const origin = ask.fields.origin.read(from, 'origin')
  const id = ask.fields.id.read(from, 'id')
  return type === 'ask'
    ? { type, group, epoch, origin, id, query: ask.fields.query.read(from, 'query') }
    : { type, group, epoch, origin, id, result: answer.fields.result.read(from, 'result') }
}
