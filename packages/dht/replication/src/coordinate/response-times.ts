// Tracks the response times of other nodes, to decide when to hedge (ask another node as well) and
// which replicas to ask first.
import { LruMap, type Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'

/**
 * The percentile is computed from this many recent answers. They cover about a minute on an idle
 * node, and only a moment on a busy one.
 */
const RECENT_ANSWERS = 64

/**
 * The percentile is computed again after this many answers. With fewer, it would be meaningless.
 */
const COMPUTED_EVERY = 16

/**
 * A replica is late after this many milliseconds, until there are enough answers to estimate its
 * latency.
 */
export const DEFAULT_LATE_MS = 100

/** One request in this many may be hedged on average, in bursts of up to HEDGE_BURST. */
const REQUESTS_PER_HEDGE = 20
const HEDGE_BURST = 10

/**
 * An answer is late after this multiple of the 95th percentile. At the percentile itself, ordinary
 * answers would use up all hedges, and leave none for a node that is really slow.
 */
const LATE_FACTOR = 2

/**
 * When to hedge a request, that is, to ask a second node because the first is late: after twice the
 * 95th percentile of recent answers (Dean and Barroso, "The Tail at Scale", 2013). Under overload
 * everything is late, and hedging must not add to the load. So the time for which an answer may
 * wait for this node's own CPU is added, and hedges are rate-limited.
 */
export class Hedging {
  readonly #minMs: Millis
  readonly #waitMs: () => Millis
  readonly #recent: Millis[] = []
  #answers = 0
  #p95: Millis | undefined
  #hedgeTokens = HEDGE_BURST

  /**
   * @param minMs an answer that takes no longer than this is never late
   * @param waitMs the node's load
   */
  constructor(minMs: Millis, waitMs = (): Millis => 0) {
    this.#waitMs = waitMs
    this.#minMs = minMs
  }

  answered(ms: Millis): void {
    this.#recent[this.#answers % RECENT_ANSWERS] = ms
    this.#answers++
    if (this.#answers % COMPUTED_EVERY !== 0) return
    const sorted = [...this.#recent].sort((a, b) => a - b)
    this.#p95 = sorted[Math.ceil(0.95 * sorted.length) - 1]
  }

  /**
   * A request begins. Returns the delay after which to hedge it, or undefined until there are
   * enough answers to estimate one.
   */
  begin(): Millis | undefined {
    this.#hedgeTokens = Math.min(HEDGE_BURST, this.#hedgeTokens + 1 / REQUESTS_PER_HEDGE)
    if (this.#p95 === undefined) return undefined
    return Math.max(this.#minMs, LATE_FACTOR * this.#p95) + this.#waitMs()
  }

  /** Whether one more request may be hedged now. If so, the hedge is charged to the rate limit. */
  hedge(): boolean {
    if (this.#hedgeTokens < 1) return false
    this.#hedgeTokens--
    return true
  }
}

/** The weight of the latest answer in a node's smoothed response time. */
const LATEST_WEIGHT = 0.125

/** Differences below this are noise, in milliseconds. */
const NOISE_MS = 8

const NODES_REMEMBERED = 1_024

/**
 * The smoothed response time of each node. A read that asks only some of the replicas asks the
 * fastest. Otherwise, with R = 2 of N = 3, one distant or busy replica would slow down two gets in
 * three.
 */
export class ResponseTimes {
  readonly #smoothed = new LruMap<NodeId, Millis>(NODES_REMEMBERED)
  readonly #avoided = new LruMap<NodeId, true>(NODES_REMEMBERED)

  /**
   * The node is asked last until its next answer. So reads avoid a paused node long before it
   * counts as down, and a new one while it lacks its copies.
   */
  avoid(node: NodeId): void {
    this.#avoided.set(node, true)
  }

  /** The node answered after `ms`, or timed out then. */
  answered(node: NodeId, ms: Millis): void {
    this.#avoided.delete(node)
    const known = this.#smoothed.get(node)
    this.#smoothed.set(node, known === undefined ? ms : known + LATEST_WEIGHT * (ms - known))
  }

  /**
   * The nodes in the order in which to ask them: `self`, then `origin`, which has already sent its
   * versions, then clearly faster ones before slower ones, and otherwise as given. A node that
   * never answered counts as fast, so that it is tried.
   */
  ordered(nodes: readonly NodeId[], self: NodeId, origin?: NodeId): readonly NodeId[] {
    const rank = (node: NodeId): number =>
      node === self ? -2 : node === origin ? -1 : this.#rank(node)
    return [...nodes].sort((a, b) => rank(a) - rank(b))
  }

  // A higher rank means about twice the response time.
  #rank(node: NodeId): number {
    if (this.#avoided.peek(node)) return Number.MAX_SAFE_INTEGER
    const ms = this.#smoothed.get(node) ?? 0
    return Math.floor(Math.log2(NOISE_MS + ms))
  }
}
