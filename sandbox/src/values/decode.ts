// Decodes what leaves the interpreter, in QuickJS's serialisation format (format.ts), into the
// host's values. A message is one encoded array of values.
//
// The interpreter has serialised them natively, so they are well-formed, but an object may have put
// anything in them: NaN, a cycle, shared parts that expand exponentially. Such parts are refused
// with their path before anything large is built.

import { boxedCollection, type CollectionBuilder, plainCollection, setOwn } from '@halley/model'
import { Cursor } from './cursor.ts'
import { FIXED_LENGTH, TAG, UINT8_ARRAY, VERSION } from './format.ts'
import { COLLECTION_TAG_BYTES } from './size.ts'
import {
  BIGINT_BYTES,
  type Path,
  SizeError,
  showPath,
  VALUE_DEPTH,
  type Value,
  ValueError,
  wellFormedName
} from './value.ts'

/**
 * Where a reader is in a message, so that the translation to CBOR can read an item in its place.
 */
export interface Position {
  readonly at: number
  /** Where each object starts, by the number that references use. */
  readonly starts: number[]
  /** The number of the next object. */
  readonly next: number
}

/** Reads a message's items one at a time. References may point into items read before. */
export class ValueReader {
  /** How many items the message has. */
  readonly length: number
  readonly #cursor: Cursor
  readonly #names: string[] = []
  readonly #build: CollectionBuilder
  // Where each object starts, in the order in which they were written, and whether it is still
  // open, which means that its end has not been read yet. The outer array is the first. The arrays
  // begin with room for a second object, since most messages have two, and growing an array
  // allocates sixteen more slots.
  #starts: number[]
  readonly #open = [true, true]
  #next = 1
  #spent = 0
  // Reading stops beyond `#max` bytes, and errors name `#limit`. Both are the item's `maxBytes`
  // until `#allowed` has been asked (see `next`).
  #max = 0
  #limit = 0
  #allowed: (() => number) | undefined
  readonly #path: Path = ['']

