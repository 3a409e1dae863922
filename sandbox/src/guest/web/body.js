// The base class of `Request` and `Response`: their headers, and a body that can be read once.
import { streams } from '../host.js'
import { BYTES, decode, encode, joined } from './bytes.js'
import { formOf, multipart } from './forms.js'
import { Headers } from './headers.js'

/** @typedef {Uint8Array | InstanceType<typeof ReadableStream> | null} Content */

/**
 * The bytes or the stream of a body, and its default Content-Type.
 * @param {Partial<AsyncIterable<unknown>>} body
 * @returns {[content: Content, type?: string]}
 */
const extract = (body) => {
  if (body instanceof Blob) return [body[BYTES].slice(), body.type]
  if (body instanceof FormData) return multipart(body)
  if (body instanceof URLSearchParams)
    return [encode(`${body}`), 'application/x-www-form-urlencoded;charset=UTF-8']
  if (ArrayBuffer.isView(body) || body instanceof ArrayBuffer) return [joined([body])]
  if (body instanceof ReadableStream) {
    if (body.locked || streams.isDisturbed(body))
      throw new TypeError('the stream has been read already')
    return [body]
  }
  return body[Symbol.asyncIterator]
    ? [ReadableStream.from(/** @type {AsyncIterable<unknown>} */ (body))]
    : [encode(`${body}`), 'text/plain;charset=UTF-8']
}

/**
 * Takes the content out of a request or a response, whose body then counts as used. With `isCopy`
 * it returns a copy instead.
 * @type {(body: Body, isCopy: boolean) => Content}
 */
export let take

export class Body {
  /**
   * Bytes become a stream only if code asks for one.
   * @type {Content}
   */
  #content = null
  #isUsed = false
  /** @type {Headers} */
  #headers
  static {
    take = (body, isCopy) => {
      const content = body.#content
      const isStream = content instanceof ReadableStream
      if (body.bodyUsed || (isStream && content.locked))
        throw new TypeError('the body has been read already')
      // A missing body never counts as used. Bytes are copied by `slice`, and a stream by `tee`.
      if (!isCopy) body.#isUsed = content !== null
      if (!isCopy || !isStream)
        return isCopy && content ? /** @type {Uint8Array} */ (content).slice() : content
      const [kept, copy] = content.tee()
      body.#content = kept
      return copy
    }
  }
  /**
   * @param {{} | null | undefined} body
   * @param {object} [headers]
   */
  constructor(body, headers) {
    this.#headers = new Headers(headers)
    if (body === undefined || body === null) return
    const [content, type] = extract(body)
    this.#content = content
    if (type && !this.#headers.has('content-type')) this.#headers.set('content-type', type)
  }
  get headers() {
    return this.#headers
  }
  get body() {
    const content = this.#content
    if (content instanceof Uint8Array) {
      // A body that was already read as bytes becomes an empty, locked stream.
      this.#content = streams.ofBytes(this.#isUsed ? new Uint8Array() : content)
      if (this.#isUsed) this.#content.getReader()
    }
    return this.#content
  }
  get bodyUsed() {
    return (
      this.#isUsed ||
      (this.#content instanceof ReadableStream && streams.isDisturbed(this.#content))
    )
  }
  async bytes() {
    const content = take(this, false)
    if (!(content instanceof ReadableStream)) return content ?? new Uint8Array()
    const [reader, chunks] = [content.getReader(), /** @type {Uint8Array[]} */ ([])]
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      if (!(read.value instanceof Uint8Array))
        throw new TypeError('the chunks of a body have to be bytes')
      chunks.push(read.value)
    }
    return joined(chunks)
  }
  async arrayBuffer() {
    return (await this.bytes()).slice().buffer
  }
  async text() {
    return decode(await this.bytes())
  }
  async json() {
    return JSON.parse(await this.text())
  }
  async blob() {
    const type = this.#headers.get('content-type')?.replace(/;\s+/g, ';')
    return new Blob([await this.bytes()], { type })
  }
  async formData() {
    return formOf(await this.bytes(), this.#headers.get('content-type') ?? '')
  }
}
