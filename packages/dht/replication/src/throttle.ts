// Makes background work, such as anti-entropy and hinted handoff, yield to client requests, both at the node that starts it and at the node
// that serves it. `Throttle` limits the background work that this node starts. `BackgroundQueue` limits the background RPCs of other nodes:
// a node that runs anti-entropy, or is fetching its first copies, may be idle while the node that it asks is busy.
import {
  CountMap,
  type Deadline,
  type Failure,
  type Message,
  type MessageId,
  type Millis,
  type NodeId,
  type Prng
} from '@halley/model'
import type { ReplicationCounts } from './counts.ts'
import type { ReplicationOptions } from './options.ts'

/** A random delay of `ms` on average. The jitter keeps the nodes from all beginning their background work at the same moment. */
export function jittered(ms: Millis, prng: Prng): Millis {
  return Math.ceil(ms * (0.5 + prng.next()))
}

export interface ThrottleInit {
  readonly options: Pick<ReplicationOptions, 'transfersAtOnce' | 'repairPercent'>
  /** Reads and writes of requests in flight. */
  readonly inFlight: () => number
  readonly now: () => Millis
  /** Called when a piece of work has ended, if `begin` returned false since the last call. */
  readonly free: () => void
}

/** A node with more operations than this in flight is busy. */
const FEW_OPERATIONS = 4

/** A node is busy, too, if this many requests start per second, here or at other nodes that read or write a copy here. */
const MANY_REQUESTS = 1_000

/** The request rate is an exponential moving average with this time constant. */
const RATE_WINDOW_MS = 250

/** The longest time from the beginning of one piece to that of the next. */
const MAX_INTERVAL_MS = 100

/** The minimum duration of a piece when the pause after it is computed, because clocks count whole milliseconds. */
const MIN_PIECE_MS = 1.25

/**
 * Background work is counted in pieces: one RPC to another node, one copy in flight, one answer to another node's background work.
 *
 *   no requests        `transfersAtOnce` pieces at a time
 *   some requests      fewer pieces as the request rate grows
 *   busy               one piece at a time, and a pause after each
 *
 * The pause is proportional to the time that the piece took. Pieces take longer under load, so a busier node starts fewer of them.
 */
export class Throttle {
  readonly #init: ThrottleInit
  /** The request rate per second when the last request began. */
  #requestRate = 0
  #requestAt = Number.NEGATIVE_INFINITY
  #begunAt: Millis = 0
  #resumeAt = Number.NEGATIVE_INFINITY
  #running = 0
  /** Work was told to wait until `resumeAt`. */
  #isPausing = false
  /** `begin` returned false since the last call of `free`. */
  #hasRefused = false

  constructor(init: ThrottleInit) {
    this.#init = init
  }

  /** A request has begun, here or at another node that needs this one. */
  requestBegan(): void {
    const now = this.#init.now()
    // Each request adds 1 / RATE_WINDOW_MS, converted to a rate per second.
    this.#requestRate = this.#rate(now) + 1_000 / RATE_WINDOW_MS
    this.#requestAt = now
  }

