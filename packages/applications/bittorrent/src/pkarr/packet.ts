// pkarr's signed packets: DNS records under an Ed25519 key. A relay exchanges them in this form,
// and stores them as mutable items of BEP 44 (../items/item.ts), whose sequence number is the
// timestamp:
//
//   signature    64 bytes
//   timestamp    8 bytes, big-endian, in microseconds
//   DNS packet   at most 1,000 bytes

import { encode } from '@halley/mainline'
import dns from 'dns-packet'
import { type Item, isSigned } from '../items/item.ts'

const HEAD_BYTES = 72
export const PAYLOAD_BYTES = HEAD_BYTES + 1_000

const Z_BASE_32 = 'ybndrfg8ejkmcpqxot1uwisza345h769'

export interface SignedPacket {
  readonly payload: Buffer
  readonly timestamp: bigint
  /** The shortest TTL of its records, in seconds. Infinity if it has none. */
  readonly ttl: number
}

/**
 * A public key in z-base-32, in either case. Its 52 characters have 260 bits, of which the last
 * four are padding.
 */
export function parsePublicKey(text: string): Buffer | undefined {
  const digits = [...text.toLowerCase()].map((character) => Z_BASE_32.indexOf(character))
  if (digits.length !== 52 || digits.includes(-1)) return undefined
  const bits = digits.reduce((number, digit) => number * 32n + BigInt(digit), 0n)
  return Buffer.from((bits >> 4n).toString(16).padStart(64, '0'), 'hex')
}

/**
 * A timestamp as the sequence number of an item. Like the bencode decoder, this returns a number if
 * that is safe, because items compare with `===`.
 */
export function seqOf(timestamp: bigint): number | bigint {
  return timestamp > Number.MAX_SAFE_INTEGER ? timestamp : Number(timestamp)
}

/** The item for a payload, or why it is invalid. */
export function itemOf(k: Uint8Array, payload: Buffer): Item | string {
  if (payload.length < HEAD_BYTES) return `a signed packet has at least ${HEAD_BYTES} bytes`
  const timestamp = payload.readBigInt64BE(64)
  if (timestamp < 0) return 'the timestamp does not fit into a sequence number of BEP 44'
  const packet = payload.subarray(HEAD_BYTES)
  const item = { k, sig: payload.subarray(0, 64), seq: seqOf(timestamp), v: encode(packet) }
  if (!isSigned(item)) return 'the signature is invalid'
  return ttlOf(packet) === undefined ? 'the DNS packet is malformed' : item
}

/**
 * Undefined if the item is not a signed packet: BitTorrent clients can store any value under a key.
 */
export function packetOf({ v, sig, seq }: Item): SignedPacket | undefined {
  // `v` has to be a bencoded string: its length in digits, a colon, and the DNS packet.
  const [length = ''] = /^\d+:/.exec(Buffer.from(v.subarray(0, 8)).toString('latin1')) ?? []
  const packet = Buffer.from(v.subarray(length.length))
  const ttl = length === '' ? undefined : ttlOf(packet)
  if (ttl === undefined || sig === undefined || seq === undefined) return undefined
  const timestamp = BigInt(seq)
  // A timestamp is not negative, and has at most 63 bits, as in `itemOf`.
  if (timestamp !== BigInt.asUintN(63, timestamp)) return undefined
  const payload = Buffer.concat([sig, Buffer.alloc(8), packet])
  payload.writeBigUInt64BE(timestamp, 64)
  return { payload, timestamp, ttl }
}

function ttlOf(packet: Buffer): number | undefined {
  try {
    const { answers = [] } = dns.decode(packet)
    return Math.min(...answers.map((answer) => ('ttl' in answer ? (answer.ttl ?? 0) : 0)))
  } catch {
    // The decoder throws plain errors for anything that is malformed.
    return undefined
  }
}
