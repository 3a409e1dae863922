// The failure detector: which peers are up, as far as this node can tell (Dynamo, section 4.8.3).
// Each node judges for itself, from its own traffic. A peer that does not answer in time, or whose
// connection breaks, counts as down. Any message from it makes it count as up again at once.
//
//   up ──► silent, or disconnected ──► down ──► probed after 0.25 s ──► heard ──► up
//                                       │         ▲ again after 0.5 s, 1 s … 30 s,
//                                       │         │ if it was missed meanwhile
//                                       ▼         │
//                                    dormant ─────┘ as soon as it is missed
//
// A peer is "missed" when an operation needed it and had to skip it: as a replica, as a
// coordinator, or as the target of a hinted handoff. A peer that is not missed is dormant, and is
// not probed. Of all the nodes that were ever peers, most are permanently gone, and their cost must
// not grow with their number.
//
// A wrong suspicion costs little: another node takes the peer's copy, and hands it over a moment
// later. A late one costs every request its timeout.
import { type Cancel, Counts, type Deadline, Deadlines, type Millis } from '@halley/basics'
import type { NodeId } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import { LIVENESS_COUNTS } from '../counts.ts'

export interface LivenessOptions {
  /**
   * Milliseconds until a peer that seems to be down is first probed. The time doubles with each
   * unanswered probe.
   */
  readonly probeAfterMs: number
  /**
   * The longest time between two probes of an unreachable peer that is still needed, in
   * milliseconds.
   */
  readonly probeAtMostMs: number
  /**
   * Milliseconds after which a silent peer is forgotten. The next operation that needs it finds out
   * again whether it is up.
   */
  readonly forgetAfterMs: number
  /** Peers remembered as down. If there are more, the one that was suspected first is forgotten. */
  readonly downAtMost: number
}

export type LivenessEffect =
  | { readonly type: 'down'; readonly peer: NodeId }
  | { readonly type: 'up'; readonly peer: NodeId }
  | { readonly type: 'probe'; readonly peer: NodeId }

/** A peer that counts as down. */
interface Down {
  readonly since: Millis
  /** The probes since the suspicion. Each one doubles the wait for the next. */
  probes: number
  /**
   * The peer was missed since the last probe. A suspicion counts, because it comes from an
   * operation that needed the peer.
   */
  missed: boolean
  /** No probe is planned. */
  dormant: boolean
  cancel: Cancel
}

export class Liveness {
  readonly counts = new Counts(LIVENESS_COUNTS)
  readonly #options: LivenessOptions
  readonly #emit: (effect: LivenessEffect) => void
  readonly #down = new Map<NodeId, Down>()
  readonly #deadlines = new Deadlines<NodeId>()

  constructor(options: LivenessOptions, emit: (effect: LivenessEffect) => void) {
    this.#options = options
    this.#emit = emit
  }

  /** A message from the peer arrived. */
  heard(peer: NodeId): void {
    if (this.#end(peer)) this.counts.add('recoveries')
  }

  /** The peer did not answer in time, could not be reached, or closed its connection. */
  suspect(peer: NodeId, now: Millis): void {
    if (this.#down.has(peer)) return
    const [first] = this.#down.keys()
    if (first !== undefined && this.#down.size >= this.#options.downAtMost) this.#forget(first)
    this.counts.add('suspicions')
    const cancel = this.#probeAt(peer, now + this.#options.probeAfterMs)
    this.#down.set(peer, { since: now, probes: 0, missed: true, dormant: false, cancel })
    this.#emit({ type: 'down', peer })
  }

  /** An operation had to do without the peer, because it is down. */
  missed(peer: NodeId, now: Millis): void {
    const down = this.#down.get(peer)
    if (down === undefined) return
    down.missed = true
    if (!down.dormant) return
    down.cancel()
    this.#probe(peer, down, now)
  }

  isDown(peer: NodeId): boolean {
    return this.#down.has(peer)
  }

  deadline(): Deadline | undefined {
    return this.#deadlines.next()
  }

  tick(now: Millis): void {
    const { forgetAfterMs } = this.#options
    for (const peer of this.#deadlines.due(now)) {
      const down = this.#down.get(peer)
      if (down === undefined) continue
      if (now - down.since > forgetAfterMs) this.#forget(peer)
      else if (down.missed) this.#probe(peer, down, now)
      else {
        down.dormant = true
        down.cancel = this.#deadlines.set(
          down.since + forgetAfterMs + 1,
          'forget a silent peer',
          peer
        )
      }
    }
  }

  #forget(peer: NodeId): void {
    if (this.#end(peer)) this.counts.add('peersForgotten')
  }

  /** The peer counts as up from now on. Returns whether it was down. */
  #end(peer: NodeId): boolean {
    const down = this.#down.get(peer)
    if (down === undefined) return false
    down.cancel()
    this.#down.delete(peer)
    this.#emit({ type: 'up', peer })
    return true
  }

  #probe(peer: NodeId, down: Down, now: Millis): void {
    down.missed = false
    down.dormant = false
    down.probes++
    const { probeAfterMs, probeAtMostMs } = this.#options
    down.cancel = this.#probeAt(peer, now + backoffMs(down.probes, probeAfterMs, probeAtMostMs))
    this.counts.add('probes')
    this.#emit({ type: 'probe', peer })
  }

  #probeAt(peer: NodeId, at: Millis): Cancel {
    return this.#deadlines.set(at, 'probe a silent peer', peer)
  }
}
