// The queue in front of a node that is short of CPU. It decides when each request starts, and which
// requests are refused. overload.ts drives it, and passes it the time.
//
// The backlog is the number of requests that have arrived and were not served. Only a backlog that
// keeps growing shows overload. The backlog of a burst shrinks, and that of a fixed number of
// clients stays level, however long they wait.
//
//   growing for       state        requests start                     refused
//   ───────────────   ──────────   ────────────────────────────────   ──────────────────────
//   under SURGE_MS    steady       at once, or the oldest first       none
//   SURGE_MS          surging      the newest first                   none
//   OVERLOAD_MS       overloaded   the newest first                   after waiting STALE_MS
//
// Clients that are willing to wait, such as an import, gain nothing from a refusal. So until some
// client has given up or been turned away, overload begins only after PATIENT_MS of growth.
//
// Starting the newest first keeps most answers quick, whereas the oldest first would make all of
// them late (Maurer, "Fail at Scale", 2015). Sources (client addresses) take turns, and the
// requests of one connection keep their order.
//
// A request starts only if the window (request-window.ts), the limit on running requests, has room.
// The window does not limit requests that wait for a disk or a distant node. Admission control
// (dht/request-path/src/request/admission.ts) limits those.
import type { Millis } from '@halley/basics'
import { RequestWindow } from './request-window.ts'

const SURGE_MS = 300
const OVERLOAD_MS = 1_750
const PATIENT_MS = 10_000
const STALE_MS = 100

/** The growth is over when the backlog has reached no new high for this long. */
const LEVEL_MS = 1_000

/**
 * Refused clients that try again look like growth, too. So after this time the queue returns to
 * `steady`, and the backlog has to grow again before more requests are refused.
 */
const REVIEW_MS = 30_000

/**
 * A node whose event loop lags less than this has CPU to spare, so its backlog does not count as
 * growth, unless the window is already limited.
 */
const IDLE_LAG_MS = 4

/**
 * A backlog up to this size is never refused, and a steady node runs at least this many requests at
 * a time.
 */
const FEW_REQUESTS = 16

export interface QueuedRequest {
  /** The client's address. */
  readonly source: string
  readonly connection: unknown
  readonly isGone: () => boolean
  /** @param ended must be called once, when the request is answered */
  readonly start: (ended: (now: Millis) => void) => void
  readonly drop: (why: 'refused' | 'gone') => void
}

interface Waiting {
  readonly request: QueuedRequest
  readonly since: Millis
}

/** A period in which the backlog has kept reaching new highs. */
interface Growth {
  readonly since: Millis
  /** When the backlog last reached a new high. */
  highAt: Millis
  /** The largest backlog so far. */
  high: number
  /** Requests that have left the queue unserved. They still count towards the backlog. */
  dropped: number
  /** How long the growth has to last to be overload. */
  overloadMs: Millis
  /** Whether a client has given up, or was turned away, in this period. */
  hasLostClient: boolean
}

function growthFrom(now: Millis, backlog: number): Growth {
  return {
    since: now,
    highAt: now,
    high: backlog,
    dropped: 0,
    overloadMs: OVERLOAD_MS,
    hasLostClient: false
  }
}

export class RequestQueue {
  /**
   * The waiting requests of each source, the oldest first. The first source is the next to start
   * one. No list is empty.
   */
  readonly #bySource = new Map<string, Waiting[]>()
  #waiting = 0
  readonly #window = new RequestWindow()
  /** Whether the window has held a request back since the last sample. */
  #wasFull = false
  #growth: Growth = growthFrom(0, 0)
  /** When a request last had to wait. */
  #queuedAt = Number.NEGATIVE_INFINITY

  /** The number of waiting requests. */
  get size(): number {
    return this.#waiting
  }

  /** How many requests may run at a time. */
  get window(): number {
    return this.#window.size
  }

