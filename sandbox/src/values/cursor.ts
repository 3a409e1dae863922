// A bounds-checked sequential reader for the encoded values that leave the interpreter (format.ts),
// and for the bytes of CBOR (../translation/).
import { ValueError } from './value.ts'

/** @throws ValueError from every method that would read beyond the end */
export class Cursor {
  readonly bytes: Uint8Array
  at: number
  #buffer: Buffer | undefined

  constructor(bytes: Uint8Array, at = 0) {
    this.bytes = bytes
    this.at = at
  }

  /** The bytes as a Buffer. Most messages have nothing that needs this view. */
  get buffer(): Buffer {
    this.#buffer ??= Buffer.from(this.bytes.buffer, this.bytes.byteOffset, this.bytes.length)
    return this.#buffer
  }

  byte(): number {
    if (this.at >= this.bytes.length) throw new ValueError('the message', 'ends early')
    return this.bytes[this.at++]!
  }

  /** An unsigned integer in LEB128. */
  unsigned(): number {
    let value = 0
    let scale = 1
    for (;;) {
      const byte = this.byte()
      value += (byte & 0x7f) * scale
      if (byte < 0x80) return value
      scale *= 128
    }
  }

  /** A signed integer in zigzag encoding: 0, -1, 1, -2, … are written as 0, 1, 2, 3, …. */
  integer(): number {
    const zigzag = this.unsigned()
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2
  }

  float(): number {
    return this.buffer.readDoubleLE(this.take(8))
  }

  /** Skips bytes, and returns where they start. */
  take(count: number): number {
    const start = this.at
    if (start + count > this.bytes.length) throw new ValueError('the message', 'ends early')
    this.at += count
    return start
  }

  /** A text in QuickJS's format: twice its length, plus 1 if it is UTF-16, and then its units. */
  text(): string {
    const head = this.unsigned()
    const length = Math.floor(head / 2)
    if (head % 2 === 1) {
      const start = this.take(length * 2)
      return this.buffer.toString('utf16le', start, this.at)
    }
    const start = this.take(length)
    if (length > 24) return this.buffer.toString('latin1', start, this.at)
    let text = ''
    for (let index = start; index < this.at; index++)
      text += String.fromCharCode(this.bytes[index]!)
    return text
  }
}
