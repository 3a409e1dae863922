// `TextDecoderStream` and `TextEncoderStream`, on the small streams (first.js) or the standard
// ones. They need `TextDecoder` and `TextEncoder`.
/** @import { TransformController, Transformer } from './types.js' */
import { rules } from '../host.js'

/** @typedef {(chunk: unknown, hasMore: boolean) => string | Uint8Array} Convert */

/**
 * A transformer that passes on what `convert` makes of each chunk, and of the end, unless that is
 * empty.
 * @param {Convert} convert
 * @returns {Transformer}
 */
const converting = (convert) => {
  /**
   * @param {TransformController} controller
   * @param {ReturnType<Convert>} result
   */
  const pass = (controller, result) => result.length > 0 && controller.enqueue(result)
  return {
    transform: (chunk, controller) => pass(controller, convert(chunk, true)),
    flush: (controller) => pass(controller, convert(undefined, false))
  }
}

class TextDecoderStream extends TransformStream {
  /**
   * @param {string} [label]
   * @param {object} [options]
   */
  constructor(label, options) {
    const decoder = new TextDecoder(label, options)
    // The decoder takes undefined for no bytes, and refuses null. Only revision 1 allows an
    // undefined chunk.
    const missing = rules > 1 ? null : undefined
    super(
      converting((chunk = missing, stream) =>
        stream ? decoder.decode(chunk, { stream }) : decoder.decode()
      )
    )
    const { encoding, fatal, ignoreBOM } = decoder
    Object.assign(this, { encoding, fatal, ignoreBOM })
  }
}

class TextEncoderStream extends TransformStream {
  encoding = 'utf-8'
  constructor() {
    // The first half of a surrogate pair at the end of a chunk, which waits for the next chunk.
    let half = ''
    /** @type {Convert} */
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

export default globals
