// The `#private` members of an author's class. The compiler turns `this.#role` into `this[key]`
// (../classes/fields.ts). The key is a symbol, so a caller can neither name nor list it.
//
// A state has two forms. In its stored form, the field has the name '#role'. While a method runs,
// the field is hidden under its symbol. The sandbox converts between the two
// (sandbox/src/guest/bootstrap/privates.js).
/** @import { Method, State } from './types.js' */
import { MIGRATIONS_FIELD } from './host.js'

/**
 * The sandbox's function that hides (true) or shows (false) the private fields of `this`. It is
 * absent in a sandbox that does not convert. The keys are then the stored names.
 */
const switchOfSandbox = () => globalThis.comet?.[Symbol.for('halley.privates')]

/** @type {Map<string, symbol>} */
const privateFieldKeys = /* @__PURE__ */ new Map()
/** @type {Map<string, symbol>} */
const privateMethodKeys = /* @__PURE__ */ new Map()

/**
 * Returns the key that replaces a private name.
 * @param {string} name such as '#role'
 * @param {boolean} isField
 */
export const declarePrivate = (name, isField) => {
  if (!switchOfSandbox()) return name
  const key = isField ? Symbol.for(name) : Symbol(name)
  const keys = isField ? privateFieldKeys : privateMethodKeys
  keys.set(name, key)
  return key
}

/** The key of the method or accessor of this name. @param {string} name */
export const keyOfMember = (name) => /** @type {string} */ (privateMethodKeys.get(name) ?? name)

/** The names of the private methods and accessors. */
export const privateMethodNames = () => [...privateMethodKeys.keys()]

/**
 * Whether the sandbox hides the private fields of this bundle. It does not if the bundle accesses
 * them by their stored names.
 */
let wasHidden = false

/** Gives `this` its stored form. */
export const showPrivateFields = () => {
  wasHidden = switchOfSandbox()?.(false) === true
}

export const hidePrivateFields = () => switchOfSandbox()?.(true)

/**
 * Converts an instance that the constructor has made into the stored form.
 * @param {State} instance
 */
export const storedFormOf = (instance) => {
  const made = [...privateFieldKeys].filter(([, key]) =>
    Object.prototype.propertyIsEnumerable.call(instance, key)
  )
  if (made.length === 0) return instance
  const fields = made.map(([name, key]) => [name, Reflect.get(instance, key)])
  return /** @type {State} */ (Object.fromEntries([...Object.entries(instance), ...fields]))
}

/**
 * The stored form of the state that a hook leaves while the private fields are hidden. Like the
 * sandbox, it takes those that the state lacks from `self`.
 * @param {State} state
 * @param {State} self
 */
export const withHiddenFields = (state, self) => {
  const stored = { ...state }
  for (const [name, key] of privateFieldKeys)
    stored[name] = Reflect.get(Object.hasOwn(state, key) ? state : self, key)
  return stored
}

/**
 * Lets `state.#role` reach the field in a stored state, such as the `previous` of onUpgrade.
 * @param {State} state
 */
export const linkPrivateFields = (state) => {
  for (const [name, key] of privateFieldKeys) {
    /** @param {unknown} value */
    const set = (value) => {
      state[name] = value
    }
    Reflect.defineProperty(state, key, { get: () => state[name], set, configurable: true })
  }
}

/**
 * Lets `copy.#role` reach the field in a copy of a stored state, such as `{ ...previous }`, which
 * has only the stored name. Returns a function that undoes this.
 */
const linkCopies = () => {
  for (const [name, key] of privateFieldKeys)
    Reflect.defineProperty(Object.prototype, key, {
      /** @this {State} */
      get() {
        return this[name]
      },
      /** @this {State} @param {unknown} value */
      set(value) {
        this[name] = value
      },
      configurable: true
    })
  return () => {
    for (const key of privateFieldKeys.values()) Reflect.deleteProperty(Object.prototype, key)
  }
}

/**
 * Marks a sibling's state that lacks a private field, and its copies. The field stays absent if
 * onMerge picks that sibling. An `undefined` in its place would erase it in `{ ...a, ...b }`.
 */
