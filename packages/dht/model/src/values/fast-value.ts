// The encoder of values, and a fast decoder (CBOR, RFC 8949). An object with two properties takes
// 0.2 µs each way, whereas cborg needs 2.6 µs to encode it and 0.8 µs to decode it. A value may
// have a million parts, and the node serves nobody else meanwhile, so little is allocated here but
// the result.
//
// Stored checksums and receipts cover the encoded bytes, so those must never change. value.ts
// explains what is wrong with an invalid value, and decodes the forms of CBOR that nodes do not
// write.

import { VALUE_DEPTH } from '../settings/limits.ts'
import { CBOR_TAG, halfBits, halfFloat, MAJOR, SIMPLE, timeAt } from './cbor.ts'
import { plainCollection, unboxed, type Value } from './collections.ts'

/** Up to this length, a loop copies text or bytes faster than a call of native code. */
const SHORT = 32

const FLOAT = new DataView(new ArrayBuffer(8))

/** A CBOR head with an argument below this takes at most five bytes; other heads take nine. */
const TWO_TO_32 = 2 ** 32

// A value is written into `target` first, which is SCRATCH until it outgrows that.
const SCRATCH = new Uint8Array(16_384)
let target = SCRATCH
let writeAt = 0

/** Undefined if the value is invalid. */
export function encodeFast(value: unknown): Uint8Array | undefined {
  if (value instanceof Uint8Array && value.length < TWO_TO_32) return encodeBytes(value)
  // A getter of a value may encode another one, which must leave the first one's bytes alone.
  const outerTarget = target
  const outerAt = writeAt
  if (writeAt > 0) target = new Uint8Array()
  writeAt = 0
  try {
    return write(value, 0) ? target.slice(0, writeAt) : undefined
  } finally {
    target = outerTarget
    writeAt = outerAt
  }
}

/** The list of `count` encoded values. A piece may hold several of them. */
export function encodeList(count: number, pieces: readonly Uint8Array[]): Uint8Array {
  // A list begins like its length, with another major type.
  const head = encodeFast(count) as Uint8Array
  head[0]! |= MAJOR.array << 5
  const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, head.length))
  bytes.set(head)
  let at = head.length
  for (const piece of pieces) {
    bytes.set(piece, at)
    at += piece.length
  }
  return bytes
}

/** A shortcut for a value that is only bytes: it is copied once, and not through `target`. */
function encodeBytes(value: Uint8Array): Uint8Array {
  const { length } = value
  const head = length < 24 ? 1 : length < 0x100 ? 2 : length < 0x10000 ? 3 : 5
  const bytes = new Uint8Array(head + length)
  bytes[0] = (MAJOR.bytes << 5) | (head === 1 ? length : head === 2 ? 24 : head === 3 ? 25 : 26)
  for (let index = head - 1, rest = length; index > 0; index--, rest >>>= 8) bytes[index] = rest
  bytes.set(value, head)
  return bytes
}

// Each of these functions returns whether the value was written. If not, it is invalid.
function write(value: unknown, level: number): boolean {
  switch (typeof value) {
    case 'string':
      return writeText(value)
    case 'number':
      return writeNumber(value)
    case 'boolean':
      return writeByte(value ? SIMPLE.true : SIMPLE.false)
    case 'bigint':
      return writeBigint(value)
    case 'object':
      if (value === null) return writeByte(SIMPLE.null)
      return Array.isArray(value) ? writeItems(value, level + 1) : writeObject(value, level + 1)
    default:
      return false
  }
}

function reserve(bytes: number): void {
  if (writeAt + bytes <= target.length) return
  const larger = new Uint8Array(2 * writeAt + bytes + SCRATCH.length)
  larger.set(target)
  target = larger
}

function writeByte(byte: number): true {
  reserve(1)
  target[writeAt++] = byte
  return true
}

function writeHead(major: number, argument: number): true {
  const first = major << 5
  if (argument < 24) return writeByte(first | argument)
  // The argument follows the first byte in 2 ** size bytes (cbor.ts).
  const size = argument < 0x100 ? 0 : argument < 0x10000 ? 1 : argument < TWO_TO_32 ? 2 : 3
  writeByte(first | (24 + size))
  if (size === 3) writeWord(argument / TWO_TO_32, 4)
  return writeWord(argument, Math.min(4, 1 << size))
}

/** Writes the last bytes of an integer, at most four. */
function writeWord(word: number, bytes: number): true {
  reserve(bytes)
  for (let shift = 8 * bytes - 8; shift >= 0; shift -= 8) target[writeAt++] = word >>> shift
  return true
}

