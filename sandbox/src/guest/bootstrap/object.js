// Inside the interpreter: splits the module's default export into data and handlers when the code
// loads, and turns each event's state into `this`.
import {
  apply,
  assign,
  create,
  define,
  deleteProperty,
  Failure,
  getOwnPropertyDescriptor,
  getPrototypeOf,
  hasOwn,
  isArray,
  isExtensible,
  objectPrototype,
  ownKeys,
  setPrototypeOf,
  startsWith,
  toLowerCase,
  tryToDefine
} from './built-ins.js'
import { observeWatchedCalls } from './caller.js'
import { hasReadLocales } from './locales.js'
import { declarePrivates, hidden, hidePrivates, PROGRESS, showPrivates } from './privates.js'

/** @typedef {Record<PropertyKey, unknown>} Fields */

/**
 * A compiled class names its prototype under this key. The state then inherits from that, and not
 * from the default export's methods.
 */
const PROTOTYPE = /** @type {PropertyKey} */ (Symbol.for('halley.prototype'))
/** A compiled class has this key if it asks for the stricter rules (see `strict`). */
const STRICT = /** @type {PropertyKey} */ (Symbol.for('halley.strict'))
/** A compiled class has this key if an unknown option fails its calls (options.js). */
const REFUSES_OPTIONS = /** @type {PropertyKey} */ (Symbol.for('halley.refusesOptions'))
/** A compiled class lists its private fields under this key (privates.js). */
const PRIVATES = /** @type {PropertyKey} */ (Symbol.for('halley.privates'))

/**
 * The prototype of a compiled class. Undefined for any other object.
 * @type {Fields | undefined}
 */
export let inherited
/**
 * Whether the host warns when a stored instance loses methods or private fields, and fails the
 * event on an unhandled rejection.
 */
export let strict = false
export let refusesOptions = false
/**
 * The default export's functions. The state inherits from this object, unless the code is a class.
 */
let methods = objectPrototype
/**
 * The `this` of the handlers.
 * @type {Fields}
 */
export let self
/**
 * If set, each event's state is copied into this object, because variables may point at it (`bind`,
 * `forgetState`).
 * @type {Fields | undefined}
 */
let bound
/** @type {string | undefined} */
export let nodeID
/** @type {string | undefined} */
export let nodeIP

// `Object.assign(this, changes)` must not let a caller's data replace the methods. So they are
// read-only, which makes the assignment of a field with the same name fail, and `this` refuses
// `__proto__`.
const READ_ONLY = { __proto__: null, writable: false }
const setProto = /** @type {Function} */ (
  getOwnPropertyDescriptor(objectPrototype, '__proto__')?.set
)
const guarded = {
  /** @param {unknown} prototype */
  set ['__proto__'](prototype) {
    if (this === self) throw new Failure('__proto__ cannot be the name of a field', 'VALUE_INVALID')
    apply(setProto, this, [prototype])
  }
}
tryToDefine(objectPrototype, '__proto__', {
  set: getOwnPropertyDescriptor(guarded, '__proto__')?.set
})

/**
 * Makes the methods of a class and of its base classes read-only.
 * @param {Fields} prototype of a class
 */
const protectMethods = (prototype) => {
  for (let at = prototype; at !== null && at !== objectPrototype; at = getPrototypeOf(at)) {
    const names = ownKeys(at)
    for (let index = 0; index < names.length; index++)
      if (typeof getOwnPropertyDescriptor(at, names[index])?.value === 'function')
        tryToDefine(at, names[index], READ_ONLY)
  }
}

/**
 * Whether a method's name looks like that of a handler. This includes misspellings, such as
 * `OnGet`, so that the node can refuse them in new code.
 * @param {string} name
 */
const mayBeHandler = (name) => {
  const lower = apply(toLowerCase, name, [])
  return (
    apply(startsWith, lower, ['on']) ||
    apply(startsWith, lower, ['selectre']) ||
    apply(startsWith, lower, ['select_re'])
  )
}

/**
 * Splits the default export. Returns `[[data, names of handlers], the default export,
 * ...handlers]`, or `[[an error message]]`. `define(…, true, true)` adds an enumerable and writable
 * property without running a setter (built-ins.js).
 * @param {{ default?: Fields | null }} namespace
 */
