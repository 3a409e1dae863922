// Small globals that code expects in a web worker (`self`, `DOMException`, `performance`,
// `queueMicrotask`), and two functions of V8 that the interpreter lacks.
import { DOMException, isLoading } from '../host.js'

/**
 * @param {object} object
 * @param {string} name
 * @param {unknown} value
 */
const hide = (object, name, value) =>
  Object.defineProperty(object, name, { value, writable: true, configurable: true })

/** Under revision 1 of the rules, the other scripts throw ordinary errors with these names. */
const NAMES =
  /^(?:Abort|Data|DataClone|InvalidAccess|InvalidCharacter|NotSupported|Operation|QuotaExceeded|Syntax|TypeMismatch)Error$/

/** The DOMException of revision 1. */
const FirstException = class DOMException extends Error {
  /**
   * @override
   * @param {Error} value
   */
  static [Symbol.hasInstance](value) {
    // Here `DOMException` names this class, not the import. Unlike its subclasses, it also claims
    // the ordinary errors that have one of the NAMES.
    // biome-ignore-start lint/complexity/noThisInStatic: it may be a subclass
    if (Object.prototype.isPrototypeOf.call(this.prototype, value)) return true
    return this === DOMException && value?.constructor === Error && NAMES.test(value.name)
    // biome-ignore-end lint/complexity/noThisInStatic: it may be a subclass
  }
  /** @param {string | { name?: string, cause?: unknown }} options */
  constructor(message = '', options = 'Error') {
    super(message, /** @type {ErrorOptions} */ (options))
    hide(this, 'name', `${typeof options === 'object' ? (options.name ?? 'Error') : options}`)
  }
}

// An error has its stack from its constructor already.
hide(Error, 'captureStackTrace', (/** @type {object} */ target) => {
  if (!Object.hasOwn(target, 'stack')) hide(target, 'stack', new Error().stack)
})

/**
 * @param {ArrayLike<unknown> & Partial<Iterable<unknown> & AsyncIterable<unknown>>} items
 * @param {(item: unknown, index: number) => unknown} map
 */
const fromAsync = async (items, map = (item) => item, self = undefined) => {
  /** @type {unknown[]} */
  const found = []
  const isIterable = items[Symbol.asyncIterator] ?? items[Symbol.iterator]
  for await (const item of isIterable
    ? /** @type {AsyncIterable<unknown>} */ (items)
    : Array.from(items))
    found.push(await map.call(self, item, found.length))
  return found
}
hide(Array, 'fromAsync', fromAsync)

export default {
  self: globalThis,
  DOMException: DOMException ?? FirstException,
  // As in Cloudflare's workers, this is the time of the event.
  performance: { timeOrigin: 0, now: () => (isLoading() ? 0 : Date.now()) },
  /** @param {unknown} task */
  queueMicrotask(task) {
    if (typeof task !== 'function') throw new TypeError('queueMicrotask() needs a function')
    Promise.resolve().then(() => void task())
  }
}
