// Sends the client's requests in the name of its user, signed or with a JWT, and keeps watches running when a node fails. The methods for
// objects (key-space.ts) and for classes (instances.ts) share this.
import { steadyMs } from '@halley/clock'
import { type HttpRequest, pause, type Reply, type RequestOptions, type Transport } from './connection.ts'
import { checked, errorOf, foundOrNot, HalleyError, knowsNoUndefined } from './errors.ts'
import { askWithJwt, type JwtSource } from './jwt.ts'
import { applyPatch } from './patch.ts'
import { States } from './states.ts'
import { type Terms as Claims, prove, type Signed, type User } from './user.ts'

/** A watch is signed again after this long, in milliseconds. Signatures are valid for five minutes. */
const SIGNED_MS = 240_000

/** After these errors a watch continues at another node. */
const WATCH_LOST = /^(TIMEOUT|STOPPING|NODE_UNREACHABLE|NO_MAJORITY|FOUNDER_UNREACHABLE)$/

/** A node that reports no cluster name is asked again after this many milliseconds, because it may have been updated. */
const UNNAMED_MS = 60_000

export interface CallerInit {
  readonly connection: Transport
  readonly user: User | undefined
  readonly jwt?: JwtSource | undefined
  readonly cluster: string | undefined
  readonly timeoutMs: number
}

type WatchRequest = Pick<HttpRequest, 'path' | 'headers'> & { readonly signed: Signed }

interface Watch<State> {
  /** What it throws ends the loop. */
  request(): WatchRequest & { readonly earlier?: WatchRequest | undefined }
  /** Accompanies an error that comes before the first state. */
  readonly initial: State
  decode(body: Reply['body']): State
  readonly signal: AbortSignal | undefined
}

export class Caller {
  readonly #connection: Transport
  readonly #timeoutMs: number
  readonly #user: User | undefined
  readonly #jwt: JwtSource | undefined
  readonly #cluster: string | undefined
  /** The cluster's names as a node reported them, and how long they are cached. */
  #audience: { readonly names: Promise<Claims['aud']>; untilMs: number } | undefined

  constructor({ connection, user, jwt, cluster, timeoutMs }: CallerInit) {
    this.#connection = connection
    this.#user = user
    this.#jwt = jwt ?? undefined
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /** Continues at another node if its own fails, and ends when the signal is aborted or the client is closed. */
  watch<State extends { readonly error?: HalleyError }>(watch: Watch<State>): States<State> {
    const left = new AbortController()
    const states = new States<State>(() => left.abort())
    const ended = AbortSignal.any([left.signal, ...(watch.signal === undefined ? [] : [watch.signal])])
    ended.addEventListener('abort', () => states.end())
    this.#follow(watch, ended, states).then(
      () => states.end(),
      (error) => states.end({ error })
    )
    return states
  }

  async #follow<State>(
    { request, initial, decode }: Watch<State>,
    ended: AbortSignal,
    states: States<State>
  ): Promise<void> {
    let asked = request()
    let last: Record<string, string> = {}
    /** The JSON of the last value. */
    let json: unknown
    let patches: Record<string, string> = { 'halley-patches': 'true' }
    let before = initial
    let isInterrupted = false
    let hasBegun = false
    let silence: ReturnType<typeof setTimeout> | undefined
    const interrupted = () => {
      isInterrupted = true
      const message = 'no node answers at present; the watch resumes when one does'
      states.show({ ...before, error: new HalleyError('NODE_UNREACHABLE', message) })
    }
    const onPart = (reply: Reply) => {
      clearTimeout(silence)
      hasBegun = true
      const { status, body, headers } = reply
      // The state is still the last one that was shown.
      if (status === 304 && !isInterrupted) return
      isInterrupted = status >= 400
      if (status < 300) {
        last = { ...headers }
        const { patch, ...rest } = body
        if (patch === undefined) json = body.value
        else applyPatch(json, patch)
        before = decode({ ...rest, value: json })
      }
      states.show(status < 400 ? before : { ...before, error: errorOf(reply) })
    }
    while (!ended.aborted && !this.#connection.isClosed) {
      // The node ends the watch when the signature is too old.
      const signal =
        this.#user === undefined ? ended : AbortSignal.any([ended, AbortSignal.timeout(SIGNED_MS)])
      const terms = { isRepeatable: false, timeoutMs: Infinity, signal, onPart }
      if (!isInterrupted) silence = setTimeout(interrupted, this.#timeoutMs)
      hasBegun = false
      try {
        const { path, headers, signed } = asked
        await this.ask({ method: 'GET', path, headers: { ...headers, ...patches, ...last } }, signed, terms)
      } catch (error) {
        const code = error instanceof HalleyError ? error.code : ''
        // The node also ends a watch whose JWT is no longer valid. It resumes if there is a fresh one.
        const isLost = WATCH_LOST.test(code) || (hasBegun && code.startsWith('JWT_'))
        if (asked.earlier !== undefined && knowsNoUndefined(error)) asked = asked.earlier
        // A node of an earlier version sends only whole values.
        else if (code === 'REQUEST_INVALID' && 'halley-patches' in patches) patches = {}
        else if (!isLost && !signal.aborted) throw error
      } finally {
        clearTimeout(silence)
      }
      await pause(0)
    }
  }

  /**
   * Sends a request, signed if there is a user.
   * @throws HalleyError unless the answer is a success, or NOT_FOUND
   */
  async ask(http: HttpRequest, signed: Signed, terms: RequestOptions, claims?: Claims): Promise<Reply> {
    if (this.#jwt !== undefined) return foundOrNot(await askWithJwt(this.#connection, this.#jwt, http, terms))
    const user = this.#user
    if (user === undefined) return foundOrNot(await this.#connection.ask(http, terms))
    const endMs = steadyMs() + terms.timeoutMs
    const ask = async () => {
      const aud = this.#cluster === undefined ? await this.#namesOfCluster() : [this.#cluster]
      const headers = { ...http.headers, 'halley-proof': await prove(user, signed, { ...claims, aud }) }
      return this.#connection.ask({ ...http, headers }, { ...terms, timeoutMs: endMs - steadyMs() })
    }
    const reply = await ask()
    if (reply.status !== 403 || errorOf(reply).details.claim !== 'aud') return foundOrNot(reply)
    // The cluster has other names now, for example because its secret was replaced.
    this.#audience = undefined
    return foundOrNot(await ask())
  }

  /**
   * The cluster names to sign for (the claim `aud`). Undefined if the node reports none: it runs an earlier version, or has only just
   * started.
   */
  #namesOfCluster(): Promise<Claims['aud']> {
    if (this.#audience !== undefined && steadyMs() < this.#audience.untilMs) return this.#audience.names
    const terms = { isRepeatable: true, timeoutMs: this.#timeoutMs, signal: undefined }
    const names = this.#connection
      .ask({ method: 'GET', path: '/v1/hello' }, terms)
      .then((reply) => (reply.status === 404 ? undefined : (checked(reply).body.audience as Claims['aud'])))
    const audience = { names, untilMs: Infinity }
    this.#audience = audience
    names.then(
      (found) => {
        if (found === undefined) audience.untilMs = steadyMs() + UNNAMED_MS
      },
      // The requests that wait for the names get the error.
      () => {
        audience.untilMs = 0
      }
    )
    return names
  }
}
