// Makes background work, such as anti-entropy and hinted handoff, yield to client requests, both at
// the node that starts it and at the node that serves it. `Throttle` limits the background work
// that this node starts. `BackgroundQueue` limits the background RPCs of other nodes: a node that
// runs anti-entropy, or is fetching its first copies, may be idle while the node that it asks is
// busy.
import { type Deadline, earliest, type Millis, type Prng } from '@halley/basics'
import {
  type Failure,
  type Message,
  type MessageId,
  type NodeId,
  siblingBytes
} from '@halley/model'
import type { ReplicationCounts } from './counts.ts'
import type { ReplicationOptions } from './options.ts'

/**
 * A random delay of `ms` on average. The jitter keeps the nodes from all beginning their background
 * work at the same moment.
 */
export function jittered(ms: Millis, prng: Prng): Millis {
  return Math.ceil(ms * (0.5 + prng.next()))
}

export interface ThrottleInit {
  readonly options: Pick<ReplicationOptions, 'transfersAtOnce' | 'repairPercent'>
  /** Whether the node serves requests, to which the work has to yield. */
  readonly isServing: () => boolean
  readonly now: () => Millis
  /** Called when a piece of work has ended, if `begin` returned false since the last call. */
  readonly free: () => void
  /** How many further copies may be in flight (window.ts). Default: none. */
  readonly window?: () => number
}

/**
 * The window has at most this many copies for each of `transfersAtOnce`, and they have at most this
 * many bytes. By default 1,536 copies in 2 MiB.
 */
export const WINDOW_PER_PIECE = { copies: 96, bytes: 128 * 1024 }

/**
 * The lower limits while the node serves requests. Requests share links and commits with the
 * copies, and cannot overtake them there. By default 256 copies in 128 KiB.
 */
const WINDOW_BESIDE_REQUESTS = { copies: 16, bytes: 8 * 1024 }

/** The longest pause. A piece that has waited for a timeout must not hold up the others. */
const LONGEST_PAUSE_MS = 1_000

/**
 * Idle time is credited against later pauses, up to this limit, so small jobs never wait. A slow
 * node must be able to answer a caller's window on this credit. Otherwise it would pause as well,
 * the caller would count that as work, and the two shares would multiply.
 */
const CREDIT_MS = 300

/**
 * Background work is counted in pieces: one RPC to another node, one copy in flight, one answer to
 * another node's background work. `transfersAtOnce` pieces may be in flight, and the copies in the
 * window.
 *
 * Without requests, the work runs all the time. While the node serves requests, it runs for
 * `repairPercent` of the time, and pauses for the rest:
 *
 *   25 %    ██······████············██······
 *
 * The rule uses no measure of load, which could not tell requests from other programs. Work that
 * takes longer, because the node is busy or the copies are large, is followed by a longer pause.
 */
export class Throttle {
  readonly #init: ThrottleInit
  /** When work last began or ended. */
  #changedAt: Millis = 0
  /** When the pause that is owed for the work so far ends. */
  #resumeAt = Number.NEGATIVE_INFINITY
  #running = 0
  readonly #inWindow = { copies: 0, bytes: 0 }
  /** Work was told to wait until `resumeAt`. */
  #isPausing = false
  /** `begin` returned false since the last call of `free`. */
  #hasRefused = false

  constructor(init: ThrottleInit) {
    this.#init = init
  }

