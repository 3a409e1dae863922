// Implements `client.object(…)`: calls and watches the methods of a class's instance. To nodes, a
// call is a get of the key `CLASS/ID` with the payload `[method, ...arguments]`, and that is what a
// user signs. `client.queries(…)` does the same for query functions, with the key `CLASS/`.
//
// A client's calls of one instance run in the order in which they were made. So a call's
// `timeoutMs` begins when the previous call has run. A call that waits for a deferred reply delays
// no other.
//
// A retry normally gets the stored response of the first attempt. But if a call only reads and has
// a large response, its retry runs the method again, and may see the effects of later calls.
import { type Remote, type RemoteQueries, remote, type Watched } from '@halley/aso/remote'
import { markUndefined } from '@halley/class-model/arguments'
import { Numbering } from '@halley/model/sessions'
import { Caller, type CallerInit } from './caller.ts'
import { CLASSES_PATH, QUERIES_PATH, type Reply, withQuery } from './connection.ts'
import { decoded, HalleyError, invalidAnswer } from './errors.ts'
import { checkKey } from './limits.ts'
import { checkOptions } from './options.ts'
import type { ObjectOptions, QueryOptions } from './types.ts'
import { randomId } from './user.ts'
import { fromJson, toJson } from './values.ts'

export class Instances {
  readonly #caller: Caller
  readonly #timeoutMs: number
  /**
   * The classes that are known to be always-writable, because their last answer had no `revision`.
   * Their calls are not hedged (hedging.ts): only ordered instances recognize a second attempt at
   * any node.
   */
  readonly #alwaysWritable = new Set<string>()
  /**
   * The classes whose last answer had the header `Halley-Sessions`, so that their calls may be
   * numbered (packages/dht/model/src/requests/sessions.ts). Nodes keep the answer to a numbered
   * call only until the client has received it, instead of for minutes.
   */
  readonly #numbered = new Set<string>()
  /**
   * Numbers the calls. A client that signs has no session: nodes keep the answers to signed calls
   * in any case, because anybody could replay them.
   */
  readonly #session: Numbering | undefined

  constructor(init: CallerInit) {
    this.#caller = new Caller(init)
    this.#timeoutMs = init.timeoutMs
    this.#session = init.user === undefined ? new Numbering(randomId()) : undefined
  }

  object<T>(name: string, id: string, options: ObjectOptions): Remote<T> {
    checkOptions('object', options)
    return remote(
      {
        call: async (method, args) => this.#call(name, requestOf(name, id, method, args), options),
        watch: (method, args) =>
          this.#watch(() => requestOf(name, id, method, args), options.signal)
      },
      { client: this, names: ['object', name, id] }
    )
  }

  queries<Class>(name: string, options: QueryOptions): RemoteQueries<Class> {
    checkOptions('queries', options)
    const { signal } = options
    return remote(
      {
        call: async (called, args) => {
          const { path, query, body, signed } = requestOf(name, QUERIES, called, args)
          const terms = { isRepeatable: true, timeoutMs: this.#timeoutMs, signal }
          const http = { method: 'POST', path: withQuery(path, query), body } as const
          const reply = await this.#caller.ask(http, signed, terms)
          return decoded(() => resultOf(reply.status === 200 ? reply.body.value : undefined))
        },
        watch: (called, args) => this.#watch(() => requestOf(name, QUERIES, called, args), signal)
      },
      { client: this, names: ['queries', name] }
    ) as unknown as RemoteQueries<Class>
  }

  #watch(request: () => CallRequest, signal: AbortSignal | undefined) {
    return this.#caller.watch<{ readonly value?: unknown; readonly error?: HalleyError }>({
      request: () => watchOf(request()),
      initial: {},
      decode: ({ value, isProvisional }) => ({
        value: resultOf(value),
        ...(isProvisional === true && { isProvisional })
      }),
      signal
    }) as AsyncGenerator<Watched<unknown>, void, void>
  }

  async #call(
    name: string,
    { path, query, body, signed }: CallRequest,
    { wait, signal }: ObjectOptions
  ): Promise<unknown> {
    const target = withQuery(path, {
      ...query,
      wait: typeof wait === 'number' ? `${wait}ms` : wait
    })
    // A call with `wait` is not numbered. It may be open for minutes, and would keep the client
    // from telling nodes to drop the answers to later calls.
    const numbered =
      wait === undefined && this.#numbered.has(name) ? this.#session?.begin() : undefined
    const terms = {
      isRepeatable: false,
      isUnhedged: this.#alwaysWritable.has(name),
      idempotencyKey: numbered?.id ?? randomId(),
      // With `wait`, the node enforces the timeout.
      timeoutMs: wait === undefined ? this.#timeoutMs : Infinity,
      wait,
      signal
    }
    let reply: Reply
    try {
      reply = await this.#caller.call({ method: 'POST', path: target, body }, signed, terms)
    } finally {
      if (numbered !== undefined) this.#session?.finish(numbered.number)
    }
    if (reply.headers?.['halley-sessions'] === undefined) this.#numbered.delete(name)
    else this.#numbered.add(name)
    const result = decoded(
      () => resultOf(reply.status === 200 ? reply.body.value : undefined),
      true
    )
    if (reply.body.revision === undefined) this.#alwaysWritable.add(name)
    else this.#alwaysWritable.delete(name)
    return result
  }
}

/** A node sends `null` for a method that returns nothing. */
function resultOf(json: unknown): unknown {
  if (json === undefined) throw invalidAnswer('it lacks the result of the method')
  return fromJson(json)
}

type CallRequest = ReturnType<typeof requestOf>

/** Stands in for the id in the request of a query function. */
const QUERIES = Symbol()

/**
 * The parts of a call: its `path`, `query` and `body`, and what a user signs. JSON has no
 * `undefined`, so such arguments are sent as null, and the query lists their positions: `f(1,
 * undefined)` has the body `[1, null]` and the query `undefined=1`.
 * @throws HalleyError if a name, the id or an argument is invalid or too large
 */
export function requestOf(
  name: string,
  id: string | typeof QUERIES,
  method: string,
  args: readonly unknown[]
) {
  if (typeof name !== 'string' || name === '' || method === '')
    throw new HalleyError('REQUEST_INVALID', 'a call needs the names of a class and a method')
  if (id !== QUERIES) checkKey(id)
  const key = `${name}/${id === QUERIES ? '' : id}`
  checkKey(key)
  const absent = args.flatMap((arg, index) => (arg === undefined ? index : []))
  const body = toJson(
    args.map((arg) => arg ?? null),
    'the arguments',
    'payload'
  ) as unknown[]
  const payload = [
    method,
    ...markUndefined(body.map((json, index) => (args[index] === undefined ? undefined : json)))
  ]
  const [base, parts] =
    id === QUERIES ? [QUERIES_PATH, [name, method]] : [CLASSES_PATH, [name, id, method]]
  const path = base + parts.map(encodeURIComponent).join('/')
  const query = absent.length === 0 ? {} : { undefined: absent.join() }
  return { path, query, body, signed: { op: 'get', key, payload } as const }
}

/** The request that watches a call. It is a GET, so the arguments go into the query. */
function watchOf({ path, query, body, signed }: CallRequest) {
  return { path: withQuery(path, { args: JSON.stringify(body), ...query }), signed }
}
