// Chord. A node knows its predecessor, the nodes after it (successors), and the first node after
// the start of each finger interval. A lookup goes to the last known node before the key, and ends
// at a node whose successor owns the key. Hops are counted to this node, as in Chord's paper.
//
// `Peer` (peer.ts) describes the methods that are overridden here. In a finished lookup, `hops` is
// -1 if it has reached no responsible node, and `nearest` is the node that truly preceded the key
// when the lookup began. A node `isListed` unless NAT keeps it out of the tables of others.
import { memoize } from '@halley/basics'
import type { Ids } from '../overlay/ids.ts'
import { BITS, clockwise, SPACE, type Space } from '../overlay/space.ts'
import { ALTERNATIVES, JOIN_AGAIN_MS, type Lookup, Peer } from './peer.ts'

/** A finger is chosen from this many nodes after its start. */
const FINGER_CANDIDATES = 16
/** The contacts with which an iterative lookup begins. */
const FIRST_CANDIDATES = 64

/**
 * The distances at which the fingers start. With the base 4, they are 1, 2, 3, 4, 8, 12, 16, 32…
 */
const spansOf = memoize(256, (base: number): readonly number[] => {
  const spans: number[] = []
  for (let span = 1; span < SPACE; span *= base)
    for (let times = 1; times < base && times * span < SPACE; times++) spans.push(times * span)
  return spans
})

export class Chord extends Peer {
  static override readonly family: string = 'chord'
  /** Chord's space: a lookup ends at the node whose successor is responsible for the key. */
  static override space: Space = 'predecessor'

  /** The node before this one on the circle, if it is known. */
  predecessor: number | undefined
  /** In the order of `spans`. */
  fingers: (number | undefined)[] = []

  /** The start of each finger interval, as a distance from the node, in rising order. */
  spans(): readonly number[] {
    return spansOf(this.settings.overlay.base)
  }

  /**
   * Chooses a finger.
   * @param candidates the nodes after its start, in order; some may lie beyond the next finger
   */
  pickFinger(finger: number, candidates: readonly number[]): number | undefined {
    const { proximity } = this.settings.overlay
    let [best] = candidates
    if (best === undefined || (proximity !== 'neighbours' && proximity !== 'both')) return best
    const end = this.spans()[finger + 1] ?? SPACE
    let min = this.roundTrip(best)
    for (const id of candidates) {
      if (clockwise(this.id, id) >= end) break
      const ms = this.roundTrip(id)
      if (ms < min) [best, min] = [id, ms]
    }
    return best
  }

  /** All nodes through which it routes. */
  links(): readonly (number | undefined)[] {
    return [...this.successors, ...this.fingers]
  }

  /** Makes `contacts` what `links` returns. */
  relink(): void {
    this.contacts.replace(
      this.links().filter((id) => id !== undefined && id !== this.id) as number[]
    )
  }

  override fill(all: Ids): void {
    const from = (rank: number, count: number) =>
      Array.from({ length: count }, (_, step) => all.at(rank + step) as number)
    const rank = all.rankOf(this.id)
    this.predecessor = all.at(rank - 1)
    this.successors = from(rank + 1, Math.min(this.settings.overlay.successors, all.size - 1))
    this.fingers = this.spans().map((span, finger) =>
      this.pickFinger(
        finger,
        from(all.rankOf((this.id + span) % SPACE), Math.min(FINGER_CANDIDATES, all.size))
      )
    )
    this.relink()
  }

  /** Only contacts between the node and the key count. The others would lead away from the key. */
  override closest(key: number, count: number): number[] {
    const own = clockwise(this.id, key)
    return super.closest(key, count).filter((id) => clockwise(id, key) < own)
  }

  override bucketOf(id: number): number {
    return BITS - 1 - Math.floor(Math.log2(Math.max(1, clockwise(this.id, id))))
  }

  override onTimeout(id: number): void {
    this.#forget(id)
  }

  override onGoodbye(id: number): void {
    this.#forget(id)
  }

