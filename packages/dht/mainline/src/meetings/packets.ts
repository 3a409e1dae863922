// The packets with which the peers of a topic open paths through their NATs.
//
//   knock  → answer     does this path work?
//   open   → opened     begins a UDX stream on a path that works
//   bye                 the sender has left the topic
//
// The packets are encrypted, so only those who know the topic's name can read or write one. All
// have the same length, and get at most one reply, so they cannot amplify an attack. Each carries a
// cookie, a number that the sender derives from the receiver's address (paths.ts). It also echoes
// the last cookie that came from that address. An echo proves that the path works in both
// directions.
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'

const KINDS = ['knock', 'answer', 'open', 'opened', 'bye'] as const

export interface Packet {
  readonly kind: (typeof KINDS)[number]
  /** The id of the sender's node. Only the handshake of a connection proves it. */
  readonly id: string
  /** Whether the sender accepts peers that dial it. */
  readonly accepts: boolean
  readonly cookie: number
  readonly echo: number
  /** The ids of the UDX streams of the sender and the receiver, or 0. */
  readonly stream: number
  readonly peerStream: number
}

/** Neither bencode nor UDX begins with this byte. */
const MARK = 0x48
const AEAD = 'aes-256-gcm'
const [NONCE_BYTES, TAG_BYTES] = [12, 16]
export const COOKIE_BYTES = 6
/** Where each field begins. The id of an Ed25519 key has 52 characters. */
const AT = { kind: 0, accepts: 1, cookie: 2, echo: 8, stream: 14, peerStream: 18, id: 22, end: 74 }
const PACKET_BYTES = 1 + NONCE_BYTES + AT.end + TAG_BYTES

export function seal(packet: Packet, key: Uint8Array): Buffer {
  const plain = Buffer.alloc(AT.end)
  plain[AT.kind] = KINDS.indexOf(packet.kind)
  plain[AT.accepts] = Number(packet.accepts)
  for (const name of ['cookie', 'echo'] as const)
    plain.writeUIntBE(packet[name], AT[name], COOKIE_BYTES)
  for (const name of ['stream', 'peerStream'] as const) plain.writeUInt32BE(packet[name], AT[name])
  plain.write(packet.id, AT.id, 'latin1')
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(AEAD, key, nonce)
  return Buffer.concat([
    Buffer.of(MARK),
    nonce,
    cipher.update(plain),
    cipher.final(),
    cipher.getAuthTag()
  ])
}

/** Undefined for anything but a packet that was sealed with this key. */
export function unseal(bytes: Uint8Array, key: Uint8Array): Packet | undefined {
  if (bytes.length !== PACKET_BYTES || bytes[0] !== MARK) return undefined
  const decipher = createDecipheriv(AEAD, key, bytes.subarray(1, 1 + NONCE_BYTES))
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES))
  const plain = decipher.update(bytes.subarray(1 + NONCE_BYTES, -TAG_BYTES))
  try {
    decipher.final()
  } catch {
    return undefined
  }
  const [kind, id] = [KINDS[plain.readUInt8(AT.kind)], plain.toString('latin1', AT.id)]
  if (kind === undefined || !/^12D3KooW[1-9A-HJ-NP-Za-km-z]+$/.test(id)) return undefined
  return {
    kind,
    id,
    accepts: plain[AT.accepts] === 1,
    cookie: plain.readUIntBE(AT.cookie, COOKIE_BYTES),
    echo: plain.readUIntBE(AT.echo, COOKIE_BYTES),
    stream: plain.readUInt32BE(AT.stream),
    peerStream: plain.readUInt32BE(AT.peerStream)
  }
}