  /** Whether another piece of work may begin now. If so, it counts as begun, and `ended` has to follow. */
  begin(): boolean {
    const now = this.#init.now()
    const rate = this.#rate(now)
    const isBusy = this.#init.inFlight() > FEW_OPERATIONS || rate >= MANY_REQUESTS
    const atOnce = isBusy ? 1 : Math.ceil(this.#init.options.transfersAtOnce * (1 - rate / MANY_REQUESTS))
    if (isBusy && this.#running === 0 && now < this.#resumeAt) this.#isPausing = true
    else if (this.#running < atOnce) {
      this.#begunAt = now
      this.#running++
      return true
    }
    this.#hasRefused = true
    return false
  }

  ended(): void {
    this.#running--
    const took = Math.max(MIN_PIECE_MS, this.#init.now() - this.#begunAt)
    const share = this.#init.options.repairPercent / 100
    this.#resumeAt = this.#begunAt + Math.min(MAX_INTERVAL_MS, took / share)
    if (!this.#hasRefused) return
    this.#hasRefused = false
    this.#init.free()
  }

  /** When the pause is over, if any work waits for that. */
  deadline(): Deadline | undefined {
    return this.#isPausing ? { at: this.#resumeAt, reason: 'background work resumes' } : undefined
  }

  /** Returns whether the pause is over and waiting work may try again. */
  tick(now: Millis): boolean {
    if (!this.#isPausing || now < this.#resumeAt) return false
    this.#isPausing = false
    return true
  }

  /** Pieces of work in progress. */
  get running(): number {
    return this.#running
  }

  #rate(now: Millis): number {
    return this.#requestRate * Math.exp((this.#requestAt - now) / RATE_WINDOW_MS)
  }
}

/** Maximum number of queued RPCs. At least ten a second are served, so none waits for more than 3 s. */
const QUEUE_LENGTH = 32

const QUEUE_FULL: Failure = {
  code: 'BUSY',
  message: `${QUEUE_LENGTH} RPCs like this one are already waiting`
}

export interface BackgroundQueueInit extends Omit<ThrottleInit, 'free'> {
  readonly counts: ReplicationCounts
  /** Answers the RPC, and calls `answered` with the same id, once. */
  readonly serve: (from: NodeId, message: Message) => void
  readonly send: (to: NodeId, message: Message) => void
}

/**
 * The queue of other nodes' background RPCs. They are served in order, under a separate throttle. Delayed answers act as backpressure on
 * the callers.
 *
 * The next RPC is served after MAX_INTERVAL_MS even if the throttle stays closed. Those being served may be waiting for another node, whose
 * RPCs in turn wait here: two nodes that are back from a long absence ask each other about every copy (repair/long-absence.ts).
 *
 *   arrives ──► the throttle is open, none waits ──► served ──► answered
 *     ├──► waits in the queue ─────────────────────────┘
 *     └──► the queue is full: refused (BUSY), and asked again with a later exchange
 */
export class BackgroundQueue {
  readonly #init: BackgroundQueueInit
  readonly #throttle: Throttle
  readonly #queue: { readonly from: NodeId; readonly message: Message }[] = []
  /** RPCs being served, and how often: one that arrived twice is answered twice. */
  readonly #served = new CountMap<string>()
  #servedAt: Millis = 0

  constructor(init: BackgroundQueueInit) {
    this.#init = init
    this.#throttle = new Throttle({ ...init, free: () => this.#advance() })
  }

  arrived(from: NodeId, message: Message): void {
    if (this.#queue.length >= QUEUE_LENGTH) {
      this.#init.counts.add('busyBackground')
      return this.#init.send(from, { type: 'failed', id: message.id, failure: QUEUE_FULL })
    }
    this.#queue.push({ from, message })
    this.#advance()
  }

  /** An answer was sent. If it was to an RPC from this queue, the next one may be served. */
  answered(to: NodeId, id: MessageId): void {
    // All answers pass here, and most are to requests.
    if (this.#served.total === 0) return
    const name = nameOf(to, id)
    if (this.#served.of(name) === 0) return
    this.#served.add(name, -1)
    this.#throttle.ended()
  }

  /** A request has begun, here or at another node that needs this one. */
  requestBegan(): void {
    this.#throttle.requestBegan()
  }

  deadline(): Deadline | undefined {
    if (this.#queue.length === 0) return undefined
    const at = this.#servedAt + MAX_INTERVAL_MS
    return this.#throttle.deadline() ?? { at, reason: 'the next background RPC is served' }
  }

  tick(now: Millis): void {
    this.#throttle.tick(now)
    this.#advance()
  }

  #advance(): void {
    const now = this.#init.now()
    while (this.#queue.length > 0) {
      const hasPlace = this.#throttle.begin()
      if (!hasPlace && now < this.#servedAt + MAX_INTERVAL_MS) return
      const { from, message } = this.#queue.shift() as { from: NodeId; message: Message }
      if (hasPlace) this.#served.add(nameOf(from, message.id), 1)
      this.#servedAt = now
      this.#init.serve(from, message)
    }
  }
}

function nameOf(node: NodeId, id: MessageId): string {
  return `${id} ${node}`
}
