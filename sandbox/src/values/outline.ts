// Validates a message, which is an array in QuickJS's serialisation format (format.ts), and finds
// the offsets of its items without building any values. Each number here is an unsigned LEB128:
//
//   message      version byte · number of names · each property name as a text · the array
//   text         length << 1 | isWide · a byte for each unit, or two if it is wide
//   container    tag · count · the values (a Map's keys too). In an object each follows its name:
//                (index + 1) << 1, or an odd number for an integer name
//   Uint8Array   tag · kind · length · offset · a back reference, or a buffer: tag · length ·
//                maximal length · the bytes
//
// The interpreter can serialise more kinds of data than value.ts allows, and this file refuses them
// all. Of the other kinds, boxed primitives, buffers and other typed arrays can occur in an
// outcome; bytecode, modules, templates and shared buffers are never written. The serialiser itself
// refuses functions, symbols, proxies, accessors, errors and so on. Unknown tags are refused, never
// skipped.
//
// The check is one pass over the bytes (`Walk`). It does not follow back references: the decoder,
// which expands them, counts their size (decode.ts).
import { FIXED_LENGTH, TAG, UINT8_ARRAY } from './format.ts'
import { BIGINT_BYTES, VALUE_DEPTH } from './value.ts'

export interface Item {
  readonly tag: number
  readonly start: number
  readonly end: number
  /** How many property names this item and the items before it use. */
  readonly names: number
}

export interface Outline {
  readonly bytes: Uint8Array
  /** Few callers need more than the first item, so the others are found on demand. */
  readonly first: Item | undefined
  readonly items: readonly Item[]
  /** Whether the message has back references: objects that occur in several places. */
  readonly hasSharedParts: boolean
}

/** Outlines a message that holds an array. Returns undefined if any part is not a value. */
export function outline(bytes: Uint8Array): Outline | undefined {
  const walk = new Walk(bytes)
  return walk.message() ? walk : undefined
}

/** Where a message's property names end and its array starts. */
export function bodyStart(bytes: Uint8Array): number {
  return endOfNames(bytes, Number.POSITIVE_INFINITY)
}

/** False if no property name of a message contains `#`, which marks a private field. */
export function mayHavePrivateNames(bytes: Uint8Array): boolean {
  return bytes.lastIndexOf(0x23, bodyStart(bytes)) >= 0
}

/** The offset at which the first `count` property names of a message end. */
export function endOfNames(bytes: Uint8Array, count: number): number {
  let at = endOfUnsigned(bytes, 1)
  for (let left = Math.min(count, unsignedAt(bytes, 1)); left > 0 && at < bytes.length; left--)
    at = endOfText(bytes, at)
  return at
}

function unsignedAt(bytes: Uint8Array, start: number): number {
  let value = 0
  for (let at = start, scale = 1; ; scale *= 128) {
    const byte = bytes[at++] ?? 0
    value += (byte & 0x7f) * scale
    if (byte < 0x80) return value
  }
}

function endOfUnsigned(bytes: Uint8Array, start: number): number {
  let at = start
  while ((bytes[at] ?? 0) >= 0x80) at++
  return at + 1
}

function endOfText(bytes: Uint8Array, start: number): number {
  const head = unsignedAt(bytes, start)
  return endOfUnsigned(bytes, start) + (head % 2 === 1 ? head - 1 : head / 2)
}

// The stack of the containers that are being read. For each: how many of its values are left, and
// whether it is an object, whose values have names. Walks are synchronous, so they share these
// arrays.
const left = new Float64Array(VALUE_DEPTH + 1)
const keyed = new Uint8Array(VALUE_DEPTH + 1)

