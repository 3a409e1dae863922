// Makes background work, such as anti-entropy and hinted handoff, yield to client requests, both at the node that starts it and at the node
// that serves it. `Throttle` limits the background work that this node starts. `BackgroundQueue` limits the background RPCs of other nodes:
// a node that runs anti-entropy, or is fetching its first copies, may be idle while the node that it asks is busy.
import {
  type Deadline,
  earliest,
  type Failure,
  type Message,
  type MessageId,
  type Millis,
  type NodeId,
  type Prng,
  siblingBytes
} from '@halley/model'
import type { ReplicationCounts } from './counts.ts'
import type { ReplicationOptions } from './options.ts'

/** A random delay of `ms` on average. The jitter keeps the nodes from all beginning their background work at the same moment. */
export function jittered(ms: Millis, prng: Prng): Millis {
  return Math.ceil(ms * (0.5 + prng.next()))
}

/** `RecentWait` remembers a wait for one to two such periods. */
const PERIOD_MS = 1_000

/**
 * The longest time for which work has lately waited for the CPU. Even on a saturated node most waits are short, and background work would run at full
 * speed between the long ones. Dynamo paces its own by the tail of the waits, too (section 6.5).
 */
export class RecentWait {
  #latestMs: Millis = 0
  /** The number of the current period. */
  #period = 0
  #longestMs: Millis = 0
  #longestBeforeMs: Millis = 0

  /** The wait has changed. It holds until the next call. */
  measured(waitMs: Millis, now: Millis): void {
    this.#advance(now)
    this.#latestMs = waitMs
    this.#longestMs = Math.max(this.#longestMs, waitMs)
  }

  longestMs(now: Millis): Millis {
    this.#advance(now)
    return Math.max(this.#longestMs, this.#longestBeforeMs)
  }

  #advance(now: Millis): void {
    const period = Math.floor(now / PERIOD_MS)
    if (period === this.#period) return
    this.#longestBeforeMs = period === this.#period + 1 ? this.#longestMs : this.#latestMs
    this.#longestMs = this.#latestMs
    this.#period = period
  }
}

export interface ThrottleInit {
  readonly options: Pick<ReplicationOptions, 'transfersAtOnce' | 'repairPercent'>
  /** The node's load: how long work waits for its CPU. */
  readonly waitMs: () => Millis
  readonly now: () => Millis
  /** Called when a piece of work has ended, if `begin` returned false since the last call. */
  readonly free: () => void
  /** How many further copies may be in flight (window.ts). Default: none. */
  readonly window?: () => number
}

/** The window has at most this many copies for each of `transfersAtOnce`, and they have at most this many bytes. By default 1,536 copies in 2 MiB. */
export const WINDOW_PER_PIECE = { copies: 96, bytes: 128 * 1024 }

/** A node is busy if it serves requests, and work waits this long for its CPU. */
const BUSY_MS = 4

/** A node serves requests if one has begun within this time, here or at another node that reads or writes a copy here. */
const SERVING_MS = 1_000

/** The longest time from the beginning of one piece to that of the next, so that background work always advances. */
const LONGEST_INTERVAL_MS = 1_000

/** A piece waits for a CPU about this often, here and at the other node. */
const WAITS_OF_A_PIECE = 4

/**
 * Background work is counted in pieces: one RPC to another node, one copy in flight, one answer to another node's background work.
 *
 *   no requests        `transfersAtOnce` pieces at a time
 *   some requests      fewer pieces, the longer work waits for the CPU
 *   busy               one piece at a time, at intervals that grow with that wait
 *
 * The pieces add to the wait themselves. So they settle at the rate that the requests leave room for, however fast the node is.
 *
 * Copies of known size may also be in flight in the window. It shrinks with the wait as well, and is closed on a busy node.
 */
export class Throttle {
  readonly #init: ThrottleInit
  #requestAt = Number.NEGATIVE_INFINITY
  #begunAt = Number.NEGATIVE_INFINITY
  #running = 0
  readonly #inWindow = { copies: 0, bytes: 0 }
  /** Work was told to wait until `resumeAt`. */
  #isPausing = false
  /** `begin` returned false since the last call of `free`. */
  #hasRefused = false

  constructor(init: ThrottleInit) {
    this.#init = init
  }

  /** A request has begun, here or at another node that needs this one. */
  requestBegan(): void {
    this.#requestAt = this.#init.now()
  }

