// The entry of Halley's own small implementation of web streams, which was the first that it had.
// ../../web/globals.ts decides which code gets it instead of the standard one. Sizes are counted in
// chunks, and there are no BYOB readers.
// The stored journals of workflows depend on the order of its promise jobs, so not even an `await`
// may be added or removed.
import { share } from '../host.js'
import { queueOf, ReadableStream, ReadableStreamDefaultReader } from './readable.js'
import { TransformStream } from './transform.js'
import { WritableStream } from './writable.js'

// `ofBytes` uses the global, because a package may have replaced it by streams of its own.
share({
  streams: {
    isDisturbed: (stream) => queueOf(stream)?.isDisturbed === true,
    ofBytes: (bytes) => globalThis.ReadableStream.from(bytes.length === 0 ? [] : [bytes])
  }
})

const globals = { ReadableStream, ReadableStreamDefaultReader, WritableStream, TransformStream }
for (const [value, Class] of Object.entries(globals))
  Object.defineProperty(Class.prototype, Symbol.toStringTag, { value, configurable: true })

export default globals