const LACKS_FIELDS = /* @__PURE__ */ Symbol()

/** The `this` of the author's onUpgrade or onMerge, while that runs. @type {State | undefined} */
let veiledState

/**
 * Runs after the fields of each new instance of the class. One that onUpgrade or onMerge makes gets
 * the stored form. Otherwise `{ ...new Shop(), ...previous }` would have each private field twice,
 * and the initial value would win.
 * @param {State} instance
 */
export const settlePrivateFields = (instance) => {
  if (veiledState === undefined) return
  for (const [name, key] of privateFieldKeys)
    if (Object.prototype.propertyIsEnumerable.call(instance, key)) {
      instance[name] = Reflect.get(instance, key)
      Reflect.deleteProperty(instance, key)
      // `{ ...new Shop(), ...this }` has to copy the field too. No reply or state keeps a symbol.
      if (veiledState[name] !== undefined)
        Reflect.defineProperty(veiledState, key, { enumerable: true })
    }
  linkPrivateFields(instance)
}

/**
 * Prepares `this`, in its stored form, for onUpgrade or onMerge. These hooks may copy private
 * fields from stored states by name, as with `Object.assign(this, previous)`. So the fields keep
 * their stored names, and are only made non-enumerable.
 *
 * Returns a function to call with the hook's result. It makes the fields enumerable again. If the
 * hook has returned another object than `this`, it adds the private fields that this object lacks.
 * @param {State} state
 * @param {boolean} showsFormer whether stored private fields that the class does not declare stay
 *   ordinary properties, which the hook can drop like any others
 * @returns {(result: unknown) => unknown}
 */
export const veilPrivateFields = (state, showsFormer) => {
  const stored = Object.keys(state).filter((name) => name[0] === '#' && name !== MIGRATIONS_FIELD)
  const veiled = new Set([...(showsFormer ? [] : stored), ...privateFieldKeys.keys()])
  const names = wasHidden ? [...veiled] : []
  for (const name of names)
    Reflect.defineProperty(state, name, { enumerable: false, writable: true, configurable: true })
  linkPrivateFields(state)
  // Defining a field above has created it, as undefined, if the state lacked it. Such a field is
  // removed again unless the hook has set it.
  const absent = names.filter((name) => !stored.includes(name))
  const unlinkCopies = linkCopies()
  veiledState = state
  return (result) => {
    unlinkCopies()
    veiledState = undefined
    for (const name of names.filter((name) => Object.hasOwn(state, name)))
      if (state[name] === undefined && absent.includes(name)) Reflect.deleteProperty(state, name)
      else Reflect.defineProperty(state, name, { enumerable: true })
    if (typeof result !== 'object' || result === null || Array.isArray(result) || result === state)
      return result
    // Another instance of the class can be stored only as a plain object.
    const isInstance = Object.getPrototypeOf(result) === Object.getPrototypeOf(state)
    const given = storedFormOf(/** @type {State} */ (isInstance ? { ...result } : result))
    const isOfSibling = Object.hasOwn(result, LACKS_FIELDS)
    const kept = names.filter(
      (name) =>
        Object.hasOwn(state, name) &&
        !Object.hasOwn(given, name) &&
        !(isOfSibling && privateFieldKeys.has(name))
    )
    if (kept.length === 0) return given
    return { ...given, ...Object.fromEntries(kept.map((name) => [name, state[name]])) }
  }
}

/** The onMerge of the object that runs a class. @param {Method} onMerge the author's */
export const mergeHandlerOf = (onMerge) =>
  /** @this {State} @param {{ state: State }[]} siblings @param {unknown[]} rest */
  function (siblings, ...rest) {
    showPrivateFields()
    for (const { state } of siblings) {
      linkPrivateFields(state)
      if (privateFieldKeys.keys().some((name) => !Object.hasOwn(state, name)))
        Reflect.set(state, LACKS_FIELDS, true)
    }
    const complete = veilPrivateFields(this, false)
    const result = onMerge.call(this, siblings, ...rest)
    return result instanceof Promise ? result.then(complete) : complete(result)
  }
