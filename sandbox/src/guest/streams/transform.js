// `TransformStream`, in Halley's own small implementation of web streams (first.js).
/**
 * @import { SinkController, Source, SourceController, Strategy, TransformController, Transformer }
 *   from './types.js'
 */
import { deferred } from './parts.js'
import { ReadableStream } from './readable.js'
import { WritableStream } from './writable.js'

export class TransformStream {
  /**
   * @param {Transformer} [transformer]
   * @param {Strategy} [_]
   * @param {Strategy} [readableStrategy]
   */
  constructor(transformer, _, readableStrategy) {
    const own = transformer ?? {}
    /** @type {SourceController} */
    let output
    /** @type {SinkController} */
    let input
    /** Resolves when the reader wants more. */
    let wanted = deferred()
    /** @param {unknown} error */
    const fail = (error) => {
      output.error(error)
      input.error(error)
      wanted.reject(error)
    }
    /**
     * Runs the transformer's code. If that throws, both sides of the stream fail.
     * @param {() => unknown} work
     */
    const guarded = async (work) => {
      try {
        await work()
      } catch (error) {
        fail(error)
        throw error
      }
    }
    /** @type {TransformController} */
    const controller = {
      get desiredSize() {
        return output.desiredSize
      },
      enqueue(chunk) {
        // Each chunk uses up the demand, so the next write waits for another pull.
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
    /** @param {unknown} reason */
    const cancel = (reason) => {
      fail(reason)
      return own.cancel?.(reason)
    }
    /** @type {Source} */
    const source = {
      start(given) {
        output = given
      },
      pull: () => wanted.resolve(),
      cancel
    }
    this.readable = new ReadableStream(source, {
      highWaterMark: readableStrategy?.highWaterMark ?? 0
    })
    this.writable = new WritableStream({
      start(given) {
        input = given
        const started = own.start?.(controller)
        return guarded(() => started)
      },
      async write(chunk) {
        await wanted.promise
        await guarded(() =>
          own.transform ? own.transform(chunk, controller) : controller.enqueue(chunk)
        )
      },
      async close() {
        await guarded(() => own.flush?.(controller))
        output.close()
      },
      abort: cancel
    })
  }
}
