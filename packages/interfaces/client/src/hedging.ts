// Sends the client's requests for ordered objects and for classes. A request with an id (its
// idempotency key) takes effect once, wherever its attempts arrive, so every failure is retried.
//
// A node that cannot reach a Raft majority looks healthy, and needs most of a request's time to
// refuse. So the client does not wait for that: it hedges, by sending the request to the next node
// as well. The node that answers first gets the next requests.
//
// A class may also be always-writable, and have no Raft groups. If the coordinator of such an
// instance cannot rule out that a retry would run the method a second time, it refuses the retry.
// That error has the detail `outcome`, and ends the request.
//
// Calls on one instance keep their order (turns.ts). Only the first call in the instance's queue is
// hedged. A later call is pipelined: it "follows" the call in front of it to the same node. A
// call's `turn` is its place in the queue; other requests have none.
//
//   turn.lead      the call's attempt in flight, if the next call may follow that attempt
//   turn.waits     the call has the option `wait`, so it may be answered long after it has run
//   turn.proceed   set here, and called by the queue whenever the call may be able to move on

import { steadyMs } from '@halley/clock'
import { causeOf, effectOf, isRemembered, retryOf } from '@halley/model/retries'
import {
  clientClosed,
  type HttpRequest,
  isAboutCaller,
  isForClass,
  isVerdict,
  jitteredBackoffMs,
  mayAct,
  QUERIES_PATH,
  type Reply,
  type RequestOptions,
  type Transport,
  unknownOutcome
} from './connection.ts'
import { errorOf, HalleyError, inDoubt, retryAfterMs } from './errors.ts'
import type { Lead, Turn } from './turns.ts'

/** Milliseconds without an answer after which the next node is asked as well. */
const HEDGE_MS = 1_000

/**
 * A round is one failed attempt at each node. The pause between rounds stops growing after this
 * many, at about 400 ms, because an election is over within seconds.
 */
const BACKOFF_ROUNDS = 3

/** A pipelined call that was refused this often waits until it is first in its queue. */
const REFUSALS = 2

/** The connection to one node. */
export interface Node extends Transport {
  readonly isOpen: boolean
}

export class Hedging implements Transport {
  readonly connections: readonly Node[]
  /** How long a request without a timeout is retried after its first failure. */
  readonly retryMs: number
  /** The index of the node that is asked first. */
  preferred: number
  isClosed = false
  readonly #calls = new Set<Call>()

  constructor(nodes: readonly Node[], retryMs: number) {
    this.connections = nodes
    this.retryMs = retryMs
    this.preferred = Math.floor(Math.random() * nodes.length)
  }

  async ask(http: HttpRequest, terms: RequestOptions): Promise<Reply> {
    const { signal } = terms
    signal?.throwIfAborted()
    if (this.isClosed) throw new HalleyError('STOPPING', 'this client is closed')
    const call = new Call(this, http, terms)
    const abort = () => call.abandon(signal?.reason)
    signal?.addEventListener('abort', abort)
    this.#calls.add(call)
    try {
      return await call.start()
    } finally {
      signal?.removeEventListener('abort', abort)
      this.#calls.delete(call)
    }
  }

