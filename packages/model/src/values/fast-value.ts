// A fast encoder and decoder for common values. Common values are bytes, and small values made of ASCII text, integers, booleans,
// null, arrays and objects. Most states, payloads and replies are of this kind. An object with two properties takes 0.2 µs each way; the
// general encoder needs 2.6 µs for it, and the general decoder 0.8 µs.
//
// The encoded bytes are the same as those of the general encoder (CBOR, RFC 8949). Everything else is left to the general encoder and
// decoder (value.ts), which also explain what is wrong with a value.

// Each CBOR item begins with a head. The top 3 bits of its first byte are the major type. The low 5 bits are its argument (a number or a
// length) if that is below 24; 24, 25, 26 and 27 say that the argument follows in 1, 2, 4 or 8 bytes.
const [UNSIGNED, NEGATIVE, BYTES, TEXT, ARRAY, MAP] = [0, 1, 2, 3, 4, 5]
const [FALSE, TRUE, NULL] = [0xf4, 0xf5, 0xf6]

/** The longest encoded form of a small value, in bytes. */
const MAX_BYTES = 1_024

/**
 * The maximum number of items of an array, properties of an object, and levels of nesting in a small value. A count of up to 23 fits into
 * the head's first byte.
 */
const MAX_ITEMS = 23
const MAX_LEVELS = 8

/** A CBOR head with an argument below this takes at most five bytes; other heads take nine. */
const TWO_TO_32 = 2 ** 32

// A value is written into SCRATCH first. If a getter of that value encodes another one, the other one is left to the general encoder.
const SCRATCH = new Uint8Array(MAX_BYTES)
let writeAt = 0
let isWriting = false

/** The encoded value in its own memory. Undefined if the general encoder has to do it. */
export function encodeFast(value: unknown): Uint8Array | undefined {
  if (value instanceof Uint8Array) return encodeBytes(value)
  if (isWriting) return undefined
  isWriting = true
  writeAt = 0
  try {
    return write(value, 0) ? SCRATCH.slice(0, writeAt) : undefined
  } finally {
    isWriting = false
  }
}

function encodeBytes(value: Uint8Array): Uint8Array | undefined {
  const { length } = value
  if (length >= TWO_TO_32) return undefined
  const head = length < 24 ? 1 : length < 0x100 ? 2 : length < 0x10000 ? 3 : 5
  const bytes = new Uint8Array(head + length)
  bytes[0] = (BYTES << 5) | (head === 1 ? length : head === 2 ? 24 : head === 3 ? 25 : 26)
  for (let index = head - 1, rest = length; index > 0; index--, rest >>>= 8) bytes[index] = rest
  bytes.set(value, head)
  return bytes
}

// Each of these functions returns whether the value was written. If not, it is not a small value.
function write(value: unknown, level: number): boolean {
  switch (typeof value) {
    case 'string':
      return writeText(value)
    case 'number':
      return writeNumber(value)
    case 'boolean':
      return writeByte(value ? TRUE : FALSE)
    case 'object':
      if (value === null) return writeByte(NULL)
      if (level >= MAX_LEVELS) return false
      return Array.isArray(value) ? writeItems(value, level + 1) : writeObject(value, level + 1)
    default:
      return false
  }
}

function writeByte(byte: number): boolean {
  if (writeAt >= MAX_BYTES) return false
  SCRATCH[writeAt++] = byte
  return true
}

function writeHead(major: number, argument: number): boolean {
  if (writeAt + (argument < TWO_TO_32 ? 5 : 9) > MAX_BYTES) return false
  const first = major << 5
  if (argument < 24) SCRATCH[writeAt++] = first | argument
  else if (argument < 0x100) {
    SCRATCH[writeAt++] = first | 24
    SCRATCH[writeAt++] = argument
  } else if (argument < 0x10000) {
    SCRATCH[writeAt++] = first | 25
    SCRATCH[writeAt++] = argument >>> 8
    SCRATCH[writeAt++] = argument
  } else if (argument < TWO_TO_32) {
    SCRATCH[writeAt++] = first | 26
    writeUint32(argument)
  } else {
    SCRATCH[writeAt++] = first | 27
    writeUint32(argument / TWO_TO_32)
    writeUint32(argument)
  }
  return true
}

/** Writes the last 32 bits of an integer. */
function writeUint32(word: number): void {
  SCRATCH[writeAt++] = word >>> 24
  SCRATCH[writeAt++] = word >>> 16
  SCRATCH[writeAt++] = word >>> 8
  SCRATCH[writeAt++] = word
}

function writeNumber(value: number): boolean {
  if (!Number.isSafeInteger(value) || Object.is(value, -0)) return false
  return value < 0 ? writeHead(NEGATIVE, -1 - value) : writeHead(UNSIGNED, value)
}

function writeText(text: string): boolean {
  const { length } = text
  if (writeAt + 5 + length > MAX_BYTES) return false
  writeHead(TEXT, length)
  for (let index = 0; index < length; index++) {
    const unit = text.charCodeAt(index)
    if (unit >= 0x80) return false
    SCRATCH[writeAt++] = unit
  }
  return true
}

function writeBytes(bytes: Uint8Array): boolean {
  if (writeAt + 5 + bytes.length > MAX_BYTES) return false
  writeHead(BYTES, bytes.length)
  SCRATCH.set(bytes, writeAt)
  writeAt += bytes.length
  return true
}

function writeItems(items: readonly unknown[], level: number): boolean {
  if (items.length > MAX_ITEMS || !writeHead(ARRAY, items.length)) return false
  for (let index = 0; index < items.length; index++) if (!write(items[index], level)) return false
  return true
}

