// Sends requests to a node over a WebSocket (link.ts), and retries them. If the node fails, the
// next one that is known is asked.
//
//   waiting ──── connection open ───▶ sent ──── answer ───▶ done
//      ▲                               │
//      └── not begun, or safe to retry ┴── connection lost, or a transient error
//
// A retry is safe if the request is idempotent, or if every attempt has carried its id: the nodes
// then give it at most one effect (packages/dht/request-path/src/request/receipts.ts). Any other
// request whose answer is lost ends with TIMEOUT.
//
// A lost connection does not tell whether a request has run. If an attempt may have run, the
// request is "in doubt", and its error has `outcome: 'unknown'`.
//
// `Connection` tries one node at a time. hedging.ts combines several connections, one per node.

import { steadyMs } from '@halley/clock'
import { backoffMs, causeOf, effectOf, isRemembered, retryOf } from '@halley/model/retries'
import { Diagnosis } from './diagnosis.ts'
import { errorOf, HalleyError, inDoubt, retryAfterMs } from './errors.ts'
import { checkText } from './limits.ts'
import { type Channel, Link, type LinkRequestOptions, type Reply, TIMEOUTS } from './link.ts'
import type { Turn } from './turns.ts'

export type { Reply }

export interface HttpRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE'
  readonly path: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: unknown
}

export const CLASSES_PATH = '/v1/classes/'
export const QUERIES_PATH = '/v1/queries/'

/** Whether the request calls or watches a method. */
export function isForClass({ path }: HttpRequest): boolean {
  return path.startsWith(CLASSES_PATH)
}

/** Appends a query string to the path. A parameter that is undefined is left out. */
export function withQuery(path: string, query: Readonly<Record<string, unknown>>): string {
  const parts = Object.entries(query).flatMap(([name, value]) =>
    value === undefined ? [] : `${name}=${encodeURIComponent(String(value))}`
  )
  return parts.length === 0 ? path : `${path}?${parts.join('&')}`
}

export interface RequestOptions extends Pick<LinkRequestOptions, 'onPart' | 'isWatch'> {
  /** Called when the request has been sent. */
  readonly onSent?: (channel: Channel) => void
  /** Called when a node has no room for the request, which is then sent again. */
  readonly onBusy?: (error: HalleyError) => void
  /** The request is idempotent. */
  readonly isRepeatable: boolean
  /**
   * The request's content serves as its id, as a signed entry does. Its failures are handled like
   * those of a request with an idempotency key.
   */
  readonly isOwnId?: boolean
  /** The first failure ends the request, because hedging.ts or a room does the retrying. */
  readonly isSentOnce?: boolean
  /** Turns hedging off (hedging.ts): the next node is asked only after this one has failed. */
  readonly isUnhedged?: boolean
  /** The id by which nodes recognize a retry. */
  readonly idempotencyKey?: string | undefined
  /**
   * Milliseconds until it fails, all attempts included. Infinity if the node enforces the timeout.
   */
  readonly timeoutMs: number
  /** How long the node waits if a handler or a method defers its reply (a "later reply"). */
  readonly wait?: string | number | undefined
  /** For a call: its place among the calls on its instance. */
  readonly turn?: Turn | undefined
  readonly signal: AbortSignal | undefined
}

/** How the client's API for ordered or always-writable objects reaches the nodes. */
export interface Transport {
  readonly isClosed: boolean
  /**
   * Resolves with a node's answer, which may be an error.
   * @throws HalleyError if no answer comes, or the signal's reason if it aborts
   */
  ask(http: HttpRequest, terms: RequestOptions): Promise<Reply>
  close(): void
}

