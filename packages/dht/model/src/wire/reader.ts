// Reads the primitives of the wire format: numbers, texts and bytes (packages/dht/model/wire.md).
// The input is untrusted, so each length is compared with its limit, and with the number of bytes
// that are left, before memory is allocated.
import { copyOf } from './bytes.ts'
import { cachedActor, decoded, TextCache } from './text-cache.ts'

/** Why the bytes are malformed. The codec converts it to a ModelError. */
export class WireError extends Error {}

export class Reader {
  readonly #bytes: Uint8Array
  #at = 0

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes
  }

  /** Throws if there are bytes left. */
  end(): void {
    const left = this.#bytes.length - this.#at
    if (left > 0) throw new WireError(`${left} bytes are left over`)
  }

  /** Bytes that were read so far. */
  get at(): number {
    return this.#at
  }

  byte(): number {
    const byte = this.#bytes[this.#at++]
    if (byte === undefined) throw new WireError('it ends too early')
    return byte
  }

  /**
   * A byte that says which optional parts follow, with a bit for each. Unknown bits are refused.
   */
  flags(name: string, known: number): number {
    const flags = this.byte()
    if ((flags & ~known) !== 0) throw new WireError(`${name} has unknown flags: ${flags}`)
    return flags
  }

  /** An unsigned varint within these bounds. It must be in its shortest form. */
  varint(name: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
    let byte = this.byte()
    let value = byte & 0x7f
    for (let scale = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = this.byte()
      if (byte === 0 || scale >= 2 ** 56) throw new WireError(`${name} is not in its shortest form`)
      value += (byte & 0x7f) * scale
    }
    if (value >= min && value <= max) return value
    throw new WireError(`${name} is ${value}; a whole number from ${min} to ${max} is allowed`)
  }

  /** A copy of this many bytes. */
  raw(length: number): Uint8Array {
    return this.copySince(this.skip(length))
  }

  /** Moves past this many bytes, and returns where they begin. */
  skip(length: number): number {
    if (length > this.#bytes.length - this.#at) throw new WireError('it ends too early')
    this.#at += length
    return this.#at - length
  }

  /** A copy of the bytes that were read since this position. */
  copySince(at: number): Uint8Array {
    return copyOf(this.#bytes, at, this.#at)
  }

  /** Length-prefixed bytes. Returns a copy. */
  bytes(name: string, max: number): Uint8Array {
    return this.raw(this.varint(name, 0, max))
  }

  /** Length-prefixed bytes. Returns a view, which the caller must not keep. */
  view(name: string, max: number): Uint8Array {
    const length = this.varint(name, 0, max)
    return new Uint8Array(this.#bytes.buffer, this.#bytes.byteOffset + this.skip(length), length)
  }

  /** Text of at most this many characters. */
  text(name: string, max: number): string {
    // A UTF-16 unit takes at most three bytes.
    const text = this.cached(TEXTS, name, 3 * max)
    if (text.length <= max) return text
    throw new WireError(`${name} has ${text.length} characters; at most ${max} are allowed`)
  }

  /** Text of at most this many UTF-8 bytes. */
  utf8(name: string, max: number): string {
    const text = this.cached(TEXTS, name, max)
    // Each malformed byte becomes U+FFFD, which takes three bytes. A text that thereby exceeds the
    // limit is refused, because another node could not read it when this one passes it on.
    if (3 * text.length <= max || Buffer.byteLength(text) <= max) return text
    throw new WireError(`${name} is not UTF-8`)
  }

  /** Text of at most this many UTF-8 bytes, from this cache if it is there. */
  cached(texts: TextCache, name: string, max: number): string {
    const length = this.varint(name, 0, max)
    return texts.at(this.#bytes, this.skip(length), length)
  }

  /** The name of an actor: 16 hexadecimal digits. */
  actor(): string {
    return cachedActor(this.#bytes, this.skip(8))
  }

  /** This many bytes as hexadecimal digits, in lower case. */
  hex(bytes: number): string {
    return this.#string(bytes, 'hex')
  }

  /** Length-prefixed bytes, as text with one character for each. */
  latin1(name: string, max: number): string {
    const length = this.varint(name, 0, max)
    return length === 1 ? String.fromCharCode(this.byte()) : this.#string(length, 'latin1')
  }

  float32(): number {
    return this.#view(4).getFloat32(0)
  }

  float64(): number {
    return this.#view(8).getFloat64(0)
  }

  /** A list, prefixed with the number of its items. */
  list<T>(name: string, max: number, item: (from: Reader) => T): T[] {
    const count = this.varint(name, 0, max)
    const items: T[] = []
    while (items.length < count) items.push(item(this))
    return items
  }

  /** Reads one of the allowed values, written as its index. */
  oneOf<T>(name: string, allowed: readonly T[]): T {
    const index = this.byte()
    const found = allowed[index]
    if (found === undefined)
      throw new WireError(`${name} is ${index}; it must be below ${allowed.length}`)
    return found
  }

  #string(length: number, encoding: 'hex' | 'latin1'): string {
    return decoded(this.#bytes, this.skip(length), length, encoding)
  }

  #view(length: number): DataView {
    for (let at = 0; at < length; at++) FLOAT.setUint8(at, this.byte())
    return FLOAT
  }
}

/** A cache for the ids of nodes and the names of handlers. */
const TEXTS = new TextCache(1_024)

const FLOAT = new DataView(new ArrayBuffer(8))
