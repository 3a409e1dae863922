// The messages of libp2p's Kademlia (https://github.com/libp2p/specs/tree/master/kad-dht), as far
// as a lookup needs them. kad-dht does not export its own codec. They are protobuf:
//
//     Message { 1: type, 2: key, 8: nearer peers, 9: providers }
//     Peer    { 1: multihash of the id, 2: addresses }
import { violation } from '../faults.ts'
import { BUCKET_SIZE } from '../protocol.ts'

export const TYPES = {
  putValue: 0,
  getValue: 1,
  addProvider: 2,
  getProviders: 3,
  findNode: 4,
  ping: 5
}

const FIELDS = { type: 1, key: 2, nearer: 8, providers: 9, id: 1, address: 2 }
const WIRE = { number: 0, bytes: 2 }
/**
 * The sizes of the wire types I64 and I32. Kademlia has no such field, but a reader has to skip
 * those that it does not know.
 */
const FIXED_BYTES: Partial<Record<number, number>> = { 1: 8, 5: 4 }

/** An honest response names k peers, and perhaps the one whose id is the key. */
const RESPONSE_PEERS = 2 * BUCKET_SIZE

export interface NamedPeer {
  readonly id: Buffer
  readonly addresses: readonly Buffer[]
}

interface Field {
  readonly number: number
  /** The field's integer, or the length of its bytes. */
  readonly value: number
  readonly bytes: Buffer | undefined
}

/** @param peers results of `encodePeer` */
export function encodeMessage(
  type: number,
  key?: Uint8Array,
  peers: readonly Uint8Array[] = []
): Buffer {
  const head = Uint8Array.of(FIELDS.type * 8 + WIRE.number, type)
  return Buffer.concat([head, ...(key === undefined ? [] : field(FIELDS.key, key)), ...peers])
}

/** The result has memory of its own, so that keeping it does not keep Node's buffer pool alive. */
export function encodePeer(id: Uint8Array, addresses: readonly Uint8Array[]): Uint8Array {
  const parts = [
    ...field(FIELDS.id, id),
    ...addresses.flatMap((address) => field(FIELDS.address, address))
  ]
  return new Uint8Array(Buffer.concat(field(FIELDS.nearer, Buffer.concat(parts))))
}

/** @throws NetworkError PROTOCOL_VIOLATED */
export function decodeRequest(message: Uint8Array): { type: number; key: Buffer | undefined } {
  const fields = fieldsOf(bufferOf(message))
  const type = fields.findLast(({ number, bytes }) => number === FIELDS.type && bytes === undefined)
  return { type: type?.value ?? TYPES.putValue, key: bytesIn(fields, FIELDS.key).at(-1) }
}

/** @throws NetworkError PROTOCOL_VIOLATED */
export function decodeResponse(message: Uint8Array): NamedPeer[] {
  const fields = fieldsOf(bufferOf(message))
  const [nearer, providers] = [bytesIn(fields, FIELDS.nearer), bytesIn(fields, FIELDS.providers)]
  if (nearer.length > RESPONSE_PEERS || providers.length > 0)
    throw violation(`the answer names ${nearer.length} peers and ${providers.length} providers`)
  return nearer.map((peer) => {
    const fields = fieldsOf(peer)
    return {
      id: bytesIn(fields, FIELDS.id).at(-1) ?? Buffer.alloc(0),
      addresses: bytesIn(fields, FIELDS.address)
    }
  })
}

function field(number: number, value: Uint8Array): Uint8Array[] {
  return withLength(value, [number * 8 + WIRE.bytes])
}

/** @param head the bytes in front of the length, which is a varint */
export function withLength(value: Uint8Array, head: number[] = []): Uint8Array[] {
  let rest = value.length
  for (; rest >= 128; rest >>>= 7) head.push((rest & 127) | 128)
  return [Uint8Array.of(...head, rest), value]
}

/**
 * Splits a protobuf message into its fields. Each begins with a tag, which is 8 × its number + its
 * wire type. A varint follows: the value, or its length.
 */
function fieldsOf(message: Buffer): Field[] {
  const fields: Field[] = []
  const damaged = () => violation('a message of the overlay is damaged')
  let at = 0
  const readNumber = (): number => {
    for (let value = 0, factor = 1; at < message.length && factor <= 2 ** 63; factor *= 128) {
      const byte = message[at++]!
      value += (byte & 127) * factor
      if (byte < 128) return value
    }
    throw damaged()
  }
  while (at < message.length) {
    const tag = readNumber()
    const fixedBytes = FIXED_BYTES[tag % 8]
    if (fixedBytes !== undefined) {
      at += fixedBytes
      if (at > message.length) throw damaged()
      continue
    }
    const value = readNumber()
    const number = Math.floor(tag / 8)
    if (tag % 8 === WIRE.number) fields.push({ number, value, bytes: undefined })
    else if (tag % 8 !== WIRE.bytes || at + value > message.length) throw damaged()
    else {
      fields.push({ number, value, bytes: message.subarray(at, at + value) })
      at += value
    }
  }
  return fields
}

function bytesIn(fields: readonly Field[], wanted: number): Buffer[] {
  const found: Buffer[] = []
  for (const { number, bytes } of fields)
    if (number === wanted && bytes !== undefined) found.push(bytes)
  return found
}

function bufferOf({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength)
}
