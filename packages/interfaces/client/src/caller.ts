// Adds the user's credentials to the client's requests: a signature (a "proof", see user.ts) or a
// JWT. It sends the requests for one key in the order in which they were made. It serves the
// methods for objects (key-space.ts), classes (instances.ts), rooms and owned keys.
import { steadyMs } from '@halley/clock'
import {
  type HttpRequest,
  type Reply,
  type RequestOptions,
  type Transport,
  unknownOutcome
} from './connection.ts'
import { checked, errorOf, foundOrNot, type HalleyError } from './errors.ts'
import { areOfTwoUsers, type JwtSource, Jwts } from './jwt.ts'
import type { States } from './states.ts'
import { Queue } from './turns.ts'
import {
  type Terms as Claims,
  type OwnerIntent,
  prove,
  proveOwner,
  type Signed,
  type User
} from './user.ts'
import { Watch, type Watched } from './watch.ts'

/**
 * The longest `wait` that nodes allow. A request with `wait` stays open until a handler or a method
 * that has deferred its reply sends it (a "later reply").
 */
const LONGEST_WAIT_MS = 600_000
/** The time that a node gets to answer once the `wait` is over. */
const WAIT_MARGIN_MS = 10_000

/**
 * A node that reports no cluster name is asked again after this many milliseconds, because it may
 * just have started.
 */
const UNNAMED_MS = 60_000

export interface CallerInit {
  readonly connection: Transport
  readonly user: User | undefined
  readonly jwt?: JwtSource | undefined
  /** Aborts when the client is closed. */
  readonly closed?: AbortSignal
  /** The cluster that the user signs for. Undefined: a node is asked for the cluster's names. */
  readonly cluster: string | undefined
  readonly timeoutMs: number
}

type Headers = HttpRequest['headers']

export class Caller {
  readonly #init: CallerInit
  readonly #jwts: Jwts | undefined
  /** The cluster's names as a node reported them, and how long they are cached. */
  #audience: { readonly names: Promise<Claims['aud']>; untilMs: number } | undefined
  /** The calls in flight, by the key of their instance. */
  readonly #queues = new Map<string, Queue>()
  /** For each object's key: a promise that resolves when its latest request has its credentials. */
  readonly #preparing = new Map<string, Promise<unknown>>()
  /** Shared by this caller's watches: see `Watcher.progress` in watch.ts. */
  readonly #progress = { begun: 0 }

  constructor(init: CallerInit) {
    this.#init = init
    this.#jwts = Jwts.of(init.jwt)
  }

