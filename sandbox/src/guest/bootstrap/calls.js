// `comet.get`, `put`, `delete`, `lookup`, and reads of other instances: the calls that a handler
// awaits. Each call is queued here, inside the interpreter. The host fetches the new calls with
// `requested`, and later settles their promises with `answer`.
// `spend` counts a call against the event's limit, `snapshot` captures its data as it is now, and
// `announce` gets its id. `pure` code, such as a merge, may not call. `define` and
// `__proto__: null` keep out the setters that the object's code may have put on prototypes. `self`
// is the handler's `this`.
import { snapshot, spend } from './actions.js'
import { create, define, Failure, isArray, NativeError, NativePromise } from './built-ins.js'
import { impure, key, pure } from './event.js'
import { announce } from './host.js'
import { self } from './object.js'
import { checkOptions } from './options.js'

const LOOKUP_OPTIONS = { __proto__: null, unreachable: true }

/** Nodes that a call may name. */
const MAX_NODES = 64
const NEEDS_NODES = ` takes nodes as an array of at most ${MAX_NODES} ids, or of what comet.lookup() tells`

/** @type {object[] | undefined} */
let requests

/**
 * The resolvers of the pending calls, by their ids.
 * @type {Record<number, { __proto__: null, resolve(value: unknown): void, reject(error: Error):
 *   void }>}
 */
const waiting = create(null)

/**
 * Queues a call, and returns the promise of its result.
 * @type {(type: string, key: unknown, nodes?: unknown, value?: unknown, payload?: unknown) =>
 *   Promise<unknown>}
 */
const ask = (type, key, nodes, value, payload) => {
  const what = 'comet.' + type + '()'
  if (pure) impure(what)
  if (typeof key !== 'string') return askWithoutKey(type, key, value, nodes)
  const named = nodes === undefined ? undefined : nodeIds(what, /** @type {Nodes} */ (nodes))
  spend()
  const data = snapshot(value === undefined ? payload : value, 'the data of ' + what, true)
  const id = announce()
  if (requests === undefined) requests = []
  define(
    requests,
    requests.length,
    { __proto__: null, id, type, key, [type === 'put' ? 'value' : 'payload']: data, nodes: named },
    true,
    true
  )
  return new NativePromise((resolve, reject) => {
    waiting[id] = { __proto__: null, resolve, reject }
  })
}

/**
 * Handles a call whose first argument is not a key. As in Comet, `comet.put(this, nodes)` and
 * `comet.put(undefined, this, nodes)` put the object under its own key. Any other such call throws.
 * This is tested only after `ask` has found no key, so that a put with a key costs no further
 * instructions.
 * @type {(type: string, first: unknown, second: unknown, third: unknown) => Promise<unknown>} with
 *   the arguments of `comet.put`
 */
const askWithoutKey = (type, first, second, third) => {
  if (type === 'put' && key !== undefined) {
    if (first === self) return callMethods.put(key, self, second)
    if (first === undefined && second === self) return callMethods.put(key, self, third)
  }
  throw new Failure('comet.' + type + '() needs a key, which is text')
}

/** @typedef {ArrayLike<string | { id?: unknown }>} Nodes */

/**
 * The ids of the nodes that a call names. `what` names the call in errors.
 * @param {string} what
 * @param {Nodes} nodes
 */
const nodeIds = (what, nodes) => {
  // Anything but an array is refused like one that is too long.
  const length = isArray(nodes) ? nodes.length : 65536
  /** @type {string[]} */
  const found = []
  for (let index = 0; index < length; index++) {
    const item = length > MAX_NODES ? undefined : nodes[index]
    const node = typeof item === 'object' && item !== null ? item.id : item
    if (typeof node !== 'string') throw new Failure(what + NEEDS_NODES)
    define(found, index, node, true, true)
  }
  return found
}

/** @type {Pick<Comet, 'get' | 'put' | 'delete' | 'lookup'>} */
export const callMethods = {
  get(key, nodes, payload) {
    return ask('get', key, nodes, undefined, payload)
  },
  put(other, data, nodes) {
    if (data === undefined)
      throw new Failure('comet.put()' + (other === self ? NEEDS_NODES : ' needs data'))
    // A put without a value stands for the object itself, under its own key.
    return ask('put', other, nodes, data === self && other === key ? undefined : data, undefined)
  },
  delete(other, payload) {
    return ask('delete', other, undefined, undefined, payload)
  },
  lookup(other, options) {
    if (options) {
      checkOptions('comet.lookup()', options, LOOKUP_OPTIONS)
      // Stored code may pass anything here, even what is no value.
      const payload = options.unreachable === true ? { unreachable: true } : undefined
      return ask('lookup', other === undefined ? key : other, undefined, undefined, payload)
    }
    // In this form, the call costs as many instructions as it always has.
    return ask('lookup', other === undefined ? key : other, undefined)
  }
}

/**
 * `comet.object` and `comet.queries`. Only a bundle that asks for them has them
 * (../web/reads.js).
 * @type {Reads | undefined}
 */
export let reads

/** @type {Pick<typeof import('../host.js'), 'provideReads' | 'read'>} */
export const readServices = {
  provideReads(methods) {
    reads = methods
  },
  read: (type, key, call) => ask(type, key, undefined, undefined, call)
}

/** For the host: removes and returns the calls that were queued since it last asked. */
export const requested = () => {
  const taken = requests
  requests = undefined
  return taken === undefined ? [] : taken
}

/**
 * For the host: settles the promises of these calls.
 * @param {{ id: number, ok: boolean, value?: unknown, code?: string, message?: string }[]} results
 */
export const answer = (results) => {
  for (let index = 0; index < results.length; index++) {
    const { id, ok, value, code, message } = results[index]
    const call = waiting[id]
    delete waiting[id]
    if (call === undefined) continue
    if (ok) call.resolve(value)
    else {
      const failure = new NativeError(message)
      define(failure, 'code', code, true, true)
      call.reject(failure)
    }
  }
}

export const forgetCalls = () => {
  requests = undefined
}