  #forget(id: number): void {
    this.successors = this.successors.filter((one) => one !== id)
    this.fingers = this.fingers.map((one) => (one === id ? undefined : one))
    if (this.predecessor === id) this.predecessor = undefined
    this.relink()
  }

  /**
   * One node has to answer, and is asked for more contacts if those that it has named are silent.
   * Lookups for joins and fingers are always iterative.
   */
  override onLookupStart(lookup: Lookup): void {
    lookup.width = 1
    lookup.returned = ALTERNATIVES
    lookup.asksAgain = true
    if (lookup.isRequest) return
    lookup.isRecursive = false
    lookup.endsWhenReached = true
  }

  override route(lookup: Lookup): void {
    if (lookup.isRecursive) lookup.forward()
    else lookup.iterate(this.closest(lookup.key, FIRST_CANDIDATES))
  }

  /** Finds its predecessor, and adopts that node's successors. */
  override join(via: number | undefined): void {
    if (via === undefined) return this.joined()
    const done = ({ hops, nearest }: Lookup): void => {
      if (hops < 0 || nearest === undefined) return this.rejoin(JOIN_AGAIN_MS)
      this.predecessor = nearest
      this.#adopt([...this.#successorsOf(nearest), nearest])
      this.joined()
    }
    const keyJustBefore = clockwise(1, this.id)
    this.lookUp(keyJustBefore, { purpose: 'join', via, done })
  }

  override start(isFirst: boolean): void {
    const { stabilize, fixFingers } = this.settings.overlay
    const repeat = (ms: number, run: () => void): void => {
      // The timers of the first nodes are spread out from time 0, as if the network had been
      // running for long.
      const firstAt = isFirst ? this.random.next() * ms : this.now
      if (ms > 0) this.every(ms, run, firstAt)
    }
    repeat(stabilize, () => this.stabilize())
    repeat(fixFingers, () => this.fixFingers())
  }

  /** Notifies its successor, and adopts that node's list. */
  stabilize(): void {
    const [successor] = this.successors
    // If all its successors have left, it joins again.
    if (successor === undefined) return this.rejoin()
    // `between` is the successor's predecessor. If it lies between the two nodes, it becomes the
    // new successor.
    this.ask(successor, {
      run: (other) => ({ between: other.#notify(this), after: other.successors }),
      reply: ({ between, after }) => {
        const gap = between === undefined ? 0 : clockwise(this.id, between)
        const isNew = gap > 0 && gap < clockwise(this.id, successor)
        this.#adopt([...(isNew ? [between as number] : []), successor, ...after])
      },
      timeout: () => this.stabilize()
    })
  }

  /** Chord's check_predecessor and notify. Returns the predecessor that it had. */
  #notify({ id, isListed }: Chord): number | undefined {
    if (this.predecessor !== undefined && !this.network.isOnline(this.predecessor))
      this.predecessor = undefined
    const before = this.predecessor
    if (isListed && (before === undefined || clockwise(id, this.id) < clockwise(before, this.id)))
      this.predecessor = id
    return before
  }

  /** Looks up the fingers that the successor list does not cover. */
  fixFingers(): void {
    const reach = clockwise(this.id, this.successors.at(-1) ?? this.id)
    for (const [finger, span] of this.spans().entries()) {
      if (span <= reach) continue
      const done = ({ hops, nearest }: Lookup): void => {
        if (hops < 0 || nearest === undefined) return
        const candidates = this.#successorsOf(nearest).slice(0, FINGER_CANDIDATES)
        this.fingers[finger] = this.pickFinger(finger, candidates)
        this.relink()
      }
      // The lookup ends at the last node before the finger's start, whose successors are the
      // candidates.
      this.lookUp((this.id + span - 1) % SPACE, { purpose: 'finger', done })
    }
  }

  /**
   * Introduces its neighbours to each other, and hands its objects to its successors (Chord, 2003,
   * section IV.F).
   */
  override leave(): void {
    const { id, predecessor, successors } = this
    const [successor] = successors
    if (successor !== undefined) {
      const run = (other: Chord): void => {
        other.onGoodbye(id)
        other.predecessor ??= predecessor
      }
      this.send(successor, { run })
    }
    if (predecessor !== undefined) {
      const run = (other: Chord): void => {
        other.onGoodbye(id)
        const all = [...other.successors, ...successors]
        other.#adopt(all.sort((a, b) => clockwise(other.id, a) - clockwise(other.id, b)))
      }
      this.send(predecessor, { run, bytes: successors.length * this.settings.messages.contact })
    }
    this.handOver(() => successors.slice(0, this.settings.overlay.replicas))
  }

  /**
   * The successors of a node. They are read directly, in place of the list that the node would have
   * sent in its answer.
   */
  #successorsOf(id: number): readonly number[] {
    return this.network.peer(id)?.successors ?? []
  }

  #adopt(successors: readonly number[]): void {
    this.successors = [...new Set(successors)]
      .filter((id) => id !== this.id)
      .slice(0, this.settings.overlay.successors)
    this.relink()
  }
}
