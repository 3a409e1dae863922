// Keeps one watch running. It applies the node's patches, continues at another node after a
// failure, and follows the client's user.
//
// Each round of the loop is one request, for one user. The round ends when the node fails or sends
// nonsense, when the signature or the JWT is too old, or when the user changes. The next round
// resumes from the last state, unless that was another user's.
//
// `Caller.watch` (caller.ts) creates the watches. The "consumer" is the application's loop over
// `states`. To "show" an error is to yield it as the field `error` of a state, instead of throwing.

import { recoveryOf } from '@halley/aso/recovery'
import { extended } from '@halley/model/conflict'
import { causeOf } from '@halley/model/retries'
import { type HttpRequest, pause, type Reply, type RequestOptions } from './connection.ts'
import { decoded, errorOf, HalleyError, invalidAnswer } from './errors.ts'
import { identityOf, type Jwts, type Login } from './jwt.ts'
import { applyPatch } from './patch.ts'
import { pauseAfter } from './recovery.ts'
import { States } from './states.ts'
import type { Signed } from './user.ts'

/**
 * A watch is signed again after this long, in milliseconds. Signatures are valid for five minutes.
 */
const SIGNED_MS = 240_000

type WatchRequest = Pick<HttpRequest, 'path' | 'headers'> & { readonly signed: Signed }

/** What is watched: an object, a method, a query function or an owned key. */
export interface Watched<State> {
  /** Builds the request; if it throws, the watch ends. */
  request(): WatchRequest
  /** Accompanies an error that comes before the first state. */
  readonly initial: State
  decode(body: Reply['body']): State
  readonly signal: AbortSignal | undefined
}

/** What a watch needs of its client. */
export interface Watcher {
  /**
   * Sends a request, signed if the client has a user.
   * @throws HalleyError if it ends with an error
   */
  ask(http: HttpRequest, signed: Signed, terms: RequestOptions): Promise<unknown>
  readonly isSigned: boolean
  readonly jwts: Jwts | undefined
  readonly timeoutMs: number
  readonly closed: AbortSignal | undefined
  /**
   * Shared by the watches of one `Caller`. `begun` counts their first answers, so a watch can tell
   * an outage from a queue of other watches that is moving.
   */
  readonly progress: { begun: number }
}

export class Watch<State extends { readonly error?: HalleyError }> {
  readonly states = new States<State>(() => this.#stop())
  readonly #watched: Watched<State>
  readonly #client: Watcher
  #isStopped = false
  /** Aborts the current request, or the pause that follows it. */
  #round = new AbortController()
  /** The last state, its JSON, and the tag by which a node recognizes it. */
  #last:
    | { readonly state: State; readonly json: unknown; readonly tag: string | undefined }
    | undefined
  /** The identity of the user who was shown the last state. */
  #identity: Login['identity']
  /** The user has changed during this round. */
  #hasNewLogin = false
  /** A node has accepted the watch. From then on, a temporary error does not end it. */
  #hasBegun = false
  /** Consecutive rounds that ended because a node refused the JWT. */
  #refusals = 0
  /** Rounds in a row that ended with an error which was shown. */
  #failures = 0
  /** The consumer has seen an error since the last state. */
  #isInterrupted = false
  /**
   * Errors are shown without the last state. This is set when the method throws after it has read
   * other instances (the error's detail `reads`), and holds until the next state.
   */
  #isWithdrawn = false
  /** The timer of `#awaitAnswer`. It is set while the watch waits for an answer. */
  #silence: ReturnType<typeof setTimeout> | undefined
  /** Why a node has had no room for the watch since its last answer. */
  #busy: HalleyError | undefined

  constructor(watched: Watched<State>, client: Watcher) {
    this.#watched = watched
    this.#client = client
    this.#run().then(
      () => this.states.end(),
      (error) => this.states.end({ error })
    )
  }