  /** How long the oldest request has waited. */
  waitMs(now: Millis): Millis {
    let since = now
    for (const [oldest] of this.#bySource.values()) since = Math.min(since, oldest!.since)
    return now - since
  }

  /**
   * Starts a request that need not wait, and returns the function to call at its end. Otherwise the
   * caller has to `add` it.
   */
  tryStart(now: Millis): ((now: Millis) => void) | undefined {
    if (this.#waiting > 0 || !this.#window.hasRoom) return undefined
    const ended = this.#window.enter(now)
    this.#noteBacklog(now)
    return ended
  }

  add(request: QueuedRequest, now: Millis): void {
    this.#bySource.getOrInsertComputed(request.source, () => []).push({ request, since: now })
    this.#waiting++
    this.#queuedAt = now
    if (!Number.isFinite(this.window)) this.#window.size = FEW_REQUESTS
    this.#noteBacklog(now)
  }

  /**
   * Called when further requests wait in the kernel's queue, where they cannot be counted. The
   * backlog then counts as still growing.
   */
  overflowed(now: Millis): void {
    this.#growth.highAt = now
  }

  /** Called when a client has given up or was turned away, for example for lack of a connection. */
  lostClient(): void {
    this.#growth.hasLostClient = true
  }

  /**
   * Called when the requests of the last `ms` may have been sent all at once, and were only
   * accepted one by one. Such a burst looks like growth, so overload begins no earlier than
   * LEVEL_MS after it.
   */
  mayBeBurst(ms: Millis): void {
    if (this.#state === 'overloaded') return
    this.#growth.overloadMs = Math.max(this.#growth.overloadMs, ms + LEVEL_MS)
  }

  /**
   * Starts waiting requests. To be called after a request was added or has ended, and after each
   * sample.
   */
  advance(now: Millis): void {
    const state = this.#state
    while (this.#waiting > 0 && this.#window.hasRoom) {
      const request = this.#take(state === 'steady' ? 'oldest' : 'newest')
      if (request.isGone()) this.#drop(request, 'gone')
      else request.start(this.#window.enter(now))
    }
    this.#wasFull ||= this.#waiting > 0
  }

  /**
   * Adapts the window, and refuses stale requests. To be called about ten times a second while
   * there are requests.
   * @param lagMs how long running work waits for the CPU
   */
  sampled(lagMs: Millis, now: Millis): void {
    const window = this.#window
    window.sampled(lagMs, now)
    const { since, highAt } = this.#growth
    const hasSpareCpu = !Number.isFinite(window.size) && lagMs < IDLE_LAG_MS
    // A backlog that the node serves in a quarter of a second reaches new highs by chance.
    const isShort = this.#backlog <= window.endedLately
    if (hasSpareCpu || isShort || now - highAt > LEVEL_MS || now - since > REVIEW_MS)
      this.#growth = growthFrom(now, window.running + this.#waiting)
    const isSteady = this.#state === 'steady'
    // The window loses its limit once no request has had to wait for a while.
    const isUnused = this.#waiting === 0 && now - this.#queuedAt > LEVEL_MS
    if (isUnused && (isSteady || !window.isTooLarge)) window.size = Number.POSITIVE_INFINITY
    else window.adapt(this.#wasFull, isSteady ? FEW_REQUESTS : 1)
    this.#wasFull = false
    if (this.#state === 'surging' && this.#hasGoneClient) this.lostClient()
    if (this.#state === 'overloaded') this.#refuseOlderThan(now - STALE_MS)
  }

  get #state(): 'steady' | 'surging' | 'overloaded' {
    const { since, highAt, high, overloadMs, hasLostClient } = this.#growth
    const grownMs = highAt - since
    if (grownMs < SURGE_MS || high <= FEW_REQUESTS / 4) return 'steady'
    // A pool of clients that starts up slowly makes the backlog grow, too. So nothing is refused
    // unless serving the backlog would take over a second (`endedLately` covers a quarter).
    const isLong = high > Math.max(FEW_REQUESTS, 4 * this.#window.endedLately)
    const isFailing = hasLostClient || grownMs >= PATIENT_MS
    return grownMs >= overloadMs && isLong && isFailing ? 'overloaded' : 'surging'
  }

  get #hasGoneClient(): boolean {
    return this.#bySource.values().some((list) => list.some(({ request }) => request.isGone()))
  }

  get #backlog(): number {
    return this.#window.running + this.#waiting + this.#growth.dropped
  }

  #noteBacklog(now: Millis): void {
    const growth = this.#growth
    const backlog = this.#backlog
    if (backlog <= growth.high) return
    growth.high = backlog
    growth.highAt = now
  }

  /**
   * Removes a request of the source whose turn it is. `which` only chooses the connection: the
   * request is always that connection's oldest.
   */
  #take(which: 'oldest' | 'newest'): QueuedRequest {
    const [source, list] = this.#bySource.entries().next().value!
    const { connection } = list.at(which === 'oldest' ? 0 : -1)!.request
    const firstOfConnection = list.findIndex(({ request }) => request.connection === connection)
    const [taken] = list.splice(firstOfConnection, 1)
    this.#waiting--
    this.#bySource.delete(source)
    if (list.length > 0) this.#bySource.set(source, list)
    return taken!.request
  }

  #refuseOlderThan(limit: Millis): void {
    for (const [source, list] of this.#bySource) {
      while (list.length > 0 && list[0]!.since < limit) {
        const { request } = list.shift()!
        this.#waiting--
        this.#drop(request, request.isGone() ? 'gone' : 'refused')
      }
      if (list.length === 0) this.#bySource.delete(source)
    }
  }

  #drop(request: QueuedRequest, why: 'refused' | 'gone'): void {
    this.#growth.dropped++
    request.drop(why)
  }
}
