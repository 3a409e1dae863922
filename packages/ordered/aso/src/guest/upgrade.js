// The onUpgrade of a compiled class. To upgrade an instance, a node calls it in two ways, which
// differ in their payload (dht/objects/src/classes/upgrade-plan.ts):
//
//   TRIAL_PAYLOAD     A dry run. It runs the constructor, and reports the fields of the class.
//                     The node keeps their initial values, and drops all effects.
//   an UpgradePlan    The upgrade itself. `this` holds the initial values of the new fields, and
//                     a copy of the previous state if the author has an onUpgrade. The handler
//                     gives the `added` fields their initial values, moves the `renamed` ones
//                     (as from `count` to `#count`), and runs the author's onUpgrade.
//
// `halley try` sends no payload. The constructor then runs in the upgrade itself, and only
// `optional` tells which of the absent fields are not new.
//
// `declared` is what the compiler has found: the fields that may be absent (`optional`), those that
// get an initial value (`initialised`), and whether the author's onUpgrade relies on `this` and
// `previous` sharing their objects (`isShared`). MIGRATIONS_FIELD holds the progress of the rows'
// migrations.
//
// This module is also linked into stored bundles (../old-data/construction.ts), so it follows the
// rules of sandbox/src/link.ts.
/** @import { AuthorClass, DeclaredFields, State } from './types.js' */
import { MIGRATIONS_FIELD, TRIAL_PAYLOAD } from './host.js'
import {
  keyOfMember,
  linkPrivateFields,
  privateMethodNames,
  showPrivateFields,
  veilPrivateFields
} from './privates.js'
import {
  afterHook,
  checkDefined,
  checkedResult,
  classMentions,
  constructFields,
  defineField,
  hideProgress,
  invalidState,
  isRecord,
  logWarning,
  migrationHooksOf,
  replaceFields
} from './state.js'

/**
 * @typedef {Record<'fields' | 'added' | 'lost', string[]> & { renamed: [from: string, to:
 *   string][], converted?: string[], unkept?: string[] }} UpgradePlan
 */

/** @type {<Value>(value: Value) => Value} */
const copyOfValue = (value) => {
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return /** @type {never} */ (value.slice())
  if (value instanceof Date) return /** @type {never} */ (new Date(value))
  if (value instanceof Map) return /** @type {never} */ (new Map(copyOfValue([...value])))
  if (value instanceof Set) return /** @type {never} */ (new Set(copyOfValue([...value])))
  const result = /** @type {typeof value} */ (Array.isArray(value) ? value.slice() : { ...value })
  for (const name in result)
    if (typeof result[name] === 'object') result[name] = copyOfValue(result[name])
  return result
}

const instanceHasRows = () => {
  try {
    return globalThis.comet.rows.count() > 0
  } catch (error) {
    if (/** @type {Error} */ (error).code !== 'ROWS_UNAVAILABLE') throw error
  }
}

/** The method or accessor of this name. @param {AuthorClass} Class @param {string} name */
const classMember = (Class, name) => {
  const key = keyOfMember(name)
  for (
    let at = Class.prototype;
    at !== null && at !== Object.prototype;
    at = Object.getPrototypeOf(at)
  )
    if (Object.hasOwn(at, key) && name !== 'constructor')
      return Object.getOwnPropertyDescriptor(at, key)
}

/**
 * The dry run. Replaces the state by that of a new instance, and answers with the class's fields
 * (`ClassFields` in upgrade-plan.ts). The `valued` fields have an initial value, and the `empty`
 * ones have none.
 * @param {AuthorClass} Class
 * @param {DeclaredFields} declared
 * @param {State} state
 */
const answerTrial = (Class, { optional, initialised, assigned }, state) => {
  /** @type {State} */
  let fields = {}
  let failure
  try {
    fields = constructFields(Class)
  } catch (error) {
    // A constructor may need a signed-in caller, and the background upgrade of idle instances has
    // none. The failure is only reported, because it matters only if the instance needs an initial
    // value.
    if (!initialised) throw error
    failure = 'the constructor threw ' + error
  }
  replaceFields(state, fields)
  migrationHooksOf(Class).created(state)
  // An assignment in the constructor may go to a setter, whose name is no field.
  const valued = (initialised ?? []).filter(
    (field) => Object.hasOwn(fields, field) || !classMember(Class, field)
  )
  /** @type {string[]} */
  const empty = []
  for (const field of Object.keys(fields))
    if (!valued.includes(field)) (fields[field] === undefined ? empty : valued).push(field)
  const setters = privateMethodNames().filter((name) => classMember(Class, name)?.set)
  for (
    let at = Class.prototype;
    at !== null && at !== Object.prototype;
    at = Object.getPrototypeOf(at)
  )
    for (const name of Object.getOwnPropertyNames(at))
      if (classMember(Class, name)?.set) setters.push(name)
  const hasOnUpgrade = !!(Class.prototype.onUpgrade ?? migrationHooksOf(Class).adapt)
  const upgradeSource = Class.prototype.onUpgrade?.toString().slice(0, 8_192).toWellFormed()
  globalThis.comet.answer({
    valued,
    empty,
    optional,
    setters,
    hasOnUpgrade,
    upgradeSource,
    assigned: upgradeSource && assigned,
    failure
  })
}

