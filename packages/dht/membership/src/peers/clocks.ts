// Detects clock skew: whether this node's wall clock is right, judged by the clocks of its peers.
//
// Each reply to a ping (a pong) carries its sender's wall clock. A time counts as right if the
// peers that agree on it are more than half of all nodes. This node counts towards the total, but
// has no vote. So two nodes alone cannot tell which of them is wrong, and no single peer can
// convince a node that its clock is wrong.
//
// Peers' clocks are remembered relative to this node's monotonic clock, so a wall clock that is set
// back is noticed at once. If it jumps forwards, it was set, or the machine has slept while the
// monotonic clock was paused. Only the peers can tell which, so all earlier samples are discarded
// and the peers are asked again.
//
// Without a majority, the node falls back on the last time that it had reason to trust, as NTP does
// in holdover. While its own clock differs from that, it is in doubt, and does nothing that cannot
// be undone. The doubt ends when peers confirm the new time, or times out.
//
// An "offset" is a wall clock minus this node's monotonic clock. It stays constant until that wall
// clock is set, so offsets from different moments can be compared.

import { type ClockSample, LruMap, type Millis } from '@halley/basics'
import { CLOCK_SKEW_MS, type NodeId, TIMED_PING } from '@halley/model'

/**
 * A doubt ends after this time, so that a machine which has slept and finds no peers works again.
 */
const DOUBT_MS = 600_000

/**
 * A doubt ends after this time if its only reason is the first peer that answered, which may be the
 * one that is wrong.
 */
const FIRST_DOUBT_MS = 60_000

/** For how long a node that has just started waits for the first clock reading from a peer. */
const UNCHECKED_MS = 5_000

/**
 * A ping that measures only the clock has this id plus the time at which it was sent. So any number
 * of them can be in flight.
 */
const CLOCK_PING = 2 * TIMED_PING

/**
 * `majorityTime` returns this node's own wall clock if that is within this of the majority's time,
 * because it is more precise than any sample.
 */
const CLOSE_MS = 250

/** Peers whose samples are kept. */
const PEERS = 512

export class PeerClocks {
  /** The latest sample of each peer, the oldest first. It outlasts the connection. */
  readonly samples = new Map<NodeId, ClockSample>()
  readonly #ping: (peer: NodeId, id: number) => void
  readonly #askedAt = new LruMap<NodeId, Millis>(PEERS)
  /**
   * The peers whose samples were discarded when the wall clock jumped, and that have not been asked
   * again yet.
   */
  #unasked: NodeId[] = []
  /**
   * The last offset that there was reason to trust, and for how long it overrules the wall clock.
   */
  #holdover: { readonly offset: Millis; readonly forMs: Millis } | undefined
  /** Since when the wall clock differs from `#holdover`. Undefined while there is no doubt. */
  #doubtedSince: Millis | undefined
  #startedAt: Millis | undefined
  /** For each peer: its wall clock minus this node's monotonic clock. */
  readonly #peerOffsets = new Map<NodeId, Millis>()
  /**
   * The clock that most nodes agree on, minus this node's monotonic clock. Undefined if there is
   * none.
   */
  #agreedOffset: Millis | undefined
  /** Cache of `#majorityBounds`. */
  #bounds: { readonly least: Millis; readonly most: Millis } | undefined
  /** This node's wall clock minus its monotonic clock, when they were last read. */
  #ownOffset = Number.POSITIVE_INFINITY
  #leaptMs = 0

  constructor(ping: (peer: NodeId, id: number) => void) {
    this.#ping = ping
  }