  /**
   * Starts a watch. It continues at another node if its node fails, and ends when the signal is
   * aborted or the client is closed.
   */
  watch<State extends { readonly error?: HalleyError }>(watched: Watched<State>): States<State> {
    return new Watch(watched, {
      ask: async (http, signed, terms) => foundOrNot(await this.#askSigned(http, signed, terms)),
      isSigned: this.#init.user !== undefined,
      jwts: this.#jwts,
      timeoutMs: this.#init.timeoutMs,
      closed: this.#init.closed,
      progress: this.#progress
    }).states
  }

  /**
   * Sends a request in the name of the user.
   * @throws HalleyError unless the answer is a success, or NOT_FOUND
   */
  async ask(
    http: HttpRequest,
    signed: Signed,
    given: RequestOptions,
    claims?: Claims
  ): Promise<Reply> {
    const limit = given.wait === undefined ? undefined : this.#limitWait(http, given)
    const terms = limit === undefined ? given : { ...given, signal: limit.signal }
    try {
      return foundOrNot(
        await (this.#jwts === undefined
          ? this.#askSigned(http, signed, terms, claims)
          : this.#askWithJwt(this.#jwts, http, signed.key, terms))
      )
    } finally {
      clearTimeout(limit?.timer)
    }
  }

  /** The header with which the owner of an object signs a request for this cluster. */
  async asOwner(owner: User, signed: Signed, intent: OwnerIntent): Promise<Headers> {
    return { 'halley-owner': await proveOwner(owner, signed, intent, await this.#audienceToSign()) }
  }

  /** The names of the cluster for which a signature is valid (its claim `aud`). */
  async #audienceToSign(): Promise<Claims['aud']> {
    const { cluster } = this.#init
    return cluster === undefined ? this.#namesOfCluster() : [cluster]
  }

  /** Calls a method, in its turn among the calls on its instance. */
  async call(http: HttpRequest, signed: Signed, given: RequestOptions): Promise<Reply> {
    const { key } = signed
    const queue = this.#queues.get(key) ?? new Queue(() => this.#queues.delete(key))
    this.#queues.set(key, queue)
    const turn = queue.join(given.wait !== undefined)
    try {
      return await this.ask(http, signed, { ...given, turn })
    } finally {
      queue.leave(turn)
      queue.advance()
    }
  }

  /**
   * A timeout for a request with `wait`. The node normally ends the wait; this aborts the request a
   * little later if the node does not.
   */
  #limitWait(http: HttpRequest, { wait, signal }: RequestOptions) {
    // A `wait` that is not of this form, such as `1h`, counts as the longest one. The cap of 2 **
    // 30 keeps the sum below 2 ** 31, at which a timer would overflow and fire at once.
    const [, count, unit] = /^(\d+)(ms|s|m|)$/.exec(String(wait)) ?? []
    const waitMs = Number(count ?? Infinity) * (unit === 'm' ? 60_000 : unit === 's' ? 1_000 : 1)
    const timeoutMs = Math.min(this.#init.timeoutMs, 2 ** 30)
    const limitMs = Math.min(waitMs, LONGEST_WAIT_MS) + timeoutMs + WAIT_MARGIN_MS
    const late = new AbortController()
    const timer = setTimeout(() => late.abort(unknownOutcome(http)), limitMs)
    return {
      timer,
      signal: signal === undefined ? late.signal : AbortSignal.any([signal, late.signal])
    }
  }

  /**
   * Sends a request, with a proof if the client has a user. If a node refuses the proof because it
   * names another cluster, the request is signed and sent once more.
   */
  async #askSigned(
    http: HttpRequest,
    signed: Signed,
    terms: RequestOptions,
    claims?: Claims
  ): Promise<Reply> {
    const { user, connection } = this.#init
    if (user === undefined) return connection.ask(http, terms)
    const leftMs = countdown(terms)
    const sign = async () => {
      const aud = await this.#audienceToSign()
      return { 'halley-proof': await prove(user, signed, { ...claims, aud }) }
    }
    const reply = await this.#send(http, signed.key, sign(), terms, leftMs)
    if (reply.status !== 403 || errorOf(reply).details.claim !== 'aud') return reply
    // The cluster has other names now, for example because its secret was replaced.
    this.#audience = undefined
    return this.#send(http, signed.key, sign(), terms, leftMs)
  }

  /**
   * Sends a request with the current JWT. If a node finds that JWT expired, the request is sent
   * once more with a fresh one, unless the fresh JWT names another user.
   */
  async #askWithJwt(
    jwts: Jwts,
    http: HttpRequest,
    key: string,
    terms: RequestOptions
  ): Promise<Reply> {
    const leftMs = countdown(terms)
    const headersOf = (jwt: Promise<string | undefined>): Promise<Headers> =>
      jwt.then((text) => (text === undefined ? undefined : { 'halley-jwt': text }))
    const first = jwts.get(false, leftMs(), terms.signal)
    const reply = await this.#send(http, key, headersOf(first), terms, leftMs)
    if (reply.status !== 403 || errorOf(reply).code !== 'JWT_EXPIRED' || !jwts.isRenewable)
      return reply
    const fresh = jwts.get(true, leftMs(), terms.signal)
    if (areOfTwoUsers(await first, await fresh)) return reply
    return this.#send(http, key, headersOf(fresh), terms, leftMs)
  }

  /**
   * Sends a request once its credentials are ready, and after the earlier requests for its key.
   * Signing and getting a JWT take varying times, so requests could otherwise overtake each other.
   * A call of a method (it has a `turn`) does not wait here, because turns.ts orders the calls.
   */
  async #send(
    http: HttpRequest,
    key: string,
    credentials: Promise<Headers>,
    terms: RequestOptions,
    leftMs: () => number
  ): Promise<Reply> {
    if (terms.turn === undefined) {
      const prepared = Promise.allSettled([this.#preparing.get(key), credentials]).then(() => {
        if (this.#preparing.get(key) === prepared) this.#preparing.delete(key)
      })
      this.#preparing.set(key, prepared)
      await prepared
    }
    const headers = { ...http.headers, ...(await credentials) }
    return this.#init.connection.ask({ ...http, headers }, { ...terms, timeoutMs: leftMs() })
  }

  /**
   * The cluster names to sign for (the claim `aud`). Undefined if the node has only just started.
   */
  #namesOfCluster(): Promise<Claims['aud']> {
    if (this.#audience !== undefined && steadyMs() < this.#audience.untilMs)
      return this.#audience.names
    const terms = { isRepeatable: true, timeoutMs: this.#init.timeoutMs, signal: undefined }
    const names = this.#init.connection
      .ask({ method: 'GET', path: '/v1/hello' }, terms)
      .then((reply) => checked(reply).body.audience as Claims['aud'])
    const audience = { names, untilMs: Infinity }
    this.#audience = audience
    names.then(
      (found) => {
        if (found === undefined) audience.untilMs = steadyMs() + UNNAMED_MS
      },
      // The requests that wait for the names get the error.
      () => {
        // A failure is not cached.
        audience.untilMs = 0
      }
    )
    return names
  }
}

/**
 * Returns a function that tells how many milliseconds a request has left. A call's time starts
 * again whenever a call in its queue has run.
 */
function countdown({ timeoutMs, turn }: RequestOptions): () => number {
  const startMs = steadyMs()
  return () => Math.max(startMs, turn?.queue.progressMs ?? startMs) + timeoutMs - steadyMs()
}
