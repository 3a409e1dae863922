// `crypto.getRandomValues` and `crypto.randomUUID`, which draw from the event's seed.
import { failure, random } from '../host.js'

export default {
  crypto: {
    /** @param {unknown} array */
    getRandomValues(array) {
      if (!ArrayBuffer.isView(array)) throw new TypeError('getRandomValues() needs a typed array')
      if (!/Int|Uint/.test(/** @type {Uint8Array} */ (array)[Symbol.toStringTag]))
        throw failure('TypeMismatchError', 'getRandomValues() needs an array of integers')
      if (array.byteLength > 65536)
        throw failure('QuotaExceededError', 'getRandomValues() fills at most 65,536 bytes')
      new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(
        random('crypto.getRandomValues()', array.byteLength)
      )
      return array
    },
    randomUUID() {
      const bytes = random('crypto.randomUUID()', 16)
      // These bits mark a UUID of version 4, in the standard variant.
      bytes[6] = (bytes[6] & 0x0f) | 0x40
      bytes[8] = (bytes[8] & 0x3f) | 0x80
      // A hyphen goes before the bytes 4, 6, 8 and 10. Adding 256 pads each byte to two digits.
      let id = ''
      for (let index = 0; index < 16; index++)
        id +=
          (index > 2 && index < 12 && index % 2 === 0 ? '-' : '') +
          (256 + bytes[index]).toString(16).slice(1)
      return id
    }
  }
}
