// Two kinds of routing tables for the overlay simulation (simulation.ts): Chord's fingers and successors, and a ring whose nodes all know
// each other. Nodes are identified by their number, and contacts by their position in the key space (space.ts).
//
// A Chord node knows its predecessor, the nodes after it (successors), and the first node after the start of each finger interval. A lookup
// goes to the last known node before the key, and ends at a node whose successor owns the key. Hops are counted to this node, as in Chord's
// paper.
import type { Settings } from '../experiment/settings.ts'
import { BITS, before, firstFrom, lastBefore, nearestByXor, type Positions, SPACE } from './space.ts'
import type { RoundTripTo, Tables } from './tables.ts'

const NONE: readonly number[] = []
/** With proximity routing, a finger is the lowest-latency node among this many after its start. */
const PROXIMITY_CANDIDATES = 16

export class ChordTables implements Tables {
  readonly #own: number[] = []
  readonly #predecessors: number[] = []
  /** The nodes after each node, the next one first. */
  readonly #successors: (readonly number[])[] = []
  /** By finger index; -1 if unknown. */
  readonly #fingers: number[][] = []
  /** Each node's contacts, sorted by position. */
  readonly #lists: Int32Array[] = []
  readonly #many: number
  /** The offset of each finger's start from the node. */
  readonly #spans: readonly number[]

  /** Set if fingers prefer low-latency nodes. */
  readonly #roundTrip: RoundTripTo | undefined

  constructor({ successors, base, proximity }: Settings['overlay'], roundTrip: RoundTripTo) {
    this.#many = successors
    this.#roundTrip = proximity === 'neighbours' || proximity === 'both' ? roundTrip : undefined
    const spans: number[] = []
    for (let span = 1; span < SPACE; span *= base)
      for (let times = 1; times < base && times * span < SPACE; times++) spans.push(times * span)
    this.#spans = spans
  }

  add(node: number, position: number): void {
    this.#own[node] = position
    this.drop(node)
  }

  drop(node: number): void {
    this.#predecessors[node] = -1
    this.#successors[node] = NONE
    this.#fingers[node] = []
    this.#lists[node] = new Int32Array(0)
  }

