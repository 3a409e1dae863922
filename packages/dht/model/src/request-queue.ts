// The queue in front of a node that is short of CPU. It decides when each request starts, and which are refused. The gateway and the simulator drive it.
//
// The backlog is the number of requests that have arrived and were not served. Only a backlog that keeps growing shows overload: that of a burst
// shrinks, and that of a fixed number of clients stays level, however long they wait.
//
//   the backlog has grown for   state        requests start                                  refused
//   ─────────────────────────   ──────────   ─────────────────────────────────────────────   ────────────────────────────────
//   less than SURGE_MS          steady       at once, or the oldest first if some wait       none
//   SURGE_MS                    surging      as the window allows, the newest first          none
//   OVERLOAD_MS                 overloaded   the same                                        those that have waited STALE_MS
//
// Starting the newest first keeps most answers quick, where the oldest first would make all of them late (Maurer, "Fail at Scale", 2015). Sources take
// turns, and the requests of one connection keep their order.
//
// The window limits the running requests. It shrinks while work waits too long for the CPU, and grows otherwise. So requests that wait for a disk or
// a distant node are not held back here: admission control (request-path/src/request/admission.ts) limits those.
import { getOrInsert } from './collections/get-or-insert.ts'
import type { Millis } from './time.ts'

const SURGE_MS = 400
const OVERLOAD_MS = 2_000
const STALE_MS = 100

/** The growth is over when the backlog has reached no new high for this long. */
const LEVEL_MS = 1_000

/** Refused clients that try again look like growth, too. So after this time the growth has to show again without refusals. */
const REVIEW_MS = 30_000

/** The lag of the event loop that the window aims at. A request waits for a CPU about five times on its way. */
const TARGET_LAG_MS = 20

/** A backlog up to this size is never refused, and a steady node runs at least this many requests at a time. */
const FEW_REQUESTS = 16

/** A request takes up room in the window for one to two such periods. By then it is waiting for something else than the CPU. */
const PERIOD_MS = 500

export interface QueuedRequest {
  /** The client's address. */
  readonly source: string
  readonly connection: unknown
  readonly isGone: () => boolean
  /** @param ended must be called once, when the request is answered */
  readonly start: (ended: () => void) => void
  readonly drop: (why: 'refused' | 'gone') => void
}

interface Waiting {
  readonly request: QueuedRequest
  readonly since: Millis
}

/** A time in which the backlog has kept reaching new highs. */
interface Growth {
  readonly since: Millis
  highAt: Millis
  high: number
  /** Requests that have left the queue unserved. They still count towards the backlog. */
  dropped: number
}

/** The requests that started in one period, and are still running. */
interface Period {
  readonly since: Millis
  running: number
}

export class RequestQueue {
  /** The waiting requests of each source, the oldest first. The first source is the next to start one. No list is empty. */
  readonly #bySource = new Map<string, Waiting[]>()
  #waiting = 0
  #running = 0
  #window = Number.POSITIVE_INFINITY
  /** Whether the window has held a request back since the last sample. */
  #wasFull = false
  #period: Period = { since: 0, running: 0 }
  #lastPeriod: Period = { since: 0, running: 0 }
  #growth: Growth = { since: 0, highAt: 0, high: 0, dropped: 0 }
  /** When a request last had to wait. */
  #queuedAt = Number.NEGATIVE_INFINITY

  /** The number of waiting requests. */
  get size(): number {
    return this.#waiting
  }

  /** How many requests may run at a time. */
  get window(): number {
    return this.#window
  }

  /** How long the oldest request has waited. */
  waitMs(now: Millis): Millis {
    let since = now
    for (const [oldest] of this.#bySource.values()) since = Math.min(since, oldest!.since)
    return now - since
  }

  /** Starts a request that need not wait, and returns the function to call at its end. Otherwise the caller has to `add` it. */
  tryStart(now: Millis): (() => void) | undefined {
    if (this.#waiting > 0 || !this.#hasRoom) return undefined
    const ended = this.#run()
    this.#noteBacklog(now)
    return ended
  }

  add(request: QueuedRequest, now: Millis): void {
    getOrInsert(this.#bySource, request.source, () => []).push({ request, since: now })
    this.#waiting++
    this.#queuedAt = now
    if (this.#window === Number.POSITIVE_INFINITY) this.#window = FEW_REQUESTS
    this.#noteBacklog(now)
  }

  /** Further requests wait where they cannot be counted, so the backlog is taken to have grown. */
  overflowed(now: Millis): void {
    this.#growth.highAt = now
  }

  /** Starts waiting requests. To be called after a request was added or has ended, and after each sample. */
  advance(): void {
    const state = this.#state
    while (this.#waiting > 0 && this.#hasRoom) {
      const request = this.#take(state === 'steady' ? 'oldest' : 'newest')
      if (request.isGone()) this.#drop(request, 'gone')
      else request.start(this.#run())
    }
    this.#wasFull ||= this.#waiting > 0
  }

  /** Adapts the window, and refuses stale requests. To be called about ten times a second while there are requests. @param lagMs how long running work waits for the CPU */
  sampled(lagMs: Millis, now: Millis): void {
    if (now - this.#period.since >= PERIOD_MS) {
      this.#lastPeriod = this.#period
      this.#period = { since: now, running: 0 }
    }
    const { since, highAt } = this.#growth
    const isKeepingUp = this.#window === Number.POSITIVE_INFINITY && lagMs <= TARGET_LAG_MS / 2
    if (isKeepingUp || now - highAt > LEVEL_MS || now - since > REVIEW_MS)
      this.#growth = { since: now, highAt: now, high: this.#running + this.#waiting, dropped: 0 }
    this.#window = this.#nextWindow(lagMs, now)
    this.#wasFull = false
    if (this.#state === 'overloaded') this.#refuseOlderThan(now - STALE_MS)
  }

  #nextWindow(lagMs: Millis, now: Millis): number {
    const isSteady = this.#state === 'steady'
    const isLagging = lagMs > TARGET_LAG_MS
    const isUnused = this.#waiting === 0 && now - this.#queuedAt > LEVEL_MS
    if (isUnused && (isSteady || !isLagging)) return Number.POSITIVE_INFINITY
    const window = this.#window === Number.POSITIVE_INFINITY ? this.#running : this.#window
    // The factor is between 3/4 and 5/4, and 1 at the target.
    const factor = 1.25 - 0.25 * Math.min(2, lagMs / TARGET_LAG_MS)
    const adapted = isLagging || this.#wasFull ? window * factor : window
    return Math.max(isSteady ? FEW_REQUESTS : 2, adapted)
  }

  get #state(): 'steady' | 'surging' | 'overloaded' {
    const { since, highAt, high } = this.#growth
    const grownMs = highAt - since
    if (grownMs < SURGE_MS || high <= FEW_REQUESTS / 2) return 'steady'
    return grownMs >= OVERLOAD_MS && high > FEW_REQUESTS ? 'overloaded' : 'surging'
  }

  get #hasRoom(): boolean {
    return this.#period.running + this.#lastPeriod.running + 1 <= this.#window
  }

  #noteBacklog(now: Millis): void {
    const growth = this.#growth
    const backlog = this.#running + this.#waiting + growth.dropped
    if (backlog <= growth.high) return
    growth.high = backlog
    growth.highAt = now
  }

  #run(): () => void {
    const period = this.#period
    period.running++
    this.#running++
    return () => {
      period.running--
      this.#running--
    }
  }

  /** Removes a request of the source whose turn it is. */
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
