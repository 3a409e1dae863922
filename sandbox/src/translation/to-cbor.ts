// Translates a state or a reply from QuickJS's format (../values/format.ts) into CBOR in one pass,
// which also checks it. The result has the same bytes as decoding with ../values/decode.ts and
// encoding with the model's codec. Anything that those codecs would refuse, or that is rare, counts
// as unusual: the translation gives up, and the caller uses the codecs, which name what is wrong.
//
//   message    VERSION · count · the property names, as texts · value. Counts and lengths are
//              LEB128
//   text       length << 1 | wide · its units: Latin-1, or UTF-16 if it is wide
//   property   (index of its name + 1) << 1, or integer name << 1 | 1 · value
//   bytes      kind of array · length · offset · TAG.buffer · size · maximal size · the buffer's
//              bytes
//   reference  the number of an earlier object. Objects, arrays, buffers and the like are numbered
//              as they begin, from 0 for the outer array
import { CBOR_TAG, copyOf, halfBits, MAJOR, SIMPLE } from '@halley/model'
import { Cursor } from '../values/cursor.ts'
import type { Position } from '../values/decode.ts'
import { FIXED_LENGTH, TAG, UINT8_ARRAY, VERSION } from '../values/format.ts'
import { Sink } from '../values/sink.ts'
import { BIGINT_BYTES, UNUSUAL, unlessUnusual, VALUE_DEPTH } from '../values/value.ts'
import { arrayIndex, copyAscii, isProto, MAX_INTEGER_NAME, MAX_TIME } from './cbor.ts'
import { fromCbor } from './from-cbor.ts'

/** One state in both formats. */
export interface Translated {
  readonly cbor: Uint8Array
  /**
   * The message `[state]`, exactly as `fromCbor` writes it. QuickJS's own output may differ: it
   * keeps shared parts, undefined properties and the order in which indices were added. A later
   * event must not see these, because it would not after a restart.
   */
  readonly message: Uint8Array
}

/**
 * @param message `[state]`, as QuickJS has written it
 * @returns undefined if the state is unusual, is no plain object, or takes more than `maxBytes`
 */
export function toCbor(message: Uint8Array, maxBytes: number): Translated | undefined {
  const translation = new Translation(message, maxBytes)
  const cbor = unlessUnusual(() => translation.state())
  const canonical = cbor && (translation.isCanonical ? message : fromCbor(cbor))
  return canonical && { cbor, message: canonical }
}

/**
 * Translates one item of a message, which may be any value.
 * @returns the item in CBOR, and the position after it; undefined if it is unusual, or takes more
 *   than `maxBytes`
 */
export function itemToCbor(
  message: Uint8Array,
  from: Position,
  maxBytes: number
): [Uint8Array, Position] | undefined {
  return unlessUnusual(() => new Translation(message, maxBytes).item(from))
}

// Translations are synchronous, so they share these buffers.
const names = new Sink()
const out = new Sink()
/** Where each name ends in `names`, which has them in CBOR. */
const nameEnds = [0]
/**
 * A stack with two numbers for each property of the open objects: its rank, and where it starts in
 * the output.
 */
const properties: number[] = []
const starts: number[] = []

/**
 * JavaScript lists the properties that are indices first, in ascending order. So the rank of such a
 * property is its index, and any other has this rank.
 */
const NAMED = 2 ** 31

class Translation {
  /** Whether `fromCbor` would reproduce exactly this message from the CBOR. */
  isCanonical = true
  readonly #input: Cursor
  /**
   * The most bytes that the output may take. An undefined property is left out, but its name is
   * subtracted here. Otherwise a small message could refer to one object of undefined properties a
   * million times, and take long to translate without ever reaching this limit.
   */
  #room: number
  #names = 0
  /** Where each object starts, by the number that references use. */
  #starts = starts
  /** The number of the next object. */
  #next = 0
  /** The height of `properties`. */
  #top = 0