  /** Asks a peer for its clock, unless it was asked within `maxAgeMs`. */
  measure(peer: NodeId, maxAgeMs: Millis, now: Millis): void {
    if (now - (this.#askedAt.get(peer) ?? Number.NEGATIVE_INFINITY) < Math.max(1, maxAgeMs)) return
    this.#askedAt.set(peer, now)
    this.#ping(peer, CLOCK_PING + Math.floor(now))
  }

  /**
   * Asks a new peer for its clock, unless the other peers already confirm this node's. This node
   * may have started with a wrong clock, or its first few peers may be wrong.
   */
  connected(peer: NodeId, now: Millis): void {
    const isConfirmed =
      this.#agreedOffset !== undefined && skew(this.#agreedOffset, this.#ownOffset) === 0
    if (!isConfirmed) this.measure(peer, 0, now)
  }

  /** Whether the node has just started, and no peer has told its time yet. */
  isUnchecked(now: Millis): boolean {
    return this.#holdover === undefined && now < (this.#startedAt ?? now) + UNCHECKED_MS
  }

  /**
   * Whether the node is unchecked, but has asked a peer already. The answer is then at most one
   * round trip away.
   */
  isBeingChecked(now: Millis): boolean {
    return this.isUnchecked(now) && this.#askedAt.size > 0
  }

  /**
   * When `measure` sent the ping that a pong answers. Undefined if it answers another ping, or is
   * too late to tell much.
   */
  askedAt(peer: NodeId, id: number, now: Millis): Millis | undefined {
    const at = id - CLOCK_PING
    const isAsked = at <= (this.#askedAt.get(peer) ?? Number.NEGATIVE_INFINITY)
    return isAsked && at >= 0 && now - at < CLOCK_SKEW_MS ? at : undefined
  }

  /**
   * To be called before each step of the node, so that the peers are asked as soon as the wall
   * clock has jumped.
   */
  check(now: Millis, wall: Millis): void {
    this.#startedAt ??= now
    this.aheadBy(now, wall)
    while (this.#unasked.length > 0) this.measure(this.#unasked.pop() as NodeId, 0, now)
  }

  /** Records a reading of a peer's clock, and counts the majority again. */
  heard(peer: NodeId, sample: ClockSample): void {
    this.samples.delete(peer)
    this.samples.set(peer, sample)
    if (this.samples.size > PEERS) this.samples.delete(this.samples.keys().next().value as NodeId)
    const offset = offsetOf(sample)
    this.#peerOffsets.set(peer, offset)
    this.#holdover ??= { offset, forMs: FIRST_DOUBT_MS }
    this.#agree()
    if (this.#agreedOffset !== undefined) this.#trust(this.#agreedOffset)
    else if (this.#isOwnConfirmed()) this.#trust(this.#ownOffset)
  }

  lost(peer: NodeId): void {
    if (this.#peerOffsets.delete(peer)) this.#agree()
  }

  /**
   * By how much the clock that most nodes agree on is ahead of this node's. 0 if that is less than
   * a minute, or not known. This also notices when the wall clock has jumped forwards, and then
   * discards all samples.
   */
  aheadBy(now: Millis, wall: Millis): Millis {
    const own = wall - now
    if (own > this.#ownOffset + CLOCK_SKEW_MS) {
      this.#unasked.push(...this.#peerOffsets.keys())
      this.#peerOffsets.clear()
      this.samples.clear()
      this.#agreedOffset = undefined
    }
    this.#ownOffset = own
    return skew(this.#agreedOffset, own)
  }

  /**
   * The peers whose clocks differ from that of most nodes, and by how much each is ahead. Empty
   * without a majority.
   */
  wrongPeers(now: Millis, wall: Millis): Map<NodeId, Millis> {
    this.aheadBy(now, wall)
    const right = this.#agreedOffset ?? (this.#isOwnConfirmed() ? this.#ownOffset : undefined)
    if (right === undefined) return new Map()
    const skews = this.#peerOffsets
      .entries()
      .map(([peer, offset]) => [peer, skew(offset, right)] as const)
    return new Map(skews.filter(([, aheadMs]) => aheadMs !== 0))
  }

  /**
   * Like `aheadBy`, for a visiting node, which may never have enough peers for a majority. The
   * median of all samples then decides, and this node's clock only breaks a tie. A single peer is
   * believed, so this serves only for soft state.
   */
  aheadOfVisitorBy(now: Millis, wall: Millis): Millis {
    const ahead = this.aheadBy(now, wall)
    if (this.#agreedOffset !== undefined) return ahead
    const offsets = [...this.samples.values()].map(offsetOf).sort((a, b) => a - b)
    const own = this.#ownOffset
    // The two middle offsets, which are the same one if their number is odd.
    const [lower = own, upper = own] = [
      offsets[(offsets.length - 1) >> 1],
      offsets[offsets.length >> 1]
    ]
    return skew(Math.min(Math.max(own, lower), upper), own)
  }

  /**
   * Like `aheadBy`, but during a doubt the wall clock counts as wrong. This is for what cannot be
   * undone, such as the end of a lifetime.
   */
  suspectedAheadBy(now: Millis, wall: Millis): Millis {
    const ahead = this.aheadBy(now, wall)
    if (this.#agreedOffset !== undefined || this.#holdover === undefined) return ahead
    const suspected = skew(this.#holdover.offset, wall - now)
    this.#doubtedSince = suspected === 0 ? undefined : (this.#doubtedSince ?? now)
    return now < (this.#doubtedSince ?? now) + this.#holdover.forMs ? suspected : 0
  }

  /**
   * The time for code that runs outside a Raft group, but has to agree with the groups' clocks.
   * Like those clocks, and unlike `aheadBy`, it also corrects differences of less than a minute.
   * During a doubt it is the earlier of the two times, so that nothing is revealed too soon.
   */
  majorityTime(now: Millis, wall: Millis): Millis {
    const suspected = this.suspectedAheadBy(now, wall)
    if (this.#agreedOffset === undefined) return wall + Math.min(0, suspected)
    this.#bounds ??= this.#majorityBounds()
    const { least, most } = this.#bounds
    const time = Math.min(Math.max(wall, now + least), now + most)
    return Math.abs(time - wall) <= CLOSE_MS ? wall : Math.floor(time)
  }

  /**
   * A time that has passed by this node's clock and by its peers' clocks, for destroying expired
   * data. Without a majority, the slowest clock counts. Undefined if no peer has told its time.
   */
  confirmedTime(now: Millis, wall: Millis): Millis | undefined {
    this.aheadBy(now, wall)
    if (this.#peerOffsets.size === 0) return undefined
    if (this.#agreedOffset === undefined && this.#isOwnConfirmed()) return wall
    return (
      wall +
      Math.min(0, skew(this.#agreedOffset ?? Math.min(...this.#peerOffsets.values()), wall - now))
    )
  }

  /**
   * By how much the time of most nodes has jumped forwards since the start. Such a jump happens if
   * those nodes share a wrong time source, or if this machine has slept. It counts only once this
   * node's own clock has jumped too. Until then `confirmedTime` does not include it, because that
   * is never ahead of this node's clock.
   */
  get leaptMs(): Millis {
    return Math.max(0, this.#leaptMs - Math.max(0, skew(this.#agreedOffset, this.#ownOffset)))
  }

  /** Makes this offset the one to fall back on without a majority, and ends any doubt. */
  #trust(offset: Millis): void {
    // A step from one trusted offset to the next is a leap. The first peer's offset, which has
    // FIRST_DOUBT_MS, was never confirmed, so a step from that is none.
    if (this.#holdover?.forMs === DOUBT_MS)
      this.#leaptMs += Math.max(0, skew(offset, this.#holdover.offset))
    this.#holdover = { offset, forMs: DOUBT_MS }
    this.#doubtedSince = undefined
  }

  /** Whether this node and the peers that agree with it are a majority. */
  #isOwnConfirmed(): boolean {
    const agreeing = [...this.#peerOffsets.values()].filter(
      (offset) => skew(offset, this.#ownOffset) === 0
    )
    return 2 * (agreeing.length + 1) > this.#peerOffsets.size + 1
  }

  /**
   * Takes the median of the largest group of peers whose clocks agree, if these are a majority of
   * all nodes.
   */
  #agree(): void {
    const sorted = [...this.#peerOffsets.values()].sort((a, b) => a - b)
    // A sliding window over the sorted offsets, which spans at most the allowed skew.
    let start = 0
    let largest = { start: 0, size: 0 }
    for (const [last, offset] of sorted.entries()) {
      while (offset - (sorted[start] as Millis) > CLOCK_SKEW_MS) start++
      const size = last - start + 1
      if (size > largest.size) largest = { start, size }
    }
    const allNodes = sorted.length + 1
    // A group of even size has two middle values. The median is then the point between them that is
    // nearest to this node's clock. Otherwise half of the peers could overrule this node.
    const [lower = 0, upper = 0] = [largest.size - 1, largest.size].map(
      (at) => sorted[largest.start + (at >> 1)]
    )
    const median = Math.min(Math.max(this.#ownOffset, lower), upper)
    this.#agreedOffset = largest.size > allNodes / 2 ? median : undefined
    this.#bounds = undefined
  }

  /**
   * The latest offset that most nodes have certainly reached, and the earliest that most have not
   * passed. Only peers vote. A peer read its clock between `askedAt` and `heardAt`, so its offset
   * is at least `wall - heardAt`, and at most `wall - askedAt`. The upper bounds are negated, so
   * that one function finds both results.
   */
  #majorityBounds() {
    const samples = [...this.#peerOffsets.keys()].flatMap((peer) => this.samples.get(peer) ?? [])
    const reachedByMost = (offsets: Millis[]) =>
      offsets.sort((a, b) => b - a)[(samples.length + 1) >> 1] ?? Number.NEGATIVE_INFINITY
    return {
      least: reachedByMost(samples.map(({ wall, heardAt }) => wall - heardAt)),
      most: -reachedByMost(samples.map(({ wall, askedAt }) => askedAt - wall))
    }
  }
}

/** The peer read its clock about halfway through the round trip. */
function offsetOf({ wall, askedAt, heardAt }: ClockSample): Millis {
  return wall - (askedAt + heardAt) / 2
}

/**
 * By how much the first offset is ahead of the second. 0 if they differ by less than CLOCK_SKEW_MS,
 * or if the first is unknown.
 */
function skew(agreedOffset: Millis | undefined, ownOffset: Millis): Millis {
  const ahead = Math.round((agreedOffset ?? ownOffset) - ownOffset)
  return Math.abs(ahead) < CLOCK_SKEW_MS ? 0 : ahead
}