/**
 * Finds the stored fields whose name now belongs to a method or an accessor, which they would hide.
 * If the member has a setter, the value is passed to it here. The other fields are returned: the
 * author's onUpgrade has to move their values.
 * @param {AuthorClass} Class
 * @param {State} state
 * @param {UpgradePlan} plan
 */
const findHidingFields = (Class, state, { fields, renamed }) => {
  const hiding = []
  for (const name of Object.keys(state)) {
    const isField = fields.includes(name) || renamed.some(([from]) => from === name)
    const member = isField ? undefined : classMember(Class, name)
    if (member?.set) {
      const value = state[name]
      delete state[name]
      state[keyOfMember(name)] = value
    } else if (member) hiding.push(name)
  }
  return hiding
}

/**
 * Removes a stored field that hides a method or a getter. If that would lose its value, the upgrade
 * fails, or the field stays with a warning.
 * @param {AuthorClass} Class
 * @param {State} state
 * @param {string} name
 * @param {boolean} wasRead by the author's onUpgrade
 */
const removeHidingField = (Class, state, name, wasRead) => {
  const value = state[name]
  const get = classMember(Class, name)?.get
  delete state[name]
  if (wasRead || (get && get.call(state) === value)) return
  const clash = `the stored field ${name} is now ${get ? 'a getter' : 'a method'}`
  const access = /^[a-z_$][\w$]*$/i.test(name) ? `.${name}` : `['${name}']`
  const advice = `let onUpgrade(previous) take it from previous${access}, or delete it`
  // The field may stay only if it hides a method that the class never calls itself. Clients still
  // reach that method, since their calls look it up on the prototype. A name that needs brackets
  // cannot be searched for reliably, and counts as called.
  if (get || access[0] !== '.' || classMentions(Class, `this${access}(`))
    throw invalidState(`${clash}, so its value would be lost; ${advice}`)
  defineField(state, name, value)
  logWarning(`${clash}, and stays in the state; ${advice}`)
}

/**
 * Checks the fields that return to the class: an earlier version has removed them (`lost`), or had
 * an accessor in their place (`converted`). The author's onUpgrade has to set them. The exception
 * is a field in `unkept`, whose old value cannot have moved to another field. It gets its initial
 * value with a warning, unless the instance has rows, to which the value may have moved.
 * @param {State} state
 * @param {State} initial
 * @param {UpgradePlan} plan
 */
const checkReturningFields = (state, initial, { lost, converted = [], unkept = [] }) => {
  for (const field of unkept)
    if (!Object.hasOwn(state, field) && Object.hasOwn(initial, field) && !instanceHasRows()) {
      defineField(state, field, initial[field])
      logWarning(
        `the field ${field} is back, and begins again with its initial value; set it in onUpgrade`
      )
    }
  for (const field of lost)
    if (!Object.hasOwn(state, field))
      throw invalidState(
        `an earlier version has removed the field ${field}, which must not begin again with its initial value; deploy this code with an onUpgrade that sets it`
      )
  for (const field of converted)
    if (!Object.hasOwn(state, field))
      throw invalidState(
        `the field ${field} was an accessor, whose value would be lost; deploy this code with an onUpgrade that sets it`
      )
}

/**
 * Checks that an object which onUpgrade returns has each declared field that holds data, because
 * that object replaces the state.
 * @param {DeclaredFields} declared
 * @param {State} state
 * @param {State} returned
 * @param {UpgradePlan} plan
 */
const checkKeptFields = ({ initialised }, state, returned, { fields, added }) => {
  const held = fields.filter((field) => !added.includes(field) && Object.hasOwn(state, field))
  const lost = held.find((field) => !Object.hasOwn(returned, field) && state[field] !== undefined)
  if (lost === undefined) return
  const message = `onUpgrade returned an object without the field ${lost}, and it replaces the whole state; assign to or delete from this, and return nothing`
  // Only the bundles of earlier releases lack `initialised`. They get a warning instead of an
  // error, because their instances have to stay usable without a new deploy.
  if (initialised === undefined) logWarning(message)
  else throw invalidState(message)
}