function writeObject(value: object, level: number): boolean {
  const prototype = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null)
    return value instanceof Uint8Array && writeBytes(value)
  const names = Object.keys(value)
  const head = writeAt
  if (names.length > MAX_ITEMS || !writeByte(0)) return false
  let count = 0
  for (const name of names) {
    const property = (value as Record<string, unknown>)[name]
    // Undefined properties are left out, as in JSON.
    if (property === undefined) continue
    if (name === '__proto__' || !writeText(name) || !write(property, level)) return false
    count++
  }
  SCRATCH[head] = (MAP << 5) | count
  return true
}

/** The result for bytes that the general decoder has to read. */
const UNSUPPORTED = Symbol('other')

type Fast =
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | readonly Fast[]
  | { readonly [name: string]: Fast }

// The bytes that are being read, and where. One value is read at a time.
const NOTHING = new Uint8Array(0)
let source: Uint8Array = NOTHING
let readAt = 0

/** The decoded value, which shares no memory with `bytes`. Undefined if the general decoder has to read them, or if they are malformed. */
export function decodeFast(bytes: Uint8Array): Fast | undefined {
  if (bytes[0]! >> 5 === BYTES) return decodeBytes(bytes)
  if (bytes.length > MAX_BYTES) return undefined
  source = bytes
  readAt = 0
  const value = read(0)
  // These bytes may be a part of a large message, which must not stay in memory.
  source = NOTHING
  return value === UNSUPPORTED || readAt !== bytes.length ? undefined : value
}

function decodeBytes(bytes: Uint8Array): Uint8Array | undefined {
  const additional = bytes[0]! & 0x1f
  if (additional > 26) return undefined
  const head = additional < 24 ? 1 : 1 + 2 ** (additional - 24)
  let length = additional < 24 ? additional : 0
  for (let index = 1; index < head; index++) length = length * 256 + bytes[index]!
  return bytes.length === head + length ? new Uint8Array(bytes.subarray(head)) : undefined
}

// If the bytes end too early, `source[readAt]` is undefined. Then the result is UNSUPPORTED, or `readAt` lies past the end, which
// `decodeFast` notices.
function read(level: number): Fast | typeof UNSUPPORTED {
  const first = source[readAt++] as number
  const major = first >> 5
  // Major type 7 has the simple values and the floats.
  if (major === 7)
    return first === NULL ? null : first === TRUE ? true : first === FALSE ? false : UNSUPPORTED
  if (!(major <= MAP)) return UNSUPPORTED
  const argument = readArgument(first & 0x1f)
  switch (major) {
    case UNSIGNED:
      return argument < 0 ? UNSUPPORTED : argument
    case NEGATIVE:
      return argument < 0 ? UNSUPPORTED : -1 - argument
    case BYTES:
    case TEXT:
      return argument < 0 || readAt + argument > source.length
        ? UNSUPPORTED
        : readBytesOrText(major, argument)
    default:
      if (argument < 0 || argument > MAX_ITEMS || level >= MAX_LEVELS) return UNSUPPORTED
      return major === ARRAY ? readItems(argument, level + 1) : readObject(argument, level + 1)
  }
}

/** -1 if the argument is too long or missing. */
function readArgument(additional: number): number {
  if (additional < 24) return additional
  const length = 2 ** (additional - 24)
  if (additional > 27 || readAt + length > source.length) return -1
  let argument = 0
  for (let index = 0; index < length; index++) argument = argument * 256 + (source[readAt++] as number)
  return argument < Number.MAX_SAFE_INTEGER ? argument : -1
}

function readBytesOrText(major: number, length: number): Fast | typeof UNSUPPORTED {
  const start = readAt
  readAt += length
  if (major === BYTES) return new Uint8Array(source.subarray(start, readAt))
  let hash = length
  for (let index = start; index < readAt; index++) {
    const unit = source[index] as number
    if (unit >= 0x80) return UNSUPPORTED
    // FNV-1a, for the slot in the cache.
    hash = Math.imul(hash ^ unit, 0x01000193)
  }
  if (length > CACHED_CHARACTERS) return textFrom(start)
  const slot = (hash >>> 8) % CACHE_SLOTS
  const known = textCache[slot] as string
  if (isText(known, start)) return known
  const text = textFrom(start)
  textCache[slot] = text
  return text
}

// A cache of short texts. The names of properties recur constantly, and finding one in the cache takes half the time of decoding it.
const CACHE_SLOTS = 256
const CACHED_CHARACTERS = 24
const textCache: string[] = Array(CACHE_SLOTS).fill('')

function isText(text: string, start: number): boolean {
  if (text.length !== readAt - start) return false
  for (let index = 0; index < text.length; index++)
    if (text.charCodeAt(index) !== source[start + index]) return false
  return true
}

function textFrom(start: number): string {
  return Buffer.from(source.buffer, source.byteOffset + start, readAt - start).toString('latin1')
}

function readItems(count: number, level: number): Fast | typeof UNSUPPORTED {
  const items: Fast[] = []
  for (let index = 0; index < count; index++) {
    const item = read(level)
    if (item === UNSUPPORTED) return UNSUPPORTED
    items.push(item)
  }
  return items
}

function readObject(count: number, level: number): Fast | typeof UNSUPPORTED {
  const found: Record<string, Fast> = {}
  for (let index = 0; index < count; index++) {
    const name = read(MAX_LEVELS)
    // If a name occurs twice, the general decoder reports it.
    if (typeof name !== 'string' || name === '__proto__' || Object.hasOwn(found, name)) return UNSUPPORTED
    const property = read(level)
    if (property === UNSUPPORTED) return UNSUPPORTED
    found[name] = property
  }
  return found
}
