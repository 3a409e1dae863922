// Packs the messages about Raft groups (../group-messages.ts) into packets, which travel in the body of the message `ordered`.
//
// ../order.ts defines member, group set and epoch.
import { LARGE_RECORD_BYTES, ModelError, Reader, WireError, Writer } from '@halley/model'
import { GROUP, GROUP_SET, type GroupSet } from '../disk/layout.ts'
import { GROUP_MESSAGES, type GroupMessage } from '../group-messages.ts'
import { COUNTER } from '../raft/entries.ts'
import { type Codec, orUndefined } from './codec.ts'

export interface Packet {
  /** Undefined if the sender does not know that the groups were created. */
  readonly groupSet: GroupSet | undefined
  readonly messages: readonly GroupMessage[]
}

/** A packet is closed at this size, so that it stays on the connection's lane for small messages. */
const PACKET_BYTES = 16 * 1024

const PACKET_HEAD = orUndefined<GroupSet>(GROUP_SET)

const writer = new Writer()

/** optional group set · messages up to the end, each: type (1 byte) · group · epoch · its fields */
export function encodePackets({ groupSet, messages }: Packet): Uint8Array[] {
  const packets: Uint8Array[] = []
  for (let at = 0; at < messages.length; ) {
    PACKET_HEAD.write(writer.begin(), groupSet)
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
    const groupSet = PACKET_HEAD.read(from, 'groupSet')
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
  const [group, epoch] = [GROUP.read(from, 'group'), COUNTER.read(from, 'epoch')]
  return { type, group, epoch, ...GROUP_MESSAGES[type].read(from, type) } as GroupMessage
}