/** A float takes 16, 32 or 64 bits: the fewest that hold it exactly. */
function writeNumber(value: number): true {
  if (Number.isSafeInteger(value) && !Object.is(value, -0))
    return value < 0 ? writeHead(MAJOR.negative, -1 - value) : writeHead(MAJOR.unsigned, value)
  if (Math.fround(value) !== value && !Number.isNaN(value)) {
    FLOAT.setFloat64(0, value)
    return (
      writeByte(SIMPLE.double) && writeWord(FLOAT.getInt32(0), 4) && writeWord(FLOAT.getInt32(4), 4)
    )
  }
  // 0x7e00 is NaN as a half float.
  const half = Number.isNaN(value) ? 0x7e00 : halfBits(value)
  if (half !== undefined) return writeByte(SIMPLE.half) && writeWord(half, 2)
  FLOAT.setFloat32(0, value)
  return writeByte(SIMPLE.single) && writeWord(FLOAT.getInt32(0), 4)
}

function writeBigint(value: bigint): true {
  writeHead(MAJOR.tag, value < 0n ? CBOR_TAG.negativeBigint : CBOR_TAG.bigint)
  const hex = (value < 0n ? -1n - value : value).toString(16)
  writeHead(MAJOR.bytes, Math.ceil(hex.length / 2))
  // Two digits make a byte. If their number is odd, the first byte has only one.
  for (let end = 2 - (hex.length % 2); end <= hex.length; end += 2)
    writeByte((end < 2 ? 0 : digitAt(hex, end - 2) << 4) | digitAt(hex, end - 1))
  return true
}

/** The value of a hexadecimal digit in lower case. */
function digitAt(hex: string, index: number): number {
  const code = hex.charCodeAt(index)
  return code - (code < 0x61 ? 0x30 : 0x57)
}

function writeText(text: string): boolean {
  if (!text.isWellFormed()) return false
  if (text.length > SHORT) return writeLongText(text)
  let length = text.length
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index)
    // `length` has one byte for each unit already. In UTF-8, a unit below 0x800 takes two bytes, as
    // does each half of a surrogate pair (0xd800 to 0xdfff). The others take three.
    if (unit >= 0x80) length += unit < 0x800 || (unit & 0xf800) === 0xd800 ? 1 : 2
  }
  writeHead(MAJOR.text, length)
  reserve(length)
  for (let index = 0; index < text.length; index++) {
    const point = text.codePointAt(index) as number
    // The first byte has a 1 bit for each byte of the sequence, a 0, and the point's highest bits.
    // Each following byte has the bits 10, and six more bits of the point.
    const following = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x10000 ? 2 : 3
    target[writeAt++] = following === 0 ? point : (0xff80 >> following) | (point >> (6 * following))
    for (let shift = 6 * following - 6; shift >= 0; shift -= 6)
      target[writeAt++] = 0x80 | ((point >> shift) & 0x3f)
    // A point of four bytes was a surrogate pair, so its second unit is skipped.
    if (following === 3) index++
  }
  return true
}

const UTF8 = /* @__PURE__ */ new TextEncoder()

function writeLongText(text: string): true {
  const length = Buffer.byteLength(text)
  writeHead(MAJOR.text, length)
  reserve(length)
  writeAt += UTF8.encodeInto(text, target.subarray(writeAt)).written
  return true
}

function writeBytes(bytes: Uint8Array): true {
  writeHead(MAJOR.bytes, bytes.length)
  reserve(bytes.length)
  target.set(bytes, writeAt)
  writeAt += bytes.length
  return true
}

function writeItems(items: readonly unknown[], level: number): boolean {
  if (level > VALUE_DEPTH) return false
  writeHead(MAJOR.array, items.length)
  for (let index = 0; index < items.length; index++) if (!write(items[index], level)) return false
  return true
}

function writeObject(value: object, level: number): boolean {
  const prototype = Object.getPrototypeOf(value)
  if (prototype !== Object.prototype && prototype !== null) return writeBuiltIn(value, level)
  if (level > VALUE_DEPTH) return false
  const names = Object.keys(value)
  const head = writeAt
  writeHead(MAJOR.map, names.length)
  const body = writeAt
  let count = 0
  for (const name of names) {
    const property = (value as Record<string, unknown>)[name]
    // Undefined properties are left out, as in JSON.
    if (property === undefined) continue
    if (name === '__proto__' || !writeText(name) || !write(property, level)) return false
    count++
  }
  if (count === names.length) return true
  // Some properties were left out, so the head is written again with the lower count. That head
  // may be shorter, and the body then moves up.
  const end = writeAt
  writeAt = head
  writeHead(MAJOR.map, count)
  if (writeAt < body) target.copyWithin(writeAt, body, end)
  writeAt += end - body
  return true
}

