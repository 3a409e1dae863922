// Writes the primitives of the wire format: numbers, strings and bytes
// (packages/dht/model/wire.md).
//
// Messages are written back to back into a large buffer (a slab), and each message is a view of it.
// So most messages need neither a copy nor an allocation. A view keeps its whole slab in memory, so
// `copied` must be used for bytes that are kept.
import { copyOf } from './bytes.ts'

/** The size of a slab in bytes. It has room for several hundred typical messages. */
const SLAB_BYTES = 65_536
/**
 * Room for the fields that follow a large value. Without it they would have the value copied into a
 * slab of twice the size.
 */
const TAIL_BYTES = 1_024

export class Writer {
  #slab = Buffer.allocUnsafeSlow(SLAB_BYTES)
  #memory = this.#slab.buffer
  /** Where the current message begins. */
  #start = 0
  #at = 0

  /** Begins a message. If an encoder failed before, what it had written is dropped. */
  begin(): this {
    this.#at = this.#start
    return this
  }

  /** Bytes of the message so far. */
  get length(): number {
    return this.#at - this.#start
  }

  /** The message, as a view of the slab. */
  shared(): Buffer {
    const bytes = this.#slab.subarray(this.#start, this.#at)
    this.#start = this.#at
    return bytes
  }

  /** The message, for use within seconds: a view if it is small, and otherwise a copy. */
  transient(): Uint8Array {
    if (this.#slab.length > SLAB_BYTES || this.length > SLAB_BYTES / 16) return this.copied()
    const bytes = new Uint8Array(this.#memory, this.#start, this.length)
    this.#start = this.#at
    return bytes
  }

  /** A copy of the message. */
  copied(): Uint8Array {
    const bytes = copyOf(this.#slab, this.#start, this.#at)
    this.#at = this.#start
    if (this.#slab.length > SLAB_BYTES) this.#newSlab(0)
    return bytes
  }

  byte(value: number): void {
    if (this.#at === this.#slab.length) this.#newSlab(1)
    this.#slab[this.#at++] = value
  }

  /**
   * An unsigned varint (LEB128): seven bits in each byte, the lowest first. The highest bit is set
   * in all bytes but the last.
   */
  varint(value: number): void {
    if (!(value >= 0 && Number.isSafeInteger(value)))
      throw new TypeError(`${value} is not a whole number of at least 0`)
    this.#reserve(MAX_VARINT_BYTES)
    let rest = value
    // Bit operators work on 32 bits only, so larger numbers are divided.
    for (; rest >= 0x8000_0000; rest = Math.floor(rest / 0x80))
      this.#slab[this.#at++] = (rest % 0x80) | 0x80
    for (; rest >= 0x80; rest >>>= 7) this.#slab[this.#at++] = (rest & 0x7f) | 0x80
    this.#slab[this.#at++] = rest
  }

  /** Bytes without their length, which the reader must know. */
  raw(bytes: Uint8Array): void {
    this.#reserve(bytes.length)
    this.#slab.set(bytes, this.#at)
    this.#at += bytes.length
  }

  /** The length of the bytes, then the bytes. */
  bytes(bytes: Uint8Array): void {
    this.varint(bytes.length)
    this.raw(bytes)
  }

  /** Like `bytes`, for what `write` writes. */
  withLength(write: () => void): void {
    const offset = this.length
    write()
    const length = this.length - offset
    // The length is written behind the bytes, and then moved in front of them.
    this.varint(length)
    const from = this.#start + offset
    const prefix = Buffer.from(this.#slab.subarray(from + length, this.#at))
    this.#slab.copyWithin(from + prefix.length, from, from + length)
    this.#slab.set(prefix, from)
  }

  /** The length of the text in UTF-8 bytes, then these bytes. */
  text(text: string): void {
    const { length } = text
    // A UTF-16 unit takes at most three bytes.
    this.#reserve(MAX_VARINT_BYTES + 3 * length)
    if (length <= MAX_LOOPED_LENGTH && this.#ascii(text)) return
    this.varint(Buffer.byteLength(text))
    this.#at += this.#slab.write(text, this.#at)
  }

  /** The length of the text, then one byte for each character. */
  latin1(text: string): void {
    this.varint(text.length)
    this.#reserve(text.length)
    const slab = this.#slab
    for (let at = 0; at < text.length; at++) slab[this.#at + at] = text.charCodeAt(at)
    this.#at += text.length
  }

  /** Hexadecimal digits in lower case, two in each byte. */
  hex(text: string, digits: number): void {
    if (text.length !== digits)
      throw new TypeError(`"${text.slice(0, 80)}" does not have ${digits} digits`)
    this.#reserve(digits / 2)
    for (let at = 0; at < digits; at += 2) {
      const high = DIGITS[text.charCodeAt(at)] as number
      const low = DIGITS[text.charCodeAt(at + 1)] as number
      // A character that is no digit gives 255, or undefined beyond ASCII.
      if (!(high + low < 32)) throw new TypeError(`"${text.slice(0, 80)}" is not in hexadecimal`)
      this.#slab[this.#at++] = (high << 4) | low
    }
  }

  /** Four bytes, big-endian. */
  float32(value: number): void {
    this.#reserve(4)
    this.#at = this.#slab.writeFloatBE(value, this.#at)
  }

  /** Eight bytes, big-endian. */
  float64(value: number): void {
    this.#reserve(8)
    this.#at = this.#slab.writeDoubleBE(value, this.#at)
  }

  // Writes a short text with its length, unless it has other characters than ASCII. Returns whether
  // it has written it. This loop is faster than a call of Node's native functions.
  #ascii(text: string): boolean {
    const { length } = text
    const slab = this.#slab
    const from = this.#at + 1
    for (let at = 0; at < length; at++) {
      const unit = text.charCodeAt(at)
      if (unit >= 0x80) return false
      slab[from + at] = unit
    }
    slab[this.#at] = length
    this.#at = from + length
    return true
  }

  #reserve(bytes: number): void {
    if (this.#at + bytes > this.#slab.length) this.#newSlab(bytes)
  }

  /** Makes a new slab with room for the current message and this many more bytes. */
  #newSlab(bytes: number): void {
    const before = this.#slab.subarray(this.#start, this.#at)
    this.#slab = Buffer.allocUnsafeSlow(
      Math.max(SLAB_BYTES, 2 * before.length + bytes + TAIL_BYTES)
    )
    this.#memory = this.#slab.buffer
    this.#slab.set(before)
    this.#start = 0
    this.#at = before.length
  }
}

/**
 * The writer of the codec. One is enough, because a message is always written as a whole before the
 * next one.
 */
export const writer = new Writer()

/** The longest varint, in bytes. */
const MAX_VARINT_BYTES = 8

/** Up to this length text is written character by character. Its length fits into one byte. */
const MAX_LOOPED_LENGTH = 100

/** For each ASCII character, its value as a hexadecimal digit; 255 if it is not one. */
const DIGITS = new Uint8Array(128).fill(255)
for (let digit = 0; digit < 16; digit++) DIGITS[digit.toString(16).charCodeAt(0)] = digit
