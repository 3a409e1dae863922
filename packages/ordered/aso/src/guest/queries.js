// Runs the query functions of a class: its public `static async` methods. Only the bundle of a
// class with indexes has this code.
//
// The client's node runs a function as a get of the key `CLASS/`, which no instance has
// (ordered/classes/src/queries/run.ts). `query` and `count` reach that node as `comet.get`, so the
// run is suspended like any handler that waits.
/** @import { AuthorClass, Counted, Handlers, Method, Query, QueryRange } from './types.js' */
/** @import { Description, Signatures, State } from './types.js' */
import { isMarked } from './operators.js'

/**
 * The query function that is running. `needs` collects the hidden properties of the caller that it
 * has asked for (see "shared runs" below).
 * @type {{ Class: AuthorClass, definitions: object, needs: string[] } | undefined}
 */
let running

/** @type {(code: string, message: string) => Error} */
const coded = (code, message) => Object.assign(new Error(message), { code })

// ── what the author imports ──

/** @param {object} declared */
export const indexes = (declared) => declared

/** @type {Query} */
export const query = (Class, index, range = {}) => {
  checkQuery('query', Class, index, range)
  return globalThis.comet.get('query', undefined, { index, range })
}

/** @type {Query} */
export const count = (Class, index, range = {}) => {
  checkQuery('count', Class, index, range)
  return globalThis.comet.get('count', undefined, { index, range }).then((answer) => {
    const { count, unindexed } = /** @type {Counted} */ (answer)
    if (unindexed)
      globalThis.comet.log(
        `count() leaves out the instances that the index ${index} cannot hold: ${unindexed}; "halley class status" names them`
      )
    return count
  })
}

// ── the checks that the node cannot make ──

/** @type {(kind: string, Class: object | undefined, index: string, range: QueryRange) => void} */
const checkQuery = (kind, Class, index, range) => {
  if (running === undefined)
    throw coded(
      'QUERY_MISPLACED',
      `${kind}() works only in a query function, because a call is a transaction of one instance. Move it into a "static async" method of a class with indexes; a client or a workflow can call that, and pass the result to this method`
    )
  if (!isSelfOrBase(Class, running.Class))
    throw new TypeError(
      `${kind}() takes the class itself as its first argument; a class can query only its own indexes, and calls the query functions of another with comet.queries()`
    )
  if (!Object.hasOwn(running.definitions, index))
    throw coded(
      'INDEX_UNKNOWN',
      `there is no index ${String(index).slice(0, 64)}; the class has ${Object.keys(running.definitions).join(', ')}`
    )
  // The query function has used a hidden property of the caller, and has caught the error. Its
  // result will be discarded, so further queries are refused.
  if (running.needs.length > 0) throw callerIsHidden()
  checkConditions(range?.where, 'where')
  checkConditions(range?.filter, 'filter')
}

/** @type {(given: object | undefined, Class: AuthorClass) => boolean} */
const isSelfOrBase = (given, Class) =>
  given === Class || Object.prototype.isPrototypeOf.call(given ?? {}, Class)

/** @param {string} why */
const invalidQuery = (why) => coded('REQUEST_INVALID', `the query does not fit the index: ${why}`)

/**
 * Refuses two mistakes that would show a caller the entries of others. One is a condition that is
 * undefined, such as the user of an anonymous caller, because the node would not see it. The other
 * is an operator that comes from a caller's data.
 * @type {(conditions: object | undefined, option: 'where' | 'filter') => void}
 */
const checkConditions = (conditions, option) => {
  if (conditions === undefined || conditions === null) return
  if (typeof conditions === 'function')
    throw invalidQuery(`"${option}" takes conditions such as { status: 'open' }, and no function`)
  for (const [field, condition] of Object.entries(conditions)) {
    if (field === 'or' && Array.isArray(condition)) {
      if (!isMarked(conditions, 'or'))
        throw invalidQuery(
          `"or" comes from data; an operator counts only where the class's source spells it, as in { or: [...] }`
        )
      for (const alternative of condition) checkConditions(alternative, option)
    } else {
      if (hasUndefined(condition))
        throw invalidQuery(
          `${field} is undefined in "${option}"; give it a value, or null, or leave it out`
        )
      checkOperators(field, condition)
    }
  }
}

/** @type {(condition: unknown) => boolean} */
const hasUndefined = (condition) => {
  if (typeof condition !== 'object' || condition === null) return condition === undefined
  if ('not' in condition && hasUndefined(condition.not)) return true
  return 'in' in condition && [condition.in].flat().includes(undefined)
}

const QUERY_OPERATORS = ['gt', 'gte', 'lt', 'lte', 'prefix', 'in', 'not']

