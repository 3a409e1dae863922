// Generates and verifies Mainline DHT node ids that are bound to an IP address (BEP 42), so that no
// node can choose its position in the DHT. The first 21 bits of an id are a checksum of the address
// and of the last three bits of the id.
import { ipBytes, isLocal } from './addresses.ts'

export const ID_BYTES = 20

/** The bits of an address that count, by its length in bytes (BEP 42). */
const MASKS = {
  4: [0x03, 0x0f, 0x3f, 0xff],
  16: [0x01, 0x03, 0x07, 0x0f, 0x1f, 0x3f, 0x7f, 0xff]
} as const

/**
 * An id for the address.
 * @param random 20 random bytes
 */
export function makeNodeId(ip: string, random: Uint8Array): Buffer {
  const id = Buffer.from(random)
  const sum = checksum(ip, random[19]! & 7)
  id[0] = sum >>> 24
  id[1] = (sum >>> 16) & 0xff
  id[2] = ((sum >>> 8) & 0xf8) | (random[2]! & 7)
  return id
}

/** Whether this id belongs to the address. At a local address, every id does. */
export function isIdOf(id: Uint8Array, ip: string): boolean {
  return isLocal(ip) || makeNodeId(ip, id).equals(id)
}

/** @param three the last three bits of the id */
function checksum(ip: string, three: number): number {
  const bytes = ipBytes(ip)
  const masks = bytes.length === 4 ? MASKS[4] : MASKS[16]
  const masked = masks.map((mask, at) => bytes[at]! & mask)
  masked[0]! |= three << 5
  return crc32c(masked)
}

/** The CRC-32C (Castagnoli) checksum, which Node.js lacks. */
function crc32c(bytes: readonly number[]): number {
  let sum = 0xffffffff
  for (const byte of bytes) {
    sum ^= byte
    for (let bit = 0; bit < 8; bit++) sum = (sum >>> 1) ^ (sum & 1 ? 0x82f63b78 : 0)
  }
  return (sum ^ 0xffffffff) >>> 0
}
