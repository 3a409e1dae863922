// The values that can enter and leave the sandbox: JSON values, byte arrays, big integers, dates,
// maps and sets.
import { types } from 'node:util'
import { unboxed } from '@halley/model'

export type Value =
  | null
  | boolean
  | number
  | string
  | bigint
  | Uint8Array
  | Date
  | readonly Value[]
  | ReadonlyMap<Value, Value>
  | ReadonlySet<Value>
  | { readonly [key: string]: Value }

export type PlainObject = { readonly [key: string]: Value }

/**
 * Stands for `undefined` in the arguments of a call or a message that a handler receives. Nowhere
 * else may an array hold `undefined`.
 */
export const UNDEFINED: Value = Object.freeze({})

/**
 * Levels of nesting that a value may have; a cap so that no recursion over values can overflow a
 * stack.
 */
export const VALUE_DEPTH = 64

/**
 * Bytes of a big integer. Turning one into decimal text takes time that grows with the square of
 * its length.
 */
export const BIGINT_BYTES = 1024

/** An invalid value, with the path to the offending part. */
export class ValueError extends Error {
  constructor(path: string, problem: string) {
    super(`${path} ${problem}`)
    this.name = 'ValueError'
  }
}

/**
 * A value exceeds its size limit. Unless `isExact` is set, `used` is the size at which encoding or
 * decoding stopped.
 */
export class SizeError extends Error {
  readonly used: number
  readonly allowed: number

  constructor(part: string, used: number, allowed: number, isExact = false) {
    super(
      `${part} takes ${isExact ? '' : 'more than '}${used} bytes; at most ${allowed} are allowed`
    )
    this.name = 'SizeError'
    this.used = used
    this.allowed = allowed
  }
}

/**
 * Thrown when code that supports only the usual kinds of value meets another kind, or an invalid
 * one. Such code is the translation to and from CBOR (../translation/), and the readers of the
 * interpreter's heap (../machine/footprint.ts, ../machine/collections.ts). It is a signal for
 * `unlessUnusual`, and never reaches a user.
 */
export const UNUSUAL = new Error('the value is not supported here')

/**
 * Returns the result of `walk`, or undefined if it has thrown UNUSUAL. The caller then falls back
 * on slower, general code, which either handles the value or says what is wrong with it.
 *
 * A ValueError has the same effect. `Cursor` (cursor.ts) throws one when the bytes end too early.
 */
export function unlessUnusual<T>(walk: () => T): T | undefined {
  try {
    return walk()
  } catch (error) {
    if (error === UNUSUAL || error instanceof ValueError) return undefined
    throw error
  }
}

/**
 * Returns the property name.
 * @throws ValueError if it has a lone surrogate, which would change as soon as it is written as
 *   UTF-8
 */
export function wellFormedName(name: string): string {
  if (name.isWellFormed()) return name
  const path = `the property name ${JSON.stringify(name)}`
  throw new ValueError(path, 'has half a surrogate pair, which no value may')
}

/** Is it an object made by `{}` or without a prototype, in any realm? */
export function isPlainObject(value: unknown): value is PlainObject {
  return (
    typeof value === 'object' && value !== null && !types.isProxy(value) && hasPlainPrototype(value)
  )
}

/** Like `isPlainObject`, for an object that is known not to be a Proxy. */
export function hasPlainPrototype(value: object): boolean {
  const prototype = Object.getPrototypeOf(value)
  return prototype === null || prototype === Object.prototype || isForeignObjectPrototype(prototype)
}

// Objects of another realm (a test runner's context, say) have another Object.prototype.
function isForeignObjectPrototype(prototype: object): boolean {
  return Object.getPrototypeOf(prototype) === null && Object.hasOwn(prototype, 'hasOwnProperty')
}

/** Deep equality of values. The order of an object's keys counts, because programs can see it. */
export function sameValue(a: Value, b: Value): boolean {
  if (Object.is(a, b)) return true
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false
  if (a instanceof Uint8Array || b instanceof Uint8Array) {
    return a instanceof Uint8Array && b instanceof Uint8Array && Buffer.compare(a, b) === 0
  }
  if (isArray(a) || isArray(b)) {
    return (
      isArray(a) &&
      isArray(b) &&
      a.length === b.length &&
      a.every((item, index) => sameValue(item, b[index]!))
    )
  }
  if (a instanceof Date || b instanceof Date)
    return a instanceof Date && b instanceof Date && +a === +b
  if (isCollection(a) || isCollection(b)) {
    return (
      isCollection(a) &&
      isCollection(b) &&
      a instanceof Map === b instanceof Map &&
      sameValue(itemsOf(a), itemsOf(b))
    )
  }
  const [keys, others] = [Object.keys(a), Object.keys(b)]
  return (
    keys.length === others.length &&
    keys.every((key, index) => key === others[index] && sameValue(a[key]!, b[key]!))
  )
}

export type Collection = ReadonlyMap<Value, Value> | ReadonlySet<Value>

export function isCollection(value: unknown): value is Collection {
  return value instanceof Map || value instanceof Set
}

/**
 * The members of a Set, or a Map's keys and values, alternating. It runs no method that the
 * collection itself defines.
 */
export function itemsOf(collection: Collection): Value[] {
  if (collection instanceof Set)
    return [...Set.prototype.values.call(collection)].map((member, _, all) =>
      unboxed(member, all.length)
    )
  const items: Value[] = []
  const size = Reflect.get(Map.prototype, 'size', collection)
  Map.prototype.forEach.call(collection, (value, key) => items.push(unboxed(key, size), value))
  return items
}

/**
 * The place of a part in a value: the value's name, and then a property, an index, or a place in a
 * Map or a Set for each level. Codecs keep it as a stack, and join it only for an error, since
 * errors are rare.
 */
export type Path = (string | number | { readonly isMap: boolean; index: number })[]

export function showPath([root, ...way]: Path): string {
  const steps = way.map((step) => {
    if (typeof step === 'object') return stepToItem(step.isMap, step.index)
    return typeof step === 'number' ? `[${step}]` : `.${step}`
  })
  return `${root}${steps.join('')}`
}

/** The piece of a path that leads to an item of `itemsOf`, such as `.keys()[2]`. */
export function stepToItem(isMap: boolean, index: number): string {
  return isMap ? `.${index % 2 === 0 ? 'keys' : 'values'}()[${index >> 1}]` : `.values()[${index}]`
}

export function isArray(value: Value): value is readonly Value[] {
  return Array.isArray(value)
}
