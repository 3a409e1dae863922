// `ReadableStream` and its reader, in Halley's own small implementation of web streams (first.js).
/** @import { PipeOptions, Read, Source, SourceController, Strategy } from './types.js' */
/** @import { WritableStream } from './writable.js' */
import { deferred, ignore, locked } from './parts.js'
import { Queue } from './queue.js'

const QUEUE = Symbol.for('halley.queue')

/** @param {object} stream */
export const queueOf = (stream) => /** @type {Record<typeof QUEUE, Queue>} */ (stream)[QUEUE]

export class ReadableStreamDefaultReader {
  /** @type {Queue | undefined} */
  #queue
  /** @param {ReadableStream} stream */
  constructor(stream) {
    if (stream.locked) throw locked()
    this.#queue = queueOf(stream)
    this.#queue.reader = this
    this.closed = this.#queue.closed.promise
  }
  read() {
    return this.#queue?.read() ?? Promise.reject(new TypeError('the reader was released'))
  }
  /** @param {unknown} [reason] */
  cancel(reason) {
    return this.#queue?.cancel(reason) ?? Promise.reject(new TypeError('the reader was released'))
  }
  releaseLock() {
    this.#queue?.release()
    this.#queue = undefined
  }
}

export class ReadableStream {
  /** @param {any} items any iterable, synchronous or not */
  static from(items) {
    const iterator = (items[Symbol.asyncIterator] ?? items[Symbol.iterator]).call(items)
    /** @param {SourceController} controller */
    const pull = async (controller) => {
      const { value, done } = await iterator.next()
      if (done) controller.close()
      else controller.enqueue(await value)
    }
    return new ReadableStream(
      { pull, cancel: (reason) => iterator.return?.(reason) },
      { highWaterMark: 0 }
    )
  }
  /**
   * @param {Source} [source]
   * @param {Strategy} [strategy]
   */
  constructor(source, strategy) {
    const highWaterMark = strategy?.highWaterMark ?? (source?.type === 'bytes' ? 0 : 1)
    Object.defineProperty(this, QUEUE, { value: new Queue(source ?? {}, highWaterMark) })
  }
  get locked() {
    return queueOf(this).reader !== undefined
  }
  /** @param {{ mode?: string }} [options] */
  getReader(options) {
    if (options?.mode !== undefined) throw new TypeError('there are only default readers')
    return new ReadableStreamDefaultReader(this)
  }
  /** @param {unknown} [reason] */
  cancel(reason) {
    return this.locked ? Promise.reject(locked()) : queueOf(this).cancel(reason)
  }
  /** @param {PipeOptions} [options] */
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
      /** @param {unknown} [value] */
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
  /** @param {PipeOptions} [options] */
  [Symbol.asyncIterator](options) {
    return this.values(options)
  }
  tee() {
    // A pull of either branch reads one chunk, and passes it to both. `open` has the controllers of
    // the branches that are not cancelled. The source is cancelled only after both are, with both
    // reasons.
    const reader = this.getReader()
    /** @type {Set<SourceController>} */
    const open = new Set()
    /** @type {unknown[]} */
    const reasons = []
    const cancelled = deferred()
    /** @type {Promise<void> | undefined} */
    let reading
    /** @param {Read} read */
    const pass = ({ value, done }) => {
      reading = undefined
      for (const controller of open) done ? controller.close() : controller.enqueue(value)
      if (done) open.clear()
    }
    /** @param {unknown} error */
    const end = (error) => {
      for (const controller of open) controller.error(error)
      cancelled.resolve()
    }
    reader.closed.then(cancelled.resolve, end)
    /** @param {number} index */
    const branch = (index) => {
      /** @type {SourceController} */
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
  /**
   * @param {{ readable: ReadableStream, writable: WritableStream }} pair
   * @param {PipeOptions} [options]
   */
  pipeThrough({ readable, writable }, options) {
    if (this.locked || writable.locked) throw locked()
    this.pipeTo(writable, options).catch(ignore)
    return readable
  }
  /**
   * @param {WritableStream} destination
   * @param {PipeOptions} [options]
   */
  async pipeTo(destination, { preventClose, preventAbort, preventCancel, signal } = {}) {
    if (this.locked || destination.locked) throw locked()
    const [reader, writer] = [this.getReader(), destination.getWriter()]
    // An idle pipe also has to notice its signal, and a destination that has failed.
    const stopped = deferred()
    signal?.addEventListener('abort', () => stopped.reject(signal.reason))
    writer.closed.catch(stopped.reject)
    /** @type {<Value>(promise: Promise<Value>) => Promise<Value>} */
    const unlessStopped = (promise) =>
      Promise.race([/** @type {Promise<never>} */ (stopped.promise), promise])
    try {
      signal?.throwIfAborted()
      for (;;) {
        const { value, done } = await unlessStopped(reader.read())
        if (done) break
        await unlessStopped(writer.write(value))
      }
      if (!preventClose) await writer.close()
    } catch (error) {
      await Promise.allSettled([
        preventAbort || writer.abort(error),
        preventCancel || reader.cancel(error)
      ])
      throw error
    } finally {
      reader.releaseLock()
      writer.releaseLock()
    }
  }
}