  /**
   * @param boxesKeys see `Batch.boxesKeys` in ../contract.ts
   * @param checkName throws for an invalid property name
   * @throws ValueError unless the message begins with its property names and an array
   */
  constructor(message: Uint8Array, boxesKeys = false, checkName = wellFormedName) {
    const cursor = new Cursor(message)
    if (cursor.byte() !== VERSION) throw new ValueError('the message', 'has another version')
    const count = cursor.unsigned()
    // Each name takes at least one byte.
    if (count > message.length) throw new ValueError('the message', 'ends early')
    while (this.#names.length < count) this.#names.push(checkName(cursor.text()))
    if (cursor.byte() !== TAG.array) throw new ValueError('the message', 'is not an array')
    this.length = cursor.unsigned()
    this.#cursor = cursor
    this.#starts = [cursor.at, cursor.at]
    this.#build = boxesKeys ? boxedCollection : plainCollection
  }

  /**
   * An estimate of the last item's size (size.ts). The real size is between one and ten times the
   * estimate. Undefined properties count, too.
   */
  get spent(): number {
    return this.#spent
  }

  get position(): Position {
    return { at: this.#cursor.at, starts: this.#starts, next: this.#next }
  }

  set position({ at, starts, next }: Position) {
    this.#cursor.at = at
    this.#starts = starts
    this.#next = next
  }

  /**
   * @param path what the item is called in errors
   * @param maxBytes reading stops when its size (size.ts) is certain to be larger; shared parts
   *   count each time
   * @param allowed returns the real limit, and is called when `maxBytes` is reached. Reading then
   *   continues up to twice that limit, so that the caller can tell the exact size of an item that
   *   is a little too large
   * @returns undefined for an undefined item
   * @throws ValueError, and SizeError
   */
  next(
    path: string,
    maxBytes = Number.POSITIVE_INFINITY,
    allowed?: () => number
  ): Value | undefined {
    this.#spent = 0
    this.#max = maxBytes
    this.#limit = maxBytes
    this.#allowed = allowed
    // The path has more than its first element only if the previous item failed.
    if (this.#path.length > 1) this.#path.length = 1
    this.#path[0] = path
    return this.#value(0)
  }

  /**
   * The next item, which must be a string. Lone surrogates are replaced.
   * @throws ValueError
   */
  text(): string {
    if (this.#cursor.byte() !== TAG.text) throw new ValueError('a text', 'is something else')
    return this.#cursor.text().toWellFormed()
  }

  /** Records that an object starts at this offset, and returns its number for references. */
  #note(at: number): number {
    this.#starts[this.#next] = at
    this.#open[this.#next] = true
    return this.#next++
  }

  /**
   * Adds to the item's estimated size.
   * @throws SizeError above the limit
   */
  #spend(bytes: number): void {
    this.#spent += bytes
    if (this.#spent <= this.#max) return
    if (this.#allowed === undefined)
      throw new SizeError(String(this.#path[0]), this.#max, this.#limit)
    this.#limit = this.#allowed()
    this.#max = 2 * this.#limit
    this.#allowed = undefined
    this.#spend(0)
  }

  #value(depth: number): Value | undefined {
    const cursor = this.#cursor
    const start = cursor.at
    const tag = cursor.byte()
    if (tag !== TAG.reference) this.#spend(1)
    switch (tag) {
      case TAG.null:
        return null
      case TAG.undefined:
        return undefined
      case TAG.false:
        return false
      case TAG.true:
        return true
      case TAG.integer:
        return cursor.integer()
      case TAG.float:
        return this.#finite(cursor.float())
      case TAG.text: {
        const text = cursor.text()
        if (!text.isWellFormed())
          throw this.#error('is text with half a surrogate pair, which is not a value')
        this.#spend(text.length)
        return text
      }
      case TAG.bigint:
        return this.#bigint()
      case TAG.reference:
        return this.#shared(cursor.unsigned(), depth)
    }
    if (depth >= VALUE_DEPTH) throw this.#error(`is nested more than ${VALUE_DEPTH} levels deep`)
    const index = this.#note(start)
    const object = this.#content(tag, depth + 1)
    this.#open[index] = false
    return object
  }

  #content(tag: number, depth: number): Value {
    switch (tag) {
      case TAG.object:
        return this.#properties(depth)
      case TAG.array:
        return this.#items(depth)
      case TAG.typedArray:
        return this.#bytes()
      case TAG.date:
        return this.#date()
      case TAG.map:
      case TAG.set:
        return this.#collection(tag === TAG.map, depth)
      default:
        throw this.#error(`is ${KINDS.get(tag) ?? 'an object of a kind'} that is not a value`)
    }
  }

  #properties(depth: number): Value {
    const cursor = this.#cursor
    const path = this.#path
    const object: Record<string, Value> = {}
    for (let count = cursor.unsigned(); count > 0; count--) {
      // An odd reference is an integer name n, as 2n + 1. An even one is an index i of `#names`, as
      // 2(i + 1).
      const reference = cursor.unsigned()
      const key = reference % 2 === 1 ? String((reference - 1) / 2) : this.#names[reference / 2 - 1]
      if (key === undefined) throw this.#error('has a property without a name')
      this.#spend(key.length)
      path.push(key)
      const value = this.#value(depth)
      path.pop()
      if (value !== undefined) setOwn(object, key, value)
    }
    return object
  }

  #defined(depth: number): Value {
    const value = this.#value(depth)
    if (value === undefined) throw this.#error('is undefined, which no value may contain')
    return value
  }

  #items(depth: number): Value {
    const cursor = this.#cursor
    const path = this.#path
    const last = path.push(0) - 1
    const items: Value[] = []
    for (let count = cursor.unsigned(), index = 0; index < count; index++) {
      path[last] = index
      items.push(this.#defined(depth))
    }
    path.pop()
    return items
  }

  #date(): Date {
    const { bytes, at } = this.#cursor
    const isNumber =
      bytes[at] === TAG.integer || (bytes[at] === TAG.float && at + 9 <= bytes.length)
    if (
      !isNumber ||
      (bytes[at] === TAG.float && Number.isNaN(this.#cursor.buffer.readDoubleLE(at + 1)))
    )
      throw this.#error('is an invalid Date')
    return new Date(this.#value(0) as number)
  }

  #collection(isMap: boolean, depth: number): Value {
    this.#spend(COLLECTION_TAG_BYTES)
    const step = { isMap, index: 0 }
    this.#path.push(step)
    const count = this.#cursor.unsigned()
    const items: Value[] = []
    // The last key of a Map needs its value, even if the count is odd.
    for (; step.index < count || (isMap && step.index % 2 === 1); step.index++)
      items.push(this.#defined(depth))
    this.#path.pop()
    const collection = this.#build(items, isMap)
    if (collection === undefined) throw this.#error('repeats a key')
    return collection
  }

  #bytes(): Value {
    const cursor = this.#cursor
    const kind = cursor.byte()
    const length = cursor.unsigned()
    const offset = cursor.unsigned()
    if (kind !== UINT8_ARRAY)
      throw this.#error('is a typed array other than Uint8Array, which is not a value')
    const { size, back } = this.#enterBuffer()
    const start = cursor.at
    this.#spend(length)
    const value = new Uint8Array(cursor.bytes.subarray(start + offset, start + offset + length))
    this.#cursor.at = back ?? start + size
    return value
  }

  // A typed array's buffer is an object of its own and may be shared with an earlier typed array.
  // Moves to its bytes, and returns their number. `back` is the offset at which to continue if the
  // buffer is stored elsewhere.
  #enterBuffer(): { size: number; back: number | undefined } {
    const cursor = this.#cursor
    const at = cursor.at
    let tag = cursor.byte()
    let back: number | undefined
    if (tag === TAG.reference) {
      const index = cursor.unsigned()
      back = cursor.at
      cursor.at = this.#starts[index] ?? cursor.bytes.length
      tag = cursor.byte()
    } else {
      this.#open[this.#note(at)] = false
    }
    if (tag !== TAG.buffer) throw this.#error('is a byte array without a buffer')
    const size = cursor.unsigned()
    if (cursor.unsigned() !== FIXED_LENGTH)
      throw this.#error('has a resizable buffer, which is not a value')
    if (cursor.at + size > cursor.bytes.length) throw this.#error('ends early')
    return { size, back }
  }

  // Decodes a back reference by reading the original bytes again. So no two parts of a value are
  // the same object, and the size counts each time. A reference to a part that is still open is a
  // cycle. Rereading meets the same objects in the same order, so numbering restarts at the part's
  // own index.
  #shared(index: number, depth: number): Value | undefined {
    const start = this.#starts[index]
    if (start === undefined || this.#open[index])
      throw this.#error('contains itself, which no value may')
    const back = this.#cursor.at
    const next = this.#next
    this.#cursor.at = start
    this.#next = index
    const value = this.#value(depth)
    this.#cursor.at = back
    this.#next = next
    return value
  }

  #finite(value: number): number {
    if (!Number.isFinite(value)) throw this.#error(`is ${value}, which is not a value`)
    return value === 0 ? 0 : value
  }

  #bigint(): bigint {
    const cursor = this.#cursor
    const length = cursor.unsigned()
    if (length > BIGINT_BYTES) {
      throw this.#error(`is a big integer of ${length} bytes; at most ${BIGINT_BYTES} are allowed`)
    }
    if (length === 0) return 0n
    this.#spend(length)
    const start = cursor.take(length)
    const bytes = Buffer.from(cursor.bytes.subarray(start, cursor.at)).reverse()
    return BigInt.asIntN(length * 8, BigInt(`0x${bytes.toString('hex')}`))
  }

  #error(problem: string): ValueError {
    return new ValueError(showPath(this.#path), problem)
  }
}

const KINDS = new Map([
  [TAG.buffer as number, 'an ArrayBuffer,'],
  [18, 'a boxed primitive,']
])
