// The streams of release 0.3.0 (../web/globals.ts says which code has them). Sizes are counted in chunks, and there are no BYOB readers.
// Journals depend on the order of the promise jobs here, so that must never change.
'use strict'
;(services) => {
  const ignore = () => undefined

  /** A promise with its resolvers. Its rejection does not fail the event if nobody waits for it. */
  const deferred = () => {
    const made = Promise.withResolvers()
    made.promise.catch(ignore)
    return made
  }

  const locked = () => new TypeError('the stream is locked')

  /** An array's `shift` moves all other items, so draining a long queue, such as the lines of a body, would take quadratic time. */
  class Fifo {
    length = 0
    #newer = []
    /** In reverse order. */
    #older = []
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
  class Queue {
    state = 'readable'
    reader = undefined
    isDisturbed = false
    closed = deferred()
    #chunks = new Fifo()
    #reads = []
    #source
    #highWaterMark
    #error
    #isClosing = false
    #isPulling = true
    #pullsAgain = false

    constructor(source, highWaterMark) {
      this.#source = source
      this.#highWaterMark = highWaterMark
      const queue = this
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

    read() {
      this.isDisturbed = true
      if (this.state === 'errored') return Promise.reject(this.#error)
      if (this.state === 'closed') return Promise.resolve({ value: undefined, done: true })
      const read = Promise.withResolvers()
      if (this.#chunks.length === 0) this.#reads.push(read)
      else read.resolve({ value: this.#chunks.shift(), done: false })
      if (this.#isClosing && this.#chunks.length === 0) this.#finish()
      else this.#pull()
      return read.promise
    }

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

    #enqueue(chunk) {
      if (this.#isClosing || this.state !== 'readable') throw new TypeError('the stream is closed')
      if (this.#reads.length > 0) this.#reads.shift().resolve({ value: chunk, done: false })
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
      this.#pullsAgain = this.#isPulling
      if (this.#isPulling) return
      this.#isPulling = true
      try {
        this.#afterSource(this.#source.pull(this.controller))
      } catch (error) {
        this.#fail(error)
      }
    }

    #afterSource(result) {
      const next = () => {
        this.#isPulling = false
        if (this.#pullsAgain) this.#pull()
      }
      Promise.resolve(result).then(next, (error) => this.#fail(error))
    }
  }

  const QUEUE = Symbol.for('halley.queue')

  class ReadableStreamDefaultReader {
    #queue
    constructor(stream) {
      if (stream.locked) throw locked()
      this.#queue = stream[QUEUE]
      this.#queue.reader = this
      this.closed = this.#queue.closed.promise
    }
    read() {
      return this.#queue?.read() ?? Promise.reject(new TypeError('the reader was released'))
    }
    cancel(reason) {
      return this.#queue?.cancel(reason) ?? Promise.reject(new TypeError('the reader was released'))
    }
    releaseLock() {
      this.#queue?.release()
      this.#queue = undefined
    }
  }

  class ReadableStream {
    static from(items) {
      const iterator = (items[Symbol.asyncIterator] ?? items[Symbol.iterator]).call(items)
      const pull = async (controller) => {
        const { value, done } = await iterator.next()
        if (done) controller.close()
        else controller.enqueue(await value)
      }
      return new ReadableStream({ pull, cancel: (reason) => iterator.return?.(reason) }, { highWaterMark: 0 })
    }
    constructor(source, strategy) {
      const highWaterMark = strategy?.highWaterMark ?? (source?.type === 'bytes' ? 0 : 1)
      Object.defineProperty(this, QUEUE, { value: new Queue(source ?? {}, highWaterMark) })
    }
    get locked() {
      return this[QUEUE].reader !== undefined
    }
    getReader(options) {
      if (options?.mode !== undefined) throw new TypeError('there are only default readers')
      return new ReadableStreamDefaultReader(this)
    }
    cancel(reason) {
      return this.locked ? Promise.reject(locked()) : this[QUEUE].cancel(reason)
    }
    values(options) {
      const reader = this.getReader()
      let isOver = false
      const release = () => {
        isOver = true
        reader.releaseLock()
      }
      return {
        async next() {
          if (isOver) return { value: undefined, done: true }
          try {
            const result = await reader.read()
            if (result.done) release()
            return result
          } catch (error) {
            release()
            throw error
          }
        },
        async return(value) {
          const cancelled = isOver || options?.preventCancel ? undefined : reader.cancel(value)
          release()
          await cancelled
          return { value, done: true }
        },
        [Symbol.asyncIterator]() {
          return this
        }
      }
    }
    [Symbol.asyncIterator](options) {
      return this.values(options)
    }
    tee() {
      const reader = this.getReader()
      const open = new Set()
      const [reasons, cancelled] = [[], deferred()]
      let reading
      const pass = ({ value, done }) => {
        reading = undefined
        for (const controller of open) done ? controller.close() : controller.enqueue(value)
        if (done) open.clear()
      }
      const end = (error) => {
        for (const controller of open) controller.error(error)
        cancelled.resolve()
      }
      reader.closed.then(cancelled.resolve, end)
      const branch = (index) => {
        let own
        return new ReadableStream({
          start(controller) {
            own = controller
            open.add(own)
          },
          pull() {
            reading ??= reader.read().then(pass, ignore)
            return reading
          },
          cancel(reason) {
            reasons[index] = reason
            if (open.delete(own) && open.size === 0) cancelled.resolve(reader.cancel(reasons))
            return cancelled.promise
          }
        })
      }
      return [branch(0), branch(1)]
    }
    pipeThrough({ readable, writable }, options) {
      if (this.locked || writable.locked) throw locked()
      this.pipeTo(writable, options).catch(ignore)
      return readable
    }
    async pipeTo(destination, { preventClose, preventAbort, preventCancel, signal } = {}) {
      if (this.locked || destination.locked) throw locked()
      const [reader, writer] = [this.getReader(), destination.getWriter()]
      // An idle pipe also has to notice its signal, and a destination that has failed.
      const stopped = deferred()
      signal?.addEventListener('abort', () => stopped.reject(signal.reason))
      writer.closed.catch(stopped.reject)
      const unlessStopped = (promise) => Promise.race([stopped.promise, promise])
      try {
        signal?.throwIfAborted()
        for (;;) {
          const { value, done } = await unlessStopped(reader.read())
          if (done) break
          await unlessStopped(writer.write(value))
        }
        if (!preventClose) await writer.close()
      } catch (error) {
        await Promise.allSettled([preventAbort || writer.abort(error), preventCancel || reader.cancel(error)])
        throw error
      } finally {
        reader.releaseLock()
        writer.releaseLock()
      }
    }
  }

  class WritableStream {
    #sink
    #controller = { error: (error) => this.#fail(error) }
    #closed = deferred()
    #failure
    #isClosing = false
    #writer
    /** Settles when the sink has done all that it was asked so far. */
    #last
    constructor(sink) {
      this.#sink = sink ?? {}
      this.#last = Promise.resolve(this.#sink.start?.(this.#controller)).catch(this.#controller.error)
    }
    get locked() {
      return this.#writer !== undefined
    }
    abort(reason) {
      return this.locked ? Promise.reject(locked()) : this.#abort(reason)
    }
    close() {
      return this.locked ? Promise.reject(locked()) : this.#close()
    }
    getWriter() {
      if (this.locked) throw locked()
      const stream = this
      const held = (work) => (value) =>
        this.#writer === writer ? work(value) : Promise.reject(new TypeError('the writer was released'))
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
    async #abort(reason) {
      if (this.#failure || this.#isClosing) return
      this.#fail(reason)
      await this.#sink.abort?.(reason)
    }
    #fail(error) {
      this.#failure ??= { error }
      this.#closed.reject(error)
    }
  }

  class TransformStream {
    constructor(transformer, _, readableStrategy) {
      const own = transformer ?? {}
      let [output, input] = []
      /** Resolves when the reader wants more. */
      let wanted = deferred()
      const fail = (error) => {
        output.error(error)
        input.error(error)
        wanted.reject(error)
      }
      const guarded = async (work) => {
        try {
          await work()
        } catch (error) {
          fail(error)
          throw error
        }
      }
      const controller = {
        get desiredSize() {
          return output.desiredSize
        },
        enqueue(chunk) {
          const served = wanted
          wanted = deferred()
          served.resolve()
          output.enqueue(chunk)
        },
        error: fail,
        terminate() {
          output.close()
          input.error(new TypeError('the stream was terminated'))
        }
      }
      const cancel = (reason) => {
        fail(reason)
        return own.cancel?.(reason)
      }
      const source = {
        start(given) {
          output = given
        },
        pull: () => wanted.resolve(),
        cancel
      }
      this.readable = new ReadableStream(source, { highWaterMark: readableStrategy?.highWaterMark ?? 0 })
      this.writable = new WritableStream({
        start(given) {
          input = given
          const started = own.start?.(controller)
          return guarded(() => started)
        },
        async write(chunk) {
          await wanted.promise
          await guarded(() => (own.transform ? own.transform(chunk, controller) : controller.enqueue(chunk)))
        },
        async close() {
          await guarded(() => own.flush?.(controller))
          output.close()
        },
        abort: cancel
      })
    }
  }

  services.streams = {
    isDisturbed: (stream) => stream[QUEUE]?.isDisturbed === true,
    ofBytes: (bytes) => globalThis.ReadableStream.from(bytes.length === 0 ? [] : [bytes])
  }

  const globals = {
    ReadableStream,
    ReadableStreamDefaultReader,
    WritableStream,
    TransformStream
  }
  for (const [value, Class] of Object.entries(globals))
    Object.defineProperty(Class.prototype, Symbol.toStringTag, { value, configurable: true })
  return globals
}