  /** Whether another piece of work may begin now. If so, it counts as begun, and `ended` has to follow. */
  begin(): boolean {
    const now = this.#init.now()
    const atOnce = Math.max(1, this.#init.options.transfersAtOnce * this.#share)
    if (this.#running === 0 && now < this.#resumeAt) this.#isPausing = true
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
    this.#freed()
  }

  /**
   * Begins the work on one copy: in the window if that has room, and otherwise as a piece.
   *
   * @param bytes Infinity if the size is unknown
   * @returns the function to call when the work has ended, or undefined if it may not begin now
   */
  beginCopy(bytes: number): (() => void) | undefined {
    const used = this.#inWindow
    const maxBytes = this.#init.options.transfersAtOnce * WINDOW_PER_PIECE.bytes
    const fits = used.copies < this.window && used.bytes + bytes <= maxBytes
    if (!fits) return this.begin() ? () => this.ended() : undefined
    used.copies++
    used.bytes += bytes
    return () => {
      used.copies--
      used.bytes -= bytes
      this.#freed()
    }
  }

  #freed(): void {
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

  /** Pieces of work in progress, and copies in the window. */
  get running(): number {
    return this.#running + this.#inWindow.copies
  }

  /** How many copies the window may have at the moment. */
  get window(): number {
    return Math.floor((this.#init.window?.() ?? 0) * this.#share)
  }

  /** Whether requests wait for the CPU at all. */
  get isYielding(): boolean {
    return this.#waitMs > 0
  }

  get isServing(): boolean {
    return this.#init.now() - this.#requestAt < SERVING_MS
  }

  /** How long requests wait for the CPU. */
  get #waitMs(): Millis {
    return this.isServing ? this.#init.waitMs() : 0
  }

  /** The share of the usual amount of work that may be in progress. */
  get #share(): number {
    return Math.max(0, 1 - this.#waitMs / BUSY_MS)
  }

  /** When the next piece may begin, so that pieces are in progress for `repairPercent` of the time. */
  get #resumeAt(): Millis {
    const pieceMs = WAITS_OF_A_PIECE * Math.max(0, this.#waitMs - BUSY_MS / 2)
    const intervalMs = Math.ceil(pieceMs / (this.#init.options.repairPercent / 100))
    return this.#begunAt + Math.min(LONGEST_INTERVAL_MS, intervalMs)
  }
}

/** The longest time between two RPCs that are served. */
const MAX_INTERVAL_MS = 100

/** Maximum number of queued RPCs. At least ten a second are served, so none waits for more than 3 s. */
const QUEUE_LENGTH = 32

const QUEUE_FULL: Failure = {
  code: 'BUSY',
  message: `${QUEUE_LENGTH} RPCs like this one are already waiting`
}

export interface BackgroundQueueInit extends Omit<ThrottleInit, 'free' | 'window'> {
  readonly counts: ReplicationCounts
  /** Answers the RPC, and calls `answered` with the same id, once. */
  readonly serve: (from: NodeId, message: Message) => void
  readonly send: (to: NodeId, message: Message) => void
}

/**
 * The queue of other nodes' background RPCs. They are served in order, under a separate throttle. Delayed answers act as backpressure on
 * the callers. Its window is always as large as a caller's can be.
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
  /** For each RPC being served, what frees its place in the throttle. One that arrived twice has two places. */
  readonly #served = new Map<string, (() => void)[]>()
  #servedAt: Millis = 0

  constructor(init: BackgroundQueueInit) {
    this.#init = init
    const window = (): number => init.options.transfersAtOnce * WINDOW_PER_PIECE.copies
    this.#throttle = new Throttle({ ...init, window, free: () => this.#advance() })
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
    if (this.#served.size === 0) return
    const name = nameOf(to, id)
    const places = this.#served.get(name)
    if (places?.length === 1) this.#served.delete(name)
    places?.pop()?.()
  }

  /** A request has begun, here or at another node that needs this one. */
  requestBegan(): void {
    this.#throttle.requestBegan()
  }

  deadline(): Deadline | undefined {
    if (this.#queue.length === 0) return undefined
    const at = this.#servedAt + MAX_INTERVAL_MS
    return earliest(this.#throttle.deadline(), { at, reason: 'the next background RPC is served' })
  }

  tick(now: Millis): void {
    this.#throttle.tick(now)
    this.#advance()
  }

  #advance(): void {
    const now = this.#init.now()
    for (let next = this.#queue[0]; next !== undefined; next = this.#queue[0]) {
      const { from, message } = next
      const ended = this.#throttle.beginCopy(bytesHeldBy(message))
      if (ended === undefined && now < this.#servedAt + MAX_INTERVAL_MS) return
      this.#queue.shift()
      if (ended !== undefined)
        this.#served.getOrInsertComputed(nameOf(from, message.id), () => []).push(ended)
      this.#servedAt = now
      this.#init.serve(from, message)
    }
  }
}

/** The memory that an RPC about one copy holds while it is served. A copy that is read is sent at once. Infinity for RPCs about many keys. */
function bytesHeldBy(message: Message): number {
  if (message.type === 'read' || message.type === 'versions') return 0
  if (message.type !== 'write') return Number.POSITIVE_INFINITY
  return message.record.siblings.reduce((sum, sibling) => sum + siblingBytes(sibling), 0)
}

function nameOf(node: NodeId, id: MessageId): string {
  return `${id} ${node}`
}