/** A request from `ask` until it ends, with the state of its attempts. */
interface Request extends RequestOptions, LinkRequestOptions {
  readonly http: HttpRequest
  /** The request as JSON, without its headers. */
  readonly text: string
  readonly done: (outcome: Reply | HalleyError) => void
  /** Sent with every attempt. */
  idempotencyKey?: string | undefined
  /** How often it was retried after an error response. The backoff grows with this count. */
  attempts: number
  /** When it may be sent again. */
  nextMs: number
  /**
   * When the last attempt was sent. Once an attempt may have been executed, this stays at that
   * attempt's time.
   */
  sentMs: number
  /** An earlier attempt may have been executed. */
  mayHaveRun: boolean
  /** An attempt at a write has failed in a way after which a plain value may still appear. */
  mayAppear?: true
  /** Why the last attempt failed. */
  error: HalleyError | undefined
}

/** The errors with which a node refuses the connection itself, before it reads any request. */
const NEVER_OPENED = /^(ORIGIN|HOST)_FOREIGN$/

/**
 * The limit on requests in flight at once. Watches and requests that wait for a later reply do not
 * count. Further requests are queued in `#waiting`.
 */
const MAX_IN_FLIGHT = 256

/**
 * The limit on watches that are sent and have had no answer yet. Further watches are queued in
 * `#waiting`, where other requests overtake them. Thousands at once would stall the node until the
 * client takes it for dead.
 */
const MAX_STARTING = 256

/**
 * A round is one attempt to connect to each node. The pause between rounds stops growing after this
 * many, at about 400 ms. With longer pauses, calls would time out although a node is back.
 */
const BACKOFF_ROUNDS = 3

export class Connection implements Transport {
  readonly #nodes: readonly string[]
  readonly #token: string | undefined
  readonly #times: typeof TIMEOUTS
  /** The requests that wait for an open connection, for room on it, or for their backoff. */
  readonly #waiting = new Set<Request>()
  /** The connection for new requests. Earlier ones may still have requests in flight. */
  #link: Link<Request> | undefined
  readonly #links = new Set<Link<Request>>()
  #lastId = 0
  /** The index of the current node in the list. */
  #at: number
  /** Consecutive failed connections. */
  #failures = 0
  /**
   * No connection is opened before this time. Like `nextMs`, `sentMs` and `endMs` of a request, it
   * is a reading of the monotonic clock.
   */
  #connectMs = 0
  #lastError: HalleyError | undefined
  readonly #diagnosis = new Diagnosis()
  #timer: ReturnType<typeof setInterval> | undefined
  isClosed = false

  /** @param nodes addresses such as http://127.0.0.1:7070 */
  constructor(nodes: readonly string[], token?: string, times = TIMEOUTS) {
    this.#times = times
    this.#nodes = nodes
    this.#token = token
    // A random first node spreads the clients over the nodes.
    this.#at = Math.floor(Math.random() * nodes.length)
  }

  get isOpen(): boolean {
    return this.#link?.isOpen === true
  }

