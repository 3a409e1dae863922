// Computes the positions of keys and nodes in the key space, from 0 to 1, in the browser. It
// mirrors packages/dht/network/src/overlay/nearest.ts.
import { sha256 } from '@noble/hashes/sha2.js'

export function keyPosition(key: string): number {
  return shareOf(new TextEncoder().encode(key))
}

/**
 * A peer id is a base58 multihash: a type, a length and that many bytes. Its position is the hash
 * of all these bytes.
 */
export function nodePosition(id: string): number {
  const bytes = decodeBase58(id)
  const isPeerId = bytes !== undefined && bytes[1] === bytes.length - 2
  return shareOf(isPeerId ? bytes : new TextEncoder().encode(id))
}

function shareOf(bytes: Uint8Array): number {
  const { buffer, byteOffset } = sha256(bytes)
  return new DataView(buffer, byteOffset).getUint32(0) / 2 ** 32
}

const DIGITS = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'

function decodeBase58(text: string): Uint8Array | undefined {
  let number = 0n
  for (const digit of text) {
    const value = DIGITS.indexOf(digit)
    if (value < 0) return undefined
    number = 58n * number + BigInt(value)
  }
  const bytes: number[] = []
  for (; number > 0n; number >>= 8n) bytes.unshift(Number(number & 255n))
  // Each leading 1 stands for a byte 0.
  const zeros = text.length - text.replace(/^1+/, '').length
  return Uint8Array.from([...Array<number>(zeros).fill(0), ...bytes])
}
