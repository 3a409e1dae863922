// Kademlia, and its form in js-libp2p. A bucket is a range of ids with a common prefix:
// - Kademlia with b bits, and Pastry (pastry.ts): contacts that share some digits with the node,
//   followed by the same differing digit.
// - kad-dht: contacts with the same prefix, of 6 bits by default, regardless of the node's own id.
//
// Besides its buckets, a node may know its siblings: the nodes nearest to it.
import type { Prng } from '@halley/basics'
import { brief, type Ids, listOf, SortedIds } from '../overlay/ids.ts'
import { BITS, SPACE, sharedBits } from '../overlay/space.ts'
import { JOIN_AGAIN_MS, type Lookup, Peer } from './peer.ts'

/**
 * A contact that has been silent this long is pinged, and may then be replaced. This is kad-dht's
 * threshold.
 */
const SILENT_S = 600
/** With proximity selection, a bucket chooses from at least this many candidates. */
const PROXIMITY_CANDIDATES = 32

export class Kademlia extends Peer {
  static override readonly family: string = 'kademlia'

  readonly #overlay = this.settings.overlay
  /** For kad-dht: the bits that all nodes in a bucket share. */
  readonly #prefix: number | undefined = this instanceof KadDht ? this.#overlay.prefix : undefined
  /** Unanswered requests in a row, by contact. */
  #failures: Map<number, number> | undefined
  /** When the node last looked something up in each bucket. Undefined if it never refreshes. */
  #lastLookupAt: Float64Array | undefined
  #stopRefresh: (() => void) | undefined

