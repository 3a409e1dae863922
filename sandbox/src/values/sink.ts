// A growable buffer that is reused between calls. The encoders of QuickJS's format (format.ts) and
// of CBOR write into it, and so does the rewriter (../wasm/rewrite.ts).
import { copyBytes } from '@halley/model'
import { FIXED_LENGTH, TAG, UINT8_ARRAY, VERSION } from './format.ts'

export class Sink {
  bytes: Buffer<ArrayBuffer>
  length = 0

  constructor(capacity = 4096) {
    this.bytes = Buffer.allocUnsafeSlow(capacity)
  }

  /** What has been written, without copying it. */
  get written(): Uint8Array<ArrayBuffer> {
    return new Uint8Array(this.bytes.buffer, this.bytes.byteOffset, this.length)
  }

  reserve(count: number): void {
    if (this.length + count <= this.bytes.length) return
    const grown = Buffer.allocUnsafeSlow(Math.max(this.bytes.length * 2, this.length + count))
    this.bytes.copy(grown, 0, 0, this.length)
    this.bytes = grown
  }

  byte(value: number): void {
    this.reserve(1)
    this.bytes[this.length++] = value
  }

  /** An integer in LEB128. */
  unsigned(value: number): void {
    this.reserve(5)
    while (value >= 0x80) {
      this.bytes[this.length++] = (value & 0x7f) | 0x80
      value >>>= 7
    }
    this.bytes[this.length++] = value
  }

  /** Writes a finite number with its tag. Negative zero becomes zero, as in JSON. */
  number(value: number): void {
    if ((value | 0) === value && value !== -0x80000000) this.integer(value)
    else this.float(value)
  }

  /** Zigzag, so that small negative numbers are short. */
  integer(value: number): void {
    this.byte(TAG.integer)
    this.unsigned(((value << 1) ^ (value >> 31)) >>> 0)
  }

  float(value: number): void {
    this.byte(TAG.float)
    this.reserve(8)
    this.length = this.bytes.writeDoubleLE(value, this.length)
  }

  /**
   * Writes the start of a Map or a Set. Its count is padded to five bytes on purpose. A message may
   * use heap in proportion to its length (INPUT in ../limits.ts), and an empty Map takes three
   * times the heap of an empty array.
   */
  collection(tag: number, count: number): void {
    this.byte(tag)
    for (let shift = 0; shift < 28; shift += 7) this.byte(((count >>> shift) & 0x7f) | 0x80)
    this.byte(count >>> 28)
  }

  /**
   * Writes all that precedes the bytes of a Uint8Array: a view at offset 0, and the start of its
   * own buffer.
   */
  uint8ArrayHead(length: number): void {
    for (const field of [TAG.typedArray, UINT8_ARRAY, length, 0, TAG.buffer, length, FIXED_LENGTH])
      this.unsigned(field)
  }

  raw(bytes: ArrayLike<number>): void {
    this.reserve(bytes.length)
    this.bytes.set(bytes, this.length)
    this.length += bytes.length
  }

  copy(from: Uint8Array, start: number, end: number): void {
    this.reserve(end - start)
    copyBytes(from, start, end, this.bytes, this.length)
    this.length += end - start
  }

  /** 32 bits, little endian. */
  word(value: number): void {
    this.reserve(4)
    this.length = this.bytes.writeUInt32LE(value, this.length)
  }

  append(other: Sink, from = 0): void {
    const length = other.length - from
    this.reserve(length)
    if (length >= SHORT_TEXT) other.bytes.copy(this.bytes, this.length, from, other.length)
    else for (let at = 0; at < length; at++) this.bytes[this.length + at] = other.bytes[from + at]!
    this.length += length
  }

  /**
   * Writes twice the length, and the text as Latin-1. If it turns out to have other characters, it
   * is written again as UTF-16, with 1 added to that number.
   */
  text(text: string): void {
    const { length } = text
    this.reserve(5 + 2 * length)
    const start = this.length
    this.unsigned(length * 2)
    if (length < SHORT_TEXT) {
      let units = 0
      for (let index = 0; index < length; index++) {
        const unit = text.charCodeAt(index)
        units |= unit
        this.bytes[this.length++] = unit
      }
      if (units <= 0xff) return
    } else if (!isWide(text)) {
      this.length += this.bytes.write(text, this.length, 'latin1')
      return
    }
    this.length = start
    this.unsigned(length * 2 + 1)
    this.length += this.bytes.write(text, this.length, 'utf16le')
  }
}

const head = new Sink(16)

/**
 * Joins a table of property names and a body into a message (format.ts), in a new buffer.
 * @param count how many property names `names` has
 */
export function messageOf(count: number, names: Sink, body: Sink): Uint8Array {
  head.length = 0
  head.byte(VERSION)
  head.unsigned(count)
  const message = new Uint8Array(head.length + names.length + body.length)
  copyBytes(head.bytes, 0, head.length, message, 0)
  copyBytes(names.bytes, 0, names.length, message, head.length)
  copyBytes(body.bytes, 0, body.length, message, head.length + names.length)
  return message
}

/** Characters up to which a loop is faster than a call of native code. */
const SHORT_TEXT = 64

function isWide(text: string): boolean {
  for (let index = 0; index < text.length; index++) if (text.charCodeAt(index) > 0xff) return true
  return false
}
