// Explains why something is not a value, that is, cannot be stored or sent. The host's serialiser
// only says that it has failed, so this code then looks for the part at fault. It reads
// descriptors, and so runs none of the object's getters.
import {
  apply,
  bytesPrototype,
  getOwnPropertyDescriptor,
  getPrototypeOf,
  hasOwn,
  inherits,
  isArray,
  objectPrototype,
  ownKeys,
  slice,
  world
} from './built-ins.js'

/** The prototypes of the built-in objects that are not values. */
const nonValues = [
  ...[
    'WeakMap',
    'WeakSet',
    'WeakRef',
    'RegExp',
    'Promise',
    'Error',
    'Number',
    'String',
    'Boolean',
    'BigInt'
  ],
  ...[
    'Symbol',
    'Iterator',
    'ArrayBuffer',
    'DataView',
    'Int8Array',
    'Uint8ClampedArray',
    'Int16Array'
  ],
  ...[
    'Uint16Array',
    'Int32Array',
    'Uint32Array',
    'BigInt64Array',
    'BigUint64Array',
    'Float16Array'
  ],
  ...['Float32Array', 'Float64Array']
].map((name) => Reflect.get(world, name)?.prototype)

const iterators = Iterator.prototype
const [maps, sets] = [Map.prototype, Set.prototype]
const [forEachEntry, forEachMember] = [maps.forEach, sets.forEach]

/**
 * How a message names an object, such as "an instance of RegExp".
 * @param {object} value
 */
const kind = (value) => {
  const prototype = getPrototypeOf(value)
  const property =
    prototype === null ? undefined : getOwnPropertyDescriptor(prototype, 'constructor')
  const type = property === undefined ? undefined : property.value
  const name = typeof type === 'function' ? getOwnPropertyDescriptor(type, 'name') : undefined
  return name !== undefined && typeof name.value === 'string' && name.value !== ''
    ? 'an instance of ' + name.value
    : 'an object with a prototype of its own'
}

/** @param {object} value */
const isNonValue = (value) => {
  for (
    let prototype = getPrototypeOf(value), depth = 0;
    prototype !== null && prototype !== objectPrototype && depth < 64;
    depth++
  ) {
    for (let index = 0; index < nonValues.length; index++)
      if (prototype === nonValues[index]) return true
    prototype = getPrototypeOf(prototype)
  }
  return false
}

/**
 * Like `inspect`, for the items of a Map or a Set.
 * @type {(collection: object, isMap: boolean, path: string, depth: number) => string}
 */
const inspectItems = (collection, isMap, path, depth) => {
  let problem = ''
  let index = 0
  /**
   * @param {unknown} item
   * @param {unknown} key
   */
  const visit = (item, key) => {
    if (problem === '' && isMap) problem = inspect(key, path + '.keys()[' + index + ']', depth)
    if (problem === '') problem = inspect(item, path + '.values()[' + index + ']', depth)
    index++
  }
  apply(isMap ? forEachEntry : forEachMember, collection, [visit])
  return problem
}

/**
 * The first part that is not a value, with its path. Empty if there is none.
 * @type {(value: unknown, path: string, depth: number) => string}
 */
export const inspect = (value, path, depth) => {
  if (typeof value === 'function' || typeof value === 'symbol')
    return path + ' is a ' + typeof value
  if (typeof value !== 'object' || value === null) return ''
  if (depth > 64)
    return apply(slice, path, [0, 80]) + '… is nested more than 64 levels deep, or contains itself'
  if (isNonValue(value))
    return path + ' is ' + (apply(inherits, iterators, [value]) ? 'an iterator' : kind(value))
  if (getPrototypeOf(value) === bytesPrototype) return ''
  const isMap = apply(inherits, maps, [value])
  if (isMap || apply(inherits, sets, [value])) return inspectItems(value, isMap, path, depth + 1)
  const names = ownKeys(value)
  const listed = isArray(value)
  for (let index = 0; index < names.length; index++) {
    const name = names[index]
    if (typeof name === 'symbol') continue
    const property = getOwnPropertyDescriptor(value, name)
    if (property === undefined || !property.enumerable) continue
    const where = listed ? path + '[' + name + ']' : path + '.' + name
    if (!hasOwn(property, 'value')) return where + ' is an accessor'
    const problem = inspect(property.value, where, depth + 1)
    if (problem !== '') return problem
  }
  return ''
}

/**
 * For the host: `[the first problem among the items]`, or `['']`. `names` are the items' names in
 * messages.
 * @param {unknown[]} items
 * @param {string[]} names
 */
export const examine = (items, names) => {
  let problem = ''
  for (let index = 0; index < names.length && problem === ''; index++)
    problem = inspect(items[index], names[index], 0)
  return [apply(slice, problem, [0, 200])]
}
