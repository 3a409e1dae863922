// The congestion window of background work: how many copies may be in flight besides the throttle's
// usual pieces (throttle.ts). A few pieces at a time leave a long link idle, since each waits for a
// round trip. But too many copies in flight time out in the queues of a slow link, or of a busy
// peer. So the window follows the delay of the answers, as in LEDBAT (RFC 6817):
//
//   prompt    The window grows, if it is in use. It doubles with each round trip.
//   late      The answer took TARGET_MS longer than the peer's fastest. The window halves with each
//             round trip.
//   refused   The peer is overloaded, silent, or of a release whose queue is short. The window
//             closes.
//
// It also closes after a pause, because the links and the peers may have changed.
import { LruMap, type Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'

/** How one background RPC has ended. */
export interface RpcOutcome {
  readonly peer: NodeId
  readonly tookMs: Millis
  readonly isRefused: boolean
}

export interface WindowInit {
  readonly maxSize: number
  readonly now: () => Millis
  /** Whether there is enough work to fill a window of this size. */
  readonly isFilled: (size: number) => boolean
}

/**
 * The delay that background work may add to a round trip. It only has to prevent timeouts: the
 * throttle protects requests. A lower target would close the window on a machine that is shared.
 */
const TARGET_MS = 500

/** Without an answer for this long, the window closes. */
const PAUSE_MS = 2_000

/**
 * What each answer adds to the size. A round trip brings a whole window of answers, so these double
 * it or halve it.
 */
const GROWTH = { prompt: 1, late: -1 / 2 }

/** Peers whose fastest answer is remembered. */
const PEERS = 256

export class Window {
  readonly #init: WindowInit
  #size = 0
  #answeredAt = Number.NEGATIVE_INFINITY
  #refusedAt = Number.NEGATIVE_INFINITY
  #fastestMs = new LruMap<NodeId, Millis>(PEERS)

  constructor(init: WindowInit) {
    this.#init = init
  }

  get size(): number {
    return this.#hasPaused ? 0 : Math.floor(this.#size)
  }

  record({ peer, tookMs, isRefused }: RpcOutcome): void {
    const { maxSize, now, isFilled } = this.#init
    if (this.#hasPaused) {
      this.#size = 0
      this.#fastestMs = new LruMap(PEERS)
    }
    this.#answeredAt = now()
    if (isRefused) {
      this.#size = 0
      this.#refusedAt = now()
      return
    }
    // An RPC from before the refusal does not show that the peer has room again.
    if (now() - tookMs < this.#refusedAt) return
    const fastestMs = Math.min(tookMs, this.#fastestMs.peek(peer) ?? tookMs)
    this.#fastestMs.set(peer, fastestMs)
    if (tookMs > fastestMs + TARGET_MS) this.#size = Math.max(0, this.#size + GROWTH.late)
    else if (isFilled(this.#size)) this.#size = Math.min(maxSize, this.#size + GROWTH.prompt)
  }

  get #hasPaused(): boolean {
    return this.#init.now() - this.#answeredAt > PAUSE_MS
  }
}