function writeBuiltIn(value: object, level: number): boolean {
  if (value instanceof Uint8Array) return writeBytes(value)
  if (value instanceof Date)
    return (
      !Number.isNaN(value.getTime()) &&
      writeHead(MAJOR.tag, CBOR_TAG.date) &&
      writeNumber(value.getTime() / 1000)
    )
  return (
    level <= VALUE_DEPTH &&
    (value instanceof Set ? writeSet(value, level) : value instanceof Map && writeMap(value, level))
  )
}

function writeSet(set: ReadonlySet<unknown>, level: number): boolean {
  writeHead(MAJOR.tag, CBOR_TAG.set)
  writeHead(MAJOR.array, set.size)
  for (const member of set) if (!write(unboxed(member, set.size), level)) return false
  return true
}

function writeMap(map: ReadonlyMap<unknown, unknown>, level: number): boolean {
  writeHead(MAJOR.tag, CBOR_TAG.map)
  writeHead(MAJOR.map, map.size)
  for (const [key, item] of map)
    if (!write(unboxed(key, map.size), level) || !write(item, level)) return false
  return true
}

/** The result for bytes that the general decoder has to read. */
const UNSUPPORTED = Symbol('other')

// The bytes that are being read, and where. One value is read at a time.
const NOTHING = new Uint8Array(0)
let source: Uint8Array = NOTHING
let sourceBuffer: Buffer | undefined
/**
 * Shared by the empty byte arrays of a value, which halves their memory. There may be a million.
 */
let emptyBuffer: ArrayBuffer | undefined
let readAt = 0
let buildCollection = plainCollection

/**
 * The decoded value, which shares no memory with `bytes`. Undefined if the general decoder has to
 * read them, or if they are malformed.
 */
