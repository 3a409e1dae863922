// Adapts the streams of `web-streams-polyfill`, which the script before this one has made globals, to blob.js and http.js.
'use strict'
;(services) => {
  // The library keeps its state in public fields, with cycles. A browser writes a stream as `{}`.
  for (const { prototype } of [ReadableStream, WritableStream, TransformStream])
    Object.defineProperty(prototype, 'toJSON', { value: () => ({}), writable: true, configurable: true })

  // Node.js and release 0.3.0 take a string, which the library refuses.
  const { from } = ReadableStream
  ReadableStream.from = (items) => from(typeof items === 'string' ? Object(items) : items)

  services.streams = {
    isDisturbed: (stream) => stream._disturbed,
    ofBytes: (bytes) =>
      new ReadableStream({
        type: 'bytes',
        start(controller) {
          if (bytes.length > 0) controller.enqueue(bytes)
          controller.close()
        }
      })
  }
  return {}
}