  constructor(message: Uint8Array, maxBytes: number) {
    this.#input = new Cursor(message)
    this.#room = maxBytes
  }

  state(): Uint8Array {
    const input = this.#input
    this.#begin()
    this.#starts[this.#next++] = input.at
    if (input.byte() !== TAG.array || input.byte() !== 1 || input.bytes[input.at] !== TAG.object)
      throw UNUSUAL
    const cbor = this.#translated()
    if (input.at !== input.bytes.length) throw UNUSUAL
    return cbor
  }

  item({ at, starts: earlier, next }: Position): [Uint8Array, Position] {
    this.#begin()
    this.#input.at = at
    this.#starts = earlier
    this.#next = next
    return [this.#translated(), { at: this.#input.at, starts: earlier, next: this.#next }]
  }

  /** Reads the start of the message: its version and its table of property names. */
  #begin(): void {
    names.length = out.length = 0
    if (this.#input.byte() !== VERSION) throw UNUSUAL
    for (let left = this.#unsigned(); left > 0; left--) this.#name()
  }

  #translated(): Uint8Array {
    this.#value(0)
    if (out.length > this.#room) throw UNUSUAL
    // Nodes keep a state for long, so it gets memory of its own.
    return copyOf(out.bytes, 0, out.length)
  }

  /** Translates the next name of the table. An array index or `__proto__` there is unusual. */
  #name(): void {
    const start = names.length
    this.#text(names)
    // Longer names have a longer head, and are neither an index nor __proto__.
    const isShort = names.bytes[start]! < (MAJOR.text << 5) + 24
    const { bytes, length } = names
    if (isShort && (arrayIndex(bytes, start + 1, length) >= 0 || isProto(bytes, start + 1, length)))
      throw UNUSUAL
    nameEnds[++this.#names] = length
  }

  #value(depth: number): void {
    if (out.length > this.#room) throw UNUSUAL
    const tag = this.#input.byte()
    switch (tag) {
      case TAG.null:
        return out.byte(SIMPLE.null)
      case TAG.false:
        return out.byte(SIMPLE.false)
      case TAG.true:
        return out.byte(SIMPLE.true)
      case TAG.integer:
      case TAG.float:
        return writeNumber(this.#number(tag))
      case TAG.text:
        return this.#text(out)
      case TAG.bigint:
        return this.#bigint()
      case TAG.reference:
        return this.#shared(depth)
      default:
        // This also stops a cycle.
        if (depth >= VALUE_DEPTH) throw UNUSUAL
        this.#starts[this.#next++] = this.#input.at - 1
        return this.#content(tag, depth + 1)
    }
  }

  #number(tag: number): number {
    if (tag === TAG.integer) {
      const zigzag = this.#unsigned()
      // That is -2³¹, which `fromCbor` writes as a float.
      if (zigzag === 0xffffffff) this.isCanonical = false
      return (zigzag >>> 1) ^ -(zigzag & 1)
    }
    if (tag !== TAG.float) throw UNUSUAL
    const value = this.#input.float()
    // `fromCbor` would write this number as an integer.
    if ((value | 0) === value) this.isCanonical = false
    return value
  }

  #content(tag: number, depth: number): void {
    switch (tag) {
      case TAG.object:
        return this.#object(depth)
      case TAG.array:
        return this.#items(MAJOR.array, depth)
      case TAG.typedArray:
        return this.#bytes()
      case TAG.date: {
        const time = this.#number(this.#input.byte())
        if (!Number.isInteger(time) || Math.abs(time) > MAX_TIME) throw UNUSUAL
        writeHead(out, MAJOR.tag, CBOR_TAG.date)
        return writeNumber(time / 1000)
      }
      case TAG.set:
        writeHead(out, MAJOR.tag, CBOR_TAG.set)
        return this.#items(MAJOR.array, depth)
      case TAG.map:
        writeHead(out, MAJOR.tag, CBOR_TAG.map)
        return this.#items(MAJOR.map, depth)
      default:
        throw UNUSUAL
    }
  }

  /** The keys and values of a Map alternate in both formats. */
  #items(major: number, depth: number): void {
    const count = this.#unsigned()
    if (major === MAJOR.map && count % 2 === 1) throw UNUSUAL
    writeHead(out, major, major === MAJOR.map ? count / 2 : count)
    for (let left = count; left > 0; left--) this.#value(depth)
  }

