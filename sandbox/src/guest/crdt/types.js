// The functions of the global `crdt`, by which an object gives types to its fields, and the
// declaration that they make together (packages/dht/model/src/crdt/declaration.ts).
/** @import { FieldDeclaration, Fields } from '../host.js' */
import { isLoading } from '../host.js'

/**
 * What `crdt.counter()` and the other functions return. It stands in the place of a field's value
 * until the module has loaded.
 */
class CrdtType {
  #declaration
  #initial
  /**
   * @param {FieldDeclaration} declaration
   * @param {unknown} initial
   */
  constructor(declaration, initial) {
    this.#declaration = declaration
    this.#initial = initial
  }
  /**
   * @param {unknown} value
   * @returns {[FieldDeclaration, unknown] | undefined}
   */
  static open(value) {
    const isType = typeof value === 'object' && value !== null && #declaration in value
    return isType ? [value.#declaration, value.#initial] : undefined
  }
}

export let hasTypes = false
/** Whether a class is computing the initial value of a field. */
let isConstructing = false

/**
 * A value without a type of its own implicitly gets the type `latest`. This set has those
 * declarations. A flag in the declaration itself would be stored with it.
 * @type {Set<FieldDeclaration>}
 */
const implicit = new Set()

/** @param {FieldDeclaration} declaration */
export const isImplicit = (declaration) => implicit.has(declaration)

/**
 * Creates a type. It throws unless a field's initial value is being computed.
 * @param {FieldDeclaration} declaration
 * @param {unknown} initial
 * @param {string} name of the function
 */
const typed = (declaration, initial, name = declaration.type) => {
  if (!isLoading() && !isConstructing)
    throw new TypeError(
      `crdt.${name}() declares a field, so it belongs in that field's initial value. In a handler, use an ordinary value. A class cannot get the type from a function in another file`
    )
  hasTypes = true
  return new CrdtType(declaration, initial)
}

/**
 * @param {unknown} value
 * @returns {value is Fields}
 */
export const isPlain = (value) =>
  typeof value === 'object' && value !== null && Object.getPrototypeOf(value) === Object.prototype

/** @param {unknown} value */
const isKey = (value) =>
  value === null || ['string', 'number', 'bigint', 'boolean'].includes(typeof value)

/**
 * @param {unknown} value
 * @returns {boolean}
 */
const containsType = (value) => {
  if (CrdtType.open(value) !== undefined) return true
  if (value instanceof Map || value instanceof Set) return [...value].some(containsType)
  return (isPlain(value) || Array.isArray(value)) && Object.values(value).some(containsType)
}

/**
 * Returns the value, and throws if it contains a type.
 * @param {unknown} value a value that merges as a whole
 */
const withoutTypes = (value) => {
  if (!containsType(value)) return value
  throw new TypeError(
    'a crdt type can stand only in a field, in crdt.map(), or in a plain object in one of these places'
  )
}

/**
 * The declaration and the initial value of a part of the state.
 * @param {unknown} part
 * @param {boolean} isRecord whether a plain object merges field by field even if it has no types in
 *   it
 * @returns {[FieldDeclaration, unknown]}
 */
const readPart = (part, isRecord) => {
  const opened = CrdtType.open(part)
  if (opened !== undefined) return opened
  if (!isPlain(part) || !(isRecord || containsType(part))) {
    /** @type {FieldDeclaration} */
    const declaration = { type: 'latest', initial: withoutTypes(part) }
    if (isLoading()) implicit.add(declaration)
    return [declaration, part]
  }
  /** @type {[Record<string, FieldDeclaration>, Fields]} */
  const [fields, initial] = [{}, {}]
  for (const name of Object.keys(part)) [fields[name], initial[name]] = readPart(part[name], false)
  return [{ type: 'record', fields }, initial]
}

/**
 * The declaration and the initial value of a field of the state. Undefined if it has no
 * type.
 * @param {unknown} field
 */
export const readField = (field) => (containsType(field) ? readPart(field, false) : undefined)

/**
 * The initial value of a class's field, for a new instance.
 * @param {() => unknown} initialiser
 */
export const constructField = (initialiser) => {
  isConstructing = true
  try {
    return readPart(initialiser(), false)[1]
  } finally {
    isConstructing = false
  }
}

/** @param {'max' | 'min'} type */
const extreme =
  (type) =>
  (/** @type {unknown} */ initial = null) => {
    if (initial !== null && !Number.isFinite(initial) && !(initial instanceof Date))
      throw new TypeError(
        `crdt.${type}() begins with a finite number, a Date, or null for no value yet`
      )
    return typed({ type, initial }, initial)
  }

export const crdtTypes = {
  counter(initial = 0) {
    if (!Number.isSafeInteger(initial)) throw new TypeError('crdt.counter() begins with an integer')
    return typed({ type: 'counter', initial }, initial)
  },
  /** @param {unknown} initial */
  latest: (initial) => typed({ type: 'latest', initial: withoutTypes(initial) }, initial),
  max: extreme('max'),
  min: extreme('min'),
  set(elements = /** @type {unknown[]} */ ([])) {
    if (!Array.isArray(elements) || !elements.every(isKey))
      throw new TypeError(
        'crdt.set() takes nothing, or an array of its first elements, such as strings'
      )
    const initial = new Set(elements)
    return typed({ type: 'set', initial: initial.size > 0 ? [...initial] : undefined }, initial)
  },
  /**
   * @param {unknown} entry
   * @param {unknown} [entries]
   */
  map(entry, entries) {
    if (entries !== undefined)
      throw new TypeError('crdt.map() begins empty. Set its first entries in onPut')
    if (entry === undefined || typeof entry === 'function')
      throw new TypeError('crdt.map() needs the type of its values, as in crdt.map(crdt.counter())')
    return typed({ type: 'map', of: readPart(entry, true)[0] }, new Map())
  },
  /**
   * @param {unknown} name
   * @param {unknown} type
   */
  renamed(name, type) {
    if (typeof name !== 'string' || type === undefined || typeof type === 'function')
      throw new TypeError(
        "crdt.renamed() needs the field's old name and its type, as in crdt.renamed('likes', crdt.counter())"
      )
    const [inner, initial] = readPart(type, false)
    const declaration = {
      ...inner,
      formerNames: [...new Set([name, ...(inner.formerNames ?? [])])]
    }
    if (implicit.has(inner)) implicit.add(declaration)
    return typed(declaration, initial, 'renamed')
  }
}
