// What the two translators between CBOR and QuickJS's format share (from-cbor.ts, to-cbor.ts). The
// constants of CBOR are in packages/dht/model/src/values/cbor.ts.
import { isAscii } from 'node:buffer'
import type { Sink } from '../values/sink.ts'

/** A valid Date is at most this many milliseconds from 1970. */
export const MAX_TIME = 8.64e15

/**
 * The highest array index. JavaScript lists the properties whose names are array indices first, in
 * ascending order.
 */
export const MAX_INDEX = 2 ** 32 - 2

/**
 * The encoder (../values/encode.ts) writes indices up to this as integers, and all other names as
 * text.
 */
export const MAX_INTEGER_NAME = 0x3fffffff

/** Bytes up to which a loop copies faster than native code. */
const SHORT_COPY = 48

/**
 * Copies the bytes if all are ASCII, which both formats write alike. Otherwise the sink keeps its
 * length.
 */
export function copyAscii(from: Uint8Array, start: number, end: number, to: Sink): boolean {
  if (end - start > SHORT_COPY) {
    if (!isAscii(from.subarray(start, end))) return false
    to.copy(from, start, end)
    return true
  }
  to.reserve(end - start)
  const { bytes } = to
  let at = to.length
  let all = 0
  for (let index = start; index < end; index++) {
    const byte = from[index]!
    all |= byte
    bytes[at++] = byte
  }
  if (all < 0x80) to.length = at
  return all < 0x80
}

/** The array index that the ASCII bytes spell, or -1. */
export function arrayIndex(bytes: Uint8Array, start: number, end: number): number {
  if (end === start || end - start > 10 || (bytes[start] === 0x30 && end - start > 1)) return -1
  let index = 0
  for (let at = start; at < end; at++) {
    const digit = bytes[at]! - 0x30
    if (!(digit >= 0 && digit <= 9)) return -1
    index = 10 * index + digit
  }
  return index <= MAX_INDEX ? index : -1
}

const PROTO = Buffer.from('__proto__')

/** Whether the bytes spell `__proto__`, the one property name that nodes refuse. */
export function isProto(bytes: Uint8Array, start: number, end: number): boolean {
  return (
    end - start === PROTO.length &&
    bytes[start] === PROTO[0] &&
    PROTO.equals(bytes.subarray(start, end))
  )
}