export function decodeFast(bytes: Uint8Array, build = plainCollection): Value | undefined {
  if (bytes[0]! >> 5 === MAJOR.bytes) return decodeBytes(bytes)
  source = bytes
  buildCollection = build
  readAt = 0
  const value = read(0)
  // These bytes may be a part of a large message, which must not stay in memory.
  source = NOTHING
  sourceBuffer = undefined
  emptyBuffer = undefined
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

// If the bytes end too early, `source[readAt]` is undefined. Then the result is UNSUPPORTED, or
// `readAt` lies past the end, which `decodeFast` notices.
function read(level: number): Value | typeof UNSUPPORTED {
  const first = source[readAt++] as number
  const major = first >> 5
  // Major type 7 has the simple values and the floats.
  if (major === 7) {
    if (first === SIMPLE.null) return null
    return first === SIMPLE.true || first === SIMPLE.false
      ? first === SIMPLE.true
      : readFloat(first)
  }
  const argument = readArgument(first & 0x1f)
  if (argument < 0 || readAt > source.length) return UNSUPPORTED
  if (major === MAJOR.unsigned) return argument
  if (major === MAJOR.negative)
    return argument < Number.MAX_SAFE_INTEGER ? -1 - argument : UNSUPPORTED
  if (major === MAJOR.tag) return readTagged(argument, level)
  // Each item takes at least one byte.
  if (readAt + argument > source.length) return UNSUPPORTED
  if (major === MAJOR.bytes) return readBytes(argument)
  if (major === MAJOR.text) return readText(argument)
  if (level >= VALUE_DEPTH) return UNSUPPORTED
  return major === MAJOR.array ? readItems(argument, level + 1) : readObject(argument, level + 1)
}

function readFloat(first: number): number | typeof UNSUPPORTED {
  const length =
    first === SIMPLE.half ? 2 : first === SIMPLE.single ? 4 : first === SIMPLE.double ? 8 : 0
  if (length === 0 || readAt + length > source.length) return UNSUPPORTED
  for (let index = 0; index < length; index++) FLOAT.setUint8(index, source[readAt++] as number)
  if (first === SIMPLE.half) return halfFloat(FLOAT.getUint16(0))
  return first === SIMPLE.single ? FLOAT.getFloat32(0) : FLOAT.getFloat64(0)
}

function readTagged(tag: number, level: number): Value | typeof UNSUPPORTED {
  const major = (source[readAt] as number) >> 5
  if (tag === CBOR_TAG.date) return major === MAJOR.tag ? UNSUPPORTED : readDate()
  const count = readArgument((source[readAt++] as number) & 0x1f)
  if (count < 0 || readAt + count > source.length) return UNSUPPORTED
  if (major === MAJOR.bytes && tag === CBOR_TAG.bigint) return readMagnitude(count)
  if (major === MAJOR.bytes && tag === CBOR_TAG.negativeBigint) return -1n - readMagnitude(count)
  if (level >= VALUE_DEPTH) return UNSUPPORTED
  if (major === MAJOR.array && tag === CBOR_TAG.set) return readCollection(count, false, level + 1)
  return major === MAJOR.map && tag === CBOR_TAG.map
    ? readCollection(count, true, level + 1)
    : UNSUPPORTED
}

/** Reads an item that must not be a collection. At the deepest level, `read` refuses those. */
function readScalar(): Value | typeof UNSUPPORTED {
  return read(VALUE_DEPTH)
}

function readDate(): Date | typeof UNSUPPORTED {
  const seconds = readScalar()
  const date = typeof seconds === 'number' ? new Date(timeAt(seconds)) : undefined
  return date === undefined || Number.isNaN(date.getTime()) ? UNSUPPORTED : date
}

function readMagnitude(length: number): bigint {
  const start = readAt
  readAt += length
  // A number holds six bytes exactly.
  if (length > 6) return BigInt(`0x${textFrom(start, 'hex')}`)
  let magnitude = 0
  for (let index = start; index < readAt; index++)
    magnitude = magnitude * 256 + (source[index] as number)
  return BigInt(magnitude)
}

function readCollection(count: number, isMap: boolean, level: number): Value | typeof UNSUPPORTED {
  const items = readItems(isMap ? 2 * count : count, level)
  return items === UNSUPPORTED ? items : (buildCollection(items, isMap) ?? UNSUPPORTED)
}

/** -1 if the argument is too long or missing. */
function readArgument(additional: number): number {
  if (additional < 24) return additional
  const length = 1 << (additional - 24)
  if (additional > 27 || readAt + length > source.length) return -1
  let argument = 0
  for (let index = 0; index < length; index++)
    argument = argument * 256 + (source[readAt++] as number)
  return argument <= Number.MAX_SAFE_INTEGER ? argument : -1
}

function readBytes(length: number): Uint8Array {
  if (length === 0) {
    emptyBuffer ??= new ArrayBuffer(0)
    return new Uint8Array(emptyBuffer)
  }
  const bytes = new Uint8Array(length)
  if (length > SHORT) bytes.set(source.subarray(readAt, readAt + length))
  else for (let index = 0; index < length; index++) bytes[index] = source[readAt + index] as number
  readAt += length
  return bytes
}

function readText(length: number): string {
  const start = readAt
  readAt += length
  if (length > SHORT) return textFrom(start, 'utf8')
  let hash = length
  for (let index = start; index < readAt; index++) {
    const unit = source[index] as number
    if (unit >= 0x80) return textFrom(start, 'utf8')
    // FNV-1a, for the slot in the cache.
    hash = Math.imul(hash ^ unit, 0x01000193)
  }
  const slot = (hash >>> 8) % CACHE_SLOTS
  const known = textCache[slot] as string
  if (isText(known, start)) return known
  const text = asciiFrom(start)
  textCache[slot] = text
  return text
}

// A cache of short texts. The names of properties recur constantly, and finding one in the cache
// takes half the time of decoding it.
const CACHE_SLOTS = 256
const textCache: string[] = Array(CACHE_SLOTS).fill('')

function isText(text: string, start: number): boolean {
  if (text.length !== readAt - start) return false
  for (let index = 0; index < text.length; index++)
    if (text.charCodeAt(index) !== source[start + index]) return false
  return true
}

function asciiFrom(start: number): string {
  // V8 copies shorter texts when it joins them. Longer ones would stay in pieces.
  if (readAt - start > 12) return textFrom(start, 'latin1')
  let text = ''
  for (let index = start; index < readAt; index++)
    text += String.fromCharCode(source[index] as number)
  return text
}

function textFrom(start: number, encoding: BufferEncoding): string {
  sourceBuffer ??= Buffer.from(source.buffer, source.byteOffset, source.length)
  return sourceBuffer.toString(encoding, start, readAt)
}

function readItems(count: number, level: number): Value[] | typeof UNSUPPORTED {
  const items: Value[] = []
  for (let index = 0; index < count; index++) {
    const item = read(level)
    if (item === UNSUPPORTED) return UNSUPPORTED
    items.push(item)
  }
  return items
}

function readObject(count: number, level: number): Value | typeof UNSUPPORTED {
  const found: Record<string, Value> = {}
  for (let index = 0; index < count; index++) {
    const name = readScalar()
    // If a name occurs twice, the general decoder reports it.
    if (typeof name !== 'string' || name === '__proto__' || Object.hasOwn(found, name))
      return UNSUPPORTED
    const property = read(level)
    if (property === UNSUPPORTED) return UNSUPPORTED
    found[name] = property
  }
  return found
}
