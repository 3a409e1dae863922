// Remembers which query operators, such as `gte`, the author's source has spelled in which object.
// The compiler inserts the calls (../classes/operators.ts). The marks are kept apart from the
// objects, because any object may have a property `prefix` or `in`, and packages such as zod fail
// on an object with further keys.

/** @type {WeakMap<object, readonly string[]>} */
const marks = /* @__PURE__ */ new WeakMap()

/** The keys under which marks travel from `carry` to `mark`. @type {Map<PropertyKey, string>} */
const carriers = /* @__PURE__ */ new Map()

/** @type {(object: object, name: string) => boolean} */
export const isMarked = (object, name) => marks.get(object)?.includes(name) === true

/**
 * Gives an object these marks, and those that were carried into it. Returns the object.
 * @type {<T>(object: T, ...names: string[]) => T}
 */
export const mark = (object, ...names) => {
  if (typeof object !== 'object' || object === null) return object
  for (const key of Object.getOwnPropertySymbols(object)) {
    const name = carriers.get(key)
    if (name !== undefined && Reflect.deleteProperty(object, key)) names.push(name)
  }
  if (names.length > 0) marks.set(object, [...new Set([...(marks.get(object) ?? []), ...names])])
  return object
}

/**
 * Returns a stand-in for a value whose properties are about to be copied. It has the value's marks
 * as properties, so that they are copied too.
 * @param {object} source
 */
export const carry = (source) => {
  const names = marks.get(source)
  if (names === undefined) return source
  /** @type {Record<PropertyKey, unknown>} */
  const standIn = { ...source }
  for (const name of names) {
    const key = Symbol.for(`halley.operator.${name}`)
    carriers.set(key, name)
    standIn[key] = true
  }
  return standIn
}