  close(): void {
    this.isClosed = true
    for (const call of this.#calls) call.abandon(clientClosed())
    for (const connection of this.connections) connection.close()
  }
}

/**
 * One request, with at most one attempt in flight at each node. Its "predecessor" is the call
 * before it in the queue of its instance.
 */
class Call {
  readonly #nodes: Hedging
  readonly #http: HttpRequest
  readonly #terms: RequestOptions
  /** When the first attempt was sent. */
  #startMs: number | undefined
  /** The call is first in its queue: no earlier call on its instance has yet to run. */
  #isAtFront = false
  /** The attempt of the predecessor that this call has followed last. */
  #followed: Lead | undefined
  /** The attempts in flight, by the index of their node. */
  readonly #attempts = new Map<number, AbortController>()
  readonly #outcome = Promise.withResolvers<Reply>()
  /** The index of the node that gets the next attempt, modulo the number of nodes. */
  #next: number
  #failures = 0
  /** How often a node has refused the call because its predecessor had not run. */
  #refusals = 0
  #firstFailureMs: number | undefined
  /** An attempt that has ended may have been executed. */
  #mayHaveRun = false
  /** A watch has had an answer. */
  #hasBegun = false
  /** The most informative failure so far (`saysMore`). It is reported if the request times out. */
  #reason: HalleyError | undefined
  /** Sends the next attempt: a hedge or a retry. */
  #timer: ReturnType<typeof setTimeout> | undefined
  #deadline: ReturnType<typeof setTimeout> | undefined

  constructor(nodes: Hedging, http: HttpRequest, terms: RequestOptions) {
    this.#nodes = nodes
    this.#http = http
    this.#terms = terms
    this.#next = nodes.preferred
  }

  start(): Promise<Reply> {
    const { timeoutMs, turn } = this.#terms
    this.#expireIn(timeoutMs)
    if (turn === undefined) this.#send()
    else {
      turn.proceed = () => this.#proceed(turn)
      // Deferred, so that all calls which the program makes in the same task are in the queue
      // first.
      queueMicrotask(() => {
        turn.proceed?.()
        turn.queue.advance()
      })
    }
    return this.#outcome.promise
  }

  /**
   * Sets the deadline. For a call in a queue, the time starts again whenever a call in front of it
   * has run.
   */
  #expireIn(ms: number): void {
    const expire = () => {
      const leftMs =
        (this.#terms.turn?.queue.progressMs ?? -Infinity) + this.#nodes.retryMs - steadyMs()
      if (leftMs > 0) this.#expireIn(leftMs)
      else this.#giveUp()
    }
    // A longer timer would overflow, and fire at once.
    if (ms < 2 ** 31) this.#deadline = setTimeout(expire, ms)
  }

  /**
   * The queue has moved, or the predecessor has been sent. A call that reaches the front begins
   * like a new request. If it has a pipelined attempt in flight, it is only hedged: at once if that
   * attempt is not at the preferred node, and otherwise after HEDGE_MS.
   */
  #proceed({ previous }: Turn): void {
    if (previous !== undefined) {
      if (previous.lead !== this.#followed) this.#follow(previous)
    } else if (!this.#isAtFront) {
      this.#isAtFront = true
      this.#failures = 0
      this.#next = this.#nodes.preferred
      clearTimeout(this.#timer)
      if (this.#attempts.size === 0 || (this.#isHedged && !this.#attempts.has(this.#next)))
        this.#send()
      else if (this.#isHedged) this.#sendIn(HEDGE_MS)
    }
  }

  /**
   * Pipelines the call: sends it to the node that has the predecessor's attempt, and names the
   * predecessor in `Halley-After`.
   */
  #follow({ lead }: Turn): void {
    if (lead === undefined || this.#attempts.has(lead.at) || this.#refusals >= REFUSALS) return
    this.#followed = lead
    this.#attempt(lead.at, { 'halley-after': lead.idempotencyKey })
  }

  /**
   * Whether a slow attempt is joined by one at the next node. Watches and requests with `wait` are
   * never hedged: they are slow by nature, and their `timeoutMs` is Infinity.
   */
  get #isHedged(): boolean {
    return (
      this.#terms.timeoutMs < Infinity &&
      this.#nodes.connections.length > 1 &&
      !this.#terms.isUnhedged
    )
  }

  /** Ends the request without waiting for a node's answer. */
  abandon(error: unknown): void {
    this.#fail(this.#mayHaveArrived && mayAct(this.#http, this.#terms) ? inDoubt(error) : error)
  }

  /** Whether an attempt may have run, or is in flight on an open connection. */
  get #mayHaveArrived(): boolean {
    return (
      this.#mayHaveRun ||
      [...this.#attempts.keys()].some((at) => this.#nodes.connections[at]?.isOpen)
    )
  }

  #fail(error: unknown): void {
    this.#stop()
    this.#outcome.reject(error)
  }

  /**
   * Whether some attempt has run or may yet run. Unlike `#mayHaveArrived`, it also counts an
   * attempt whose connection is not open.
   */
  get #isInDoubt(): boolean {
    return this.#mayHaveRun || this.#attempts.size > 0
  }

