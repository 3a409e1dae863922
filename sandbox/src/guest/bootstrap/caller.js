// Holds the event's caller, and notes whether a watched method has looked at it. If it has not, its
// result is the same for all users who watch it, and the node runs it only once for them.
//
// Code reaches the caller in two ways: by `comet.caller`, and as the argument of its handler. The
// `onGet` of a class only reads the call from that argument, and never passes it to a method. So a
// proxy can take its place unnoticed, and report any other use.
import { hasOwn, isArray, NativeProxy } from './built-ins.js'

/** @type {Caller | undefined} */
let caller
let isClass = false

/** True only while a watched method has learnt nothing about its caller. */
export let ignoresCaller = false

/** Only for a class. The handlers of other code may store or return their argument. */
export const observeWatchedCalls = () => {
  isClass = true
}

export const currentCaller = () => {
  ignoresCaller = false
  return caller
}

/** @param {Caller | undefined} other */
export const replaceCaller = (other) => {
  caller = other
  ignoresCaller = false
}

/** @param {Caller} given */
export const isWatchedCall = (given) =>
  isClass &&
  hasOwn(given, 'watching') &&
  hasOwn(given, 'payload') &&
  isArray(given.payload) &&
  !hasOwn(given, 'connection')

/** @param {Caller} target @param {keyof Caller | 'connection'} name */
const readField = (target, name) => {
  // A room asks for this. Looking it up could hand the caller to a getter of Object.prototype.
  if (name === 'connection') return undefined
  if (name !== 'payload') ignoresCaller = false
  return target[name]
}

/** Each use of a proxy looks up a trap on this handler. Without one, it goes to the target. */
const observer = new NativeProxy(
  {},
  /** @type {ProxyHandler<object>} */ ({
    __proto__: null,
    get(_, trap) {
      if (trap === 'get') return readField
      ignoresCaller = false
      return undefined
    }
  })
)

/** The handler's argument in a watched call. @param {Caller} given */
export const observed = (given) => {
  ignoresCaller = true
  return new NativeProxy(given, observer)
}
