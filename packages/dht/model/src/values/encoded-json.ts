// Converts a CBOR-encoded value to JSON text without building the JavaScript value in between. A
// megabyte may hold a million objects, and building, converting and garbage-collecting them would
// block the thread for half a second.
//
// The text is that of `toJson` or `toPlainJson` (json.ts), except that a Map which becomes an
// object keeps the order of its integer keys.

import { VALUE_DEPTH } from '../settings/limits.ts'
import { CBOR_TAG, MAJOR, SIMPLE, timeAt } from './cbor.ts'
import { decodeFast } from './fast-value.ts'
import { base64Of } from './json.ts'
import { isFormName } from './json-format.ts'
import type { EncodedValue, Value } from './value.ts'

export interface WrittenJson {
  readonly text: string
  /** How many values it has, at all levels. */
  readonly values: number
}

/**
 * @param hasTypes whether dates, maps and sets get their forms, as in `toJson`
 * @returns undefined for bytes that nodes do not write, which `decodeValue` reads or refuses.
 *   Repeated keys are not noticed
 */
export function encodedToJson(bytes: EncodedValue, hasTypes: boolean): WrittenJson | undefined {
  try {
    return new Writer(bytes, hasTypes).all()
  } catch (error) {
    if (error === UNUSUAL) return undefined
    throw error
  }
}

/** Thrown from any depth of `Writer` to give up. `encodedToJson` catches it. */
const UNUSUAL = new Error('the value is left to the decoder')

const [QUOTE, COMMA, ZERO, COLON, BACKSLASH, UNDERSCORE, DOLLAR] = [
  0x22, 0x2c, 0x30, 0x3a, 0x5c, 0x5f, 0x24
]
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d]

/** What a Map becomes in plain JSON: an object, or an array of pairs. */
const [AS_OBJECT, AS_PAIRS] = [1, 2]

const DAY_MS = 86_400_000

/** Fixed text, which is written four bytes at a time. */
class Literal {
  readonly length: number
  readonly words: Int32Array

  constructor(text: string) {
    const bytes = new DataView(new TextEncoder().encode(`${text}   `).buffer)
    this.length = text.length
    this.words = Int32Array.from({ length: Math.ceil(text.length / 4) }, (_, at) =>
      bytes.getInt32(4 * at)
    )
  }
}

const OPENING = {
  bigint: new Literal('{"$bigint":"'),
  bytes: new Literal('{"$bytes":"'),
  object: new Literal('{"$object":'),
  date: new Literal('{"$object":["Date",'),
  map: new Literal('{"$object":["Map",'),
  set: new Literal('{"$object":["Set",')
}

/**
 * Spare bytes in the output buffer: more than any value writes, apart from its text, its bytes and
 * its items.
 */
const MARGIN = 128

/**
 * The output buffer, which is appended to the text when it is full. One value is written at a time.
 */
const OUT = Buffer.allocUnsafeSlow(65_536)
const OUT_WORDS = new DataView(OUT.buffer)

/**
 * Up to this length, a loop copies text faster than native code. Longer text bypasses the buffer.
 */
const SHORT = 256

class Writer {
  readonly #bytes: Uint8Array
  readonly #hasTypes: boolean
  #at = 0
  #values = 0
  /** The JSON that precedes the output buffer. */
  #json = ''
  /** Bytes in the output buffer. */
  #length = 0
  /** AS_OBJECT or AS_PAIRS at the position of each Map that has been looked at. */
  #shapes: Uint8Array | undefined

  constructor(bytes: Uint8Array, hasTypes: boolean) {
    // `subarray` of a Buffer is slow.
    this.#bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length)
    this.#hasTypes = hasTypes
  }

  all(): WrittenJson {
    this.#value(0)
    if (this.#at !== this.#bytes.length) throw UNUSUAL
    this.#flush()
    return { text: this.#json, values: this.#values }
  }

  // ── values ──

  #value(depth: number): void {
    this.#values++
    this.#reserve(0)
    const major = this.#nextMajor()
    if (major === MAJOR.unsigned) this.#integer(this.#head(major))
    else if (major === MAJOR.negative) this.#integer(-1 - this.#head(major))
    else if (major === MAJOR.text) this.#text()
    else if (major === MAJOR.array) this.#items(depth + 1)
    else if (major === MAJOR.map) this.#object(depth + 1, false)
    else if (major === MAJOR.tag) this.#tagged(depth + 1)
    else if (major === MAJOR.bytes) this.#base64()
    else this.#simple()
  }

  #simple(): void {
    const first = this.#bytes[this.#at] as number
    if (first >= SIMPLE.false && first <= SIMPLE.null) {
      this.#at++
      this.#ascii(first === SIMPLE.null ? 'null' : first === SIMPLE.true ? 'true' : 'false')
      return
    }
    const number = this.#number()
    if (Object.is(number, -0)) this.#ascii('{"$number":"-0"}')
    else this.#ascii(Number.isFinite(number) ? String(number) : `{"$number":"${number}"}`)
  }

