// Encodes and decodes records, messages, the membership and contexts (packages/dht/model/wire.md).
// The other files in this folder do the work for each part.
//
// The bytes to decode may come from a damaged disk or from hostile peers. So a decoder checks the
// size first, then every part, and throws a ModelError with the code for what it was decoding. Its
// result shares no memory with the bytes.
import { crc32 } from 'node:zlib'
import { ModelError, type ModelErrorCode } from '../errors.ts'
import type { Membership } from '../peers/member.ts'
import type { Message } from '../peers/message.ts'
import type { Key } from '../record/key.ts'
import type { ObjectRecord } from '../record/record.ts'
import type { VersionVector } from '../record/version.ts'
import { FRAME_BYTES, LARGE_RECORD_BYTES, MEMBERSHIP_BYTES } from '../settings/limits.ts'
import { MEMBERSHIP } from './members.ts'
import { readMessage, writeMessage } from './message.ts'
import { readVector, writeVector } from './parts.ts'
import { Reader } from './reader.ts'
import { readRecord, writeRecord } from './record.ts'
import { writer } from './writer.ts'

/**
 * The bytes of a record. They share memory with other encoded bytes, so the caller must copy them
 * to keep them.
 */
export function encodeRecord(record: ObjectRecord): Uint8Array {
  if (lastEncoded?.record === record) return lastEncoded.bytes
  writeRecord(writer.begin(), record)
  lastEncoded = { record, bytes: writer.shared() }
  return lastEncoded.bytes
}

/**
 * Cache of the last record that was encoded or received in a write. A write sends the same record
 * to several nodes and to the disk.
 */
let lastEncoded: { readonly record: ObjectRecord; readonly bytes: Uint8Array } | undefined

/**
 * @param mayOmit whether sources may be omitted (record/sources.ts)
 * @throws ModelError RECORD_INVALID
 */
export function decodeRecord(bytes: Uint8Array, mayOmit = false): ObjectRecord {
  return decodeChecked(bytes, LARGE_RECORD_BYTES, 'RECORD_INVALID', 'the record', (from) =>
    readRecord(from, mayOmit)
  )
}

/**
 * The bytes of a message. They share memory with other encoded bytes, so the caller must copy them
 * to keep them.
 */
export function encodeMessage(message: Message): Uint8Array {
  if (message.type !== 'write' && message.type !== 'record') {
    writeMessage(writer.begin(), message)
    return writer.shared()
  }
  const { record } = message
  writeMessage(writer.begin(), message, omitRecord)
  const from = writer.length
  if (lastEncoded?.record === record) writer.raw(lastEncoded.bytes)
  else writeRecord(writer, record)
  const bytes = writer.shared()
  lastEncoded = { record, bytes: bytes.subarray(from) }
  return bytes
}

/**
 * For `writeMessage`. The record is the last part of its message, so the caller can append bytes
 * that are encoded already.
 */
function omitRecord(): void {}

/**
 * A record with a larger state is not copied into each message. Every 64 MB of buffers cost a full
 * garbage collection, however briefly they live.
 */
const COPIED_BYTES = 8_192

/**
 * Like `encodeMessage`, but a large record is returned as a second piece, which messages with the
 * same record share.
 */
export function encodeMessageInPieces(message: Message): readonly [Uint8Array, Uint8Array?] {
  const hasRecord = message.type === 'write' || message.type === 'record'
  if (!hasRecord || !message.record.siblings.some(({ state }) => state.length > COPIED_BYTES))
    return [encodeMessage(message)]
  writeMessage(writer.begin(), message, omitRecord)
  return [writer.shared(), encodeRecord(message.record)]
}

/**
 * @param bytes must not be changed afterwards
 * @throws ModelError MESSAGE_INVALID
 */
export function decodeMessage(bytes: Uint8Array): Message {
  const message = decodeChecked(bytes, FRAME_BYTES, 'MESSAGE_INVALID', 'the message', readMarking)
  // If the record is stored unchanged, the disk gets a copy of these bytes.
  if (message.type === 'write')
    lastEncoded = { record: message.record, bytes: bytes.subarray(recordAt) }
  return message
}

/**
 * Where the record of the last `write` began. `readMarking` notes it, for `decodeMessage` to cache
 * the record's bytes.
 */
let recordAt = 0

function readMarking(from: Reader): Message {
  return readMessage(from, readMarkedRecord)
}

function readMarkedRecord(from: Reader, mayOmit?: boolean): ObjectRecord {
  recordAt = from.at
  return readRecord(from, mayOmit)
}

export function encodeMembership(membership: Membership): Uint8Array {
  MEMBERSHIP.write(writer.begin(), membership)
  return writer.copied()
}

/** @throws ModelError MEMBERSHIP_INVALID */
export function decodeMembership(bytes: Uint8Array): Membership {
  return decodeChecked(bytes, MEMBERSHIP_BYTES, 'MEMBERSHIP_INVALID', 'the membership', (from) =>
    MEMBERSHIP.read(from, 'the membership')
  )
}

/**
 * Encodes the context that a client gets with an object and passes to its next put. It is a version
 * vector as text, with a checksum against typing errors and against the context of another key. It
 * is neither a secret nor a permission: any client that may put may supersede any version.
 */
export function encodeContext(key: Key, vector: VersionVector): string {
  // The order of entries differs between nodes. They are sorted so that equal contexts have equal
  // texts, which gateways compare.
  writeVector(writer.begin(), vector, Object.keys(vector).sort())
  const body = writer.shared().toString('base64url')
  return `${body}.${checksum(key, body)}`
}

/**
 * @throws ModelError CONTEXT_INVALID where the text is not one that `encodeContext` made for this
 *   key
 */
export function decodeContext(key: Key, token: string): VersionVector {
  const [body, sum, ...rest] = token.slice(0, CONTEXT_CHARACTERS + 1).split('.')
  if (body === undefined || sum === undefined || rest.length > 0 || sum !== checksum(key, body)) {
    throw new ModelError(
      'CONTEXT_INVALID',
      'the context is not one that a get or put of this key answered; pass it on as it was'
    )
  }
  const bytes = Buffer.from(body, 'base64url')
  return decodeChecked(bytes, CONTEXT_CHARACTERS, 'CONTEXT_INVALID', 'the context', readVector)
}

const CONTEXT_CHARACTERS = 16_384

function decodeChecked<T>(
  bytes: Uint8Array,
  max: number,
  code: ModelErrorCode,
  what: string,
  read: (from: Reader) => T
): T {
  if (bytes.length > max)
    throw new ModelError(code, `${what} takes ${bytes.length} bytes; at most ${max} are allowed`)
  try {
    const reader = new Reader(bytes)
    const result = read(reader)
    reader.end()
    return result
  } catch (error) {
    // A WireError of the reader and a ModelError of a part both mean that the bytes are malformed.
    throw new ModelError(code, `${what} is malformed: ${(error as Error).message}`)
  }
}

// Neither a key nor a body can contain the line feed between them.
function checksum(key: Key, body: string): string {
  return crc32(`${key}\n${body}`).toString(16).padStart(8, '0')
}
