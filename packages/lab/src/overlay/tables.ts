// The routing tables of Kademlia, kad-dht and Pastry for the overlay simulation (simulation.ts). All three group a node's contacts into
// buckets by the prefix of their position in the key space (space.ts).
//
// A table is one sorted list of positions. Every kind of bucket is a range of positions, so no other structure is needed:
// - Kademlia with b bits, and Pastry: contacts that share a prefix of digits with the node, followed by the same differing digit.
// - kad-dht: contacts with the same prefix, of 6 bits by default, regardless of the node's own position.
//
// A node also knows its siblings. In Kademlia these are the nearest nodes by XOR. In Pastry they are the leaf set, half on each side.
import type { Prng } from '@halley/model'
import type { Settings } from '../experiment/settings.ts'
import { BITS, before, firstFrom, nearestBy, nearestByXor, type Positions, sharedBits } from './space.ts'

/** What a simulation needs of the routing tables of its nodes. Nodes have numbers from 0, and positions. */
export interface Tables {
  /** A new node, with an empty table. */
  add(node: number, position: number): void
  /** The contacts through which a node routes towards a key, unordered. */
  nearest(node: number, key: number, count: number, found: Int32Array): number
  /** Records a message from another node. Returns the position of a contact to ping, or -1. */
  noteContact(node: number, position: number, now: number): number
  /** Records a timeout. Returns whether the contact was evicted. */
  failed(node: number, position: number): boolean
  /** Whether a node is a contact of another one. */
  has(node: number, position: number): boolean
  /** The contacts of a node. Valid until the next change. */
  contacts(node: number): Int32Array
  /** The bucket of a contact, as results count them. */
  bucketOf(node: number, position: number): number
  drop(node: number): void
}

/** A contact that has been silent this long is pinged, and may then be replaced. This is kad-dht's threshold. */
const SILENT_MS = 600_000
/** With proximity selection, a bucket chooses from at least this many candidates. */
const PROXIMITY_CANDIDATES = 32
const NOBODY = new Int32Array(0)

export type RoundTripTo = (node: number, position: number) => number

export class XorTables implements Tables {
  readonly #own: number[] = []
  readonly #lists: Int32Array[] = []
  readonly #sizes: number[] = []
  /** When each contact was last heard from, in seconds. Kept only if full buckets replace contacts. */
  readonly #lastSeen: Int32Array[] | undefined
  /** Unanswered requests in a row, by node and contact. */
  readonly #failures = new Map<number, number>()
  readonly #k: number
  /** The capacities of the first buckets, where they differ from k. */
  readonly #firstCapacities: readonly number[]
  readonly #b: number
  /** For kad-dht: the bits that all nodes in a bucket share. */
  readonly #prefix: number | undefined
  readonly #isPastry: boolean
  readonly #nearest: typeof nearestByXor
  readonly #siblings: number
  readonly #perRange: number
  readonly #rangeOf: (position: number) => number
  readonly #attempts: number
  readonly #replacement: Settings['overlay']['replacement']
  /** Set if full buckets prefer low-latency nodes. */
  readonly #roundTrip: RoundTripTo | undefined

  /** @param rangeOf the address range of a node, or -1 if it has one to itself */
  constructor(overlay: Settings['overlay'], roundTrip: RoundTripTo, rangeOf = (_position: number) => -1) {
    this.#perRange = overlay.perRange
    this.#rangeOf = rangeOf
    this.#k = overlay.k
    this.#firstCapacities = overlay.firstBuckets
    this.#b = overlay.b
    this.#prefix = overlay.protocol === 'kad-dht' ? overlay.prefix : undefined
    this.#isPastry = overlay.protocol === 'pastry'
    this.#nearest = nearestBy(this.#isPastry ? 'number' : 'xor')
    this.#siblings = overlay.siblings
    this.#attempts = overlay.attempts
    this.#replacement = overlay.replacement
    this.#lastSeen = overlay.replacement === 'keep' ? undefined : []
    this.#roundTrip =
      overlay.proximity === 'neighbours' || overlay.proximity === 'both' ? roundTrip : undefined
  }

