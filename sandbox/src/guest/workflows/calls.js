// The steps of a workflow that go through the run's outbox: calls of instances, of query functions
// and of other runs, and the requests of `fetch`. `real` is the `comet` of the run's own instance
// (values.js).
// `rules` is the run's revision of the rules (policy.js).
//
//   context  of `send` and `abort`: the step's number, which returns with the answer
//   Context  describes the code that asks for a step, such as whether it is cleanup. It comes from
//            the policy, which implements cancellation under the run's rules
//   cleanup  code that may still begin steps after a cancellation, such as a refund
/** @import { Step } from './formats.js' */
/** @import { Context } from './policy.js' */
import { host, rules } from '../host.js'
import { execution, needRunning, start } from './execution.js'
import { policy } from './policy.js'
import { awaited, drop, idempotencyKey, perform } from './steps.js'
import { coded, measure, packed, real, unpacked } from './values.js'

const ARGUMENTS_BYTES = 64 * 1024

/**
 * A prefix of a message's method, which makes the receiver run it as a public method
 * (packages/dht/model/src/requests/ordered.ts).
 */
export const CALL = 'await '

/**
 * @param {string} what
 * @param {unknown} name
 * @param {unknown} id
 */
const instanceKey = (what, name, id) => {
  if (typeof id === 'string' && host('isInstance', `${name}`, id)) return `${name}/${id}`
  throw coded('KEY_INVALID', `${what} needs a name and an id, which is text`, new TypeError())
}

/**
 * Begins a step that calls a method of the object with this key, and returns the promise of its
 * result.
 * @param {string} key
 * @param {string} method
 * @param {unknown[]} given
 * @param {Step['kind']} kind
 * @param {string} name of the method, in the journal
 * @param {unknown} shown the receiver, in the journal
 */
const call = (key, method, given, kind = 'call', name = method, shown = key) =>
  awaited(() => {
    const { copy, bytes } = measure(packed(given), `each argument of ${name}`, true)
    if (bytes > ARGUMENTS_BYTES - 256)
      throw coded(
        'VALUE_TOO_LARGE',
        `the arguments of ${name} take ${bytes} bytes; about ${ARGUMENTS_BYTES} are allowed`
      )
    /** @param {number} context */
    const send = (context) => real.send(key, { context })[CALL + method](...unpacked(copy))
    return { kind, name: `${shown} ${name}`, content: copy, send }
  })

/**
 * A proxy on which any method call goes to `begin`. It has no `then`, `toJSON` or `toString`, so
 * awaiting or printing it calls nothing.
 * @param {(method: string, args: unknown[]) => Promise<unknown>} begin
 */
const remote = (begin) => {
  /** @type {ProxyHandler<object>['get']} */
  const get = (_, method) =>
    typeof method !== 'string' ||
    method === 'then' ||
    method === 'toJSON' ||
    method in Object.prototype
      ? undefined
      : (/** @type {unknown[]} */ ...args) => begin(method, args)
  return new Proxy({}, { get })
}

/**
 * `comet.object`.
 * @param {unknown} name
 * @param {unknown} id
 */
export const remoteInstance = (name, id) => {
  const key = instanceKey('comet.object()', name, id)
  return remote((method, args) => call(key, method, args))
}

/**
 * `comet.queries`. Messages to one key wait for each other, so each query gets a key of its own
 * (RUN_QUERY in packages/dht/model/src/requests/ordered.ts).
 * @param {unknown} name
 */
export const remoteQueries = (name) => {
  instanceKey('comet.queries()', name, 'query')
  const key = () => `${name}/query ${idempotencyKey({ id: execution.lastStep })}`
  return remote((method, args) => {
    needRunning('a query')
    return call(key(), `static ${method}`, args, 'query', method, name)
  })
}

/**
 * `comet.workflow`.
 * @param {unknown} name
 * @param {unknown} id
 */
export const remoteRun = (name, id) => {
  const key = instanceKey('comet.workflow()', name, id)
  /** @type {(called: string) => (...args: unknown[]) => Promise<unknown>} */
  const method =
    (called) =>
    (...args) =>
      call(key, called, args, 'workflow')
  /**
   * @param {unknown[]} args
   * @param {boolean} needsResult
   */
  const startChild = (args, needsResult) => {
    // `round` tells the parent's restarts apart: it is the index of the latest start in its journal
    // (`startFor` in methods.js). With `needsResult`, a child of an earlier round is refused,
    // because its result would be stale. Revision 1 has only `startAs`, which passes the user.
    const { user } = start.caller
    return rules > 1
      ? call(
          key,
          'startFor',
          [{ user, round: start.index, needsResult }, ...args],
          'workflow',
          'start'
        )
      : call(key, 'startAs', [user, ...args], 'workflow', 'start')
  }
  /** @type {Record<string, (...args: unknown[]) => Promise<unknown>>} */
  const handle = {
    start: (...args) => startChild(args, false),
    result: () =>
      awaited(() => {
        if (key === real.getASOKey())
          throw coded('PROMISE_PENDING', 'a run cannot wait for its own result')
        /**
         * The other run answers at once if it has ended. Otherwise it sends a message when it
         * does.
         * @param {number} context
         */
        const send = (context) =>
          real.send(key, { context })[`${CALL}subscribe`](context, start.origin)
        return { kind: 'workflow', name: `${key} result`, run: key, send, isWait: true }
      }),
    run: (...args) => startChild(args, true).then(handle.result),
    signal: method('signal'),
    status: method('status'),
    cancel: method('cancel')
  }
  return handle
}

/**
 * Performs a request of `fetch` as a step. Its headers are not in the step's digest, so that a run
 * can continue with another version of an SDK.
 * @param {Context} caller
 * @returns {PerformRequest}
 */
const requestIn = (caller) => (options, take) => {
  const { method, url, headers, body } = options
  const step = perform(
    {
      kind: 'fetch',
      name: `${method} ${url}`,
      content: body,
      ownKey: headers.find(([name]) => name === 'idempotency-key')?.[1],
      send: (context, key) => real[Symbol.for('halley.request')]({ ...options, key, context }),
      abort: (context) => real[Symbol.for('halley.abort')](context)
    },
    ({ value, body, error, more }) =>
      take({ head: /** @type {HttpResponsePart['head']} */ (value), body, error, more }),
    caller
  )
  return () => drop(step)
}

/**
 * Captures whether the code that calls `fetch` is cleanup. `fetch` begins its step only after it
 * has read the body, when other code is running.
 */
export const prepareRequest = () => requestIn(policy.requestContext?.() ?? policy.context())
