// `TextEncoder` and `TextDecoder` for code in the sandbox. The host converts
// (../../web/operations.ts).
import { host } from '../host.js'

export class TextEncoder {
  get encoding() {
    return 'utf-8'
  }
  encode(text = '') {
    return host('encode', `${text}`.toWellFormed())
  }
  /**
   * @param {unknown} text
   * @param {unknown} target
   */
  encodeInto(text, target) {
    if (!(target instanceof Uint8Array)) throw new TypeError('encodeInto() needs a Uint8Array')
    const [read, bytes] = host('encodeInto', `${text}`.toWellFormed(), target.length)
    target.set(bytes)
    return { read, written: bytes.length }
  }
}

/** @param {unknown} input */
const bytesOf = (input) => {
  if (ArrayBuffer.isView(input))
    return new Uint8Array(input.buffer, input.byteOffset, input.byteLength)
  if (input instanceof ArrayBuffer) return new Uint8Array(input)
  throw new TypeError('decode() needs an ArrayBuffer or a view of one')
}
const NONE = new Uint8Array()

export class TextDecoder {
  /** @type {string | null} */
  #encoding
  #fatal
  #ignoreBOM
  /** In a stream: the bytes of an incomplete character, which wait for the next chunk. */
  #rest = NONE
  #hasBegun = false
  /** @param {{ fatal?: unknown, ignoreBOM?: unknown }} [options] */
  constructor(label = 'utf-8', options) {
    this.#encoding = label === 'utf-8' ? label : host('encoding', `${label}`.toWellFormed())
    if (this.#encoding === null)
      throw new RangeError('TextDecoder reads UTF-8 and UTF-16LE, but not ' + label)
    this.#fatal = Boolean(options?.fatal)
    this.#ignoreBOM = Boolean(options?.ignoreBOM)
  }
  get encoding() {
    return this.#encoding
  }
  get fatal() {
    return this.#fatal
  }
  get ignoreBOM() {
    return this.#ignoreBOM
  }
  /**
   * @param {unknown} input
   * @param {{ stream?: unknown }} [options]
   */
  decode(input = NONE, options) {
    const chunk = bytesOf(input)
    const bytes = new Uint8Array(this.#rest.length + chunk.length)
    bytes.set(this.#rest)
    bytes.set(chunk, this.#rest.length)
    const isStream = Boolean(options?.stream)
    // Only a byte order mark at the very start of a stream is dropped.
    const keepsBOM = this.#ignoreBOM || this.#hasBegun
    // The text and the number of bytes read, or null for invalid bytes.
    const decoded = host(
      'decode',
      bytes,
      /** @type {string} */ (this.#encoding),
      this.#fatal,
      isStream
    )
    this.#rest = decoded === null ? NONE : bytes.slice(decoded[1])
    this.#hasBegun = isStream && decoded !== null && (this.#hasBegun || decoded[0] !== '')
    if (decoded === null) throw new TypeError('the bytes are not valid ' + this.#encoding)
    return !keepsBOM && decoded[0][0] === '\ufeff' ? decoded[0].slice(1) : decoded[0]
  }
}

export default { TextEncoder, TextDecoder }