  add(node: number, position: number): void {
    this.#own[node] = position
    this.#lists[node] = NOBODY
    this.#sizes[node] = 0
    if (this.#lastSeen !== undefined) this.#lastSeen[node] = NOBODY
  }

  drop(node: number): void {
    this.#lists[node] = NOBODY
    this.#sizes[node] = 0
    if (this.#lastSeen !== undefined) this.#lastSeen[node] = NOBODY
  }

  nearest(node: number, key: number, count: number, found: Int32Array): number {
    return this.#nearest(this.#lists[node] as Int32Array, this.#sizes[node] as number, key, count, found)
  }

  has(node: number, position: number): boolean {
    const [list, size] = [this.#lists[node] as Int32Array, this.#sizes[node] as number]
    const at = firstFrom(list, size, position)
    return at < size && list[at] === position
  }

  contacts(node: number): Int32Array {
    return (this.#lists[node] as Int32Array).subarray(0, this.#sizes[node])
  }

  bucketOf(node: number, position: number): number {
    return Math.floor(sharedBits(this.#own[node] as number, position) / this.#b)
  }

  noteContact(node: number, position: number, now: number): number {
    const own = this.#own[node] as number
    if (position === own) return -1
    const list = this.#lists[node] as Int32Array
    const size = this.#sizes[node] as number
    const at = firstFrom(list, size, position)
    const heard = this.#lastSeen?.[node]
    if (at < size && list[at] === position) {
      if (heard !== undefined) heard[at] = now / 1_000
      if (this.#failures.size > 0) this.#failures.delete(this.#pair(node, position))
      return -1
    }
    if (this.#isCrowded(own, list.subarray(0, size), position)) return -1
    const length = this.#prefixOf(own, position)
    const shift = BITS - length
    const first = firstFrom(list, size, (position >>> shift) << shift)
    const last = first + this.#capacityOf(length) - 1
    const isFull = last < size && (list[last] as number) >>> shift === position >>> shift
    if (isFull && !this.#isSibling(list, size, own, position)) {
      const loser = this.#evictable(node, list, first, last, position)
      if (loser < 0) return -1
      if (this.#replacement === 'ping' && this.#roundTrip === undefined)
        return now / 1_000 - ((heard as Int32Array)[loser] as number) > SILENT_MS / 1_000
          ? (list[loser] as number)
          : -1
      this.#remove(node, loser)
      this.#insert(node, firstFrom(list, size - 1, position), position, now)
    } else this.#insert(node, at, position, now)
    return -1
  }

  failed(node: number, position: number): boolean {
    const list = this.#lists[node] as Int32Array
    const at = firstFrom(list, this.#sizes[node] as number, position)
    if (at >= (this.#sizes[node] as number) || list[at] !== position) return false
    if (this.#attempts > 1) {
      const pair = this.#pair(node, position)
      const failures = (this.#failures.get(pair) ?? 0) + 1
      this.#failures.set(pair, failures)
      if (failures < this.#attempts) return false
      this.#failures.delete(pair)
    }
    this.#remove(node, at)
    return true
  }

  /** Fills the table of a node from all online nodes: k of each bucket, and the siblings. */
  fill(node: number, all: Positions, kind: Settings['overlay']['tables'], prng: Prng): void {
    const own = this.#own[node] as number
    const chosen: number[] = []
    const take = (prefix: number, bits: number): void => {
      const shift = BITS - bits
      const room = this.#capacityOf(bits)
      const from = firstFrom(all.list, all.size, prefix << shift)
      const to = firstFrom(all.list, all.size, (prefix + 1) * 2 ** shift)
      if (kind === 'hypercube') {
        const near = new Int32Array(Math.min(room, to - from))
        // The remaining digits are the node's own.
        const target = (prefix << shift) | (own & (2 ** shift - 1))
        nearestByXor(all.list.subarray(from, to), to - from, target, near.length, near)
        for (const one of near) chosen.push(one)
      } else if (kind === 'balanced') chooseBalanced(all.list, from, to, shift - 1, room, prng, chosen)
      else if (this.#roundTrip !== undefined) this.#chooseNear(node, all.list, from, to, room, prng, chosen)
      else choose(all.list, from, to, room, prng, chosen)
    }
    if (this.#prefix !== undefined)
      for (let at = 0; at < all.size; ) {
        const prefix = (all.list[at] as number) >>> (BITS - this.#prefix)
        take(prefix, this.#prefix)
        at = firstFrom(all.list, all.size, (prefix + 1) * 2 ** (BITS - this.#prefix))
      }
    else
      for (let bits = this.#b; ; bits += this.#b) {
        const length = Math.min(bits, BITS)
        const prefix = own >>> (BITS - length)
        const width = length - (bits - this.#b)
        for (let other = 1; other < 2 ** width; other++) take(prefix ^ other, length)
        const rest = firstFrom(all.list, all.size, (prefix + 1) * 2 ** (BITS - length))
        // Only the node itself has this prefix.
        if (length === BITS || rest - firstFrom(all.list, all.size, prefix << (BITS - length)) <= 1) break
      }
    if (this.#siblings > 0 && this.#isPastry) {
      const at = firstFrom(all.list, all.size, own)
      const each = Math.min(Math.ceil(this.#siblings / 2), all.size - 1)
      for (let steps = 1; steps <= each; steps++)
        for (const other of [at + steps, at - steps + all.size])
          chosen.push(all.list[other % all.size] as number)
    } else if (this.#siblings > 0) {
      const near = new Int32Array(this.#siblings + 1)
      for (const one of near.subarray(0, nearestByXor(all.list, all.size, own, near.length, near)))
        chosen.push(one)
    }
    // The node itself is among its siblings, and in one of kad-dht's buckets.
    const admitted: number[] = []
    for (const position of new Set(chosen))
      if (position !== own && !this.#isCrowded(own, admitted, position)) admitted.push(position)
    this.set(node, Int32Array.from(admitted).sort())
  }

  /** Whether the node's address range has used up its places at this distance. */
  #isCrowded(own: number, contacts: Iterable<number>, position: number): boolean {
    const range = this.#perRange === 0 ? -1 : this.#rangeOf(position)
    if (range < 0) return false
    const bits = sharedBits(own, position)
    let count = 0
    for (const other of contacts)
      if (sharedBits(own, other) === bits && this.#rangeOf(other) === range) count++
    return count >= this.#perRange
  }

  /** @param list the contacts, in order */
  set(node: number, list: Int32Array): void {
    this.#lists[node] = list
    this.#sizes[node] = list.length
    if (this.#lastSeen !== undefined) this.#lastSeen[node] = new Int32Array(list.length)
  }

  /** Samples several times as many candidates as fit, and keeps those with the lowest latency. */
  #chooseNear(
    node: number,
    list: Int32Array,
    from: number,
    to: number,
    room: number,
    prng: Prng,
    chosen: number[]
  ): void {
    const some: number[] = []
    choose(list, from, to, Math.max(PROXIMITY_CANDIDATES, 5 * room), prng, some)
    const near = some.map((position) => ({ position, ms: this.#roundTrip?.(node, position) ?? 0 }))
    // The sort is stable, so ties keep the order in which they were drawn.
    near.sort((a, b) => (a.ms < b.ms ? -1 : a.ms > b.ms ? 1 : 0))
    for (const { position } of near.slice(0, room)) chosen.push(position)
  }

  /** How many contacts a bucket holds. @param length of the prefix that they share */
  #capacityOf(length: number): number {
    return this.#firstCapacities[Math.ceil(length / this.#b) - 1] ?? this.#k
  }

  /** How many leading bits the positions in a contact's bucket have in common. */
  #prefixOf(own: number, position: number): number {
    if (this.#prefix !== undefined) return this.#prefix
    const digits = Math.floor(sharedBits(own, position) / this.#b) + 1
    return Math.min(BITS, digits * this.#b)
  }

  /** For Pastry: whether the key is within the node's leaf set, so that the node knows all nodes nearer to the key. */
  reaches(node: number, key: number): boolean {
    const list = this.#lists[node] as Int32Array
    return this.#isSibling(list, this.#sizes[node] as number, this.#own[node] as number, key)
  }

  /** Whether so few contacts are nearer to the node that the new one is a sibling. */
  #isSibling(list: Int32Array, size: number, own: number, position: number): boolean {
    if (this.#siblings === 0) return false
    if (this.#isPastry) {
      // How many contacts lie between the two, on the shorter way around the circle.
      const isAfter = before(position, own) <= before(own, position)
      const [from, to] = isAfter ? [own, position] : [position, own]
      const between = firstFrom(list, size, to) - firstFrom(list, size, from + 1)
      return (between < 0 ? between + size : between) < this.#siblings / 2
    }
    const shift = BITS - sharedBits(own, position)
    const distance = own ^ position
    let nearer = 0
    const from = shift === BITS ? 0 : firstFrom(list, size, (own >>> shift) << shift)
    for (
      let at = from;
      at < size && (shift === BITS || (list[at] as number) >>> shift === own >>> shift);
      at++
    )
      if (((list[at] as number) ^ own) < distance && ++nearer >= this.#siblings) return false
    return true
  }

  /** The contact in the full bucket [first, last] that a new one may replace, or -1. */
  #evictable(node: number, list: Int32Array, first: number, last: number, position: number): number {
    if (this.#roundTrip !== undefined) {
      let [farthest, max] = [-1, this.#roundTrip(node, position)]
      for (let at = first; at <= last; at++) {
        const ms = this.#roundTrip(node, list[at] as number)
        if (ms > max) [farthest, max] = [at, ms]
      }
      return farthest
    }
    const heard = this.#lastSeen?.[node]
    if (heard === undefined) return -1
    let oldest = first
    for (let at = first + 1; at <= last; at++)
      if ((heard[at] as number) < (heard[oldest] as number)) oldest = at
    return oldest
  }

  #insert(node: number, at: number, position: number, now: number): void {
    const size = this.#sizes[node] as number
    let list = this.#lists[node] as Int32Array
    if (size === list.length) {
      list = enlarged(list)
      this.#lists[node] = list
      if (this.#lastSeen !== undefined) this.#lastSeen[node] = enlarged(this.#lastSeen[node] as Int32Array)
    }
    list.copyWithin(at + 1, at, size)
    list[at] = position
    const heard = this.#lastSeen?.[node]
    if (heard !== undefined) {
      heard.copyWithin(at + 1, at, size)
      heard[at] = now / 1_000
    }
    this.#sizes[node] = size + 1
  }

  #remove(node: number, at: number): void {
    const size = this.#sizes[node] as number
    ;(this.#lists[node] as Int32Array).copyWithin(at, at + 1, size)
    this.#lastSeen?.[node]?.copyWithin(at, at + 1, size)
    this.#sizes[node] = size - 1
  }

  #pair(node: number, position: number): number {
    return node * 2 ** BITS + position
  }
}

function enlarged(list: Int32Array): Int32Array {
  const larger = new Int32Array(Math.max(16, Math.ceil(1.25 * list.length)))
  larger.set(list)
  return larger
}

/** Samples up to `count` distinct entries of [from, to), by Floyd's algorithm. */
function choose(
  list: Int32Array,
  from: number,
  to: number,
  count: number,
  prng: Prng,
  chosen: number[]
): void {
  const begin = chosen.length
  for (let end = Math.max(from, to - count); end < to; end++) {
    const drawn = list[from + prng.below(end - from + 1)] as number
    chosen.push(chosen.indexOf(drawn, begin) < 0 ? drawn : (list[end] as number))
  }
}

/** Like `choose`, but takes equally many from each half of the range, recursively. */
function chooseBalanced(
  list: Int32Array,
  from: number,
  to: number,
  bit: number,
  count: number,
  prng: Prng,
  chosen: number[]
): void {
  if (to - from <= count || count <= 1) return choose(list, from, to, count, prng, chosen)
  const prefix = (list[from] as number) >>> (bit + 1)
  const middle = Math.min(to, firstFrom(list, to, (2 * prefix + 1) * 2 ** bit))
  const odd = count % 2 === 1 && prng.chance(0.5) ? 1 : 0
  const half = Math.floor(count / 2) + odd
  const lower = Math.min(middle - from, Math.max(half, count - (to - middle)))
  chooseBalanced(list, from, middle, bit - 1, lower, prng, chosen)
  chooseBalanced(list, middle, to, bit - 1, count - lower, prng, chosen)
}
