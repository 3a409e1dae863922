// Runs the query functions of a class: its public `static async` methods. Only the bundle of a
// class with indexes has this code.
//
// The client's node runs a function as a get of the key `CLASS/`, which no instance has
// (ordered/classes/src/queries/run.ts). `query` and `count` reach that node as `comet.get`, so the
// run is suspended like any handler that waits.
//
// A run for many watchers is not told who they are. Its state lists the `hidden` properties of the
// caller. If the function asks for one of them, the reply names it in `needs` instead of a `value`,
// and the node runs the function for each user.
//
// This module imports nothing, because that would change the order of modules, and so the hash, of
// bundles that do not use it.
/** @import { AuthorClass, Description, Handlers, Method, Signatures, State } from './types.js' */

/**
 * @typedef {(Class: object | undefined, index: string, range?: { where?: object, filter?: object })
 *   => Promise<unknown>} Query
 */

/**
 * The query function that is running. `needs` collects the hidden properties that it has asked for.
 * @type {{ Class: AuthorClass, definitions: object, needs: string[] } | undefined}
 */
let running

/** @param {object} declared */
export const indexes = (declared) => declared

/** @param {string} code @param {string} message */
const coded = (code, message) => Object.assign(new Error(message), { code })

/** @param {unknown} wanted @returns {boolean} */
const lacksValue = (wanted) => {
  if (typeof wanted !== 'object' || wanted === null) return wanted === undefined
  if ('not' in wanted && lacksValue(wanted.not)) return true
  return 'in' in wanted && [wanted.in].flat().includes(undefined)
}

/** @param {string} why */
const misfit = (why) => coded('REQUEST_INVALID', `the query does not fit the index: ${why}`)

const QUERY_OPERATORS = ['gt', 'gte', 'lt', 'lte', 'prefix', 'in', 'not']

/**
 * Whether the author's source spells this operator of the object (../classes/operators.ts). @param
 * {object} object @param {string} operator
 */
const isSpelled = (object, operator) => Symbol.for(`halley.operator.${operator}`) in object

/**
 * Refuses an object in place of a value, unless it is a condition that the author has
 * written. @param {string} field @param {unknown} wanted
 */
const checkSpelled = (field, wanted) => {
  if (
    typeof wanted !== 'object' ||
    wanted === null ||
    wanted instanceof Date ||
    Array.isArray(wanted)
  )
    return
  const used = QUERY_OPERATORS.filter((operator) => operator in wanted)
  const foreign = used.find((operator) => !isSpelled(wanted, operator))
  if (foreign !== undefined)
    throw misfit(
      `${field} has the operator "${foreign}" from data; an operator counts only where the class's source spells it, as in { ${foreign}: range.${foreign} }`
    )
  if (used.length === 0 && !isSpelled(wanted, 'range'))
    throw misfit(
      `${field} is an object without any of ${QUERY_OPERATORS.join(', ')}; give it a value, or bounds such as { gte: from }, which may be undefined`
    )
  if ('not' in wanted) checkSpelled(field, wanted.not)
}

/**
 * The node would not see what is undefined, and a caller without a user would get everybody's
 * entries. Nor can it tell who has written an operator.
 * @param {object | undefined} conditions @param {string} option
 */
const checkConditions = (conditions, option) => {
  if (typeof conditions === 'function')
    throw misfit(`"${option}" takes conditions such as { status: 'open' }, and no function`)
  for (const [field, wanted] of Object.entries(conditions ?? {}))
    if (field === 'or' && Array.isArray(wanted)) {
      if (!isSpelled(conditions ?? {}, 'or'))
        throw misfit(
          `"or" comes from data; an operator counts only where the class's source spells it, as in { or: [...] }`
        )
      for (const one of wanted) checkConditions(one, option)
    } else if (lacksValue(wanted))
      throw misfit(
        `${field} is undefined in "${option}"; give it a value, or null, or leave it out`
      )
    else checkSpelled(field, wanted)
}

