// Adapts the standard streams of `web-streams-polyfill` to the other scripts and to existing
// programs. They are already globals (../../web/globals.ts).
import { share } from '../host.js'

// The library keeps its state in public fields, with cycles. `JSON.stringify` should give `{}` for
// a stream, as in a browser.
for (const { prototype } of [ReadableStream, WritableStream, TransformStream])
  Object.defineProperty(prototype, 'toJSON', {
    value: () => ({}),
    writable: true,
    configurable: true
  })

// Node.js and the small streams take a string, which the library refuses.
const { from } = ReadableStream
ReadableStream.from = (items) => from(typeof items === 'string' ? Object(items) : items)

share({
  streams: {
    isDisturbed: (stream) => Reflect.get(stream, '_disturbed') === true,
    ofBytes: (bytes) =>
      new ReadableStream({
        type: 'bytes',
        start(controller) {
          if (bytes.length > 0) controller.enqueue(bytes)
          controller.close()
        }
      })
  }
})

export default {}