export const adopt = (namespace) => {
  const object = namespace.default
  if (object === undefined)
    return [['the module has no default export; write: export default { … }']]
  if (typeof object !== 'object' || object === null || isArray(object))
    return [['the default export must be a plain object']]
  const prototype = getPrototypeOf(object)
  if (prototype !== objectPrototype && prototype !== null)
    return [['the default export must be a plain object, not an instance of a class']]
  const names = ownKeys(object)
  const data = {}
  /** @type {string[]} */
  const handlers = []
  const found = [[data, handlers]]
  methods = create(objectPrototype)
  define(found, 1, object, true, true)
  for (let index = 0; index < names.length; index++) {
    const name = names[index]
    if (typeof name === 'symbol') {
      if (name === PROTOTYPE) inherited = /** @type {Fields} */ (object[name])
      if (name === STRICT) strict = true
      if (name === REFUSES_OPTIONS) refusesOptions = true
      if (name === PRIVATES) declarePrivates(/** @type {string[]} */ (object[name]))
      continue
    }
    const property = getOwnPropertyDescriptor(object, name)
    if (property === undefined || !hasOwn(property, 'value'))
      return [
        ['the default export has an accessor, ' + name + '; only data and methods are allowed']
      ]
    const { value } = property
    if (typeof value !== 'function') define(data, name, value, true, true)
    else {
      define(methods, name, value, false, false)
      if (mayBeHandler(name)) {
        define(handlers, handlers.length, name, true, true)
        define(found, found.length, value, true, true)
      }
    }
  }
  if (typeof inherited === 'object') {
    protectMethods(inherited)
    observeWatchedCalls()
  }
  if (hasReadLocales && ((inherited ?? object).onMerge || object.onValidate))
    return [
      [
        'code with onMerge or onValidate cannot format or compare with Intl while it loads, because every replica must compute the same result; do that in a handler'
      ]
    ]
  return found
}

/**
 * Empties the default export so that it can serve as `this`, unless it is a class, frozen or
 * sealed.
 * @param {Fields} object the default export
 */
export const bind = (object) => {
  if (typeof inherited === 'object') return
  const names = ownKeys(object)
  if (!isExtensible(object)) return
  for (let index = 0; index < names.length; index++)
    if (!getOwnPropertyDescriptor(object, names[index])?.configurable) return
  for (let index = 0; index < names.length; index++)
    if (typeof names[index] === 'string') delete object[names[index]]
  // Without a prototype it has no setters, so none of the object's code runs when it gets the
  // state.
  bound = setPrototypeOf(object, null)
  return bound
}

/**
 * Whether the state has the field PROGRESS. It is enumerable only while the state is serialised.
 */
export let hasProgress = false

/**
 * Shows or hides the field PROGRESS. It keeps its position, so a call that only reads leaves the
 * same bytes.
 * @param {boolean} enumerable
 */
export const showProgress = (enumerable) => {
  if (hasOwn(self, PROGRESS)) tryToDefine(self, PROGRESS, { __proto__: null, enumerable })
}

/**
 * Installs an event's state, and returns `this`.
 * @param {[state: Fields, nodeID: string, nodeIP: string]} object
 * @param {boolean} [mayHaveMarks] see `hidePrivates`
 */
export const receive = (object, mayHaveMarks) => {
  self = bound === undefined ? object[0] : assign(bound, object[0])
  setPrototypeOf(self, typeof inherited === 'object' ? inherited : methods)
  hasProgress = inherited !== undefined && hasOwn(self, PROGRESS)
  if (hasProgress) showProgress(false)
  hidePrivates(self, mayHaveMarks)
  nodeID = object[1]
  nodeIP = object[2]
  return self
}

/**
 * Switches the private fields of `this` between their hidden and their stored form (privates.js).
 * The code that is bundled with a class uses this to work on the stored form. Returns whether the
 * fields were hidden before.
 * @param {boolean} isHidden
 */
export const switchPrivates = (isHidden) => {
  const wasHidden = hidden !== undefined
  showPrivates(self)
  if (isHidden) hidePrivates(self, true)
  return wasHidden
}

/**
 * Empties `this` after an event. Closures in `comet.cached` may refer to it, so it takes the next
 * state too, unless it is frozen or sealed.
 */
export const forgetState = () => {
  const names = ownKeys(self)
  let isReusable = isExtensible(self)
  for (let index = 0; index < names.length; index++)
    isReusable &&= deleteProperty(self, names[index])
  bound = isReusable ? setPrototypeOf(self, null) : undefined
}
