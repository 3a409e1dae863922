// `WritableStream`, in Halley's own small implementation of web streams (first.js). Its writer
// never reports that the sink is full.
/** @import { Sink, SinkController } from './types.js' */
import { deferred, locked } from './parts.js'

export class WritableStream {
  /** @type {Sink} */
  #sink
  /** @type {SinkController} */
  #controller = { error: (error) => this.#fail(error) }
  #closed = deferred()
  /** @type {{ error: unknown } | undefined} */
  #failure
  #isClosing = false
  /** @type {object | undefined} */
  #writer
  /**
   * Settles when the sink has done all that it was asked so far.
   * @type {Promise<unknown>}
   */
  #last
  /** @param {Sink} [sink] */
  constructor(sink) {
    this.#sink = sink ?? {}
    this.#last = Promise.resolve(this.#sink.start?.(this.#controller)).catch(this.#controller.error)
  }
  get locked() {
    return this.#writer !== undefined
  }
  /** @param {unknown} [reason] */
  abort(reason) {
    return this.locked ? Promise.reject(locked()) : this.#abort(reason)
  }
  close() {
    return this.locked ? Promise.reject(locked()) : this.#close()
  }
  getWriter() {
    if (this.locked) throw locked()
    const stream = this
    /**
     * Wraps a method of the writer, so that it rejects once the writer has been released.
     * @type {(work: (value: unknown) => Promise<void>) => (value?: unknown) => Promise<void>}
     */
    const held = (work) => (value) =>
      this.#writer === writer
        ? work(value)
        : Promise.reject(new TypeError('the writer was released'))
    const writer = {
      closed: this.#closed.promise,
      get ready() {
        return stream.#last
      },
      get desiredSize() {
        return stream.#failure ? null : Number(!stream.#isClosing)
      },
      write: held((chunk) => this.#inTurn(() => this.#sink.write?.(chunk, this.#controller))),
      close: held(() => this.#close()),
      abort: held((reason) => this.#abort(reason)),
      releaseLock: () => {
        if (this.#writer === writer) this.#writer = undefined
      }
    }
    this.#writer = writer
    return writer
  }
  /**
   * Runs a call of the sink after all earlier ones have ended.
   * @param {() => unknown} work
   */
  #inTurn(work) {
    if (this.#isClosing) return Promise.reject(new TypeError('the stream is closed'))
    const result = this.#last.then(async () => {
      if (this.#failure) throw this.#failure.error
      await work()
    })
    this.#last = result.catch(this.#controller.error)
    return result
  }
  #close() {
    const result = this.#inTurn(async () => {
      await this.#sink.close?.()
      this.#closed.resolve()
    })
    this.#isClosing = true
    return result
  }
  /** @param {unknown} reason */
  async #abort(reason) {
    if (this.#failure || this.#isClosing) return
    this.#fail(reason)
    await this.#sink.abort?.(reason)
  }
  /** @param {unknown} error */
  #fail(error) {
    this.#failure ??= { error }
    this.#closed.reject(error)
  }
}