  /**
   * Sends an attempt to the next node that has none in flight. A call that is not first in its
   * queue follows its predecessor instead.
   */
  #send(): void {
    const previous = this.#terms.turn?.previous
    if (previous !== undefined) return this.#follow(previous)
    const { connections } = this.#nodes
    const at = connections
      .map((_, step) => (this.#next + step) % connections.length)
      .find((at) => !this.#attempts.has(at))
    if (at === undefined) return
    this.#next = at + 1
    this.#attempt(at)
    if (this.#isHedged) this.#sendIn(HEDGE_MS)
  }

  /**
   * Sends one attempt to the node with the index `at`.
   * @param after for a pipelined attempt, the header that names the predecessor
   */
  #attempt(at: number, after: HttpRequest['headers'] = {}): void {
    const { connections } = this.#nodes
    const { idempotencyKey, onPart, turn } = this.#terms
    this.#startMs ??= steadyMs()
    // At least 1, because 0 marks a first attempt.
    const sinceMs = Math.floor(steadyMs() - this.#startMs) + 1
    const elapsedMs = this.#isInDoubt ? sinceMs : 0
    // `leads`: the next call may follow this attempt. It may not follow a retry or a hedge of the
    // first call in the queue (`isAlone`), because all pipelined calls would fail with that
    // attempt.
    const isAlone = this.#isAtFront && this.#failures + this.#attempts.size > 0
    const leads = turn !== undefined && (turn.waits || !isAlone)
    // `Halley-Elapsed: 0` tells the node that this is the first attempt. If the call changes
    // nothing, the node then keeps no receipt (its record of the answer), and a pipelined call
    // needs the receipt of its predecessor. So an attempt that others will follow is not marked as
    // the first.
    const willBeFollowed = leads && (turn.waits || turn.next !== undefined)
    const isFirst = elapsedMs === 0 && !willBeFollowed
    const elapsed = (isFirst || elapsedMs > 0) && { 'halley-elapsed': String(elapsedMs) }
    const id = idempotencyKey && { 'idempotency-key': idempotencyKey, ...elapsed }
    const http = { ...this.#http, headers: { ...this.#http.headers, ...id, ...after } }
    const lead = leads && idempotencyKey !== undefined ? { at, idempotencyKey } : undefined
    if (turn !== undefined) turn.lead = lead
    const attempt = new AbortController()
    this.#attempts.set(at, attempt)
    // An attempt that is no longer listed has ended before, or was aborted by `#stop`.
    const ended = (outcome: Reply | HalleyError) => {
      if (this.#attempts.get(at) !== attempt) return
      this.#attempts.delete(at)
      if (turn !== undefined && turn.lead === lead) turn.lead = undefined
      this.#ended(at, outcome, idempotencyKey !== undefined && isFirst, 'halley-after' in after)
    }
    // Gets each answer of a watch. If the node has no Raft leader, the attempt ends, so that the
    // watch can continue at another node.
    const watched = (reply: Reply) => {
      this.#hasBegun = true
      onPart?.(reply)
      if (!isLeaderless(reply) || connections.length === 1) return
      ended(reply)
      attempt.abort()
    }
    // Called when the node reports that the method has run and will reply later. The next calls
    // need not wait for that reply.
    const waiting = () => {
      turn?.queue.ran(turn)
      turn?.queue.leave(turn)
      turn?.queue.advance()
    }
    const terms = {
      isRepeatable: false,
      isSentOnce: true,
      // The call has its own deadline, which may move.
      timeoutMs: this.#terms.timeoutMs === Infinity ? Infinity : Number.MAX_SAFE_INTEGER,
      signal: attempt.signal,
      ...(onPart && { onPart: watched }),
      ...(this.#terms.isWatch && { isWatch: true }),
      ...(turn?.waits && { onPart: waiting })
    }
    connections[at]?.ask(http, terms).then(ended, ended)
  }

  #sendIn(ms: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => {
      this.#send()
      this.#terms.turn?.queue.advance()
    }, ms)
  }

  /**
   * Handles the end of an attempt: tries again, fails the request, or resolves it with the
   * response.
   * @param isFirst the attempt told the node that there was none before it
   * @param hasFollowed the attempt named its predecessor
   */
  #ended(at: number, outcome: Reply | HalleyError, isFirst: boolean, hasFollowed: boolean): void {
    const { turn } = this.#terms
    if (outcome instanceof Error) {
      const isLost = retryOf(outcome) === 'now'
      return isLost && !this.#nodes.isClosed ? this.#retry(at, outcome) : this.#giveUp(outcome)
    }
    const error = ownError(outcome)
    // The predecessor has not run at that node. `#proceed` sends the call again when the queue
    // moves.
    if (hasFollowed && error?.code === 'PRECONDITION_FAILED') {
      this.#refusals++
      this.#mayHaveRun ||= error.details.outcome !== undefined
      this.#next = this.#nodes.preferred
      if (turn?.previous === undefined) this.#sendIn(0)
      return
    }
    if (error !== undefined) {
      // The write has missed its quorum, but an always-writable instance keeps the change.
      if (error.code === 'WRITE_QUORUM_UNMET') return this.#fail(inDoubt(error))
      // Status 503 is a fault of this node that another may not have. The request has an id, so it
      // is safe to try there.
      const isRetryable = retryOf(error) === 'now' || outcome.status === 503
      if (isRetryable && !isRemembered(error)) return this.#retry(at, error)
      // Nodes do not record these failures, so another attempt may still succeed.
      const isUnrecorded = isAboutCaller(error) || outcome.status === 500 || outcome.status === 507
      if (isUnrecorded && this.#isInDoubt) return this.#giveUp(error)
      const isUnsettled =
        effectOf(error) === 'unknown' || (this.#mayHaveArrived && !isVerdict(outcome))
      if (isUnsettled && mayAct(this.#http, this.#terms)) return this.#fail(inDoubt(error))
    }
    // Nodes keep no receipt for a first attempt of a call or a get that changes nothing. So if the
    // first attempt is answered while a hedge is in doubt, the hedge may run too, change something,
    // and have its result reach nobody. The request is therefore sent again as a retry, whose
    // answer counts.
    if (isFirst && (isForClass(this.#http) || this.#http.method === 'GET') && this.#isInDoubt) {
      this.#mayHaveRun = true
      this.#next = at
      return this.#sendIn(0)
    }
    this.#nodes.preferred = at
    if (error === undefined) turn?.queue.ran(turn)
    this.#stop()
    this.#outcome.resolve(outcome)
  }

  /**
   * Records that the attempt at node `at` has failed, and schedules the next one. A watch that has
   * had an answer fails instead, because watch.ts resumes it from its last state.
   */
  #retry(at: number, error: HalleyError): void {
    const nodes = this.#nodes
    const count = nodes.connections.length
    if (nodes.preferred === at) nodes.preferred = (at + 1) % count
    if (this.#hasBegun) return this.#fail(error)
    if (causeOf(error) === 'load') this.#terms.onBusy?.(error)
    // A newer node may have codes that this client does not know.
    this.#mayHaveRun ||= effectOf(error) === 'unknown' || causeOf(error) === undefined
    if (this.#reason === undefined || saysMore(error, this.#reason)) this.#reason = error
    const queue = this.#terms.turn?.queue
    if (queue !== undefined) queue.failure = this.#reason
    this.#firstFailureMs ??= steadyMs()
    const { timeoutMs, onPart } = this.#terms
    // A request with `wait` has no deadline, so it is given up `retryMs` after its first failure. A
    // watch (it has `onPart`) is retried without end.
    const isOverdue =
      timeoutMs === Infinity &&
      onPart === undefined &&
      steadyMs() - this.#firstFailureMs > nodes.retryMs
    if (isOverdue) return this.#giveUp()
    // All nodes are tried without delay, and then again with backoff.
    const rounds = ++this.#failures / count
    const pauseMs = Number.isInteger(rounds)
      ? jitteredBackoffMs(Math.min(rounds - 1, BACKOFF_ROUNDS))
      : 0
    this.#sendIn(Math.max(pauseMs, error.code === 'BUSY' ? retryAfterMs(error) : 0))
  }

  /**
   * Fails the request. A request that may still take effect must not look like one that was
   * refused.
   */
  #giveUp(reason = this.#reason): void {
    if (!this.#mayHaveArrived) return this.#fail(reason ?? unsent(this.#terms.turn?.queue.failure))
    // A query function changes nothing, so its outcome is never in doubt.
    if (this.#http.path.startsWith(QUERIES_PATH))
      return this.#fail(reason ?? new HalleyError('TIMEOUT', 'no node answered the query in time'))
    // From here on an attempt may have run, so the error has to say `outcome: 'unknown'`. It quotes
    // the failure of another attempt only if that says more than that a node is gone.
    if (reason?.details.outcome !== undefined) return this.#fail(reason)
    if (reason === undefined || !isAboutCluster(reason))
      return this.#fail(unknownOutcome(this.#http))
    const code = causeOf(reason) === 'leader' ? reason.code : 'TIMEOUT'
    const message = `one attempt got no answer, and may still take effect; another one failed: ${reason.message}`
    this.#fail(new HalleyError(code, message, { ...reason.details, outcome: 'unknown' }))
  }

  /** Clears the timers, and aborts the attempts in flight. */
  #stop(): void {
    clearTimeout(this.#timer)
    clearTimeout(this.#deadline)
    const { turn } = this.#terms
    if (turn !== undefined) turn.lead = turn.proceed = undefined
    for (const attempt of this.#attempts.values()) attempt.abort()
    this.#attempts.clear()
  }
}

/**
 * Whether an error should be reported instead of an earlier one. Why a connection fails is known
 * only after some attempts (diagnosis.ts).
 */
function saysMore(error: HalleyError, earlier: HalleyError): boolean {
  if (isAboutCluster(error)) return true
  return (
    error.cause !== undefined && !isAboutCluster(earlier) && earlier.details.outcome === undefined
  )
}

/** Whether the error says more than that one node is gone. */
function isAboutCluster(error: HalleyError): boolean {
  return causeOf(error) !== 'connection'
}

/**
 * The error in an answer, if it is the node's. An error that a method has thrown is a result like
 * any other, whatever its code, so this returns undefined for it.
 */
function ownError(reply: Reply): HalleyError | undefined {
  const error = reply.status >= 400 ? errorOf(reply) : undefined
  return error?.details.method === undefined ? error : undefined
}

/**
 * The error of a request that reached no node.
 * @param failure why an earlier call on the same instance has failed, if one has
 */
function unsent(failure: HalleyError | undefined): HalleyError {
  if (failure === undefined) return new HalleyError('NODE_UNREACHABLE', 'no node answers')
  const { code, message, cause } = failure
  return new HalleyError(
    code,
    `the call was not sent, because an earlier one failed: ${message}`,
    {},
    cause
  )
}

function isLeaderless(reply: Reply): boolean {
  return reply.status >= 400 && causeOf(errorOf(reply)) === 'leader'
}
