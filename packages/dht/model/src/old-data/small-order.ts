// Verifies the Ed25519 signatures whose key, or whose first half R, is a point of small order. Any
// signer can make such a signature on purpose. RFC 8032 permits them, and Node.js accepted them,
// but Node.js 26 refuses them all. Nodes have to agree on a signature, also with their own past: a
// stored record with one invalid entry is invalid as a whole.
import { createHash } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { bytesToNumberLE, equalBytes } from '@noble/curves/utils.js'
import { isWeakKey } from '../record/entries.ts'

const { Point } = ed25519
const POINT_BYTES = 32

/**
 * Whether the signature is valid, by OpenSSL's equation R = sB - hA. Undefined if it is an ordinary
 * one, on which all versions of Node.js agree.
 * @param beforeSlowCheck called if the check will take milliseconds. A placeholder, such as a
 *   signature of zeros, is refused without that check.
 */
export function verifySmallOrder(
  key: Uint8Array,
  data: Uint8Array,
  signature: Uint8Array,
  beforeSlowCheck?: () => void
): boolean | undefined {
  if (key.length !== POINT_BYTES || signature.length !== 2 * POINT_BYTES) return undefined
  const r = signature.subarray(0, POINT_BYTES)
  if (![key, r].some((point) => isWeakKey(Buffer.from(point).toString('base64url'))))
    return undefined
  const a = pointOf(key)
  const s = bytesToNumberLE(signature.subarray(POINT_BYTES))
  if (a === undefined || !Point.Fn.isValid(s)) return false
  const isWeak = a.isSmallOrder()
  if (!isWeak) {
    // Only R has small order here. With s = 0 it would have to be a multiple of the key, and so
    // could not have small order.
    if (s === 0n) return false
    beforeSlowCheck?.()
  }
  const digest = createHash('sha512').update(r).update(key).update(data).digest()
  const h = Point.Fn.create(bytesToNumberLE(digest))
  // Eight times a point of small order is the neutral point, so only h % 8 matters for such a key.
  const expected = Point.BASE.multiplyUnsafe(s).subtract(a.multiplyUnsafe(isWeak ? h % 8n : h))
  return equalBytes(expected.toBytes(), r)
}

/** Undefined if the bytes are no point. Like OpenSSL, it takes encodings that are not reduced. */
function pointOf(bytes: Uint8Array) {
  try {
    return Point.fromBytes(bytes, true)
  } catch {
    return undefined
  }
}
