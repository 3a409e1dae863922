// The methods of Uint8Array for base64 and hex, which the interpreter lacks. They check their
// arguments in the order of ECMAScript, and the host converts (../../web/byte-text.ts).
/** @import { Decoded } from '../host.js' */
import { host } from '../host.js'

/** @typedef {Record<string, unknown>} Options */

// The program may have its own properties with these names on an array or its class.
const TYPED = Object.getPrototypeOf(Uint8Array.prototype)
const { at, set } = TYPED

/** @param {unknown} array */
const checkArray = (array) => {
  // The built-in getter of the tag gives the array's real type, whatever its prototype is.
  if (Reflect.get(TYPED, Symbol.toStringTag, array) !== 'Uint8Array')
    throw new TypeError('not a Uint8Array')
}

/** @param {unknown} text */
const checkText = (text) => {
  if (typeof text !== 'string') throw new TypeError('the text to decode must be a string')
  return text.toWellFormed()
}

/** @param {unknown} options */
const checkOptions = (options = { __proto__: null }) => {
  if (Object(options) !== options) throw new TypeError('the options must be an object')
  return /** @type {Options} */ (options)
}

/**
 * @param {Options} options
 * @param {string} name
 * @param {string[]} choices the first is the default
 */
const choose = (options, name, choices) => {
  const { [name]: choice = choices[0] } = options
  if (typeof choice === 'string' && choices.includes(choice)) return choice
  throw new TypeError(name + ' must be one of ' + choices.join(', '))
}

/** @param {Options} options */
const isUrl = (options) => choose(options, 'alphabet', ['base64', 'base64url']) === 'base64url'

/**
 * How many bytes may be decoded: the target's length, or any number without a target.
 * @param {Uint8Array} [target]
 * @returns {number}
 */
const roomIn = (target) => {
  if (target === undefined) return Number.MAX_SAFE_INTEGER
  // This throws if the buffer is detached, or has shrunk.
  at.call(target, 0)
  return Reflect.get(TYPED, 'length', target)
}

/**
 * @param {unknown} text
 * @param {unknown} options
 * @param {Uint8Array} [target]
 */
const decodeBase64 = (text, options, target) => {
  const checked = checkText(text)
  const given = checkOptions(options)
  const url = isUrl(given)
  const lastChunk = choose(given, 'lastChunkHandling', ['loose', 'strict', 'stop-before-partial'])
  return host('fromBase64', checked, roomIn(target), url, lastChunk)
}

/**
 * @param {unknown} text
 * @param {Uint8Array} [target]
 */
const decodeHex = (text, target) => host('fromHex', checkText(text), roomIn(target))

/** @param {Decoded} decoded */
const bytesOf = ([bytes, , error]) => {
  if (error !== null) throw new SyntaxError(error)
  return bytes
}

/**
 * The bytes before an error are written too.
 * @param {Uint8Array} target
 * @param {Decoded} decoded
 */
const write = (target, decoded) => {
  set.call(target, decoded[0])
  return { read: decoded[1], written: bytesOf(decoded).length }
}

/**
 * A view would take its whole buffer to the host.
 * @param {Uint8Array} array
 */
const copyOf = (array) => new Uint8Array(array)

/**
 * @param {object} object
 * @param {Record<string, Function>} methods
 */
const addMethods = (object, methods) => {
  for (const [name, value] of Object.entries(methods))
    Object.defineProperty(object, name, { value, writable: true, configurable: true })
}

addMethods(Uint8Array, {
  /** @param {unknown} text */
  fromBase64: (text, options = undefined) => bytesOf(decodeBase64(text, options)),
  /** @param {unknown} text */
  fromHex: (text) => bytesOf(decodeHex(text))
})

addMethods(Uint8Array.prototype, {
  /** @this {Uint8Array} */
  toBase64(options = undefined) {
    checkArray(this)
    const given = checkOptions(options)
    const url = isUrl(given)
    const omitsPadding = Boolean(given.omitPadding)
    return host('toBase64', copyOf(this), url, omitsPadding)
  },
  /** @this {Uint8Array} */
  toHex() {
    checkArray(this)
    return host('toHex', copyOf(this))
  },
  /**
   * @this {Uint8Array}
   * @param {unknown} text
   */
  setFromBase64(text, options = undefined) {
    checkArray(this)
    return write(this, decodeBase64(text, options, this))
  },
  /**
   * @this {Uint8Array}
   * @param {unknown} text
   */
  setFromHex(text) {
    checkArray(this)
    return write(this, decodeHex(text, this))
  }
})

export default {}
