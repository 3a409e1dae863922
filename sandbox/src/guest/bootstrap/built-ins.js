// Saves the built-ins before the object's code can replace them, and defines the helpers that all
// parts of the bootstrap (main.js) use.

export const world = globalThis
export const { assign, create, defineProperty, freeze, hasOwn, isExtensible, keys } = Object
export const { getOwnPropertyDescriptor, getPrototypeOf, setPrototypeOf } = Object
export const { apply, defineProperty: tryToDefine, deleteProperty, ownKeys } = Reflect
export const { isArray } = Array
export const { indexOf, slice, startsWith, toLowerCase, toWellFormed } = String.prototype
export const objectPrototype = Object.prototype
export const bytesPrototype = Uint8Array.prototype
export const inherits = objectPrototype.isPrototypeOf
export const nativeRandom = Math.random
export const NativeError = Error
export const NativePromise = Promise
export const NativeProxy = Proxy
export const NativeString = String
const NativeTypeError = TypeError

/**
 * Sets a property without running a setter that the object's code has put on a prototype. So
 * `define(array, array.length, item, true, true)` is a safe `push`.
 * @type {<Target>(object: Target, name: PropertyKey, value: unknown, enumerable: boolean, writable:
 *   boolean) => Target}
 */
export const define = (object, name, value, enumerable, writable) =>
  defineProperty(object, name, {
    __proto__: null,
    value,
    enumerable,
    writable,
    configurable: writable
  })

// Works around a bug: QuickJS's iterator helpers throw when they are closed, unless their source
// has a `return`. The iterators of arrays, maps and sets have none.
const bindFunction = Function.prototype.bind
for (const name of /** @type {const} */ (['drop', 'filter', 'flatMap', 'map', 'take'])) {
  const native = Iterator.prototype[name]
  const { [name]: helper } = {
    /**
     * @this {Iterator<unknown>}
     * @param {unknown} argument
     */
    [name](argument) {
      const close = () => {
        this.return?.()
        return { value: undefined, done: true }
      }
      return apply(native, { next: apply(bindFunction, this.next, [this]), return: close }, [
        argument
      ])
    }
  }
  define(Iterator.prototype, name, helper, false, true)
}

/** A TypeError with a `code`, which is ARGUMENT_INVALID by default. */
export const Failure = /** @type {new (message: string, code?: string) => TypeError} */ (
  /** @type {unknown} */ (
    /**
     * @param {string} message
     * @param {string} [code]
     */
    function (message, code) {
      const failure = new NativeTypeError(message)
      define(failure, 'code', code === undefined ? 'ARGUMENT_INVALID' : code, true, true)
      return failure
    }
  )
)