  nearest(node: number, key: number, count: number, found: Int32Array): number {
    const list = this.#lists[node] as Int32Array
    const size = lastBefore(list, list.length, key, count, found)
    // Contacts that precede the node itself lead away from the key.
    const own = before(key, this.#own[node] as number)
    let useful = 0
    while (useful < size && before(key, found[useful] as number) < own) useful++
    return useful
  }

  has(node: number, position: number): boolean {
    return (this.#lists[node] as Int32Array).includes(position)
  }

  contacts(node: number): Int32Array {
    return this.#lists[node] as Int32Array
  }

  bucketOf(node: number, position: number): number {
    return BITS - 1 - Math.floor(Math.log2(Math.max(1, before(position, this.#own[node] as number))))
  }

  noteContact(): number {
    return -1
  }

  failed(node: number, position: number): boolean {
    this.#successors[node] = (this.#successors[node] as number[]).filter((one) => one !== position)
    this.#fingers[node] = (this.#fingers[node] as number[]).map((one) => (one === position ? -1 : one))
    if (this.#predecessors[node] === position) this.#predecessors[node] = -1
    this.#list(node)
    return true
  }

  fill(node: number, all: Positions): void {
    const own = this.#own[node] as number
    const at = firstFrom(all.list, all.size, own)
    const after = (steps: number): number => all.list[(at + steps + all.size) % all.size] as number
    this.#predecessors[node] = after(-1)
    this.#successors[node] = Array.from({ length: Math.min(this.#many, all.size - 1) }, (_, step) =>
      after(step + 1)
    )
    this.#fingers[node] = this.#spans.map((span, finger) => {
      const first = firstFrom(all.list, all.size, (own + span) % SPACE)
      const some = Array.from(
        { length: Math.min(PROXIMITY_CANDIDATES, all.size) },
        (_, at) => all.list[(first + at) % all.size] as number
      )
      return this.#choose(node, finger, some)
    })
    this.#list(node)
  }

  /** A node's successor list, nearest first. */
  successors(node: number): readonly number[] {
    return this.#successors[node] as readonly number[]
  }

  /** The successor with which a node stabilises, or -1 if it has none. */
  successor(node: number): number {
    return (this.#successors[node] as number[])[0] ?? -1
  }

  /** Chord's check_predecessor: forgets a predecessor that has left. */
  checkPredecessor(node: number, isThere: (position: number) => boolean): void {
    const predecessor = this.#predecessors[node] as number
    if (predecessor >= 0 && !isThere(predecessor)) this.#predecessors[node] = -1
  }

  /**
   * Chord's stabilize: the node adopts its successor's list. @param isNotified whether the successor may adopt the node as its predecessor
   */
  stabilize(node: number, successor: number, isNotified: boolean): void {
    const own = this.#own[node] as number
    const position = this.#own[successor] as number
    const between = this.#predecessors[successor] as number
    const isNew = between >= 0 && before(between, own) > 0 && before(between, own) < before(position, own)
    const candidates = [...(isNew ? [between] : NONE), position, ...(this.#successors[successor] as number[])]
    this.#successors[node] = [...new Set(candidates)].filter((one) => one !== own).slice(0, this.#many)
    if (isNotified && (between < 0 || before(position, own) < before(position, between)))
      this.#predecessors[successor] = own
    this.#list(node)
  }

  /** A joining node has found its predecessor, and adopts that node's successors. */
  join(node: number, predecessor: number): void {
    const own = this.#own[node] as number
    this.#predecessors[node] = this.#own[predecessor] as number
    const after = [...(this.#successors[predecessor] as number[]), this.#own[predecessor] as number]
    this.#successors[node] = [...new Set(after)].filter((one) => one !== own).slice(0, this.#many)
    this.#list(node)
  }

  /** The starts of the fingers beyond the successor list. The successor list covers the other fingers. */
  fingersToFix(node: number): { readonly finger: number; readonly key: number }[] {
    const own = this.#own[node] as number
    const reach = before((this.#successors[node] as number[]).at(-1) ?? own, own)
    return this.#spans.flatMap((span, finger) =>
      span > reach ? [{ finger, key: (own + span - 1) % SPACE }] : []
    )
  }

  /** Sets a finger, given the predecessor of the finger's start. */
  setFinger(node: number, finger: number, predecessor: number): void {
    const fingers = this.#fingers[node] as number[]
    while (fingers.length <= finger) fingers.push(-1)
    fingers[finger] = this.#choose(
      node,
      finger,
      (this.#successors[predecessor] as number[]).slice(0, PROXIMITY_CANDIDATES)
    )
    this.#list(node)
  }

  /**
   * Chooses a finger from the candidates after its start, nearest first, excluding any beyond the next finger. Returns -1 if there are
   * none.
   */
  #choose(node: number, finger: number, some: readonly number[]): number {
    const [first = -1] = some
    if (this.#roundTrip === undefined || first < 0) return first
    const own = this.#own[node] as number
    const end = this.#spans[finger + 1] ?? SPACE
    let [best, min] = [first, this.#roundTrip(node, first)]
    for (const position of some) {
      if (before(position, own) >= end) break
      const ms = this.#roundTrip(node, position)
      if (ms < min) [best, min] = [position, ms]
    }
    return best
  }

  #list(node: number): void {
    const own = this.#own[node] as number
    const all = new Set([...(this.#successors[node] as number[]), ...(this.#fingers[node] as number[])])
    all.delete(-1)
    all.delete(own)
    this.#lists[node] = Int32Array.from(all).sort()
  }
}

/** Full membership: every node knows all others, with a delay. A key belongs to the nodes nearest to it by XOR. */
export class RingTables implements Tables {
  readonly #known: Positions

  /** @param known the membership list, which is updated once a join or leave has reached all nodes */
  constructor(known: Positions) {
    this.#known = known
  }

  add(): void {}
  drop(): void {}
  failed(): boolean {
    return false
  }

  nearest(_node: number, key: number, count: number, found: Int32Array): number {
    return nearestByXor(this.#known.list, this.#known.size, key, count, found)
  }

  has(_node: number, position: number): boolean {
    return this.#known.has(position)
  }

  contacts(): Int32Array {
    return this.#known.list.subarray(0, this.#known.size)
  }

  bucketOf(): number {
    return 0
  }

  noteContact(): number {
    return -1
  }
}
