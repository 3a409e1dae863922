// Builds and replaces the state of an instance, for the handlers that create, update (class.js) and upgrade it (upgrade.js).
/** @import { AuthorClass, MigrationHooks, State } from './types.js' */
import { MIGRATION_TIMER, MIGRATIONS_FIELD, WARNING_PREFIX } from './host.js'
import { storedFormOf } from './privates.js'

/** @param {unknown} value @returns {value is State} */
export const isRecord = (value) => typeof value === 'object' && value !== null && !Array.isArray(value)

/** @param {string} message */
export const invalidState = (message) => Object.assign(new Error(message), { code: 'VALUE_INVALID' })

/** Sets a field without running a setter of the class. @param {State} state @param {string} field @param {unknown} value */
export const defineField = (state, field, value) =>
  Object.defineProperty(state, field, { value, enumerable: true, writable: true, configurable: true })

/** Keeps the progress of migrations out of `Object.keys` and `{ ...this }`, as the sandbox does in other events. @param {State} state @param {unknown} value */
export const hideProgress = (state, value) =>
  Object.defineProperty(state, MIGRATIONS_FIELD, {
    value,
    enumerable: false,
    writable: true,
    configurable: true
  })

/** @param {State} state @param {State} fields */
export const replaceFields = (state, fields) => {
  for (const field of Object.keys(state)) delete state[field]
  for (const field of Object.keys(fields)) defineField(state, field, fields[field])
}

/** Continues with the result of a hook, which may be async. @param {unknown} result @param {(result: unknown) => unknown} finish */
export const afterHook = (result, finish) =>
  result instanceof Promise ? result.then(finish) : finish(result)

/** A warning must not fail an event that has used up its actions. @param {string} text */
export const logWarning = (text) => {
  try {
    globalThis.comet.log(WARNING_PREFIX + text)
  } catch (error) {
    if (/** @type {Error} */ (error).code !== 'ACTIONS_EXCEEDED') throw error
  }
}

/** Whether the source of the class, or of a base class, contains the text. @param {unknown} Class @param {string} text @returns {boolean} */
export const classMentions = (Class, text) =>
  typeof Class === 'function' &&
  (Function.prototype.toString.call(Class).includes(text) ||
    classMentions(Object.getPrototypeOf(Class), text))

/** Runs the constructor, and returns the fields. @param {AuthorClass} Class */
export const constructFields = (Class) => {
  const fields = storedFormOf(new Class())
  for (const [field, value] of Object.entries(fields))
    if (
      isRecord(value) &&
      !(value instanceof Uint8Array) &&
      (Object.getPrototypeOf(value) ?? Object.prototype) !== Object.prototype &&
      ![Date, Map, Set].some((Type) => value instanceof Type)
    )
      throw invalidState(
        `the field ${field} holds an instance of ${value.constructor?.name || 'a class'}, which cannot be stored`
      )
  return fields
}

/**
 * Checks what a hook has returned. An object replaces the state, and may leave out fields to clear them. But if the class uses none of its
 * properties, and no put has sent them, it is the result of a helper, and would wipe the instance.
 * @param {AuthorClass} Class @param {string} hook @param {unknown} result @param {State} state
 * @param {object} known
 * @param {string[]} known.fields all fields of the class
 * @param {string[]} known.optional those that the result may lack without a warning
 * @param {object} [known.incoming] what a put has sent
 */
export const checkedResult = (Class, hook, result, state, { fields, optional, incoming = {} }) => {
  if (result === undefined || result === null || result === state)
    return /** @type {State | undefined} */ (result)
  if (!isRecord(result))
    throw invalidState(
      `${hook} returned ${Array.isArray(result) ? 'an array' : 'a ' + typeof result}, which cannot be the new state; return nothing to store this, or null to refuse`
    )
  const held = fields.filter((field) => Object.hasOwn(state, field) && state[field] !== undefined)
  const missing = held.filter((field) => !Object.hasOwn(result, field))
  const names = Object.keys(result)
  /** @param {string} name */
  const isUsed = (name) =>
    fields.includes(name) ||
    Object.hasOwn(state, name) ||
    Object.hasOwn(incoming, name) ||
    classMentions(Class, 'this.' + name)
  if (missing.length > 0 && names.length > 0 && !names.some(isUsed))
    throw invalidState(
      `${hook} returned an object without the field ${missing[0]} or any other, and it would replace the whole state; return nothing to store this`
    )
  const field = missing.find((field) => !optional.includes(field))
  if (field !== undefined)
    logWarning(
      `${hook} returned an object without the field ${field}, which is now cleared; return nothing to keep all fields, or return the field as undefined to clear it`
    )
  return result
}

/** @param {AuthorClass} Class @returns {MigrationHooks} */
export const migrationHooksOf = (Class) =>
  Class.migrations?.[Symbol.for('halley.migrations')] ?? {
    created() {},
    // A migration stops while it is not declared, and continues if it returns.
    upgraded(state, previous) {
      if (previous?.[MIGRATIONS_FIELD] === undefined) return
      defineField(state, MIGRATIONS_FIELD, previous[MIGRATIONS_FIELD])
      globalThis.comet.clearTimer(MIGRATION_TIMER)
    }
  }