  /**
   * Whether another piece of work may begin now. If so, it counts as begun, and `ended` has to
   * follow.
   */
  begin(): boolean {
    if (!this.#admits(this.#running < this.#init.options.transfersAtOnce)) return false
    this.#running++
    return true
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
    const maxBytes = this.#init.options.transfersAtOnce * this.#windowPerPiece.bytes
    const fits = used.copies < this.window && used.bytes + bytes <= maxBytes
    if (!fits) return this.begin() ? () => this.ended() : undefined
    if (!this.#admits(true)) return undefined
    used.copies++
    used.bytes += bytes
    return () => {
      used.copies--
      used.bytes -= bytes
      this.#freed()
    }
  }

  #admits(hasRoom: boolean): boolean {
    const now = this.#init.now()
    if (now < this.#resumeAt && this.#init.isServing()) this.#isPausing = true
    else if (hasRoom) {
      this.#changedAt = now
      return true
    }
    this.#hasRefused = true
    return false
  }

  #freed(): void {
    this.#charge()
    if (!this.#hasRefused) return
    this.#hasRefused = false
    this.#init.free()
  }

  /**
   * Charges the time since work last began or ended. So pieces that overlap pay for their time
   * once, and a piece that hangs costs nothing while others come and go.
   */
  #charge(): void {
    const now = this.#init.now()
    const since = this.#changedAt
    this.#changedAt = now
    if (!this.#init.isServing()) return
    const resumeAt = Math.max(this.#resumeAt, since - CREDIT_MS)
    // The work and its pause together: at 25 %, 10 ms of work make a cycle of 40 ms.
    const cycleMs = ((now - since) * 100) / this.#init.options.repairPercent
    this.#resumeAt = Math.min(resumeAt + cycleMs, now + LONGEST_PAUSE_MS)
  }

  /** When the pause is over, if any work waits for that. */
  deadline(): Deadline | undefined {
    if (!this.#isPausing) return undefined
    return { at: Math.ceil(this.#resumeAt), reason: 'background work resumes' }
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
    const maxCopies = this.#init.options.transfersAtOnce * this.#windowPerPiece.copies
    return Math.min(this.#init.window?.() ?? 0, maxCopies)
  }

  get #windowPerPiece(): typeof WINDOW_PER_PIECE {
    return this.#init.isServing() ? WINDOW_BESIDE_REQUESTS : WINDOW_PER_PIECE
  }
}

/** The longest time between two RPCs that are served. */
const MAX_INTERVAL_MS = 100

/**
 * The queue holds a caller's whole window, which may arrive during a pause. A large RPC takes up to
 * LARGE_RPC_PLACES, so that at most 32 of those wait.
 */
const QUEUE_PLACES = 2_048
const LARGE_RPC_PLACES = 64
const BYTES_PER_PLACE = 4_096

const QUEUE_FULL: Failure = {
  code: 'BUSY',
  message: 'too many background RPCs are already waiting'
}

export interface BackgroundQueueInit extends Omit<ThrottleInit, 'free' | 'window'> {
  readonly counts: ReplicationCounts
  /** Answers the RPC, and calls `answered` with the same id, once. */
  readonly serve: (from: NodeId, message: Message) => void
  readonly send: (to: NodeId, message: Message) => void
}

/**
 * The queue of other nodes' background RPCs. They are served in order, under a separate throttle.
 * Delayed answers act as backpressure on the callers. Its window is always as large as a caller's
 * can be.
 *
 * The next RPC is served after MAX_INTERVAL_MS even if the throttle stays closed. Those being
 * served may be waiting for another node, whose RPCs in turn wait here: two nodes that are back
 * from a long absence ask each other about every copy (repair/long-absence.ts).
 *
 *   arrives ──► the throttle is open, none waits ──► served ──► answered
 *     ├──► waits in the queue ─────────────────────────┘
 *     └──► the queue is full: refused (BUSY), and asked again with a later exchange
 */
export class BackgroundQueue {
  readonly #init: BackgroundQueueInit
  readonly #throttle: Throttle
  readonly #queue: { readonly from: NodeId; readonly message: Message; readonly bytes: number }[] =
    []
  #places = 0
  /**
   * For each RPC being served, what frees its place in the throttle. One that arrived twice has two
   * places.
   */
  readonly #served = new Map<string, (() => void)[]>()
  #servedAt: Millis = 0

  constructor(init: BackgroundQueueInit) {
    this.#init = init
    const window = (): number => Number.POSITIVE_INFINITY
    this.#throttle = new Throttle({ ...init, window, free: () => this.#advance() })
  }

  arrived(from: NodeId, message: Message): void {
    if (this.#places >= QUEUE_PLACES) {
      this.#init.counts.add('busyBackground')
      return this.#init.send(from, { type: 'failed', id: message.id, failure: QUEUE_FULL })
    }
    const bytes = bytesHeldBy(message)
    this.#queue.push({ from, message, bytes })
    this.#places += placesOf(bytes)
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
      const { from, message, bytes } = next
      const ended = this.#throttle.beginCopy(bytes)
      if (ended === undefined && now < this.#servedAt + MAX_INTERVAL_MS) return
      this.#queue.shift()
      this.#places -= placesOf(bytes)
      if (ended !== undefined)
        this.#served.getOrInsertComputed(nameOf(from, message.id), () => []).push(ended)
      this.#servedAt = now
      this.#init.serve(from, message)
    }
  }
}

/**
 * The memory that an RPC about one copy holds while it is served. A copy that is read is sent at
 * once. Infinity for RPCs about many keys.
 */
function bytesHeldBy(message: Message): number {
  if (message.type === 'read' || message.type === 'versions') return 0
  if (message.type !== 'write') return Number.POSITIVE_INFINITY
  return message.record.siblings.reduce((sum, sibling) => sum + siblingBytes(sibling), 0)
}

function placesOf(bytes: number): number {
  return Math.min(LARGE_RPC_PLACES, 1 + Math.floor(bytes / BYTES_PER_PLACE))
}

function nameOf(node: NodeId, id: MessageId): string {
  return `${id} ${node}`
}