  #integer(integer: number): void {
    if (integer < 0) this.#ascii('-')
    const magnitude = Math.abs(integer)
    let count = 1
    for (let bound = 10; bound <= magnitude; bound *= 10) count++
    if (count > 9) this.#ascii(String(magnitude))
    else this.#digits(magnitude, count)
  }

  #text(): void {
    const start = this.#take(this.#head(MAJOR.text))
    const [bytes, end] = [this.#bytes, this.#at]
    if (end - start > SHORT) {
      const text = Buffer.from(bytes.buffer, bytes.byteOffset + start, end - start).toString()
      this.#append(JSON.stringify(text))
      return
    }
    // The longest escape has six characters.
    this.#reserve(6 * (end - start))
    this.#byte(QUOTE)
    for (let at = start; at < end; at++) {
      const byte = bytes[at] as number
      if (byte >= 0x20 && byte !== QUOTE && byte !== BACKSLASH) this.#byte(byte)
      else this.#ascii(ESCAPES[byte] as string)
    }
    this.#byte(QUOTE)
  }

  #base64(): void {
    const start = this.#take(this.#head(MAJOR.bytes))
    this.#literal(OPENING.bytes)
    this.#longAscii(base64Of(this.#bytes, start, this.#at))
    this.#close(QUOTE)
  }

  #items(depth: number): void {
    const count = this.#count(MAJOR.array, depth)
    this.#byte(OPEN_ARRAY)
    for (let index = 0; index < count; index++) {
      if (index > 0) this.#byte(COMMA)
      this.#value(depth)
    }
    this.#reserve(0)
    this.#byte(CLOSE_ARRAY)
  }

  /** @param isMap whether numbers may be names */
  #object(depth: number, isMap: boolean): void {
    const count = this.#count(MAJOR.map, depth)
    // An object that looks like a form such as `$bytes` is wrapped in `$object` (json-format.ts).
    const isWrapped = count === 1 && isFormName(this.#nameThatBegins(DOLLAR))
    if (isWrapped) this.#literal(OPENING.object)
    this.#byte(OPEN_OBJECT)
    for (let index = 0; index < count; index++) {
      if (index > 0) this.#byte(COMMA)
      if (this.#nameThatBegins(UNDERSCORE) === '__proto__') throw UNUSUAL
      this.#reserve(0)
      if (isMap && this.#nextMajor() !== MAJOR.text) this.#ascii(`"${this.#number()}"`)
      else this.#text()
      this.#byte(COLON)
      this.#value(depth)
    }
    this.#reserve(0)
    this.#byte(CLOSE_OBJECT)
    if (isWrapped) this.#byte(CLOSE_OBJECT)
  }

  #pairs(depth: number): void {
    const count = this.#count(MAJOR.map, depth)
    this.#byte(OPEN_ARRAY)
    for (let index = 0; index < count; index++) {
      if (index > 0) this.#byte(COMMA)
      this.#byte(OPEN_ARRAY)
      this.#value(depth)
      this.#byte(COMMA)
      this.#value(depth)
      this.#byte(CLOSE_ARRAY)
    }
    this.#reserve(0)
    this.#byte(CLOSE_ARRAY)
  }

  #tagged(depth: number): void {
    const start = this.#at
    const tag = this.#head(MAJOR.tag)
    if (tag === CBOR_TAG.bigint || tag === CBOR_TAG.negativeBigint) {
      this.#bigint(start, tag === CBOR_TAG.negativeBigint)
      return
    }
    if (this.#hasTypes)
      this.#literal(
        tag === CBOR_TAG.date ? OPENING.date : tag === CBOR_TAG.set ? OPENING.set : OPENING.map
      )
    if (tag === CBOR_TAG.date) this.#date()
    else if (tag === CBOR_TAG.set) this.#items(depth)
    else if (tag !== CBOR_TAG.map) throw UNUSUAL
    else if (this.#hasTypes || this.#shapeOfMap(depth) === AS_PAIRS) this.#pairs(depth)
    else this.#object(depth, true)
    if (this.#hasTypes) this.#close(CLOSE_ARRAY)
  }

  #bigint(start: number, isNegative: boolean): void {
    const from = this.#take(this.#head(MAJOR.bytes))
    this.#literal(OPENING.bigint)
    // A number holds six bytes exactly.
    if (this.#at - from > 6) this.#longAscii(String(this.#decoded(start)))
    else this.#integer(isNegative ? -1 - this.#unsigned(from) : this.#unsigned(from))
    this.#close(QUOTE)
  }

  /**
   * Writes a Date as `toISOString` would, which takes ten times as long. This is Howard Hinnant's
   * algorithm `civil_from_days`. It counts in eras of 400 years (146,097 days), with years that
   * begin in March, so that a leap day comes last. 1970 begins 719,468 days after March 1 of the
   * year 0. A leap day is added after 1,460 days and left out after 36,524, and five months from
   * March on have 153 days.
   */
  #date(): void {
    const time = new Date(timeAt(this.#number())).getTime()
    if (Number.isNaN(time)) throw UNUSUAL
    const days = Math.floor(time / DAY_MS)
    const ms = time - days * DAY_MS
    const era = Math.floor((days + 719_468) / 146_097)
    const inEra = days + 719_468 - era * 146_097
    const years = over(inEra - over(inEra, 1_460) + over(inEra, 36_524) - over(inEra, 146_096), 365)
    const inYear = inEra - (365 * years + over(years, 4) - over(years, 100))
    const months = over(5 * inYear + 2, 153)
    const year = 400 * era + years + (months < 10 ? 0 : 1)
    const isUsual = year >= 0 && year <= 9_999
    this.#ascii(isUsual ? '"' : year < 0 ? '"-' : '"+')
    this.#digits(Math.abs(year), isUsual ? 4 : 6)
    this.#field('-', ((months + 2) % 12) + 1)
    this.#field('-', inYear - over(153 * months + 2, 5) + 1)
    this.#field('T', over(ms, 3_600_000))
    this.#field(':', over(ms, 60_000) % 60)
    this.#field(':', over(ms, 1_000) % 60)
    this.#ascii('.')
    this.#digits((ms | 0) % 1_000, 3)
    this.#ascii('Z"')
  }

  // ── maps in plain JSON ──

  /**
   * AS_OBJECT or AS_PAIRS, found by looking ahead. The shapes of the Maps inside are noted on the
   * way, so that the time stays linear.
   */
  #shapeOfMap(depth: number): number {
    const start = this.#at
    this.#shapes ??= new Uint8Array(this.#bytes.length)
    if (this.#shapes[start] === 0) {
      this.#skipMap(depth, this.#shapes)
      this.#at = start
    }
    return this.#shapes[start] as number
  }

  /** A Map becomes an object if all its keys are text or numbers, and remain different as text. */
  #skipMap(depth: number, shapes: Uint8Array): void {
    const start = this.#at
    const count = this.#count(MAJOR.map, depth)
    const keys: number[] = []
    let [texts, numbers] = [0, 0]
    for (let left = count; left > 0; left--) {
      const [key, major] = [this.#at, this.#nextMajor()]
      if (major === MAJOR.text && this.#nameThatBegins(UNDERSCORE) !== '__proto__') texts++
      else if (major <= MAJOR.negative || (this.#bytes[key] as number) >= SIMPLE.half) numbers++
      this.#skip(depth, shapes)
      if (count > 1) keys.push(key, this.#at)
      this.#skip(depth, shapes)
    }
    const hasNames =
      texts + numbers === count && (texts === 0 || numbers === 0 || this.#differAsText(keys))
    shapes[start] = hasNames ? AS_OBJECT : AS_PAIRS
  }

  /** @param keys where each starts and ends */
  #differAsText(keys: readonly number[]): boolean {
    const names = new Set<string>()
    for (let at = 0; at < keys.length; at += 2)
      names.add(String(this.#decoded(keys[at] as number, keys[at + 1])))
    return 2 * names.size === keys.length
  }

  #skip(depth: number, shapes: Uint8Array): void {
    let major = this.#nextMajor()
    if (major === MAJOR.tag) {
      if (this.#head(major) === CBOR_TAG.map) {
        this.#skipMap(depth + 1, shapes)
        return
      }
      major = this.#nextMajor()
    }
    if (major === MAJOR.array || major === MAJOR.map) {
      const count = this.#count(major, depth + 1)
      for (let left = major === MAJOR.map ? 2 * count : count; left > 0; left--)
        this.#skip(depth + 1, shapes)
    } else if (major === MAJOR.text || major === MAJOR.bytes) this.#take(this.#head(major))
    else this.#skipHead()
  }

  // ── reading ──

  #nextMajor(): number {
    if (this.#at >= this.#bytes.length) throw UNUSUAL
    return (this.#bytes[this.#at] as number) >> 5
  }

  /** @returns where these bytes start */
  #take(count: number): number {
    this.#at += count
    if (this.#at > this.#bytes.length) throw UNUSUAL
    return this.#at - count
  }

  /** @returns the low five bits of its first byte */
  #skipHead(): number {
    const additional = (this.#bytes[this.#at++] as number) & 0x1f
    if (additional > 27) throw UNUSUAL
    if (additional >= 24) this.#take(1 << (additional - 24))
    return additional
  }

  /** Reads the head of an item of this type, and returns its argument. */
  #head(major: number): number {
    if (this.#nextMajor() !== major) throw UNUSUAL
    const start = this.#at
    const additional = this.#skipHead()
    if (additional < 24) return additional
    const argument = this.#unsigned(start + 1)
    if (argument + (major === MAJOR.negative ? 1 : 0) > Number.MAX_SAFE_INTEGER) throw UNUSUAL
    return argument
  }

  #count(major: number, depth: number): number {
    if (depth > VALUE_DEPTH) throw UNUSUAL
    return this.#head(major)
  }

  /** The integer in the bytes that have been read since `start`. */
  #unsigned(start: number): number {
    let integer = 0
    for (let at = start; at < this.#at; at++) integer = 256 * integer + (this.#bytes[at] as number)
    return integer
  }

  #number(): number {
    const [start, major] = [this.#at, this.#nextMajor()]
    if (major === MAJOR.unsigned) return this.#head(major)
    if (major === MAJOR.negative) return -1 - this.#head(major)
    this.#skipHead()
    const number = this.#decoded(start)
    if (typeof number !== 'number') throw UNUSUAL
    return number
  }

  #decoded(start: number, end = this.#at): Value {
    const value = decodeFast(this.#bytes.subarray(start, end))
    if (value === undefined) throw UNUSUAL
    return value
  }

  /**
   * Peeks at the next item: its text if it has 6 to 9 bytes, as reserved names do (`$bytes`,
   * `__proto__`), and begins with this character. Otherwise ''.
   */
  #nameThatBegins(character: number): string {
    const length = (this.#bytes[this.#at] as number) - (MAJOR.text << 5)
    const mayBeReserved = length >= 6 && length <= 9 && this.#bytes[this.#at + 1] === character
    return mayBeReserved ? String(this.#decoded(this.#at, this.#at + 1 + length)) : ''
  }

  // ── writing ──

  #reserve(bytes: number): void {
    if (this.#length + bytes + MARGIN > OUT.length) this.#flush()
  }

  #flush(): void {
    this.#json += OUT.toString('utf8', 0, this.#length)
    this.#length = 0
  }

  #append(json: string): void {
    this.#flush()
    this.#json += json
  }

  /** Like `ascii`, for text of any length. */
  #longAscii(text: string): void {
    if (text.length > SHORT) this.#append(text)
    else {
      this.#reserve(text.length)
      this.#ascii(text)
    }
  }

  #byte(byte: number): void {
    OUT[this.#length++] = byte
  }

  /** Ends a form such as `{"$bytes":"…"}`. */
  #close(inner: number): void {
    this.#byte(inner)
    this.#byte(CLOSE_OBJECT)
  }

  #ascii(text: string): void {
    for (let at = 0; at < text.length; at++) this.#byte(text.charCodeAt(at))
  }

  #literal({ length, words }: Literal): void {
    for (let at = 0; at < words.length; at++)
      OUT_WORDS.setInt32(this.#length + 4 * at, words[at] as number)
    this.#length += length
  }

  #digits(integer: number, count: number): void {
    for (let at = count - 1, rest = integer | 0; at >= 0; at--, rest = over(rest, 10))
      OUT[this.#length + at] = ZERO + (rest % 10)
    this.#length += count
  }

  #field(separator: string, number: number): void {
    this.#byte(separator.charCodeAt(0))
    this.#byte(ZERO + over(number, 10))
    this.#byte(ZERO + (number % 10))
  }
}

/** How JSON writes each character up to the backslash. */
const ESCAPES = Array.from({ length: BACKSLASH + 1 }, (_, code) =>
  JSON.stringify(String.fromCharCode(code)).slice(1, -1)
)

/** Integer division, for operands of up to 31 bits that are not negative. */
function over(dividend: number, divisor: number): number {
  return ((dividend | 0) / divisor) | 0
}
