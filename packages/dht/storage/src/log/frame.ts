// A frame of the write-ahead log: the changes of one commit as bytes, with a checksum.
//
//   frame    CRC-32 of all that follows (4 bytes) · length of the content (4) ·
//            salt of the log (8) · sequence number (6) · content
//   content  for each change: the table, or `space` (1) · length of the key (2) ·
//            length of the value + 1, or 0 for a removal (4) · key · value
//
// All numbers are little endian. The salt is a random number that belongs to the log and is never
// revealed. So nobody can store a value that looks like a frame.
import { crc32 } from 'node:zlib'
import { borrowBytes } from '../keys.ts'
import { KEY_MAX_BYTES, SEAL_BYTES, VALUE_MAX_BYTES } from '../limits.ts'
import { type Change, SPACES } from '../port.ts'

export const SALT_BYTES = 8

const LENGTH_AT = 4
const SALT_AT = 8
const SEQUENCE_AT = 16
const SEQUENCE_BYTES = 6
const HEAD_BYTES = SEQUENCE_AT + SEQUENCE_BYTES
const CHANGE_HEAD_BYTES = 7

export interface Frame {
  readonly sequence: number
  /** Header and content, without the padding that fills up a block of the file. */
  readonly length: number
  readonly content: Uint8Array
}

export function frameLength(changes: readonly Change[]): number {
  let length = HEAD_BYTES
  for (const { key, value } of changes)
    length += CHANGE_HEAD_BYTES + key.length + (value === null ? 0 : value.length)
  return length
}

/**
 * The length of a frame, read from its header. `beginning` must have at least `frameLength([])`
 * bytes.
 */
export function announcedLength(beginning: Buffer): number {
  return HEAD_BYTES + beginning.readUInt32LE(LENGTH_AT)
}

/** Writes a frame at the beginning of `into`. @param length from `frameLength` */
export function writeFrame(
  into: Buffer,
  length: number,
  salt: Uint8Array,
  sequence: number,
  changes: readonly Change[]
): void {
  into.writeUInt32LE(length - HEAD_BYTES, LENGTH_AT)
  into.set(salt, SALT_AT)
  into.writeUIntLE(sequence, SEQUENCE_AT, SEQUENCE_BYTES)
  let at = HEAD_BYTES
  for (const { space, key, value } of changes) {
    into[at] = SPACES.indexOf(space)
    into.writeUInt16LE(key.length, at + 1)
    into.writeUInt32LE(value === null ? 0 : value.length + 1, at + 3)
    into.set(borrowBytes(key), at + CHANGE_HEAD_BYTES)
    at += CHANGE_HEAD_BYTES + key.length
    if (value === null) continue
    into.set(value, at)
    at += value.length
  }
  into.writeUInt32LE(crc32(into.subarray(LENGTH_AT, length)))
}

/**
 * The frame that begins at `at`, or undefined if there is no complete frame of this log. Its
 * content shares memory with `bytes`.
 */
export function readFrame(bytes: Buffer, at: number, salt: Uint8Array): Frame | undefined {
  if (at + HEAD_BYTES > bytes.length) return undefined
  const length = announcedLength(bytes.subarray(at))
  if (at + length > bytes.length) return undefined
  if (Buffer.compare(bytes.subarray(at + SALT_AT, at + SALT_AT + SALT_BYTES), salt) !== 0)
    return undefined
  if (bytes.readUInt32LE(at) !== crc32(bytes.subarray(at + LENGTH_AT, at + length)))
    return undefined
  const sequence = bytes.readUIntLE(at + SEQUENCE_AT, SEQUENCE_BYTES)
  return { sequence, length, content: bytes.subarray(at + HEAD_BYTES, at + length) }
}

/**
 * The changes in the content of a frame, or undefined if it is malformed. They share memory with
 * the content.
 */
export function readChanges(content: Uint8Array): Change[] | undefined {
  const view = new DataView(content.buffer, content.byteOffset, content.byteLength)
  const changes: Change[] = []
  let at = 0
  while (at < content.length) {
    if (at + CHANGE_HEAD_BYTES > content.length) return undefined
    const space = SPACES[view.getUint8(at)]
    const keyLength = view.getUint16(at + 1, true)
    const storedLength = view.getUint32(at + 3, true)
    const valueAt = at + CHANGE_HEAD_BYTES + keyLength
    const end = valueAt + Math.max(0, storedLength - 1)
    const isWithinLimits =
      keyLength > 0 &&
      keyLength <= KEY_MAX_BYTES &&
      storedLength <= VALUE_MAX_BYTES + SEAL_BYTES + 1
    if (space === undefined || !isWithinLimits || end > content.length) return undefined
    const key = content.subarray(at + CHANGE_HEAD_BYTES, valueAt)
    changes.push({ space, key, value: storedLength === 0 ? null : content.subarray(valueAt, end) })
    at = end
  }
  return changes
}