  ask(http: HttpRequest, terms: RequestOptions): Promise<Reply> {
    return new Promise((resolve, reject) => {
      const { signal, timeoutMs } = terms
      const { method, path, body } = http
      const text = JSON.stringify({ method, path, body })
      checkText(text, 'request', 'VALUE_TOO_LARGE')
      if (this.isClosed) throw new HalleyError('STOPPING', 'this client is closed')
      signal?.throwIfAborted()
      const abort = () => {
        const link = [...this.#links].find(({ sent }) => sent.has(request.id))
        request.mayHaveRun ||= link !== undefined
        this.#waiting.delete(request)
        link?.cancel(request)
        reject(withOutcome(request, signal?.reason))
      }
      const request: Request = {
        ...terms,
        id: ++this.#lastId,
        http,
        text,
        endMs: steadyMs() + timeoutMs,
        attempts: 0,
        nextMs: 0,
        sentMs: 0,
        mayHaveRun: false,
        error: undefined,
        done: (outcome) => {
          signal?.removeEventListener('abort', abort)
          if (outcome instanceof HalleyError) reject(outcome)
          else resolve(outcome)
        }
      }
      signal?.addEventListener('abort', abort, { once: true })
      this.#timer ??= setInterval(() => this.#tick(steadyMs()), this.#times.tick)
      const link = this.#link?.isOpen ? this.#link : undefined
      const isFull = link !== undefined && !hasRoom(link, request)
      if (link !== undefined && !isFull && this.#waiting.size === 0) this.#send(link, request)
      else {
        this.#waiting.add(request)
        if (!isFull) this.#sendWaiting(steadyMs())
      }
    })
  }

  close(): void {
    this.isClosed = true
    this.#diagnosis.clear()
    for (const request of this.#waiting) request.done(withOutcome(request, clientClosed()))
    this.#waiting.clear()
    for (const link of this.#links) {
      for (const request of link.sent.values())
        request.done(withOutcome({ ...request, mayHaveRun: true }, clientClosed()))
      link.sent.clear()
      link.close()
    }
    clearInterval(this.#timer)
  }

  #sendWaiting(nowMs: number): void {
    if (this.#waiting.size === 0) return
    if (this.#link === undefined) {
      if (nowMs >= this.#connectMs) this.#connect()
      return
    }
    if (!this.#link.isOpen) return
    for (const request of this.#waiting) {
      if (this.#link.load >= MAX_IN_FLIGHT) return
      if (request.nextMs > nowMs || !hasRoom(this.#link, request)) continue
      this.#waiting.delete(request)
      this.#send(this.#link, request)
    }
  }

  /**
   * Sends one attempt. Its header `Halley-Elapsed` has the milliseconds since the first attempt
   * that may have run, or 0 if there is none.
   */
  #send(link: Link<Request>, request: Request): void {
    const { id, http, text, idempotencyKey, mayHaveRun } = request
    if (mayHaveRun && !isSafeToRetry(request)) return request.done(unknownOutcome(http))
    if (!mayHaveRun) request.sentMs = steadyMs()
    const elapsed = mayHaveRun ? String(Math.floor(steadyMs() - request.sentMs) + 1) : '0'
    const headers =
      idempotencyKey === undefined
        ? http.headers
        : { ...http.headers, 'idempotency-key': idempotencyKey, 'halley-elapsed': elapsed }
    // `text` was serialized once, in `ask`. The id and the headers are spliced in after its opening
    // brace.
    link.send(request, `{"id":${id},"headers":${JSON.stringify(headers ?? {})},${text.slice(1)}`)
    request.onSent?.(link.channelOf(id, headers))
  }

  #connect(): void {
    const node = this.#nodes[this.#at] as string
    const link: Link<Request> = new Link(node, this.#token, {
      opened: () => {
        this.#diagnosis.clear()
        this.#sendWaiting(steadyMs())
      },
      begun: () => {
        // More watches are sent when half of the starting ones have had an answer. Looking through
        // the waiting requests after each answer would take quadratic time.
        if (link.starting.size === MAX_STARTING / 2) this.#sendWaiting(steadyMs())
      },
      answered: (request, reply) => this.#answered(link, request, reply),
      closed: (error, isFinal) => {
        if (!link.hasOpened && !this.isClosed) this.#diagnosis.failed(node)
        this.#closed(link, this.#diagnosis.explain(node, error), isFinal)
      }
    })
    this.#links.add(link)
    this.#link = link
  }

  #answered(link: Link<Request>, request: Request, reply: Reply): void {
    this.#failures = 0
    if (reply.status < 400 || request.isSentOnce) request.done(reply)
    else this.#failed(link, request, reply)
    this.#sendWaiting(steadyMs())
  }

  /**
   * Handles an error response: retries the request, fails it as being in doubt (it may have taken
   * effect), or passes the response on.
   */
  #failed(link: Link<Request>, request: Request, reply: Reply): void {
    const error = errorOf(reply)
    const { code } = error
    // `effectOf` says what the attempt has done: `unknown` is perhaps everything. With `value`, no
    // handler has changed anything, but a plain write may appear.
    const isOverloaded = causeOf(error) === 'load'
    const isUndecided = effectOf(error) === 'unknown'
    const hasId = request.idempotencyKey !== undefined || request.isOwnId === true
    // A node that has recorded an error gives it to every retry with the same id, so such an error
    // is not transient.
    const isTransient = !isOverloaded && retryOf(error) === 'now' && !(hasId && isRemembered(error))
    if (isTransient && this.#nodes.length > 1) this.#failOver(link)
    if (isOverloaded || (isTransient && isSafeToRetry(request))) {
      // An overloaded node has done nothing. After any other error, an attempt without an id always
      // counts as one that may have run.
      if (!isOverloaded && (isUndecided || !hasId)) request.mayHaveRun = true
      if (effectOf(error) === 'value' && ['PUT', 'DELETE'].includes(request.http.method))
        request.mayAppear = true
      if (isOverloaded) request.onBusy?.(error)
      this.#retry(request, error, retryAfterMs(error))
      return
    }
    if (isAboutCaller(error) || (code === 'PRECONDITION_FAILED' && !hasId)) {
      // Neither error shows that an earlier attempt has failed too. A node refuses a caller without
      // looking for earlier attempts. And without an id, it may be the request's own earlier
      // attempt that has made the condition false.
      request.done(request.mayHaveRun ? lastError(request, error) : reply)
      return
    }
    // Only the object's own answer to a request with an id settles what earlier attempts did.
    // Without an id, a node judges each attempt by itself.
    const isUnsettled =
      (request.mayHaveRun || request.mayAppear) &&
      !(hasId && isVerdict(reply)) &&
      code !== 'NOT_FOUND'
    const isInDoubt = (isUnsettled || isUndecided) && mayAct(request.http, request)
    request.done(isInDoubt ? inDoubt(error) : reply)
  }

  /** Queues the request again, after a backoff of at least `minMs`. Fails it if no time is left. */
  #retry(request: Request, error: HalleyError, minMs: number): void {
    request.error = error
    request.nextMs = steadyMs() + Math.max(minMs, jitteredBackoffMs(request.attempts++))
    if (request.nextMs > request.endMs) request.done(lastError(request, error))
    else this.#waiting.add(request)
  }

  /** New requests go to the next node. */
  #failOver(link: Link<Request>): void {
    if (this.#link !== link) return
    this.#link = undefined
    this.#at = (this.#at + 1) % this.#nodes.length
    link.finish()
  }

  /**
   * Handles the end of a connection: moves on to the next node, and retries or fails the requests
   * that were in flight.
   * @param isFinal a retry would fail with the same error, so the queued requests fail too
   */
  #closed(link: Link<Request>, error: HalleyError, isFinal: boolean): void {
    this.#links.delete(link)
    this.#lastError = error
    this.#failOver(link)
    const nowMs = steadyMs()
    // All nodes are tried without delay, and then again with exponential backoff.
    this.#failures++
    // A pause that the node has asked for is shortened at random, so that its clients do not return
    // together.
    const rounds = Math.floor(this.#failures / this.#nodes.length)
    if (this.#failures % this.#nodes.length === 0)
      this.#connectMs =
        nowMs +
        Math.max(
          jitteredBackoffMs(Math.min(rounds - 1, BACKOFF_ROUNDS)),
          retryAfterMs(error) * Math.random()
        )
    for (const request of link.sent.values()) {
      request.mayHaveRun ||= !NEVER_OPENED.test(error.code)
      if (isFinal)
        request.done(
          withOutcome(
            request,
            new HalleyError(error.code, error.message, error.details, error.cause)
          )
        )
      else if (isSafeToRetry(request)) {
        request.error = unknownOutcome(request.http)
        this.#waiting.add(request)
      } else request.done(unknownOutcome(request.http))
    }
    link.sent.clear()
    for (const request of this.#waiting) {
      if (!isFinal && !request.isSentOnce) continue
      this.#waiting.delete(request)
      request.done(lastError(request, error))
    }
    this.#sendWaiting(nowMs)
  }

  /**
   * Fails the requests that have timed out, checks that the nodes are alive, and sends what is due.
   * The timer stops when no request is left.
   */
  #tick(nowMs: number): void {
    for (const request of this.#waiting) {
      if (request.endMs > nowMs) continue
      this.#waiting.delete(request)
      request.done(lastError(request, request.error ?? this.#unreachable()))
    }
    for (const link of this.#links) {
      for (const request of link.sent.values()) {
        if (request.endMs > nowMs) continue
        link.cancel(request)
        request.done(unknownOutcome(request.http))
      }
      link.check(nowMs, this.#times)
    }
    this.#sendWaiting(nowMs)
    if (this.#waiting.size > 0 || [...this.#links].some(({ sent }) => sent.size > 0)) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  #unreachable(): HalleyError {
    const nodes = this.#nodes.join(', ')
    const why = this.#lastError === undefined ? '' : `: ${this.#lastError.message}`
    return new HalleyError(
      'NODE_UNREACHABLE',
      `no node answers at ${nodes}${why}`,
      { node: nodes },
      this.#lastError?.cause
    )
  }
}

/**
 * Whether the node has refused the caller's credentials or budget. It does that without looking for
 * earlier attempts of the request.
 */
export function isAboutCaller(error: HalleyError): boolean {
  const cause = causeOf(error)
  return cause === 'credentials' || cause === 'budget'
}

function hasRoom({ load, starting }: Link<Request>, { isWatch }: Request): boolean {
  return load < MAX_IN_FLIGHT && !(isWatch && starting.size >= MAX_STARTING)
}

function isSafeToRetry({ isRepeatable, idempotencyKey }: Request): boolean {
  return isRepeatable || idempotencyKey !== undefined
}

/**
 * The error that a request ends with. A write that may have been applied must not look like one
 * that was refused.
 */
function lastError(request: Request, error: HalleyError): HalleyError {
  const { http, mayHaveRun } = request
  if (mayHaveRun && http.method !== 'GET') return unknownOutcome(http)
  return withOutcome(
    request,
    new HalleyError(error.code, error.message, error.details, error.cause)
  )
}

/** Marks the error with an unknown outcome if an attempt may have taken effect. */
function withOutcome<T>(request: Request, error: T): T | HalleyError {
  return request.mayHaveRun && mayAct(request.http, request) ? inDoubt(error) : error
}

/** Whether the request can have an effect. A get can, through `onGet`. */
export function mayAct({ method }: HttpRequest, { isRepeatable, onPart }: RequestOptions): boolean {
  return method !== 'GET' || (!isRepeatable && onPart === undefined)
}

/**
 * Whether an error is the object's own. A node gives such an answer only after it has looked for
 * earlier attempts with the same id.
 */
export function isVerdict(reply: Reply): boolean {
  const { code, details } = errorOf(reply)
  if ([409, 412, 422].includes(reply.status) || 'method' in details) return true
  // A gateway also refuses values that are invalid or too large, but then it names no handler.
  return (
    /^(REFUSED|NOT_FOUND)$/.test(code) ||
    ([400, 413].includes(reply.status) && 'handler' in details)
  )
}

export function clientClosed(): HalleyError {
  return new HalleyError('STOPPING', 'this client was closed before the answer came')
}

/** The error of a request that may have reached a node, and got no answer. */
export function unknownOutcome(http: HttpRequest): HalleyError {
  const { method, path } = http
  const message =
    method === 'GET'
      ? `no node answered ${path.slice(0, 200)} in time`
      : isForClass(http)
        ? 'the answer to the call was lost, so the method may or may not have run'
        : 'the answer to the write was lost, so it may or may not have been made; get the object before you repeat it'
  return new HalleyError('TIMEOUT', message, { outcome: 'unknown' })
}

/**
 * Milliseconds until the next attempt: exponential backoff, with jitter so that clients do not all
 * retry at the same moment.
 */
export function jitteredBackoffMs(attempts: number): number {
  return backoffMs(attempts, 50, 5_000) * (0.5 + Math.random())
}

/** Sleeps for the backoff that follows this many attempts. */
export function pause(attempts: number, signal?: AbortSignal): Promise<void> {
  return sleep(jitteredBackoffMs(attempts), signal)
}

/** Ends early if the signal aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer)
      // The signal may outlive the pause.
      signal?.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, ms)
    signal?.addEventListener('abort', end)
  })
}
