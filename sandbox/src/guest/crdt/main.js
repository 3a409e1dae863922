// Fields that merge by themselves (docs/build/objects/crdt.md). This script defines their types. If
// the object uses them, the script replaces them by their initial values once the module has
// loaded, and wraps the handlers. The node does the merging, and learns what it needs from an
// action:
//
//   { type: 'crdt', declaration }   from each event that creates or upgrades the state, with
//                                   `missingType` if new code with this declaration is refused
//                                   (checks.js)
//   { type: 'crdt', written }       from any other event that has written a watched part
//                                   (watching.js)
//   { type: 'crdt', isDefault }     from a merge, if the author has written no onMerge
/** @import { FieldDeclaration, Fields } from '../host.js' */
import { aroundCopies, onLoaded, report } from '../host.js'
import { checkRenames, missingTypeIn } from './checks.js'
import { constructField, crdtTypes, hasTypes, readField } from './types.js'
import { beginWatching, endWatching, refuseProperties, whileUnwatched } from './watching.js'

/**
 * The key of the types in `globalThis`, and of the initialisers of its typed fields in a compiled
 * class (packages/ordered/aso/src/guest/crdt.js).
 */
const CRDT_KEY = Symbol.for('halley.crdt')

/**
 * A handler of this name marks the code as having such fields
 * (packages/dht/model/src/crdt/declaration.ts).
 */
const CRDT_MARK = 'on(crdt)'

/** The key of a compiled class's prototype. */
const PROTOTYPE = Symbol.for('halley.prototype')

/** The key of the names of all fields of a compiled class. */
const FIELDS = Symbol.for('halley.fields')

const CREATING = ['onPut', 'onUpgrade']
const WRITING = ['onUpdate', 'onGet', 'onTimer', 'onMessage', 'onAnswer']

/** Whether a handler is running. It may call another one as a method. */
let isRunning = false

/**
 * Tells the node the types. It is set once the module has loaded.
 * @type {() => void}
 */
let reportTypes

/**
 * Wraps a handler so that its writes are watched, and reported to the node when it ends.
 * @param {Function} handler
 * @param {string} name
 * @param {FieldDeclaration} declaration
 */
const wrapped = (handler, name, declaration) => {
  const end = () => {
    isRunning = false
    const written = endWatching()
    if (CREATING.includes(name)) reportTypes()
    else if (written.length > 0) report({ type: 'crdt', written })
  }
  /**
   * @this {Fields}
   * @param {unknown[]} args
   */
  return function (...args) {
    if (isRunning) return handler.apply(this, args)
    isRunning = true
    const checked = (/** @type {unknown} */ returned) => {
      refuseProperties(this, declaration)
      return returned
    }
    let result
    try {
      if (WRITING.includes(name)) beginWatching(this, declaration)
      result = handler.apply(this, args)
      return result instanceof Promise ? result.then(checked).finally(end) : checked(result)
    } finally {
      if (!(result instanceof Promise)) end()
    }
  }
}

/**
 * Returns the declarations of the fields that have types. In a plain object, each type is replaced
 * by the field's initial value.
 * @param {Fields} object the default export
 * @returns {Record<string, FieldDeclaration>}
 */
const takeFields = (object) => {
  // A compiled class has a function for the initial value of each typed field. A plain object has
  // the values themselves.
  const initialisers = /** @type {Record<string, () => unknown> | undefined} */ (object[CRDT_KEY])
  /** @type {Record<string, FieldDeclaration>} */
  const fields = {}
  for (const name of Object.keys(initialisers ?? object)) {
    const field = readField(initialisers === undefined ? object[name] : initialisers[name]())
    if (field === undefined) continue
    fields[name] = field[0]
    if (initialisers === undefined) object[name] = field[1]
  }
  return fields
}

/** @param {Fields} object */
const dataNamesOf = (object) =>
  Object.keys(object).filter((name) => typeof object[name] !== 'function')

/**
 * Whether the author has written an onMerge. A class without one is given an empty onMerge, which
 * is recognised by being read-only (packages/ordered/aso/src/guest/crdt.js).
 * @param {Fields} object
 */
const hasOwnMerge = (object) => {
  const method = Object.getOwnPropertyDescriptor(object[PROTOTYPE] ?? {}, 'onMerge')
  return object.onMerge !== undefined && method?.writable !== false
}

onLoaded((object) => {
  if (typeof object !== 'object' || object === null || !(hasTypes || CRDT_KEY in object)) return
  const fields = takeFields(object)
  if (Object.keys(fields).length === 0) return
  /** @type {FieldDeclaration} */
  const declaration = { type: 'record', fields }
  checkRenames(
    declaration,
    /** @type {string[] | undefined} */ (object[FIELDS]) ?? dataNamesOf(object)
  )
  const missingType = missingTypeIn(declaration)
  reportTypes = () => report({ type: 'crdt', declaration, ...(missingType && { missingType }) })
  for (const name of [...CREATING, ...WRITING, 'onMerge']) {
    const handler = object[name]
    if (typeof handler === 'function') object[name] = wrapped(handler, name, declaration)
  }
  // The host runs this one for an event that creates the state without a handler.
  object[CRDT_MARK] = reportTypes
  if (!hasOwnMerge(object)) object.onMerge = () => report({ type: 'crdt', isDefault: true })
  // Without an onGet, a node would reply with the stored state, which includes the bookkeeping.
  object.onGet ??= /** @this {Fields} */ function () {
    return this
  }
  aroundCopies(whileUnwatched)
})

export default { [CRDT_KEY]: Object.freeze({ ...crdtTypes, [CRDT_KEY]: constructField }) }
