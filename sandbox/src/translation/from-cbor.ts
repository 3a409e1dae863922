// Translates a state from CBOR into QuickJS's format (../values/format.ts) in one pass, without
// building a JavaScript value. The result has the same bytes as decoding with the model's codec and
// encoding with ../values/encode.ts. A state that either of these would refuse or rearrange counts
// as "unusual": the translation gives up, and the caller uses those codecs.
//
// The output is a table of property names, then the body. A property begins with 2 × its name's
// number in the table (from 1), or with 2 × i + 1 for the integer name i. A text begins with 2 ×
// its length, plus 1 if it is UTF-16. In CBOR, an item's "argument" is its value, length, count or
// tag.

import { isUtf8 } from 'node:buffer'
import { CBOR_TAG, halfFloat, MAJOR, SIMPLE, timeAt } from '@halley/model'
import { Cursor } from '../values/cursor.ts'
import { TAG } from '../values/format.ts'
import { messageOf, Sink } from '../values/sink.ts'
import { BIGINT_BYTES, UNUSUAL, unlessUnusual, VALUE_DEPTH } from '../values/value.ts'
import { arrayIndex, copyAscii, isProto, MAX_INDEX, MAX_INTEGER_NAME, MAX_TIME } from './cbor.ts'

/** The message `[state]`, or undefined for an unusual state. The bytes are untrusted. */
export function fromCbor(cbor: Uint8Array): Uint8Array | undefined {
  if (cbor[0]! >> 5 !== MAJOR.map) return undefined
  return unlessUnusual(() => new Translation(cbor).message())
}

// Translations are synchronous, so they share these.
const names = new Sink()
const body = new Sink()
const float = new DataView(new ArrayBuffer(8))
/** The table of names with which each translation begins. */
const fewSlots = new Array<Name | undefined>(16)

/**
 * A name is looked for in at most this many slots, so that names which were chosen to collide
 * cannot take quadratic time.
 */
const MAX_PROBES = 64

/** The tags of the values that JavaScript compares by identity. */
const OBJECT_TAGS: ReadonlySet<number> = new Set([
  TAG.object,
  TAG.array,
  TAG.typedArray,
  TAG.date,
  TAG.map,
  TAG.set
])

interface Name {
  /** Where it first occurs in the CBOR. */
  readonly start: number
  readonly length: number
  readonly hash: number
  /** How properties refer to it. */
  readonly reference: number
  /**
   * For each depth, the number of the last object that has this name. That detects an object with
   * the same name twice.
   */
  readonly usedBy: number[]
}

class Translation {
  readonly #input: Cursor
  /** A hash table with linear probing, which is at most a quarter full. */
  #slots = fewSlots.fill(undefined)
  #names = 0
  #objects = 0

  constructor(cbor: Uint8Array) {
    this.#input = new Cursor(cbor)
  }

  message(): Uint8Array {
    names.length = body.length = 0
    body.byte(TAG.array)
    body.byte(1)
    this.#value(0)
    if (this.#input.at !== this.#input.bytes.length) throw UNUSUAL
    return messageOf(this.#names, names, body)
  }

  #value(depth: number): void {
    const first = this.#input.byte()
    if (first >= SIMPLE.false) return this.#simple(first)
    const argument = this.#argument(first)
    switch (first >> 5) {
      case MAJOR.unsigned:
        return writeNumber(argument)
      case MAJOR.negative:
        return writeNumber(-1 - argument)
      case MAJOR.bytes:
        return this.#bytes(argument)
      case MAJOR.text:
        body.byte(TAG.text)
        return this.#text(this.#input.take(argument), body)
      case MAJOR.array:
        this.#open(TAG.array, argument, depth)
        for (let left = argument; left > 0; left--) this.#value(depth + 1)
        return
      case MAJOR.map:
        return this.#object(argument, depth)
      case MAJOR.tag:
        return this.#tagged(argument, depth)
      default:
        throw UNUSUAL
    }
  }

  #argument(first: number): number {
    const short = first & 0x1f
    // Below 24, the low five bits are the argument itself. 24 to 27 say that it follows in 1, 2, 4
    // or 8 bytes.
    if (short < 24) return short
    if (short > 27) throw UNUSUAL
    let argument = 0
    for (let left = 1 << (short - 24); left > 0; left--)
      argument = 256 * argument + this.#input.byte()
    if (argument >= Number.MAX_SAFE_INTEGER) throw UNUSUAL
    return argument
  }

