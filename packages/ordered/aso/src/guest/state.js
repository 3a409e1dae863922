// Builds and replaces the state of an instance, for the handlers that create, update (class.js) and
// upgrade it (upgrade.js).
/** @import { AuthorClass, MigrationHooks, State } from './types.js' */
import { MIGRATION_TIMER, MIGRATIONS_FIELD, WARNING_PREFIX } from './host.js'
import { storedFormOf } from './privates.js'

/** @param {unknown} value @returns {value is State} */
export const isRecord = (value) =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** @param {string} message */
export const invalidState = (message) =>
  Object.assign(new Error(message), { code: 'VALUE_INVALID' })

/**
 * Sets a field without running a setter of the class.
 * @param {State} state
 * @param {string} field
 * @param {unknown} value
 */
export const defineField = (state, field, value) =>
  Object.defineProperty(state, field, {
    value,
    enumerable: true,
    writable: true,
    configurable: true
  })

/**
 * Keeps the progress of migrations out of `Object.keys` and `{ ...this }`, as the sandbox does in
 * other events.
 * @param {State} state
 * @param {unknown} value
 */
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

/**
 * Continues with the result of a hook, which may be async.
 * @param {unknown} result
 * @param {(result: unknown) => unknown} finish
 */
export const afterHook = (result, finish) =>
  result instanceof Promise ? result.then(finish) : finish(result)

/**
 * Logs a warning, unless the event has used up its actions. A warning must not fail the event.
 * @param {string} text
 */
export const logWarning = (text) => {
  try {
    globalThis.comet.log(WARNING_PREFIX + text)
  } catch (error) {
    if (/** @type {Error} */ (error).code !== 'ACTIONS_EXCEEDED') throw error
  }
}

/**
 * Whether the source of the class, or of a base class, contains the text.
 * @param {unknown} Class
 * @param {string} text
 * @returns {boolean}
 */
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
 * Returns the result of a hook. Throws unless that is an object (the new state), undefined (store
 * `this`) or null (refuse).
 * @param {string} hook
 * @param {unknown} result
 */
export const checkedResult = (hook, result) => {
  if (result === undefined || result === null || isRecord(result)) return result
  throw invalidState(
    `${hook} returned ${Array.isArray(result) ? 'an array' : 'a ' + typeof result}, which cannot be the new state; return nothing to store this, or null to refuse`
  )
}

/**
 * Throws if a hook has left undefined in a field that has an initial value.
 * @param {string} hook
 * @param {State} state
 * @param {string[]} valued the fields that must not be undefined
 */
export const checkDefined = (hook, state, valued) => {
  const field = valued.find((field) => Object.hasOwn(state, field) && state[field] === undefined)
  if (field === undefined) return
  const cause =
    hook === 'onPut'
      ? 'a caller who has not signed has no user'
      : 'it runs again at each later deploy'
  throw invalidState(
    `${hook} left undefined in the field ${field}, which has an initial value; check the value before you assign it (${cause}), or declare the field as optional`
  )
}

/**
 * The hooks of the class's `static migrations` (migrations.js), or defaults if it has none.
 * @param {AuthorClass} Class
 * @returns {MigrationHooks}
 */
export const migrationHooksOf = (Class) =>
  Class.migrations?.[Symbol.for('halley.migrations')] ?? {
    created() {},
    // This version declares no migrations. The progress is kept, so that an unfinished migration
    // continues if a later version declares it again.
    upgraded(state, previous) {
      if (previous?.[MIGRATIONS_FIELD] === undefined) return
      defineField(state, MIGRATIONS_FIELD, previous[MIGRATIONS_FIELD])
      globalThis.comet.clearTimer(MIGRATION_TIMER)
    }
  }
