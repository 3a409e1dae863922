// `structuredClone` for code in the sandbox.
import { DOMException, failure } from '../host.js'

/** @typedef {object & { [Symbol.toStringTag]?: string }} Tagged */
/** @typedef {Record<string, unknown>} Fields */
/**
 * @typedef {Map<object, object>} Copies the copy of each object so far, so that shared parts and
 *   cycles are preserved
 */

/** @type {Record<string, (new (message: string) => Error) | null>} */
const ERRORS = {
  __proto__: null,
  EvalError,
  RangeError,
  ReferenceError,
  SyntaxError,
  TypeError,
  URIError
}

/** @type {(what: string) => never} */
const refuse = (what) => {
  throw failure('DataCloneError', what + ' cannot be cloned')
}

/**
 * Refuses a detached buffer, except under revision 1 of the rules.
 * @param {ArrayBuffer} buffer
 */
const attached = (buffer) =>
  DOMException && buffer.detached ? refuse('a detached ArrayBuffer') : buffer

/**
 * A new object of the same kind. `clone` then adds its properties and items.
 * @param {Tagged} value
 * @param {Copies} copies
 * @returns {Tagged}
 */
const shell = (value, copies) => {
  if (Array.isArray(value)) return new Array(value.length)
  if (value instanceof Date) return new Date(value.getTime())
  if (value instanceof RegExp) return new RegExp(value.source, value.flags)
  if (value instanceof Map) return new Map()
  if (value instanceof Set) return new Set()
  if (value instanceof ArrayBuffer) return attached(value).slice(0)
  if (DOMException && value instanceof DOMException)
    return Object.defineProperty(failure(value.name, value.message), 'stack', {
      value: value.stack
    })
  if (value instanceof Error)
    return Object.defineProperty(new (ERRORS[value.name] ?? Error)(value.message), 'stack', {
      value: value.stack
    })
  // The tag of a view is the name of its class. A DataView has no `length`.
  if (ArrayBuffer.isView(value))
    return new globalThis[/** @type {Uint8Array} */ (value)[Symbol.toStringTag]](
      /** @type {ArrayBuffer} */ (clone(value.buffer, copies)),
      value.byteOffset,
      /** @type {Uint8Array} */ (value).length ?? value.byteLength
    )
  if ([Boolean, Number, String, BigInt].some((kind) => value instanceof kind))
    return Object(value.valueOf())
  // An instance of the program's own class becomes a plain object. Built-ins that cannot be cloned,
  // such as a Promise, are recognised by their tag.
  return value[Symbol.toStringTag] === undefined ? {} : refuse('a ' + value[Symbol.toStringTag])
}

/**
 * @param {unknown} value
 * @param {Copies} copies
 * @returns {unknown}
 */
const clone = (value, copies) => {
  if (typeof value !== 'object')
    return typeof value === 'function' || typeof value === 'symbol'
      ? refuse('a ' + typeof value)
      : value
  if (value === null) return value
  if (copies.has(value)) return copies.get(value)
  const isPlain = Object.getPrototypeOf(value) === Object.prototype
  const copy = /** @type {Fields} */ (isPlain ? {} : shell(value, copies))
  copies.set(value, copy)
  if (isPlain || Array.isArray(copy) || Object.getPrototypeOf(copy) === Object.prototype)
    for (const key of Object.keys(value)) {
      if (key === '__proto__')
        Object.defineProperty(copy, key, { writable: true, enumerable: true, configurable: true })
      copy[key] = clone(/** @type {Fields} */ (value)[key], copies)
    }
  else if (copy instanceof Map)
    for (const [key, item] of [.../** @type {typeof copy} */ (value)])
      copy.set(clone(key, copies), clone(item, copies))
  else if (copy instanceof Set)
    for (const item of [.../** @type {typeof copy} */ (value)]) copy.add(clone(item, copies))
  else if (copy instanceof Error && 'cause' in value)
    Object.defineProperty(copy, 'cause', {
      value: clone(value.cause, copies),
      writable: true,
      configurable: true
    })
  return copy
}

export default {
  /**
   * @param {unknown} value
   * @param {{ transfer?: Iterable<unknown> }} [options]
   */
  structuredClone(value, options) {
    const moved = [...(options?.transfer ?? [])]
    if (!moved.every((buffer) => buffer instanceof ArrayBuffer))
      throw failure('DataCloneError', 'only an ArrayBuffer can be transferred')
    const copy = clone(value, new Map())
    // The buffers have been copied like any other. `transfer` detaches the originals.
    for (const buffer of moved) attached(buffer).transfer(0)
    return copy
  }
}