  /** The argument of the next item, which must have this type. */
  #expect(major: number): number {
    const first = this.#input.byte()
    if (first >> 5 !== major) throw UNUSUAL
    return this.#argument(first)
  }

  #simple(first: number): void {
    if (first === SIMPLE.false) body.byte(TAG.false)
    else if (first === SIMPLE.true) body.byte(TAG.true)
    else if (first === SIMPLE.null) body.byte(TAG.null)
    else writeNumber(this.#float(first))
  }

  #float(first: number): number {
    if (first < SIMPLE.half || first > SIMPLE.double) throw UNUSUAL
    // Half, single and double precision take 2, 4 and 8 bytes.
    const length = 2 << (first - SIMPLE.half)
    for (let index = 0; index < length; index++) float.setUint8(index, this.#input.byte())
    if (first === SIMPLE.half) return halfFloat(float.getUint16(0))
    return first === SIMPLE.single ? float.getFloat32(0) : float.getFloat64(0)
  }

  /** Writes the text between `start` and the current position. */
  #text(start: number, to: Sink): void {
    const before = to.length
    to.unsigned(2 * (this.#input.at - start))
    if (copyAscii(this.#input.bytes, start, this.#input.at, to)) return
    const utf8 = this.#input.buffer.subarray(start, this.#input.at)
    if (!isUtf8(utf8)) throw UNUSUAL
    to.length = before
    to.text(utf8.toString())
  }

  #bytes(length: number): void {
    const start = this.#input.take(length)
    body.uint8ArrayHead(length)
    body.copy(this.#input.bytes, start, this.#input.at)
  }

  #open(tag: number, count: number, depth: number): void {
    if (depth >= VALUE_DEPTH || count > this.#input.bytes.length) throw UNUSUAL
    body.byte(tag)
    body.unsigned(count)
  }

  #object(count: number, depth: number): void {
    this.#open(TAG.object, count, depth)
    const object = ++this.#objects
    let lastIndex = -1
    for (let left = count; left > 0; left--) {
      const start = this.#input.take(this.#expect(MAJOR.text))
      const index = arrayIndex(this.#input.bytes, start, this.#input.at)
      // JavaScript would reorder the properties unless the indices ascend and come first. After any
      // other name, no index is high enough.
      if (index >= 0 && index <= lastIndex) throw UNUSUAL
      lastIndex = index < 0 ? MAX_INDEX : index
      if (index >= 0 && index <= MAX_INTEGER_NAME) body.unsigned(2 * index + 1)
      else {
        const { usedBy, reference } = this.#name(start)
        if (usedBy[depth] === object) throw UNUSUAL
        usedBy[depth] = object
        body.unsigned(reference)
      }
      this.#value(depth + 1)
    }
  }

  /** The name between `start` and the current position. */
  #name(start: number): Name {
    const cbor = this.#input.bytes
    const length = this.#input.at - start
    // FNV-1a
    let hash = 0x811c9dc5 | 0
    for (let at = start; at < start + length; at++) hash = Math.imul(hash ^ cbor[at]!, 0x01000193)
    hash = (hash ^ (hash >>> 15)) & 0x3fffffff
    const slot = this.#slotOf(hash, start, length)
    const known = this.#slots[slot]
    if (known !== undefined) return known
    if (isProto(cbor, start, this.#input.at)) throw UNUSUAL
    this.#text(start, names)
    const name = { start, length, hash, reference: 2 * ++this.#names, usedBy: [0] }
    this.#slots[slot] = name
    if (4 * this.#names > this.#slots.length) this.#grow()
    return name
  }

  /** The slot that has the name, or the free one for it. */
  #slotOf(hash: number, start: number, length: number): number {
    const cbor = this.#input.bytes
    const slots = this.#slots
    for (let probe = 0; probe < MAX_PROBES; probe++) {
      const slot = (hash + probe) & (slots.length - 1)
      const name = slots[slot]
      if (name === undefined) return slot
      if (name.hash !== hash || name.length !== length) continue
      let same = 0
      while (same < length && cbor[start + same] === cbor[name.start + same]) same++
      if (same === length) return slot
    }
    throw UNUSUAL
  }

  #grow(): void {
    const former = this.#slots
    this.#slots = new Array(4 * former.length)
    for (const name of former)
      if (name !== undefined) this.#slots[this.#slotOf(name.hash, name.start, name.length)] = name
  }

  /** Translates a value with a CBOR tag: a big integer, a Date, a Set or a Map. */
  #tagged(tag: number, depth: number): void {
    if (tag === CBOR_TAG.bigint || tag === CBOR_TAG.negativeBigint)
      this.#bigint(tag === CBOR_TAG.negativeBigint)
    else if (depth >= VALUE_DEPTH) throw UNUSUAL
    else if (tag === CBOR_TAG.date) this.#date()
    else if (tag === CBOR_TAG.set || tag === CBOR_TAG.map)
      this.#collection(tag === CBOR_TAG.map, depth)
    else throw UNUSUAL
  }

  #date(): void {
    const first = this.#input.byte()
    const major = first >> 5
    const number = major > MAJOR.negative ? this.#float(first) : this.#argument(first)
    const time = timeAt(major === MAJOR.negative ? -1 - number : number)
    if (!(Math.abs(time) <= MAX_TIME)) throw UNUSUAL
    body.byte(TAG.date)
    writeNumber(time)
  }

  /** Translates a Map or a Set. One that repeats a key is unusual. */
  #collection(isMap: boolean, depth: number): void {
    const size = this.#expect(isMap ? MAJOR.map : MAJOR.array)
    if (size > this.#input.bytes.length) throw UNUSUAL
    body.collection(isMap ? TAG.map : TAG.set, isMap ? 2 * size : size)
    const keys = new Set<string>()
    for (let left = size; left > 0; left--) {
      const start = body.length
      this.#value(depth + 1)
      // Equal primitives have equal bytes. Objects are never equal.
      if (!OBJECT_TAGS.has(body.bytes[start]!)) {
        const key = body.bytes.toString('latin1', start, body.length)
        if (keys.has(key)) throw UNUSUAL
        keys.add(key)
      }
      if (isMap) this.#value(depth + 1)
    }
  }

  // CBOR has n, or -1 - n, big endian. QuickJS has two's complement, little endian, in which -1 - n
  // is n with all bits flipped.
  #bigint(isNegative: boolean): void {
    const cbor = this.#input.bytes
    let start = this.#input.take(this.#expect(MAJOR.bytes))
    while (start < this.#input.at && cbor[start] === 0) start++
    // QuickJS writes two's complement. That takes a further byte if the top bit would be read as
    // the sign, and for -1, which has no bytes in CBOR.
    const needsSign = start === this.#input.at ? isNegative : cbor[start]! >= 0x80
    const length = this.#input.at - start + Number(needsSign)
    if (length > BIGINT_BYTES) throw UNUSUAL
    const flip = isNegative ? 0xff : 0
    body.byte(TAG.bigint)
    body.unsigned(length)
    for (let at = this.#input.at - 1; at >= start; at--) body.byte(cbor[at]! ^ flip)
    if (needsSign) body.byte(flip)
  }
}

function writeNumber(value: number): void {
  if (!Number.isFinite(value)) throw UNUSUAL
  body.number(value)
}
