// The state of a ReadableStream (readable.js): its chunks, the reads that wait, and when its source
// is pulled.
/** @import { Read, Source, SourceController } from './types.js' */
import { deferred } from './parts.js'

/**
 * A queue of two stacks. An array's `shift` moves all other items, so draining a long queue, such
 * as the lines of a body, would take quadratic time.
 */
class Fifo {
  length = 0
  /** @type {unknown[]} */
  #newer = []
  /**
   * In reverse order.
   * @type {unknown[]}
   */
  #older = []
  /** @param {unknown} item */
  push(item) {
    this.#newer.push(item)
    this.length++
  }
  shift() {
    if (this.#older.length === 0) this.#older = this.#newer.splice(0).reverse()
    this.length--
    return this.#older.pop()
  }
}

/** The state of a ReadableStream, and the controller that its source gets. */
export class Queue {
  /** @type {'readable' | 'closed' | 'errored'} */
  state = 'readable'
  /** @type {object | undefined} */
  reader = undefined
  isDisturbed = false
  closed = deferred()
  #chunks = new Fifo()
  /**
   * The reads that wait for a chunk.
   * @type {PromiseWithResolvers<Read>[]}
   */
  #reads = []
  #source
  #highWaterMark
  /** @type {unknown} */
  #error
  #isClosing = false
  /**
   * Whether the source's `start` or `pull` is pending. A pull that is wanted meanwhile follows it.
   */
  #isPulling = true
  #pullsAgain = false

  /**
   * @param {Source} source
   * @param {number} highWaterMark
   */
  constructor(source, highWaterMark) {
    this.#source = source
    this.#highWaterMark = highWaterMark
    const queue = this
    /** @type {SourceController} */
    this.controller = {
      get desiredSize() {
        return queue.state === 'errored' ? null : queue.state === 'closed' ? 0 : queue.#room
      },
      enqueue: (chunk) => this.#enqueue(chunk),
      close: () => this.#close(),
      error: (error) => this.#fail(error)
    }
    this.#pullsAgain = true
    this.#afterSource(source.start?.(this.controller))
  }

  get #room() {
    return this.#highWaterMark - this.#chunks.length
  }

  /** @returns {Promise<Read>} */
  read() {
    this.isDisturbed = true
    if (this.state === 'errored') return Promise.reject(this.#error)
    if (this.state === 'closed') return Promise.resolve({ value: undefined, done: true })
    /** @type {PromiseWithResolvers<Read>} */
    const read = Promise.withResolvers()
    if (this.#chunks.length === 0) this.#reads.push(read)
    else read.resolve({ value: this.#chunks.shift(), done: false })
    if (this.#isClosing && this.#chunks.length === 0) this.#finish()
    else this.#pull()
    return read.promise
  }

  /** @param {unknown} reason */
  async cancel(reason) {
    this.isDisturbed = true
    if (this.state === 'errored') throw this.#error
    if (this.state === 'closed') return
    this.#chunks = new Fifo()
    this.#finish()
    await this.#source.cancel?.(reason)
  }

  release() {
    this.reader = undefined
    for (const { reject } of this.#reads.splice(0)) reject(new TypeError('the reader was released'))
  }

  /** @param {unknown} chunk */
  #enqueue(chunk) {
    if (this.#isClosing || this.state !== 'readable') throw new TypeError('the stream is closed')
    if (this.#reads.length > 0) this.#reads.shift()?.resolve({ value: chunk, done: false })
    else this.#chunks.push(chunk)
    this.#pull()
  }

  #close() {
    if (this.#isClosing || this.state !== 'readable') throw new TypeError('the stream is closed')
    this.#isClosing = true
    if (this.#chunks.length === 0) this.#finish()
  }

  #finish() {
    this.state = 'closed'
    for (const { resolve } of this.#reads.splice(0)) resolve({ value: undefined, done: true })
    this.closed.resolve()
  }

  /** @param {unknown} error */
  #fail(error) {
    if (this.state !== 'readable') return
    this.state = 'errored'
    this.#error = error
    this.#chunks = new Fifo()
    for (const { reject } of this.#reads.splice(0)) reject(error)
    this.closed.reject(error)
  }

  #pull() {
    const isWanted = this.#reads.length > 0 || this.#room > 0
    if (!isWanted || this.#isClosing || this.state !== 'readable' || !this.#source.pull) return
    // A pull that is wanted while another is pending is only noted. `#afterSource` then makes it.
    this.#pullsAgain = this.#isPulling
    if (this.#isPulling) return
    this.#isPulling = true
    try {
      this.#afterSource(this.#source.pull(this.controller))
    } catch (error) {
      this.#fail(error)
    }
  }

  /**
   * Waits for the source's result, and then pulls again if that is wanted.
   * @param {unknown} result of the source's `start` or `pull`
   */
  #afterSource(result) {
    const next = () => {
      this.#isPulling = false
      if (this.#pullsAgain) this.#pull()
    }
    Promise.resolve(result).then(next, (error) => this.#fail(error))
  }
}