/**
 * Refuses an object in place of a value, unless the author has written its operators.
 * @type {(field: string, condition: unknown) => void}
 */
const checkOperators = (field, condition) => {
  if (typeof condition !== 'object' || condition === null) return
  if (condition instanceof Date || Array.isArray(condition)) return
  const used = QUERY_OPERATORS.filter((operator) => operator in condition)
  const foreign = used.find((operator) => !isMarked(condition, operator))
  if (foreign !== undefined)
    throw invalidQuery(
      `${field} has the operator "${foreign}" from data; an operator counts only where the class's source spells it, as in { ${foreign}: range.${foreign} }`
    )
  if (used.length === 0 && !isMarked(condition, 'range'))
    throw invalidQuery(
      `${field} is an object without any of ${QUERY_OPERATORS.join(', ')}; give it a value, or bounds such as { gte: from }, which may be undefined`
    )
  if ('not' in condition) checkOperators(field, condition.not)
}

// ── shared runs ──
//
// If many clients watch a query function, the node first runs it once for all of them, and hides
// the properties of the caller in which they differ, such as `user`. If the function uses none of
// these, all watchers get its result. Otherwise the reply is `{ needs }` instead of `{ value }`,
// and the node runs the function for each user.

/**
 * The error that stops a shared run which has used a hidden property. Catching it changes nothing,
 * because the use is recorded in `needs`.
 */
const callerIsHidden = () => new Error('the caller is hidden')

/**
 * Makes `comet.caller` record each use of a hidden property in `needs`. It takes a proxy, because a
 * getter would miss `'user' in caller` and `Object.keys(caller)`.
 * @type {(caller: Caller, hidden: string[], needs: string[]) => void}
 */
const hideCaller = (caller, hidden, needs) => {
  /** @param {string | symbol} name */
  const refuseIfHidden = (name) => {
    if (typeof name !== 'string' || !hidden.includes(name)) return
    needs.push(name)
    throw callerIsHidden()
  }
  const guarded = new Proxy(caller, {
    get(target, name, receiver) {
      refuseIfHidden(name)
      return Reflect.get(target, name, receiver)
    },
    has(target, name) {
      refuseIfHidden(name)
      return Reflect.has(target, name)
    },
    getOwnPropertyDescriptor(target, name) {
      refuseIfHidden(name)
      return Reflect.getOwnPropertyDescriptor(target, name)
    },
    ownKeys() {
      needs.push(...hidden)
      throw callerIsHidden()
    }
  })
  globalThis.comet[Symbol.for('halley.replaceCaller')](guarded)
}

// ── the adapter ──

/**
 * Extends the `onGet` of a class's object, so that it also runs the query functions.
 * @param {typeof import('./class.js').adapt} adapt
 * @param {Handlers} object
 * @param {AuthorClass & Record<string, Method>} Class
 * @param {string} name
 * @param {object} definitions of the indexes
 * @param {Signatures} functions
 */
export function withQueries(adapt, object, Class, name, definitions, functions) {
  // The functions become the methods of an empty class, whose adapter checks their arguments.
  const Functions = /** @type {AuthorClass} */ (class {})
  for (const one of Object.keys(functions))
    Functions.prototype[one] = (...args) => Class[one](...args)
  const callFunction = adapt(Functions, name, functions, { optional: [] }).onGet
  const callMethod = object.onGet

  /** @type {(state: State, caller: Caller) => Promise<object>} */
  const run = async (state, caller) => {
    const hidden = /** @type {string[]} */ (state.hidden)
    /** @type {string[]} */
    const needs = []
    running = { Class, definitions, needs }
    if (hidden.length > 0) hideCaller(caller, hidden, needs)
    try {
      const value = await callFunction.call({}, caller)
      if (needs.length === 0) return { value }
    } catch (error) {
      if (needs.length === 0) throw error
    }
    return { needs }
  }

  /** @type {(state: State, caller: Caller) => object} */
  const describe = (state, caller) => {
    const ofClass = /** @type {Description} */ (callMethod.call(state, caller))
    const ofFunctions = /** @type {Description} */ (callFunction.call({}, caller))
    return { ...ofClass, indexes: definitions, queries: ofFunctions.methods }
  }

  object.onGet = function (caller) {
    const payload = /** @type {unknown[] | undefined} */ (caller.payload)
    // The empty call `[]` asks for a description of the class (class.js). Every call pays for this
    // test, so its cheap half comes first.
    if (payload?.length === 0 && Array.isArray(payload)) return describe(this, caller)
    const key = globalThis.comet.getASOKey()
    const isKeyOfClass = key && key.indexOf('/') === key.length - 1
    return isKeyOfClass ? run(this, caller) : callMethod.call(this, caller)
  }
  return object
}
