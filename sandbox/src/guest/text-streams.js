// `TextDecoderStream` and `TextEncoderStream`, on either kind of streams. They need encoding.js.
'use strict'
;() => {
  /** A stream that passes on what `convert` makes of each chunk, and of the end, unless that is empty. */
  const converting = (convert) => {
    const pass = (controller, result) => result.length > 0 && controller.enqueue(result)
    return {
      transform: (chunk, controller) => pass(controller, convert(chunk, true)),
      flush: (controller) => pass(controller, convert(undefined, false))
    }
  }

  class TextDecoderStream extends TransformStream {
    constructor(label, options) {
      const decoder = new TextDecoder(label, options)
      super(converting((chunk, stream) => decoder.decode(chunk, { stream })))
      const { encoding, fatal, ignoreBOM } = decoder
      Object.assign(this, { encoding, fatal, ignoreBOM })
    }
  }

  class TextEncoderStream extends TransformStream {
    encoding = 'utf-8'
    constructor() {
      let half = ''
      const encode = (chunk, hasMore) => {
        const text = hasMore ? `${half}${chunk}` : half
        half = hasMore && /[\ud800-\udbff]/.test(text.slice(-1)) ? text.slice(-1) : ''
        return new TextEncoder().encode(text.slice(0, text.length - half.length))
      }
      super(converting(encode))
    }
  }

  const globals = { TextDecoderStream, TextEncoderStream }
  for (const [value, Class] of Object.entries(globals))
    Object.defineProperty(Class.prototype, Symbol.toStringTag, { value, configurable: true })
  return globals
}
