// The part of a bundle that runs the query functions of a class: its public `static async` methods. Only a class with indexes has it.
//
// The client's node runs a function as a get of the key `CLASS/`, which no instance has (classes/src/queries/run.ts). `query` and `count`
// reach that node as `comet.get`, so the run is suspended like any handler that waits.
//
// A run for many watchers is not told who they are. Its state lists the `hidden` properties of the caller. If the function asks for one of
// them, the reply names it in `needs` instead of a `value`, and the node runs the function for each user.
//
// It imports nothing, because that would change the order of modules, and so the hash, of bundles that do not use it.

export const QUERY_ADAPTER = `
let running

export const indexes = (declared) => declared

const coded = (code, message) => Object.assign(new Error(message), { code })

const ask = (kind, Class, index, range = {}) => {
  if (running === undefined)
    throw coded('QUERY_MISPLACED', kind + '() works only in a query function, because a call is a transaction of one instance. Move it into a "static async" method of a class with indexes; a client or a workflow can call that, and pass the result to this method')
  if (Class !== running.Class && !Object.prototype.isPrototypeOf.call(Class ?? {}, running.Class))
    throw new TypeError(kind + '() takes the class itself as its first argument; a class can query only its own indexes')
  if (!Object.hasOwn(running.definitions, index)) throw coded('INDEX_UNKNOWN', 'there is no index ' + String(index).slice(0, 64) + '; the class has ' + Object.keys(running.definitions).join(', '))
  if (running.needs.length > 0) throw new Error('the caller is hidden')
  // The node would not see such a field, and a caller without a user would get everybody's entries.
  for (const [field, value] of Object.entries(range?.where ?? {}))
    if (value === undefined) throw coded('REQUEST_INVALID', 'the query does not fit the index: ' + field + ' is undefined in "where"; give it a value, or null, or leave it out')
  return globalThis.comet.get(kind, undefined, { index, range })
}

export const query = (Class, index, range) => ask('query', Class, index, range)

export const count = (Class, index, range) =>
  ask('count', Class, index, range).then(({ count, unindexed }) => {
    if (unindexed) globalThis.comet.log('count() leaves out the instances that the index ' + index + ' cannot hold: ' + unindexed + '; "halley class status" names them')
    return count
  })

const hide = (caller, hidden, needs) => {
  const trap = (name) => (target, property, ...rest) => {
    const asked = hidden.filter((one) => name === 'ownKeys' || one === property)
    if (asked.length === 0) return Reflect[name](target, property, ...rest)
    needs.push(...asked)
    throw new Error('the caller is hidden')
  }
  const traps = ['get', 'has', 'ownKeys', 'getOwnPropertyDescriptor'].map((name) => [name, trap(name)])
  globalThis.comet[Symbol.for('halley.replaceCaller')](new Proxy(caller, Object.fromEntries(traps)))
}

export function withQueries(adapt, object, Class, name, definitions, functions) {
  // The adapter of methods checks the arguments.
  class Functions {}
  for (const one of Object.keys(functions)) Functions.prototype[one] = (...args) => Class[one](...args)
  const adapted = adapt(Functions, name, functions, { optional: [] })

  const run = async ({ hidden }, caller) => {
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

  const { onGet } = object
  object.onGet = function (caller) {
    if (caller.payload?.length === 0 && Array.isArray(caller.payload))
      return { ...onGet.call(this, caller), indexes: definitions, queries: adapted.onGet(caller).methods }
    const key = globalThis.comet.getASOKey()
    return key && key.indexOf('/') === key.length - 1 ? run(this, caller) : onGet.call(this, caller)
  }
  return object
}
`
