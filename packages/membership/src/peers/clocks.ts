// Detects clock skew: whether this node's wall clock is right, judged by the clocks of its peers.
//
// Each reply to a ping (a pong) carries its sender's wall clock. A time counts as right if the peers that agree on it are more than half of
// all nodes. This node counts towards the total, but has no vote. So two nodes alone cannot tell which of them is wrong, and no single peer
// can make a node doubt its clock.
//
// Peers' clocks are remembered relative to this node's monotonic clock, so a wall clock that is set back is noticed at once. If it jumps
// forwards, the machine may have slept, while the monotonic clock was paused. Then all earlier samples are discarded.
import type { Millis, NodeId } from '@halley/model'

/** Clocks that differ by less than this agree. Most machines are right to the second, and some are never corrected. */
const MAX_CLOCK_SKEW_MS = 60_000

export class PeerClocks {
  /** For each peer: its wall clock minus this node's monotonic clock. */
  readonly #peerOffsets = new Map<NodeId, Millis>()
  /** The same for the clock that most nodes agree on. Undefined if there is none. */
  #agreedOffset: Millis | undefined
  /** The same for this node's own wall clock, when it was last read. */
  #ownOffset = Number.POSITIVE_INFINITY

  /** The peer's wall clock showed `peerWall` when this node's monotonic clock showed `now`. */
  heard(peer: NodeId, peerWall: Millis, now: Millis): void {
    this.#peerOffsets.set(peer, peerWall - now)
    this.#agree()
  }

  lost(peer: NodeId): void {
    if (this.#peerOffsets.delete(peer)) this.#agree()
  }

  /**
   * By how much the clock that most nodes agree on is ahead of this node's. 0 if that is less than a minute, or not known. This also
   * notices when the wall clock has jumped forwards, and then discards all samples.
   */
  aheadBy(now: Millis, wall: Millis): Millis {
    const own = wall - now
    if (own > this.#ownOffset + MAX_CLOCK_SKEW_MS) {
      this.#peerOffsets.clear()
      this.#agreedOffset = undefined
    }
    this.#ownOffset = own
    if (this.#agreedOffset === undefined) return 0
    const ahead = Math.round(this.#agreedOffset - own)
    return Math.abs(ahead) < MAX_CLOCK_SKEW_MS ? 0 : ahead
  }

  /** Takes the median of the largest group of peers whose clocks agree, if these are a majority of all nodes. */
  #agree(): void {
    const sorted = [...this.#peerOffsets.values()].sort((a, b) => a - b)
    // A sliding window over the sorted offsets, which spans at most the allowed skew.
    let start = 0
    let largest = { start: 0, size: 0 }
    for (const [last, offset] of sorted.entries()) {
      while (offset - (sorted[start] as Millis) > MAX_CLOCK_SKEW_MS) start++
      const size = last - start + 1
      if (size > largest.size) largest = { start, size }
    }
    const allNodes = sorted.length + 1
    const median = sorted[largest.start + Math.floor(largest.size / 2)]
    this.#agreedOffset = largest.size > allNodes / 2 ? median : undefined
  }
}
