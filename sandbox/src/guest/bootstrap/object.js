// Inside the interpreter: splits the module's default export into data and handlers when the code loads, and turns each event's state into `this`.
import {
  apply,
  assign,
  create,
  define,
  deleteProperty,
  getOwnPropertyDescriptor,
  getPrototypeOf,
  hasOwn,
  isArray,
  isExtensible,
  objectPrototype,
  ownKeys,
  setPrototypeOf,
  startsWith,
  tryToDefine
} from './built-ins.js'
import { hasReadLocales } from './locales.js'

/** @typedef {Record<PropertyKey, unknown>} Fields */

/** A compiled class names its prototype under this key. The state then inherits from that, and not from the default export's methods. */
const PROTOTYPE = /** @type {PropertyKey} */ (Symbol.for('halley.prototype'))
/** A compiled class has this key if it asks for the stricter rules (see `strict`). */
const STRICT = /** @type {PropertyKey} */ (Symbol.for('halley.strict'))

/** The prototype of a compiled class. Undefined for any other object. @type {Fields | undefined} */
export let inherited
/** Whether the host warns when a stored instance loses methods or private fields, and fails the event on an unhandled rejection. */
export let strict = false
/** The default export's functions. The state inherits from this object, unless the code is a class. */
let methods = objectPrototype
/** The `this` of the handlers. @type {Fields} */
export let self
/** If set, each event's state is copied into this object, because variables may point at it (`bind`, `forgetState`). @type {Fields | undefined} */
let bound
/** @type {string | undefined} */
export let nodeID
/** @type {string | undefined} */
export let nodeIP

/**
 * Splits the default export. Returns `[[data, names of handlers], the default export, ...handlers]`, or `[[an error message]]`.
 * `define(…, true, true)` adds an enumerable and writable property without running a setter (built-ins.js).
 * @param {{ default?: Fields | null }} namespace
 */
export const adopt = (namespace) => {
  const object = namespace.default
  if (object === undefined) return [['the module has no default export; write: export default { … }']]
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
      continue
    }
    const property = getOwnPropertyDescriptor(object, name)
    if (property === undefined || !hasOwn(property, 'value'))
      return [['the default export has an accessor, ' + name + '; only data and methods are allowed']]
    const { value } = property
    if (typeof value !== 'function') define(data, name, value, true, true)
    else {
      define(methods, name, value, false, true)
      if (apply(startsWith, name, ['on']) || name === 'selectReplicas') {
        define(handlers, handlers.length, name, true, true)
        define(found, found.length, value, true, true)
      }
    }
  }
  if (hasReadLocales && ((inherited ?? object).onMerge || object.onValidate))
    return [
      [
        'code with onMerge or onValidate cannot format or compare with Intl while it loads, because every replica must compute the same result; do that in a handler'
      ]
    ]
  return found
}

/** Empties the default export so that it can serve as `this`, unless it is a class, frozen or sealed. @param {Fields} object the default export */
export const bind = (object) => {
  if (typeof inherited === 'object') return
  const names = ownKeys(object)
  if (!isExtensible(object)) return
  for (let index = 0; index < names.length; index++)
    if (!getOwnPropertyDescriptor(object, names[index])?.configurable) return
  for (let index = 0; index < names.length; index++)
    if (typeof names[index] === 'string') delete object[names[index]]
  // Without a prototype it has no setters, so none of the object's code runs when it gets the state.
  bound = setPrototypeOf(object, null)
  return bound
}

/** The progress of a class's migrations (MIGRATIONS_FIELD in the model). It is enumerable only while the state is serialised. */
const PROGRESS = '#halley:migrations'
export let hasProgress = false

/** Shows or hides the field PROGRESS. It keeps its position, so a call that only reads leaves the same bytes. @param {boolean} enumerable */
export const showProgress = (enumerable) => {
  if (hasOwn(self, PROGRESS)) tryToDefine(self, PROGRESS, { __proto__: null, enumerable })
}

/** Installs an event's state, and returns `this`. @param {[state: Fields, nodeID: string, nodeIP: string]} object */
export const receive = (object) => {
  self = bound === undefined ? object[0] : assign(bound, object[0])
  setPrototypeOf(self, typeof inherited === 'object' ? inherited : methods)
  hasProgress = inherited !== undefined && hasOwn(self, PROGRESS)
  if (hasProgress) showProgress(false)
  nodeID = object[1]
  nodeIP = object[2]
  return self
}

/** Empties `this` after an event. Closures in `comet.cached` may refer to it, so it takes the next state too, unless it is frozen or sealed. */
export const forgetState = () => {
  const names = ownKeys(self)
  let isReusable = isExtensible(self)
  for (let index = 0; index < names.length; index++) isReusable &&= deleteProperty(self, names[index])
  bound = isReusable ? setPrototypeOf(self, null) : undefined
}