  /**
   * The contacts. The number attached to each (its stamp) is the second in which it was last heard
   * from.
   */
  get #table(): SortedIds {
    return this.contacts as SortedIds
  }

  // Rules of the buckets

  /** How many contacts a bucket holds. Bucket 0 covers the far half of the ids. */
  capacity(bucket: number): number {
    const { firstBuckets, k } = this.#overlay
    return bucket < firstBuckets.length ? (firstBuckets[bucket] as number) : k
  }

  /** Whether a node may become a contact at all. */
  admits(id: number): boolean {
    const { perRange } = this.#overlay
    if (perRange === 0) return true
    const [range, bits] = [this.network.rangeOf(id), sharedBits(this.id, id)]
    let count = 0
    for (const other of this.#sharing(id, bits + 1))
      if (this.network.rangeOf(other) === range) count++
    return count < perRange
  }

  /** The first contacts of one bucket. @param candidates all nodes that belong in it */
  pick(candidates: Ids, room: number): readonly number[] {
    const { tables } = this.#overlay
    if (tables === 'balanced')
      return pickBalanced(candidates, this.#bitsOf(candidates.at(0) as number), room, this.random)
    if (tables === 'hypercube') {
      // All candidates have the same prefix, so the nearest by XOR have the node's own remaining
      // digits.
      const byXor = new SortedIds()
      byXor.list = (candidates as SortedIds).list
      byXor.size = candidates.size
      return byXor.nearest(this.id, room)
    }
    if (!this.#prefersNear) return candidates.sample(room, this.random)
    const some = candidates.sample(Math.max(PROXIMITY_CANDIDATES, 5 * room), this.random)
    // The sort is stable, so ties keep the order in which they were drawn.
    return some
      .map((id) => ({ id, ms: this.roundTrip(id) }))
      .sort((a, b) => (a.ms < b.ms ? -1 : a.ms > b.ms ? 1 : 0))
      .slice(0, room)
      .map(({ id }) => id)
  }

  /**
   * The contact that a newcomer replaces in its full bucket. Undefined: the newcomer is refused.
   */
  evict(newcomer: number): number | undefined {
    const { replacement } = this.#overlay
    if (replacement === 'keep' && !this.#prefersNear) return undefined
    const table = this.#table
    const bits = this.#bitsOf(newcomer)
    // The bucket is full, so its contacts are those of the sorted table from `first` to before
    // `end`.
    const first = table.rankOf(startOf(newcomer, bits))
    const end = first + this.#roomOf(bits)
    if (this.#prefersNear) {
      let [farthest, max]: [number | undefined, number] = [undefined, this.roundTrip(newcomer)]
      for (let at = first; at < end; at++) {
        const ms = this.roundTrip(table.list[at] as number)
        if (ms > max) [farthest, max] = [table.list[at], ms]
      }
      return farthest
    }
    let oldest = first
    for (let at = first + 1; at < end; at++)
      if (table.stampAt(at) < table.stampAt(oldest)) oldest = at
    const id = table.list[oldest] as number
    if (replacement === 'newest') return id
    // The newcomer is refused for now. If the oldest contact misses its ping, the newcomer is
    // offered again, unless the tables are frozen.
    if (this.now / 1_000 - table.stampAt(oldest) > SILENT_S)
      this.ask(id, { timeout: () => this.network.isStatic || this.#offer(newcomer) })
    return undefined
  }

  /** The siblings among these nodes. */
  siblingsIn(all: Ids): readonly number[] {
    const { siblings } = this.#overlay
    // The node itself is one of the nearest.
    return siblings === 0 ? [] : all.nearest(this.id, siblings + 1)
  }

  /**
   * Whether a node is among the `overlay.siblings` nearest contacts, and so is kept even in a full
   * bucket.
   */
  isSibling(id: number): boolean {
    const { siblings } = this.#overlay
    if (siblings === 0) return false
    const { list, size } = this.#table
    // A nearer contact shares at least as many bits with this node, so only those are counted.
    const bits = sharedBits(this.id, id)
    const start = startOf(this.id, bits)
    let nearer = 0
    for (
      let at = this.#table.rankOf(start);
      at < size && startOf(list[at] as number, bits) === start;
      at++
    )
      if (((list[at] as number) ^ this.id) < (id ^ this.id) && ++nearer >= siblings) return false
    return true
  }

  /** The contacts in the bucket to which an id or key belongs. */
  bucket(id: number): number[] {
    return [...this.#sharing(id, this.#bitsOf(id))]
  }

  /** A random key in a bucket. */
  keyIn(bucket: number): number {
    const { b } = this.#overlay
    const bits = Math.min(BITS, (bucket + 1) * b)
    // The key has the node's first `bucket` digits, then another digit than the node's (XOR with a
    // number above 0), and then random bits.
    const digit = 1 + this.random.below(2 ** (bits - bucket * b) - 1)
    const prefix = (this.id >>> (BITS - bits)) ^ digit
    return (prefix << (BITS - bits)) + this.random.below(2 ** (BITS - bits))
  }

  /**
   * Asks a node for its contacts near a key. An unknown contact is added only if it would answer.
   */
  learnFrom(id: number, key: number, count: number, timeout = () => {}): void {
    const reply = (named: readonly number[]): void => {
      if (this.network.isStatic) return
      for (const contact of named) if (this.network.isOnline(contact)) this.onContact(contact)
    }
    this.ask(id, { run: (other) => other.closest(key, count), reply, timeout })
  }

  override bucketOf(id: number): number {
    return Math.floor(sharedBits(this.id, id) / this.#overlay.b)
  }

  override fill(all: Ids): void {
    const chosen: number[] = []
    const take = (start: number, bits: number): void => {
      const candidates = all.between(start, start + 2 ** (BITS - bits))
      if (candidates.size === 0) return
      for (const id of listOf(this.pick(candidates, this.#roomOf(bits)), 'pick() returned'))
        chosen.push(id)
    }
    const { b } = this.#overlay
    // kad-dht has a bucket for each prefix that occurs. Kademlia has one for each other value of
    // each digit of the node's id.
    if (this.#prefix !== undefined)
      for (let rank = 0; rank < all.size;) {
        const start = startOf(all.at(rank) as number, this.#prefix)
        take(start, this.#prefix)
        rank = all.rankOf(start + 2 ** (BITS - this.#prefix))
      }
    else
      for (let before = 0; before < BITS; before += b) {
        const bits = Math.min(before + b, BITS)
        const start = startOf(this.id, bits)
        for (let other = 1; other < 2 ** (bits - before); other++)
          take(start ^ (other << (BITS - bits)), bits)
        // Only the node itself has this prefix.
        if (all.rankOf(start + 2 ** (BITS - bits)) - all.rankOf(start) <= 1) break
      }
    chosen.push(...listOf(this.siblingsIn(all), 'siblingsIn() returned'))
    this.#table.reserve(chosen.length)
    for (const id of chosen) if (id !== this.id && this.#admits(id)) this.contacts.add(id)
  }

  override onContact(id: number, _ms?: number): void {
    if (this.#offer(id)) return
    const loser = this.evict(id)
    if (loser === undefined || loser === id) return
    if (!this.contacts.delete(loser))
      throw new TypeError(
        `evict() returned ${brief(loser)}, which is neither a contact nor undefined`
      )
    this.#add(id)
  }

  override onTimeout(id: number): void {
    const { attempts } = this.#overlay
    if (attempts > 1 && this.contacts.has(id)) {
      this.#failures ??= new Map()
      const failures = (this.#failures.get(id) ?? 0) + 1
      this.#failures.set(id, failures)
      if (failures < attempts) return
      this.#failures.delete(id)
    }
    this.contacts.delete(id)
  }

  /**
   * Adds a node to the table if there is room. Returns false only if the node is refused because
   * its bucket is full, so that the caller may evict a contact.
   */
  #offer(id: number): boolean {
    const table = this.#table
    if (id === this.id) return true
    if (table.has(id)) {
      this.#failures?.delete(id)
      this.#touch(id)
      return true
    }
    if (!this.#admits(id)) return true
    const bits = this.#bitsOf(id)
    const start = startOf(id, bits)
    const room = this.#roomOf(bits)
    // The table is sorted, so the bucket is full if the contact in its last place still has the
    // bucket's prefix.
    const last = table.rankOf(start) + room - 1
    const isFull =
      room === 0 || (last < table.size && startOf(table.list[last] as number, bits) === start)
    if (isFull && !this.isSibling(id)) return room === 0
    this.#add(id)
    return true
  }

  #admits(id: number): boolean {
    const isAdmitted = this.admits(id)
    if (typeof isAdmitted === 'boolean') return isAdmitted
    throw new TypeError(`admits() returned ${brief(isAdmitted)}, not true or false`)
  }

  #add(id: number): void {
    this.contacts.add(id)
    this.#touch(id)
  }

  #touch(id: number): void {
    if (this.#overlay.replacement !== 'keep') this.#table.stamp(id, this.now / 1_000)
  }

  get #prefersNear(): boolean {
    return this.#overlay.proximity === 'neighbours' || this.#overlay.proximity === 'both'
  }

  /** How many leading bits the ids in a contact's bucket have in common. */
  #bitsOf(id: number): number {
    const { b } = this.#overlay
    return this.#prefix ?? Math.min(BITS, (Math.floor(sharedBits(this.id, id) / b) + 1) * b)
  }

  #roomOf(bits: number): number {
    const room = this.capacity(Math.ceil(bits / this.#overlay.b) - 1)
    if (Number.isInteger(room) && room >= 0) return room
    throw new TypeError(`capacity() returned ${brief(room)}, not a whole number from 0`)
  }

  /** The contacts that share this many bits with an id. */
  #sharing(id: number, bits: number): Ids {
    const start = startOf(id, bits)
    return this.contacts.between(start, start + 2 ** (BITS - bits))
  }

  // Lookups

  override onLookupStart(lookup: Lookup): void {
    if (this.#lastLookupAt !== undefined && lookup.key !== this.id)
      this.#lastLookupAt[this.bucketOf(lookup.key)] = this.now
    if (lookup.isRequest) return
    // A put needs a node for each replica. A join or refresh needs k nodes, and the siblings.
    const { k, siblings, replicas } = this.#overlay
    lookup.width = Math.max(k, siblings, lookup.purpose === 'put' ? replicas : 1)
    lookup.isRecursive = false
    lookup.endsWhenReached = false
  }

  override accept(_lookup: Lookup, named: readonly number[], _from: number): readonly number[] {
    if (this.#overlay.learn === 'heard' && !this.network.isStatic)
      for (const id of named) this.onContact(id)
    return named
  }

  // Maintenance

  override join(via: number | undefined): void {
    if (via === undefined) return this.joined()
    const done = () => (this.contacts.size > 0 ? this.joined() : this.rejoin(JOIN_AGAIN_MS))
    this.lookUp(this.id, { purpose: 'join', via, done })
  }

  override start(isFirst: boolean): void {
    const { refresh, stabilize, siblings } = this.#overlay
    const { random } = this
    // The timers of the first nodes are spread out from time 0, as if the network had been running
    // for long.
    const now = isFirst ? 0 : this.now
    if (refresh > 0)
      this.#lastLookupAt = new Float64Array(BITS).map(() =>
        isFirst ? -refresh * random.next() : now
      )
    // Kademlia, section 2.3: a new node refreshes all buckets further away than its nearest
    // neighbour.
    if (!isFirst) this.#refresh(() => true)
    this.#planRefresh(now)
    // The second random number is unused. It is drawn so that a seed repeats the runs that users
    // have stored.
    const [share = 1] = isFirst ? [random.next(), random.next()] : []
    if (stabilize > 0 && siblings > 0)
      this.every(stabilize, () => this.#askSibling(), now + share * stabilize)
  }

  /**
   * The bucket of the nearest contact. The two nearest count, because in Pastry they may lie on
   * both sides of the node, in different buckets.
   */
  #deepest(): number {
    return Math.max(-1, ...this.contacts.nearest(this.id, 2).map((id) => this.bucketOf(id)))
  }

  #refresh(isDue: (bucket: number) => boolean): void {
    for (let bucket = this.#deepest(); bucket >= 0; bucket--)
      if (isDue(bucket)) this.lookUp(this.keyIn(bucket), { purpose: 'refresh' })
  }

  #planRefresh(now: number): void {
    const looked = this.#lastLookupAt
    if (looked === undefined) return
    const { refresh } = this.#overlay
    // The next refresh is due when the least recently used bucket has had no lookup for `refresh`.
    const oldest = Math.min(now, ...looked.subarray(0, this.#deepest() + 1))
    const run = (): void => {
      this.#refresh((bucket) => (looked[bucket] as number) <= this.now - refresh)
      this.#planRefresh(this.now)
    }
    this.#stopRefresh?.()
    this.#stopRefresh = this.every(refresh, run, Math.max(now + 1, oldest + refresh))
  }

  #askSibling(): void {
    const { siblings } = this.#overlay
    const near = this.contacts.nearest(this.id, siblings)
    // If all its contacts have left, it joins again.
    if (near.length === 0) this.rejoin()
    else this.learnFrom(this.random.pick(near), this.id, siblings, () => this.#askSibling())
  }
}

/** Kademlia with the buckets and defaults of js-libp2p. */
export class KadDht extends Kademlia {
  static override readonly family: string = 'kad-dht'
}

/** The first id that shares this many leading bits with an id. */
function startOf(id: number, bits: number): number {
  return (id >>> (BITS - bits)) << (BITS - bits)
}

/**
 * Takes equally many from each half of the candidates, recursively.
 * @param bits how many leading bits they share
 */
function pickBalanced(candidates: Ids, bits: number, count: number, random: Prng): number[] {
  if (candidates.size <= count || count <= 1) return candidates.sample(count, random)
  const middle = startOf(candidates.at(0) as number, bits) + 2 ** (BITS - bits - 1)
  const [low, high] = [candidates.between(0, middle), candidates.between(middle, SPACE)]
  const half = Math.floor(count / 2) + (count % 2 === 1 && random.chance(0.5) ? 1 : 0)
  // If one half has too few candidates, the other makes up for them.
  const lower = Math.min(low.size, Math.max(half, count - high.size))
  return [
    ...pickBalanced(low, bits + 1, lower, random),
    ...pickBalanced(high, bits + 1, count - lower, random)
  ]
}
