// Notes the writes of a handler that may leave no difference in the state: adding an element that a
// set has, or assigning the value that a field has. In a merge, such a write still wins over a
// concurrent removal or an earlier assignment. The node finds all other writes by comparing the
// states (packages/dht/model/src/crdt/changes.ts).
//
// The state stays plain data. A Set or a Map gets methods of its own, which are not stored. A
// `latest` field becomes an accessor, until data leaves the heap. An entry of a map is watched only
// once the handler gets it by its key, so a large map costs no more than a small one.
/** @import { FieldDeclaration, Fields } from '../host.js' */

/**
 * A container in the state, and the keys that were written in it.
 * @typedef {{ parent: Watch | undefined, key: unknown, declaration: FieldDeclaration, keys:
 *   unknown[] | undefined }} Watch
 */

const { defineProperty } = Object
const { add: addToSet } = Set.prototype
const { get: getFromMap, set: setInMap } = Map.prototype

/** @type {Map<unknown, Watch>} */
let watches = new Map()
/**
 * The containers with written keys.
 * @type {Watch[]}
 */
let written = []
/**
 * The fields that are accessors.
 * @type {[record: Fields, key: string, watch: Watch, name: string][]}
 */
let trapped = []

/**
 * Records that this key of a container was written.
 * @param {Watch | undefined} watch
 * @param {unknown} key
 */
const note = (watch, key) => {
  if (watch === undefined) return
  if (watch.keys === undefined) {
    watch.keys = []
    written.push(watch)
  }
  watch.keys.push(key)
}

/** @param {Function} value */
const method = (value) => ({ value, writable: true, configurable: true })

const ADD = method(
  /**
   * @this {Set<unknown>}
   * @param {unknown} element
   */
  function add(element) {
    note(watches.get(this), element)
    return addToSet.call(this, element)
  }
)

const SET = method(
  /**
   * @this {Map<unknown, unknown>}
   * @param {unknown} key
   * @param {unknown} value
   */
  function set(key, value) {
    note(watches.get(this), key)
    return setInMap.call(this, key, value)
  }
)

const GET = method(
  /**
   * @this {Map<unknown, unknown>}
   * @param {unknown} key
   */
  function get(key) {
    const entry = getFromMap.call(this, key)
    const parent = watches.get(this)
    if (parent?.declaration.of !== undefined) watch(entry, parent.declaration.of, parent, key)
    return entry
  }
)

/**
 * Turns a `latest` field into an accessor that records each assignment. `key` is the property,
 * which is a symbol for a private field, and `name` is the field's declared name.
 * @param {Fields} record
 * @param {string} key
 * @param {Watch} ofRecord
 * @param {string} name
 */
const trap = (record, key, ofRecord, name) => {
  let value = record[key]
  const set = (/** @type {unknown} */ assigned) => {
    value = assigned
    note(ofRecord, name)
  }
  if (Reflect.defineProperty(record, key, { get: () => value, set }))
    trapped.push([record, key, ofRecord, name])
}

/** @param {FieldDeclaration} declaration */
const hasParts = ({ type }) => type === 'set' || type === 'map' || type === 'record'

/**
 * Begins to record the writes to a set, a map or a record, and to the fields of a record.
 * @type {(part: unknown, declaration: FieldDeclaration, parent?: Watch, key?: unknown) => void}
 */
const watch = (part, declaration, parent, key) => {
  if (typeof part !== 'object' || part === null || !hasParts(declaration) || watches.has(part))
    return
  const own = { parent, key, declaration, keys: undefined }
  watches.set(part, own)
  const { type, of, fields } = declaration
  if (type === 'set' && part instanceof Set) Reflect.defineProperty(part, 'add', ADD)
  else if (type === 'map' && part instanceof Map) {
    Reflect.defineProperty(part, 'set', SET)
    if (of !== undefined && hasParts(of)) Reflect.defineProperty(part, 'get', GET)
  }
  const record = /** @type {Fields} */ (part)
  for (const name in fields) {
    // A private field is under a symbol (../bootstrap/privates.js).
    const isHidden = name[0] === '#' && Object.hasOwn(record, Symbol.for(name))
    const at = /** @type {string} */ (isHidden ? Symbol.for(name) : name)
    if (!Object.hasOwn(record, at)) continue
    if (fields[name].type === 'latest') trap(record, at, own, name)
    else watch(record[at], fields[name], own, name)
  }
}

/** Makes the accessors data again, and returns where they were. */
const untrap = () => {
  const fields = trapped.filter((field) => Object.hasOwn(field[0], field[1]))
  trapped = []
  for (let at = 0; at < fields.length; at++) {
    const field = fields[at]
    defineProperty(field[0], field[1], { value: field[0][field[1]], writable: true })
  }
  return fields
}

/**
 * Runs a task that needs the state as plain data.
 * @type {<Result>(task: () => Result) => Result}
 */
export const whileUnwatched = (task) => {
  const fields = untrap()
  const result = task()
  for (let at = 0; at < fields.length; at++)
    trap(fields[at][0], fields[at][1], fields[at][2], fields[at][3])
  return result
}

/**
 * @param {Fields} state
 * @param {FieldDeclaration} declaration
 */
export const beginWatching = (state, declaration) => watch(state, declaration)

/**
 * @param {Watch} watch
 * @returns {unknown[]}
 */
const pathOf = ({ parent, key }) => (parent === undefined ? [] : [...pathOf(parent), key])

/**
 * Refuses `this.items[key] = value` on a Map or a Set, because the property would not be stored.
 * Code that has kept a plain object or an array in the field before makes this mistake easily.
 * @param {Fields} state
 * @param {FieldDeclaration} declaration
 */
export const refuseProperties = (state, declaration) => {
  watch(state, declaration)
  for (const [part, own] of watches) {
    if (!(part instanceof Map || part instanceof Set) || Object.keys(part).length === 0) continue
    const [kind, remedy] =
      part instanceof Map ? ['Map', 'set(key, value)'] : ['Set', 'add(element)']
    throw new TypeError(
      `a ${kind} in the field ${pathOf(own)[0]} was given a property, which would be lost. Use ${remedy}`
    )
  }
}

/** Returns the path and the written keys of each container that has any. */
export const endWatching = () => {
  untrap()
  const containers = written.map((one) => [pathOf(one), one.keys])
  watches = new Map()
  written = []
  return containers
}
