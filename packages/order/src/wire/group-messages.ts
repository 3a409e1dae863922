// Packs the messages about Raft groups (../group-messages.ts) into packets, which travel in the body of the message `ordered`.
//
// ../order.ts defines member, group set and epoch.
import { LARGE_RECORD_BYTES, ModelError, Reader, WireError, Writer } from '@halley/model'
import { toLegacyRaftMessage } from '../disk/downgrade.ts'
import { GROUP, GROUP_SET, type GroupSet } from '../disk/layout.ts'
import { GROUP_MESSAGES, type GroupMessage } from '../group-messages.ts'
import { COUNTER } from '../raft/entries.ts'
import type { Codec } from './codec.ts'

export interface Packet {
  /** Undefined if the sender does not know that the groups were created. */
  readonly groupSet: GroupSet | undefined
  readonly messages: readonly GroupMessage[]
}

/** A packet is closed at this size, so that it stays on the connection's lane for small messages. */
const PACKET_BYTES = 16 * 1024

/**
 * The flags of a packet. `UNCONVERTED`: its entries or snapshots may have tagged fields. A node that has just been downgraded to 0.3.0 would
 * store those without reading them. The flag makes it drop the packet, and the leader sends the data again once it knows the node's level.
 */
const [HAS_GROUP_SET, UNCONVERTED] = [1, 2]

const writer = new Writer()

/**
 * flags (group set, unconverted) · group set · messages up to the end, each: type (1 byte) · group · epoch · its fields
 * @param isLegacy whether the receiver runs release 0.3.0
 */
export function encodePackets({ groupSet, messages: given }: Packet, isLegacy = false): Uint8Array[] {
  const messages = isLegacy ? given.map(toLegacyMessage) : given
  const flags = (groupSet ? HAS_GROUP_SET : 0) | (!isLegacy && messages.some(carriesValues) ? UNCONVERTED : 0)
  const packets: Uint8Array[] = []
  for (let at = 0; at < messages.length; ) {
    writer.begin(isLegacy).byte(flags)
    if (groupSet) GROUP_SET.write(writer, groupSet)
    do writeGroupMessage(writer, messages[at++] as GroupMessage)
    while (at < messages.length && writer.length < PACKET_BYTES)
    packets.push(writer.shared())
  }
  return packets
}

function toLegacyMessage(message: GroupMessage): GroupMessage {
  return message.type === 'raft' ? { ...message, rpc: toLegacyRaftMessage(message.rpc) } : message
}

function carriesValues(message: GroupMessage): boolean {
  if (message.type !== 'raft') return false
  return message.rpc.type === 'snapshot' || (message.rpc.type === 'append' && message.rpc.entries.length > 0)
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
  return Object.assign({ type, group, epoch }, GROUP_MESSAGES[type].read(from, type)) as GroupMessage
}
