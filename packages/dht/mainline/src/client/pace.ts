// Rate limits for the queries that one program sends into the Mainline DHT: one token bucket for
// all queries, and one for each node. client.ts waits for its turn before each query. The manual
// states these rates.
import { LruMap, TokenBucket } from '@halley/basics'
import type { Clock } from './clock.ts'

const ALL = { size: 50, gain: 20, everyMs: 1_000 }
/** libtorrent bans an address that sends it 50 packets in ten seconds. */
const TO_ONE = { size: 10, gain: 2, everyMs: 1_000 }
/** How many nodes' buckets are remembered. */
const REMEMBERED = 1_024
const RETRY_MS = 50

interface Turn {
  readonly node: string
  readonly signal: AbortSignal
  readonly take: () => void
}

export class Pace {
  readonly #clock: Clock
  readonly #all = new TokenBucket(ALL)
  readonly #nodes = new LruMap<string, TokenBucket>(REMEMBERED)
  readonly #waiting = new Set<Turn>()
  #isScheduled = false

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves when a query may go to this node, or soon after the signal has aborted. */
  turn(node: string, signal: AbortSignal): Promise<void> {
    return new Promise((take) => {
      this.#waiting.add({ node, signal, take })
      if (!this.#isScheduled) this.#serve()
    })
  }

  #serve(): void {
    const now = this.#clock.now()
    for (const turn of this.#waiting) {
      if (!turn.signal.aborted && !this.#admits(turn.node, now)) continue
      this.#waiting.delete(turn)
      turn.take()
    }
    this.#isScheduled = this.#waiting.size > 0
    if (this.#isScheduled) this.#clock.after(RETRY_MS, () => this.#serve())
  }

  #admits(node: string, now: number): boolean {
    if (this.#all.refill(now) < 1) return false
    const bucket = this.#nodes.get(node) ?? new TokenBucket(TO_ONE)
    this.#nodes.set(node, bucket)
    return bucket.take(now) && this.#all.take(now)
  }
}