  /** Unlike the cursor's method, this refuses more than 32 bits. */
  #unsigned(): number {
    let byte = this.#input.byte()
    let value = byte & 0x7f
    for (let shift = 7; byte >= 0x80; shift += 7) {
      byte = this.#input.byte()
      if (shift === 28 && byte > 0x0f) throw UNUSUAL
      value = (value | ((byte & 0x7f) << shift)) >>> 0
    }
    return value
  }

  #text(to: Sink): void {
    const head = this.#unsigned()
    const isWide = (head & 1) === 1
    // `head` is twice the number of characters, plus 1 if each of them takes two bytes.
    const start = this.#input.take(isWide ? head - 1 : head >>> 1)
    if (!isWide) {
      const before = to.length
      writeHead(to, MAJOR.text, head >>> 1)
      if (copyAscii(this.#input.bytes, start, this.#input.at, to)) return
      to.length = before
    }
    const text = this.#input.buffer.toString(isWide ? 'utf16le' : 'latin1', start, this.#input.at)
    if (!text.isWellFormed()) throw UNUSUAL
    // `fromCbor` would write this text with one byte for each character.
    if (isWide && !WIDE.test(text)) this.isCanonical = false
    const length = Buffer.byteLength(text)
    writeHead(to, MAJOR.text, length)
    to.reserve(length)
    to.length += to.bytes.write(text, to.length)
  }

  #object(depth: number): void {
    const count = this.#unsigned()
    const head = out.length
    writeHead(out, MAJOR.map, count)
    const bottom = this.#top
    // False if a property is undefined, or out of JavaScript's order.
    let isRegular = true
    for (let left = count, last = -1; left > 0; left--) {
      const start = out.length
      const rank = this.#key()
      if (this.#input.bytes[this.#input.at] === TAG.undefined) {
        this.#input.at++
        this.#room -= out.length - start
        out.length = start
        isRegular = false
        continue
      }
      if (rank < last) isRegular = false
      last = rank
      properties[this.#top++] = rank
      properties[this.#top++] = start
      this.#value(depth)
    }
    if (!isRegular) this.#rewrite(head, bottom)
    this.#top = bottom
  }

  /** Writes a property's name, and returns its rank. */
  #key(): number {
    const reference = this.#unsigned()
    const number = reference >>> 1
    if ((reference & 1) === 0) {
      if (number === 0 || number > this.#names) throw UNUSUAL
      out.copy(names.bytes, nameEnds[number - 1]!, nameEnds[number]!)
      return NAMED
    }
    if (number > MAX_INTEGER_NAME) this.isCanonical = false
    const digits = String(number)
    writeHead(out, MAJOR.text, digits.length)
    for (let index = 0; index < digits.length; index++) out.byte(digits.charCodeAt(index))
    return number
  }

  // Writes the object that starts at `head` again, with the number of properties that it really
  // has, and its indices first.
  #rewrite(head: number, bottom: number): void {
    this.isCanonical = false
    const written = new Uint8Array(out.bytes.subarray(head, out.length))
    const parts: { rank: number; start: number; end: number }[] = []
    for (let at = bottom; at < this.#top; at += 2) {
      const end = at + 2 < this.#top ? properties[at + 3]! : out.length
      parts.push({ rank: properties[at]!, start: properties[at + 1]! - head, end: end - head })
    }
    out.length = head
    writeHead(out, MAJOR.map, parts.length)
    for (const { start, end } of parts.sort((a, b) => a.rank - b.rank))
      out.copy(written, start, end)
  }

  #bytes(): void {
    if (this.#input.byte() !== UINT8_ARRAY) throw UNUSUAL
    const length = this.#unsigned()
    const offset = this.#unsigned()
    // The buffer is an object of its own. One that several arrays share is unusual.
    this.#starts[this.#next++] = this.#input.at
    if (this.#input.byte() !== TAG.buffer) throw UNUSUAL
    const size = this.#unsigned()
    if (this.#unsigned() !== FIXED_LENGTH || offset + length > size) throw UNUSUAL
    if (size !== length) this.isCanonical = false
    const start = this.#input.take(size) + offset
    writeHead(out, MAJOR.bytes, length)
    out.copy(this.#input.bytes, start, start + length)
  }

  // QuickJS writes two's complement, the lowest byte first. CBOR has n, or -1 - n (all bits
  // flipped) if n is negative, the highest byte first. The canonical form has no leading byte that
  // only repeats the sign.
  #bigint(): void {
    const message = this.#input.bytes
    const length = this.#unsigned()
    if (length > BIGINT_BYTES) throw UNUSUAL
    const start = this.#input.take(length)
    const flip = length > 0 && message[this.#input.at - 1]! >= 0x80 ? 0xff : 0
    let end = this.#input.at
    while (end > start && message[end - 1] === flip) end--
    const needsSign = end === start ? flip !== 0 : (message[end - 1]! ^ flip) >= 0x80
    if (length !== end - start + Number(needsSign)) this.isCanonical = false
    writeHead(out, MAJOR.tag, flip === 0 ? CBOR_TAG.bigint : CBOR_TAG.negativeBigint)
    writeHead(out, MAJOR.bytes, Math.max(1, end - start))
    if (end === start) out.byte(0)
    for (let at = end - 1; at >= start; at--) out.byte(message[at]! ^ flip)
  }

  // CBOR has no references, so an object that the message refers to is translated again. The
  // objects inside it keep their numbers.
  #shared(depth: number): void {
    const number = this.#unsigned()
    const [back, next] = [this.#input.at, this.#next]
    if (number === 0 || number >= next) throw UNUSUAL
    this.isCanonical = false
    this.#input.at = this.#starts[number]!
    this.#next = number
    this.#value(depth)
    this.#input.at = back
    this.#next = next
  }
}

const WIDE = /[\u0100-\uffff]/

function writeHead(to: Sink, major: number, argument: number): void {
  to.reserve(9)
  const { bytes } = to
  if (argument < 24) {
    bytes[to.length++] = (major << 5) | argument
    return
  }
  // The argument follows the first byte, in `2 ** size` bytes.
  const size = argument < 2 ** 8 ? 0 : argument < 2 ** 16 ? 1 : argument < 2 ** 32 ? 2 : 3
  bytes[to.length++] = (major << 5) | (24 + size)
  if (size === 3) to.length = bytes.writeUInt32BE(Math.floor(argument / 2 ** 32), to.length)
  for (let shift = size >= 2 ? 24 : 8 * size; shift >= 0; shift -= 8)
    bytes[to.length++] = argument >>> shift
}

/** A float takes 16, 32 or 64 bits: the fewest that hold it exactly. */
function writeNumber(value: number): void {
  if (Number.isSafeInteger(value)) {
    writeHead(out, value < 0 ? MAJOR.negative : MAJOR.unsigned, value < 0 ? -1 - value : value)
    return
  }
  if (!Number.isFinite(value)) throw UNUSUAL
  out.reserve(9)
  const isSingle = Math.fround(value) === value
  const half = isSingle ? halfBits(value) : undefined
  out.byte(half !== undefined ? SIMPLE.half : isSingle ? SIMPLE.single : SIMPLE.double)
  if (half !== undefined) out.length = out.bytes.writeUInt16BE(half, out.length)
  else if (isSingle) out.length = out.bytes.writeFloatBE(value, out.length)
  else out.length = out.bytes.writeDoubleBE(value, out.length)
}
