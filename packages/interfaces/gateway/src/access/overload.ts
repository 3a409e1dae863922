// Passes the requests for objects through the node's queue
// (request-queue.ts), which holds them back or refuses them while the
// node is short of CPU. Health checks, metrics and operators' requests bypass it, and so do watches
// and joins of rooms.
//
// The queue can judge only the requests that it sees. So while new connections wait in the kernel's
// queue for BEHIND_MS or longer, accepting them takes precedence over starting requests. A health
// check on a new connection then does not wait for the clients ahead of it to be served, either.

import type { LoadMeter } from '@halley/clock'
import { KernelQueue, steadyMs } from '@halley/clock'
import { sourceOf } from '@halley/model'
import { HalleyError } from 'halley'
import type { Answer, Call, Route } from '../call.ts'
import type { ConnectionCounts } from '../connections/connections.ts'
import { pendingDisconnects } from '../event-loop.ts'
import type { MetricTable } from '../monitoring/metrics.ts'
import { needOf } from '../routes/description.ts'
import { RequestQueue } from './request-queue.ts'

/** A node is behind if work has waited this long. */
const BEHIND_MS = 250

/**
 * While accepting takes precedence, queued requests still start each time that this many times the
 * window (the limit on running requests) of new connections have been accepted. So a flood of
 * connections cannot stop the other clients.
 */
const ACCEPTED_WINDOWS = 4

/**
 * Accepting loses its precedence once the queued requests reach this share of `--http-connections`.
 * More connections would soon be refused for lack of a slot, and a burst is better off waiting in
 * the kernel's queue.
 */
const WAITING_SHARE = 0.75

// The errors are created once, because a stack trace would be a large part of a refusal's cost.
const ERRORS = {
  refused: new HalleyError(
    'BUSY',
    'this node gets more requests than its CPU can serve; nothing was done'
  ),
  gone: new HalleyError(
    'BUSY',
    'the client closed its connection while its request waited; nothing was done'
  )
}

/** Whether the request was dropped because its client had left. That is no sign of overload. */
export function isAbandoned(error: unknown): boolean {
  return error === ERRORS.gone
}

export const LOAD_METRICS: MetricTable<LoadMeter> = {
  halley_cpu_wait_seconds: {
    help: 'How long work waits for the CPU of this node, including queued requests and connections that it has yet to accept.',
    read: ({ waitMs }) => waitMs / 1_000
  }
}

/** Tells the queue that a request has its answer. */
type Ended = (now: number) => void

export class Overload {
  readonly acceptQueue: KernelQueue
  readonly #load: LoadMeter
  readonly #counts: ConnectionCounts
  readonly #queue = new RequestQueue()
  #isScheduled = false
  /** How many connections had been accepted when queued requests were last started. */
  #acceptedByLastStart = 0

  constructor(load: LoadMeter, counts: ConnectionCounts) {
    this.#load = load
    this.#counts = counts
    this.acceptQueue = new KernelQueue(load)
  }

  /** Connects the queues to the meter. Returns a function that disconnects them. */
  begin(): () => void {
    const load = this.#load
    const exclude = load.include(() =>
      Math.max(this.acceptQueue.waitMs, this.#queue.waitMs(steadyMs()))
    )
    let refused = this.#counts.refused
    const stopSampling = load.onSample(() => {
      if (this.#counts.refused > refused) this.#queue.lostClient()
      refused = this.#counts.refused
      this.#queue.sampled(load.lagMs, steadyMs())
      this.#schedule()
    })
    return () => {
      exclude()
      stopSampling()
    }
  }

  /** Wraps a route for objects, so that its requests pass the queue. Others stay as they are. */
  guard(route: Route): Route {
    const { right, isForClass, isEndless, isJoin } = route.about
    const isForObjects = right === 'read' || right === 'write' || isForClass
    if (!isForObjects || isEndless || isJoin) return route
    return { ...route, answer: (call) => this.#serve(route, call) }
  }

  async #serve(route: Route, call: Call): Promise<Answer> {
    // A request whose client has disconnected is dropped. The adapters check that for every write.
    // A read is checked here, and only if it may have waited for long, because the check costs
    // time.
    if (route.method === 'GET' && (this.#isAcceptingLate || this.#load.unreadMs >= BEHIND_MS)) {
      await pendingDisconnects()
      if (call.isGone?.() && !(await call.isReceiving?.())) throw ERRORS.gone
    }
    const ended = this.#tryStart() ?? (await this.#wait(call))
    try {
      const answer = route.answer(call)
      // A long poll takes its turn, but then frees its place at once.
      const isLongPoll = call.query !== '' && needOf(route.about, call.query, call.params).isWaiting
      return isLongPoll ? answer : await answer
    } finally {
      ended(steadyMs())
      this.#schedule()
    }
  }

  get #isAcceptingLate(): boolean {
    return this.acceptQueue.waitMs >= BEHIND_MS
  }

  #tryStart(): Ended | undefined {
    return this.#isAcceptingLate ? undefined : this.#queue.tryStart(steadyMs())
  }

  /** Resolves when the request may start. @throws HalleyError BUSY */
  #wait({ address, connection, isGone = () => false }: Call): Promise<Ended> {
    const { promise, resolve: start, reject } = Promise.withResolvers<Ended>()
    const drop = (why: keyof typeof ERRORS): void => {
      if (why === 'refused') this.#load.refused()
      reject(ERRORS[why])
    }
    if (this.acceptQueue.mayBeBurst) this.#queue.mayBeBurst(this.acceptQueue.waitMs)
    this.#queue.add({ source: sourceOf(address), connection, isGone, start, drop }, steadyMs())
    this.#schedule()
    return promise
  }

  #schedule(): void {
    if (this.#isScheduled || this.#queue.size === 0) return
    this.#isScheduled = true
    this.#load.wake()
    setImmediate(this.#advance)
  }

  readonly #advance = (): void => {
    const queue = this.#queue
    const { accepted } = this.acceptQueue
    this.#isScheduled = false
    if (this.#isAcceptingLate) {
      if (queue.size >= WAITING_SHARE * this.#counts.allowed) queue.overflowed(steadyMs())
      else if (accepted - this.#acceptedByLastStart < ACCEPTED_WINDOWS * queue.window)
        return this.#schedule()
    }
    this.#acceptedByLastStart = accepted
    queue.advance(steadyMs())
  }
}