/** @type {(kind: 'query' | 'count', ...query: Parameters<Query>) => Promise<unknown>} */
const ask = (kind, Class, index, range = {}) => {
  if (running === undefined)
    throw coded(
      'QUERY_MISPLACED',
      `${kind}() works only in a query function, because a call is a transaction of one instance. Move it into a "static async" method of a class with indexes; a client or a workflow can call that, and pass the result to this method`
    )
  if (Class !== running.Class && !Object.prototype.isPrototypeOf.call(Class ?? {}, running.Class))
    throw new TypeError(
      `${kind}() takes the class itself as its first argument; a class can query only its own indexes, and calls the query functions of another with comet.queries()`
    )
  if (!Object.hasOwn(running.definitions, index))
    throw coded(
      'INDEX_UNKNOWN',
      `there is no index ${String(index).slice(0, 64)}; the class has ${Object.keys(running.definitions).join(', ')}`
    )
  if (running.needs.length > 0) throw new Error('the caller is hidden')
  checkConditions(range?.where, 'where')
  checkConditions(range?.filter, 'filter')
  return globalThis.comet.get(kind, undefined, { index, range })
}

/** @type {Query} */
export const query = (Class, index, range) => ask('query', Class, index, range)

/** @type {Query} */
export const count = (Class, index, range) =>
  /** @type {Promise<{ count: number, unindexed?: number }>} */ (
    ask('count', Class, index, range)
  ).then(({ count, unindexed }) => {
    if (unindexed)
      globalThis.comet.log(
        `count() leaves out the instances that the index ${index} cannot hold: ${unindexed}; "halley class status" names them`
      )
    return count
  })

/**
 * Replaces the caller by a proxy that throws when a hidden property is used, and adds that to
 * `needs`. @param {Caller} caller @param {string[]} hidden @param {string[]} needs
 */
const hide = (caller, hidden, needs) => {
  const names = /** @type {const} */ (['get', 'has', 'ownKeys', 'getOwnPropertyDescriptor'])
  /**
   * @type {(name: (typeof names)[number]) => (target: Caller, property: PropertyKey, ...rest: [])
   *   => unknown}
   */
  const trap =
    (name) =>
    (target, property, ...rest) => {
      const asked = hidden.filter((one) => name === 'ownKeys' || one === property)
      if (asked.length === 0) return Reflect[name](target, property, ...rest)
      needs.push(...asked)
      throw new Error('the caller is hidden')
    }
  const traps = names.map((name) => [name, trap(name)])
  globalThis.comet[Symbol.for('halley.replaceCaller')](new Proxy(caller, Object.fromEntries(traps)))
}

/**
 * @param {typeof import('./class.js').adapt} adapt @param {Handlers} object
 * @param {AuthorClass & Record<string, Method>} Class @param {string} name
 * @param {object} definitions of the indexes
 * @param {Signatures} functions
 */
export function withQueries(adapt, object, Class, name, definitions, functions) {
  // The adapter of methods checks the arguments.
  const Functions = /** @type {AuthorClass} */ (class {})
  for (const one of Object.keys(functions))
    Functions.prototype[one] = (...args) => Class[one](...args)
  const adapted = adapt(Functions, name, functions, { optional: [] })

  /** @param {State} state @param {Caller} caller */
  const run = async (state, caller) => {
    const hidden = /** @type {string[]} */ (state.hidden)
    /** @type {string[]} */
    const needs = []
    running = { Class, definitions, needs }
    if (hidden.length > 0) hide(caller, hidden, needs)
    try {
      const value = await adapted.onGet.call({}, caller)
      return needs.length > 0 ? { needs } : { value }
    } catch (error) {
      if (needs.length > 0) return { needs }
      throw error
    }
  }

  /** @param {Handlers} handlers @param {State} state @param {Caller} caller */
  const describe = ({ onGet }, state, caller) =>
    /** @type {Description} */ (onGet.call(state, caller))

  const { onGet } = object
  object.onGet = function (caller) {
    // The empty call `[]` asks for a description of the class (class.js).
    if (
      /** @type {{ length?: number }} */ (caller.payload)?.length === 0 &&
      Array.isArray(caller.payload)
    )
      return {
        ...describe({ onGet }, this, caller),
        indexes: definitions,
        queries: describe(adapted, {}, caller).methods
      }
    const key = globalThis.comet.getASOKey()
    return key && key.indexOf('/') === key.length - 1 ? run(this, caller) : onGet.call(this, caller)
  }
  return object
}