/** @param {AuthorClass} Class @param {DeclaredFields} declared */
export const upgradeHandlerOf = (Class, declared) => {
  const own = Class.prototype
  const migrating = migrationHooksOf(Class)

  /**
   * Applies the plan to `state`, runs the author's onUpgrade, and returns the new state, or null if
   * that refuses.
   * @param {State} state
   * @param {State} initial
   * @param {State} previous
   * @param {UpgradePlan} plan
   * @param {Caller} [caller]
   */
  const upgrade = (state, initial, previous, plan, caller) => {
    const { added, renamed } = plan
    const progress = previous?.[MIGRATIONS_FIELD]
    if (progress) hideProgress(previous, progress)
    // The author's onUpgrade must see `previous` unchanged while it changes `this`, unless it
    // relies on sharing. Copying here costs instructions, so the copy that the node has put into
    // `state` is used where there is one.
    const kept = isRecord(previous) ? { ...previous } : {}
    if (own.onUpgrade && !declared.isShared)
      for (const field of Object.keys(kept))
        kept[field] = Object.hasOwn(state, field) ? state[field] : copyOfValue(kept[field])
    replaceFields(state, kept)
    if (progress) hideProgress(state, progress)
    for (const field of added)
      if (Object.hasOwn(initial, field)) defineField(state, field, initial[field])
    for (const [from, to] of renamed)
      if (Object.hasOwn(state, from)) defineField(state, to, state[from])
      else delete state[to]

    linkPrivateFields(state)
    if (isRecord(previous)) linkPrivateFields(previous)
    const hiding = findHidingFields(Class, state, plan)
    /** @type {PropertyKey[]} */
    const read = []
    /** @param {State} target @param {string} name */
    const get = (target, name) => {
      read.push(name)
      return target[name]
    }
    // The proxy records which fields onUpgrade reads. A hiding field that it has read counts as
    // migrated.
    const given = hiding.length === 0 ? previous : new Proxy(previous, { get })

    // The fields that onUpgrade must not leave undefined: those with an initialiser, unless they
    // are optional or have no value to lose. One that returns to the class has to get a value.
    const returning = [...plan.lost, ...(plan.converted ?? [])]
    const valued = (declared.initialised ?? []).filter(
      (field) =>
        !declared.optional.includes(field) &&
        (returning.includes(field) || (Object.hasOwn(state, field) && state[field] !== undefined))
    )
    const complete = veilPrivateFields(state, true)
    return afterHook(own.onUpgrade?.call(state, given, caller), (answer) => {
      const result = complete(answer === given ? previous : answer)
      if (result === null) return null
      const returned = checkedResult('onUpgrade', result) ?? state
      checkKeptFields(declared, state, returned, plan)
      checkDefined('onUpgrade', returned, valued)
      const next = Object.isExtensible(returned) ? returned : { ...returned }
      for (const [from] of renamed) delete next[from]
      for (const name of hiding.filter((name) => Object.hasOwn(next, name)))
        removeHidingField(Class, next, name, read.includes(name))
      checkReturningFields(next, initial, plan)
      migrating.upgraded(next, previous)
      return next
    })
  }

  /** @this {State} @param {State} previous @param {Caller} [caller] */
  function onUpgrade(previous, caller) {
    showPrivateFields()
    const payload = caller?.payload
    if (caller && payload !== undefined) delete caller.payload
    if (payload === TRIAL_PAYLOAD) return answerTrial(Class, declared, this)
    if (!isRecord(previous) && !own.onUpgrade)
      throw invalidState('the previous state is not an object')
    const plan = /** @type {UpgradePlan | undefined} */ (payload)
    // With a plan, `this` holds the initial values. Without one, the constructor runs here, and
    // each field that `previous` lacks counts as new, unless it is optional.
    if (plan?.added) return upgrade(this, { ...this }, previous, plan, caller)
    const initial = constructFields(Class)
    const fields = Object.keys(initial)
    const added = fields.filter(
      (field) => !declared.optional.includes(field) && !Object.hasOwn(previous ?? {}, field)
    )
    return upgrade(this, initial, previous, { fields, added, renamed: [], lost: [] }, caller)
  }
  return onUpgrade
}

export default upgradeHandlerOf