class Walk implements Outline {
  readonly bytes: Uint8Array
  first: Item | undefined
  at = 0
  /** The highest number of a property name so far. */
  names = 0
  hasSharedParts = false
  #depth = 0

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }

  get items(): Item[] {
    const items: Item[] = []
    new Walk(this.bytes).message(items)
    return items
  }

  /**
   * Walks the whole message, and returns whether it is valid.
   * @param items if given, receives every item
   */
  message(items?: Item[]): boolean {
    const { bytes } = this
    const count = unsignedAt(bytes, 1)
    this.at = bodyStart(bytes)
    if (bytes[this.at++] !== TAG.array) return false
    for (let length = this.unsigned(); length > 0; length--) {
      const start = this.at
      if (!this.value() || this.names > count) return false
      if (this.first !== undefined && items === undefined) continue
      const item = { tag: bytes[start]!, start, end: this.at, names: this.names }
      this.first ??= item
      items?.push(item)
    }
    return this.at === bytes.length
  }

  unsigned(): number {
    const start = this.at
    this.at = endOfUnsigned(this.bytes, start)
    return unsignedAt(this.bytes, start)
  }

  /** Skips one value. Returns false if it is invalid. */
  value(): boolean {
    this.#depth = 0
    if (!this.#token(false)) return false
    while (this.#depth > 0) {
      const level = this.#depth - 1
      if (left[level] === 0) {
        this.#depth--
        continue
      }
      left[level]!--
      const named = keyed[level] === 1
      if (named) this.#name()
      if (!this.#token(!named)) return false
    }
    return this.at <= this.bytes.length
  }

  #name(): void {
    const reference = this.unsigned()
    if (reference % 2 === 0 && reference / 2 > this.names) this.names = reference / 2
  }

  // Skips a primitive, or the header of a container. Returns false if it is invalid. Only a
  // property or a whole item may be undefined.
  #token(mustBeDefined: boolean): boolean {
    switch (this.bytes[this.at++]) {
      case TAG.null:
      case TAG.false:
      case TAG.true:
        return true
      case TAG.undefined:
        return !mustBeDefined
      case TAG.integer:
        this.unsigned()
        return true
      case TAG.reference:
        this.hasSharedParts = true
        this.unsigned()
        return true
      case TAG.float:
        this.at += 8
        return this.#finite()
      case TAG.text: {
        const start = this.at
        this.at = endOfText(this.bytes, start)
        return this.#wellFormed(start)
      }
      case TAG.bigint: {
        const length = this.unsigned()
        this.at += length
        return length <= BIGINT_BYTES
      }
      case TAG.object:
        return this.#enter(true)
      case TAG.array:
      case TAG.map:
      case TAG.set:
        return this.#enter(false)
      case TAG.date:
        return this.#token(true)
      case TAG.typedArray:
        return this.#view()
      default:
        return false
    }
  }

  #enter(isKeyed: boolean): boolean {
    left[this.#depth] = this.unsigned()
    keyed[this.#depth] = Number(isKeyed)
    return ++this.#depth <= VALUE_DEPTH
  }

  // The upper bits of a float that is infinite or not a number are all ones.
  #finite(): boolean {
    const high = this.bytes[this.at - 1]! & 0x7f
    return high !== 0x7f || this.bytes[this.at - 2]! < 0xf0
  }

  // Only text of two bytes a unit can hold half a surrogate pair.
  #wellFormed(start: number): boolean {
    if (this.bytes[start]! % 2 === 0) return true
    const { bytes, at } = this
    if (at > bytes.length) return false
    return Buffer.from(bytes.buffer, bytes.byteOffset + start, at - start)
      .subarray(endOfUnsigned(bytes, start) - start)
      .toString('utf16le')
      .isWellFormed()
  }

  /** Skips a typed array and its buffer. Only a Uint8Array of fixed length is valid. */
  #view(): boolean {
    if (this.bytes[this.at++] !== UINT8_ARRAY) return false
    this.unsigned()
    this.unsigned()
    const tag = this.bytes[this.at++]
    if (tag === TAG.reference) {
      this.hasSharedParts = true
      this.unsigned()
      return true
    }
    if (tag !== TAG.buffer) return false
    const length = this.unsigned()
    const fixed = this.unsigned() === FIXED_LENGTH
    this.at += length
    return fixed
  }
}