  readonly #stop = (): void => {
    this.#isStopped = true
    this.#round.abort()
    this.states.end()
  }

  async #run(): Promise<void> {
    const request = this.#watched.request()
    const signals = [this.#watched.signal, this.#client.closed]
    if (signals.some((signal) => signal?.aborted)) return
    const ended = AbortSignal.any(signals.filter((signal) => signal !== undefined))
    ended.addEventListener('abort', this.#stop)
    const unfollow = this.#client.jwts?.follow(() => this.#loginChanged())
    try {
      while (!this.#isStopped) {
        this.#round = new AbortController()
        const error = await this.#ask(request).catch((error) => this.#failed(error))
        // A new user's round begins at once. Any other begins after a pause, which has its own
        // controller so that a stop or a new user can end it.
        if (this.#isStopped || this.#hasNewLogin) continue
        this.#round = new AbortController()
        const { signal } = this.#round
        if (error)
          await pauseAfter({ error, failures: this.#failures++, jwts: this.#client.jwts }, signal)
        else await pause(this.#failures, signal)
      }
    } finally {
      ended.removeEventListener('abort', this.#stop)
      unfollow?.()
      clearTimeout(this.#silence)
    }
  }

  /** Runs one round: sends the request, and passes its answers to `#take` until it ends. */
  async #ask({ path, headers, signed }: WatchRequest): Promise<void> {
    const { jwts, isSigned, ask } = this.#client
    const round = this.#round
    const jwt = jwts && (await this.#jwtOf(jwts))
    const tag = this.#last?.tag
    const all = {
      ...headers,
      ...(jwt !== undefined && { 'halley-jwt': jwt }),
      'halley-patches': 'true',
      ...(tag !== undefined && { 'last-event-id': tag })
    }
    if (!this.#isInterrupted && this.#silence === undefined) this.#awaitAnswer()
    const renewal = isSigned ? setTimeout(() => round.abort(), SIGNED_MS) : undefined
    const onPart = (reply: Reply) => this.#take(reply)
    const onBusy = (error: HalleyError): void => {
      this.#busy = error
    }
    const terms = {
      isRepeatable: false,
      timeoutMs: Infinity,
      signal: round.signal,
      onPart,
      onBusy,
      isWatch: true
    }
    await ask({ method: 'GET', path, headers: all }, signed, terms).finally(() =>
      clearTimeout(renewal)
    )
  }

  /**
   * Shows an error if no answer comes within the client's timeout. The wait is extended while other
   * watches get their first answers, because this one is then only queued behind them.
   */
  #awaitAnswer(): void {
    const { progress, timeoutMs } = this.#client
    const { begun } = progress
    const report = (): void => {
      const message = 'no node answers at present; the watch resumes when one does'
      if (this.#busy === undefined && progress.begun > begun) this.#awaitAnswer()
      else this.#show(this.#busy ?? new HalleyError('NODE_UNREACHABLE', message))
    }
    this.#silence = setTimeout(report, timeoutMs)
  }

  /**
   * The JWT for the next round. Undefined while nobody is signed in.
   * @throws what the application's function `jwt` has thrown, at the start of the watch; later
   *   HalleyError JWT_UNAVAILABLE
   */
  async #jwtOf(jwts: Jwts): Promise<string | undefined> {
    try {
      const { timeoutMs } = this.#client
      // After a change of user, the function has just returned the JWT. Otherwise it is called, and
      // is asked for a fresh JWT if a node has refused the last one.
      const own = this.#hasNewLogin
        ? jwts.latest.jwt
        : await jwts.get(this.#refusals > 0, timeoutMs, this.#round.signal)
      this.#hasNewLogin = false
      const { jwt, identity, error } = jwts.latest
      if (identity === undefined) throw error
      this.#identity = identity
      // During a slow renewal, later calls of the function may have returned the expired JWT, or
      // another user's.
      return identityOf(own) === identity ? own : jwt
    } catch (error) {
      if (!this.#hasBegun && this.#refusals === 0) throw error
      const why = error instanceof Error ? `: ${error.message}` : ''
      const message = `the watch resumes when the function \`jwt\` works again${why}`
      throw new HalleyError('JWT_UNAVAILABLE', message)
    }
  }

  /**
   * Ends the round when the user changes. A failure of the function `jwt` may mean a sign-out too,
   * so the watch then waits until the user is known.
   */
  #loginChanged(): void {
    if (this.#identity === undefined) return
    const { identity } = (this.#client.jwts as Jwts).latest
    if (identity !== undefined && identity !== this.#identity) {
      this.#last = undefined
      this.#refusals = 0
      this.states.withdraw()
    }
    this.#hasNewLogin = true
    this.#round.abort()
  }

  /**
   * Decides what follows a failed round. Returns the error if the consumer has been shown it.
   * - Retried silently: refused patches, a first expiry of a renewable JWT, and a lost node or
   *   leader. `#silence` reports an outage that lasts.
   * - Shown and retried: a failure of the function `jwt`, and an error that may pass, once the
   *   watch has had an answer or has shown an error.
   * @throws any other error, which ends the watch
   */
  #failed(error: unknown): HalleyError | undefined {
    const round = this.#round.signal
    // The watch has ended the round itself.
    if (round.aborted && (this.#hasNewLogin || this.#isStopped || error === round.reason))
      return undefined
    if (!(error instanceof HalleyError)) throw error
    const { code } = error
    const recovery = recoveryOf(error)
    const cause = causeOf({ code })
    const continuesElsewhere = cause === 'connection' || cause === 'leader'
    const mayRenew = this.#client.jwts?.isRenewable && recovery === 'login'
    const isRetryable = mayRenew || recovery === 'now' || recovery === 'later'
    if (mayRenew && code === 'JWT_EXPIRED' && this.#refusals === 0) {
      this.#refusals++
      return undefined
    }
    if (continuesElsewhere) return undefined
    // At the start, the error is thrown, so that a program with a mistake fails.
    const isEstablished = this.#hasBegun || this.#isInterrupted
    if (code !== 'JWT_UNAVAILABLE' && !(isEstablished && isRetryable)) throw error
    if (code === 'JWT_INVALID') this.#refusals++
    this.#show(error)
    return error
  }

  /** Handles one answer of the node: an error, a state, or 304 if the state is unchanged. */
  #take(reply: Reply): void {
    if (this.#silence !== undefined) this.#client.progress.begun++
    clearTimeout(this.#silence)
    this.#silence = this.#busy = undefined
    this.#hasBegun = true
    this.#refusals = 0
    if (reply.status >= 400) return this.#show(errorOf(reply))
    // The state is still the last one that was shown.
    if (reply.status === 304 && this.#last !== undefined && !this.#isInterrupted) return
    try {
      if (reply.status !== 304) this.#last = decoded(() => this.#stateIn(reply))
      if (this.#last === undefined) throw invalidAnswer('it has skipped the first state')
    } catch (error) {
      // A patch may have been applied in part, so the next round has to begin with a whole value.
      this.#last &&= { state: this.#last.state, json: undefined, tag: undefined }
      this.#failures++
      this.#show(error as HalleyError)
      return this.#round.abort()
    }
    this.#failures = 0
    this.#isInterrupted = this.#isWithdrawn = false
    this.states.show(this.#last.state)
  }

  /** Decodes the state in an answer, which has a whole value or a patch of the last one. */
  #stateIn({ headers, body: { patch, ...rest } }: Reply) {
    const json = patch === undefined ? rest.value : this.#last?.json
    if (patch !== undefined) applyPatch(json, patch)
    return {
      state: this.#watched.decode({ ...rest, value: json }),
      json,
      tag: headers?.['last-event-id']
    }
  }

  #show(error: HalleyError): void {
    this.#isInterrupted = true
    this.#isWithdrawn ||= error.details.reads !== undefined
    const last = this.#isWithdrawn ? undefined : this.#last?.state
    this.states.show(extended(last ?? this.#watched.initial, { error }))
  }
}
