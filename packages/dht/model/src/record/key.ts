// Keys: the names of objects. A key is any text without control characters, of at most KEY_BYTES
// bytes.
import { hash } from 'node:crypto'
import { ModelError, unlessInvalid } from '../errors.ts'
import { KEY_BYTES } from '../settings/limits.ts'

export type Key = string

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for
const CONTROL = /[\u0000-\u001f\u007f]/

/**
 * Checks a key.
 * @throws ModelError KEY_INVALID for an empty or over-long key, or one with a control character or
 *   a lone surrogate
 */
export function parseKey(text: unknown): Key {
  if (typeof text !== 'string') throw invalid(`a key is text, not ${typeof text}`)
  if (text.length === 0) throw invalid('a key has at least one character')
  if (
    // A UTF-16 unit takes one to three bytes, so the length alone decides for most keys.
    text.length > KEY_BYTES ||
    (3 * text.length > KEY_BYTES && Buffer.byteLength(text) > KEY_BYTES)
  ) {
    // A huge text is not measured only for the message.
    const counted = 4 * KEY_BYTES
    const bytes = text.length > counted ? `over ${counted}` : Buffer.byteLength(text)
    throw invalid(`the key has ${bytes} bytes; at most ${KEY_BYTES} are allowed`)
  }
  if (CONTROL.test(text)) throw invalid('a key has no control characters')
  if (!text.isWellFormed()) throw invalid('a key is well-formed Unicode (no lone surrogates)')
  return text
}

/**
 * Inside a node, the key of an ordered object begins with this character. No client's key has it,
 * so the two key spaces cannot meet.
 */
const ORDERED = '\u0001'

/**
 * Ordered keys with this prefix hold Halley's own data, such as classes. Clients can only export
 * and import them.
 */
export const RESERVED_PREFIX = 'halley:'

/**
 * Keys with this prefix hold the swarms, policy, keys and feed of the BitTorrent trackers. Over
 * HTTP they are for operators.
 */
export const TRACKER_PREFIX = `${RESERVED_PREFIX}tracker/`

/** The always-writable objects of `node.topics`. The hash of their code follows. */
export const TOPIC_PREFIX = `${RESERVED_PREFIX}topic/`

/** The hash of the code of a topic's buckets, which never changes. */
export const BUCKET_PIN = 'f8d405b5bfedc1406abdc7049b4c98deac21dc9d5a80de549b75655d17676e8e'

const BUCKET_PREFIX = `${TOPIC_PREFIX}${BUCKET_PIN}/`

export function isBucket(key: Key): boolean {
  return key.startsWith(BUCKET_PREFIX)
}

export function orderedKey(key: string): Key {
  return ORDERED + key
}

export function isOrdered(key: Key): boolean {
  return key[0] === ORDERED
}

/** Whether the key names one of Halley's own objects, which no client can name. */
export function isOwnKey(key: Key): boolean {
  return isOrdered(key) && key.startsWith(RESERVED_PREFIX, 1) && !key.startsWith(TRACKER_PREFIX, 1)
}

/** The key as clients and handlers see it. */
export function bareKey(key: Key): string {
  return isOrdered(key) ? key.slice(ORDERED.length) : key
}

/** The UTF-8 bytes of the key, as it is stored. */
export function keyBytes(key: Key): Uint8Array {
  return Buffer.from(key)
}

const SURROGATE = /[\ud800-\udfff]/

/** The order of the keys' bytes. */
export function compareKeys(a: Key, b: Key): number {
  // UTF-16 sorts like UTF-8, except for surrogates. Encoding is far slower than comparing.
  if (SURROGATE.test(a) || SURROGATE.test(b)) return Buffer.compare(keyBytes(a), keyBytes(b))
  return a < b ? -1 : Number(a > b)
}

/**
 * The inverse of `keyBytes`. A default TextDecoder would not do: it drops a leading byte order
 * mark, which is part of the key.
 */
export function keyFromBytes(bytes: Uint8Array): Key {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString()
}

/** The SHA-256 of text or bytes, in lower-case hex. */
export function sha256(input: string | Uint8Array): string {
  return hash('sha256', input, 'hex')
}

function invalid(message: string): ModelError {
  return new ModelError('KEY_INVALID', message)
}

export function isKey(text: string): boolean {
  return unlessInvalid(() => parseKey(text)) !== undefined
}
