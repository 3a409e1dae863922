// Hides the `#private` fields of a class's instance while its code runs. They are stored as
// properties whose names begin with `#`, and compiled code reaches them under symbols
// (packages/ordered/aso/src/guest/privates.js), which no caller can send:
//
//   stored      { name: 'Ann', '#role': 'guest' }
//   hidden      { name: 'Ann', '#role': undefined, [Symbol.for('#role')]: 'guest' }
//               Only `name` is enumerable.
//
// The empty property keeps the field's position, so a call that only reads leaves the same bytes.
// The host allows few instructions here, so only built-in functions walk through the public fields.
import {
  apply,
  assign,
  create,
  define,
  deleteProperty,
  Failure,
  getPrototypeOf,
  hasOwn,
  indexOf,
  isExtensible,
  objectPrototype,
  slice,
  tryToDefine
} from './built-ins.js'

/** @typedef {Record<PropertyKey, unknown>} Instance */

/** The progress of a class's migrations (MIGRATIONS_FIELD in the model), which object.js hides. */
export const PROGRESS = '#halley:migrations'

/**
 * A state with more names that begin with `#` uses them as data, and could not be read within the
 * host's budget if they were all hidden.
 */
const MOST_HIDDEN = 256

const { keys: publicNames } = Object
const { join } = Array.prototype
const symbolOf = /** @type {(name: string) => symbol} */ (Symbol.for)

const EMPTY = {
  __proto__: null,
  value: undefined,
  enumerable: false,
  writable: true,
  configurable: true
}

/**
 * The private fields that the class declares. Undefined for code that does not use the
 * symbols.
 * @type {string[] | undefined}
 */
let declared
/**
 * The names of the hidden fields. Undefined while the state has its stored form.
 * @type {string[] | undefined}
 */
export let hidden

/** @param {string[]} names */
export const declarePrivates = (names) => {
  declared = []
  for (let index = 0; index < names.length && index < MOST_HIDDEN; index++)
    define(declared, index, `${names[index]}`, true, true)
}

/**
 * The enumerable properties whose names begin with `#`, or undefined if there is none.
 * @param {Instance} state
 */
const markedNames = (state) => {
  // The names are joined into one string, which `indexOf` searches natively for a `#` after a
  // separator.
  const all = '\0' + apply(join, publicNames(state), ['\0']) + '\0'
  /** @type {string[] | undefined} */
  let names
  for (let at = apply(indexOf, all, ['\0#']); at >= 0; at = apply(indexOf, all, ['\0#', at + 1])) {
    const name = apply(slice, all, [at + 1, apply(indexOf, all, ['\0', at + 1])])
    names ??= []
    if (names.length === MOST_HIDDEN) break
    if (name !== PROGRESS) define(names, names.length, name, true, true)
  }
  return names
}

/**
 * Moves a field's value to its symbol, and leaves an empty property in its place.
 * @param {Instance} state
 * @param {string} name
 */
const hideField = (state, name) => {
  const value = hasOwn(state, name) ? state[name] : undefined
  tryToDefine(state, name, EMPTY)
  define(state, symbolOf(name), value, false, true)
}

/**
 * Hides the declared fields, and those that earlier versions of the class have left behind.
 * @param {Instance} state
 * @param {boolean} [mayHaveMarks] false if the host has seen no `#` in the state's names
 */
export const hidePrivates = (state, mayHaveMarks) => {
  hidden = declared
  if (hidden === undefined) return
  for (let index = 0; index < hidden.length; index++) hideField(state, hidden[index])
  const others = mayHaveMarks === false ? undefined : markedNames(state)
  if (others === undefined) return
  for (let index = 0; index < others.length; index++) hideField(state, others[index])
  for (let index = 0; index < hidden.length; index++)
    define(others, others.length, hidden[index], true, true)
  hidden = others
}

/**
 * Gives the state its stored form for the rest of the event.
 * @param {Instance} state
 */
export const showPrivates = (state) => {
  if (hidden === undefined) return
  for (let index = 0; index < hidden.length; index++) {
    const key = symbolOf(hidden[index])
    if (state[key] === undefined) deleteProperty(state, hidden[index])
    else define(state, hidden[index], state[key], true, true)
    deleteProperty(state, key)
  }
  hidden = undefined
}

/** @type {(name: string) => never} */
const refuseName = (name) => {
  throw new Failure(
    `the property "${apply(slice, name, [0, 64])}" cannot be stored, because only private fields have names that begin with #; write this.#name for a private field, and keep names from callers in a Map`,
    'VALUE_INVALID'
  )
}

/**
 * What to serialise as the new state. An object that a handler has returned in place of `this`
 * keeps the private fields of `this`.
 * @param {Instance} state
 * @param {Instance} self
 * @param {string[]} names the hidden fields
 */
export const withPrivates = (state, self, names) => {
  if (typeof state !== 'object' || state === null) return state
  const prototype = getPrototypeOf(state)
  // Only `this`, another instance of its class, or a plain object gets the private fields.
  if (prototype !== objectPrototype && prototype !== null && prototype !== getPrototypeOf(self))
    return state
  // All private fields are hidden now, so any visible name with `#` was set as a public field. That
  // does not hold if MOST_HIDDEN was reached.
  const marked = names.length < MOST_HIDDEN ? markedNames(state) : undefined
  if (marked !== undefined && marked.length > 0) refuseName(marked[0])
  const stored = state === self && isExtensible(self) ? self : assign(create(null), state)
  for (let index = 0; index < names.length; index++) {
    const name = names[index]
    if (hasOwn(self, name) && self[name] !== undefined) refuseName(name)
    const key = symbolOf(name)
    const value = hasOwn(state, key) ? state[key] : self[key]
    if (value !== undefined) define(stored, name, value, true, true)
  }
  return stored
}

/**
 * Undoes `withPrivates`, because the reply may contain `this`.
 * @param {Instance} self
 * @param {string[]} names
 */
export const hideAgain = (self, names) => {
  for (let index = 0; index < names.length; index++) tryToDefine(self, names[index], EMPTY)
}
