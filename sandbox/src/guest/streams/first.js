// The streams of the first rules, which release 0.3.0 had (../../web/globals.ts says which code gets them). Sizes are counted in chunks, and
// there are no BYOB readers. Stored journals depend on the order of their promise jobs, so not even an `await` may be added or removed.
import { share } from '../host.js'
import { queueOf, ReadableStream, ReadableStreamDefaultReader } from './readable.js'
import { TransformStream } from './transform.js'
import { WritableStream } from './writable.js'

// A package may have replaced the global by streams of its own.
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
