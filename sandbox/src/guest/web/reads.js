// `comet.object` and `comet.queries` of a class, whose methods and query functions await other
// instances (docs/build/reads.md). A workflow has its own (../workflows/calls.js).
import { host, provideReads, read } from '../host.js'

/** @param {string} what */
const invalidKey = (what) => Object.assign(new TypeError(what), { code: 'KEY_INVALID' })

/**
 * Clears the error's stack, so that the rejection fails the call if nothing awaits it: a read is
 * often an access check. The rejection of any other host call gives only a warning, and is
 * recognised by its stack (../../machine/rejections.ts).
 * @param {Error} error
 */
const rethrow = (error) => {
  error.stack = undefined
  throw error
}

/**
 * @param {'object' | 'queries'} type
 * @param {string} key
 * @param {string} method
 * @param {unknown[]} args
 */
const begin = (type, key, method, args) => {
  try {
    // An array cannot hold undefined, but a property can be absent.
    return read(type, key, { method, args: args.map((value) => ({ value })) }).catch(rethrow)
  } catch (thrown) {
    const error = /** @type {Error} */ (thrown)
    if (error.code === 'ACTIONS_EXCEEDED')
      error.message += ', and each read is one. Let one instance answer for many, or query an index'
    throw error
  }
}

/**
 * A proxy on which any method call becomes a read of another object. It has no `then`, `toJSON` or
 * `toString`, so awaiting or printing it calls nothing.
 * @param {'object' | 'queries'} type
 * @param {string} key
 */
const remote = (type, key) => {
  /** @type {ProxyHandler<object>['get']} */
  const get = (_, method) =>
    typeof method !== 'string' ||
    method === 'then' ||
    method === 'toJSON' ||
    method in Object.prototype
      ? undefined
      : (/** @type {unknown[]} */ ...args) => begin(type, key, method, args)
  return new Proxy({}, { get })
}

provideReads({
  object(name, id) {
    if (typeof name !== 'string' || typeof id !== 'string' || !host('isInstance', name, id))
      throw invalidKey(
        'comet.object() needs the name of a class, and an id, which is text and not empty'
      )
    return remote('object', `${name}/${id}`)
  },
  queries(name) {
    if (typeof name !== 'string' || !host('isInstance', name, 'query'))
      throw invalidKey('comet.queries() needs the name of a class')
    return remote('queries', name)
  }
})

export default {}
