// Remembers in which regions of the key space this node knows every other node. Within them it can
// find the nodes nearest to a key without a Kademlia lookup.
//
// A region is the set of all positions that begin with the same bits. A lookup for a position finds
// all nodes up to some distance. If the first node beyond that shares b bits with the position,
// then the lookup has found every node that shares more than b bits: the region whose prefix has
// `b + 1` bits is known.
//
//     lookup at 0110…, the first node beyond is 0101…   shared: 2 bits   →   known: the region 011…
//
// For a key in a known region, every node inside is nearer than every node outside. So if at least
// `count` nodes are inside, the `count` nearest are among them, and the answer is exact.
//
// Larger regions. The region of one lookup has fewer than k nodes, often too few to answer from.
// But two known halves make a larger region known, and so on up to the whole key space. `gap` says
// what to look up next for that: another lookup in a known region would find nothing new.
//
// Small networks. A lookup that finds fewer than k nodes has found all there are, so the whole
// space is known. This holds only while no more than k nodes are known, because a new node makes
// itself known to the k nodes nearest to it, not to all.
//
// Age. New nodes join, so a region is fresh for `refreshMs` only. A stale region still gives
// answers, while it is renewed in the background. After ten times `refreshMs` it is dropped. The
// current time is an argument of each method.
import { BUCKET_SIZE, type Target, targetOf } from './distance.ts'

/** The longest prefix of a region. Prefixes are stored as numbers of 32 bits. */
const MAX_BITS = 32
/**
 * Each region takes two numbers of memory. About half of the regions are the union of two smaller
 * ones.
 */
const MAX_REGIONS = 8192
/** A region is dropped after this many refresh intervals. */
export const DROP_AFTER = 10
/**
 * To look up something in a gap, we need bytes whose hash lies there. They are found by trying:
 * 2^bits times on average, a microsecond each. Gaps with longer prefixes than this are therefore
 * left as they are.
 */
const MAX_GAP_BITS = 12
/**
 * The search gives up after this multiple of the average number of tries, and so misses one gap in
 * three thousand.
 */
const TRIES = 8

export type Freshness = 'fresh' | 'stale' | 'none'

export class Regions {
  readonly #refreshMs: number
  readonly #bucketSize: number
  /**
   * For each length of a prefix: the known regions, by prefix, and when they became known, in
   * milliseconds.
   */
  readonly #knownAt: Map<number, number>[] = []
  #size = 0
  /** When a lookup found all nodes of a small network. */
  #smallNetworkAt = Number.NEGATIVE_INFINITY
  /** When both halves of the whole space were known. */
  #allKnownAt = Number.NEGATIVE_INFINITY

  constructor(refreshMs: number, bucketSize = BUCKET_SIZE) {
    this.#bucketSize = bucketSize
    this.#refreshMs = refreshMs
  }

  /** A lookup has found all nodes that share `bits` bits with `position`. */
  add(position: Uint8Array, bits: number, nowMs: number): void {
    if (this.#size >= MAX_REGIONS) this.clear()
    if (bits === 0) {
      this.#smallNetworkAt = nowMs
      return
    }
    let length = Math.min(bits, MAX_BITS)
    let prefix = prefixOf(position, length)
    let at = this.#record(length, prefix, nowMs)
    // If the other half is known, too, the region of both is known. It is as old as the older half.
    for (; length > 0; length--) {
      const other = this.#knownAt[length]?.get(otherHalf(prefix))
      if (other === undefined) return
      prefix >>>= 1
      at = Math.min(at, other)
      if (length > 1) at = this.#record(length - 1, prefix, at)
      else this.#allKnownAt = Math.max(this.#allKnownAt, at)
    }
  }

  /**
   * Whether the `count` nodes nearest to `position` are known.
   * @param countWithin how many known nodes share `bits` bits with the position
   */
  freshness(
    position: Uint8Array,
    count: number,
    countWithin: (bits: number) => number,
    nowMs: number
  ): Freshness {
    const isSmallNetwork = countWithin(0) <= this.#bucketSize
    const allKnownAt = isSmallNetwork
      ? Math.max(this.#allKnownAt, this.#smallNetworkAt)
      : this.#allKnownAt
    const allKnownAgeMs = nowMs - allKnownAt
    if (allKnownAgeMs <= this.#refreshMs) return 'fresh'
    let best: Freshness = allKnownAgeMs <= this.#refreshMs * DROP_AFTER ? 'stale' : 'none'
    for (const [length, known] of this.#knownAt.entries()) {
      const at = known?.get(prefixOf(position, length))
      if (at === undefined) continue
      if (nowMs - at > this.#refreshMs * DROP_AFTER) {
        known!.delete(prefixOf(position, length))
        this.#size--
        continue
      }
      if (countWithin(length) < count) continue
      if (nowMs - at <= this.#refreshMs) return 'fresh'
      best = 'stale'
    }
    return best
  }

  /** Whether `position` lies in a fresh region, even if only few nodes are in it. */
  isFresh(position: Uint8Array, nowMs: number): boolean {
    return this.#largestFresh(position, nowMs) !== undefined
  }

  /**
   * What to look up next, so that a larger region around `position` becomes known: something in the
   * other half of that region. Undefined if no region around `position` is fresh, or if the gap is
   * too small to find a target in it.
   */
  gap(position: Uint8Array, nowMs: number): Target | undefined {
    const length = this.#largestFresh(position, nowMs)
    if (length === undefined) return undefined
    const gap = this.#firstGap(length, otherHalf(prefixOf(position, length)), nowMs)
    return gap.length > MAX_GAP_BITS ? undefined : targetWithin(gap, '')
  }

  /** There may be new nodes near `position`: the regions around it become stale. */
  markStale(position: Uint8Array, nowMs: number): void {
    const stale = nowMs - this.#refreshMs - 1
    this.#smallNetworkAt = Math.min(this.#smallNetworkAt, stale)
    this.#allKnownAt = Math.min(this.#allKnownAt, stale)
    for (const [length, known] of this.#knownAt.entries()) {
      const prefix = prefixOf(position, length)
      const at = known?.get(prefix)
      if (at !== undefined) known!.set(prefix, Math.min(at, stale))
    }
  }

  /**
   * A node at `position` was dropped from the roster (the nodes that this one knows, roster.ts), so
   * the regions around it are unknown again.
   */
  drop(position: Uint8Array): void {
    this.#smallNetworkAt = Number.NEGATIVE_INFINITY
    this.#allKnownAt = Number.NEGATIVE_INFINITY
    for (const [length, known] of this.#knownAt.entries())
      if (known?.delete(prefixOf(position, length))) this.#size--
  }

  clear(): void {
    this.#knownAt.length = 0
    this.#size = 0
    this.#smallNetworkAt = Number.NEGATIVE_INFINITY
    this.#allKnownAt = Number.NEGATIVE_INFINITY
  }

  // The length of the prefix of the largest fresh region around the position.
  #largestFresh(position: Uint8Array, nowMs: number): number | undefined {
    for (const [length, known] of this.#knownAt.entries()) {
      const at = known?.get(prefixOf(position, length))
      if (at !== undefined && nowMs - at <= this.#refreshMs) return length
    }
    return undefined
  }

  // Skips the fresh regions at the start of the given region. Returns the largest region that
  // begins there and ends before the next fresh one.
  #firstGap(length: number, prefix: number, nowMs: number): Region {
    const [start, end] = [prefix * sizeOf(length), (prefix + 1) * sizeOf(length)]
    // The fresh regions inside: for each start, the size of the largest.
    const fresh = new Map<number, number>()
    for (const [bits, known] of this.#knownAt.entries()) {
      if (bits <= length) continue
      for (const [inside, at] of known ?? []) {
        const from = inside * sizeOf(bits)
        if (from < start || from >= end || nowMs - at > this.#refreshMs) continue
        fresh.set(from, Math.max(sizeOf(bits), fresh.get(from) ?? 0))
      }
    }
    let from = start
    for (let size = fresh.get(from); size !== undefined; size = fresh.get(from)) from += size
    const next = Math.min(end, ...[...fresh.keys()].filter((other) => other > from))
    let bits = length
    // A region begins at a multiple of its size. Halve the size until that holds, and the region
    // fits into the gap.
    while (from % sizeOf(bits) !== 0 || from + sizeOf(bits) > next) bits++
    return { length: bits, prefix: from / sizeOf(bits) }
  }

  // Records when the region became known. Returns the latest time that is known for it.
  #record(length: number, prefix: number, at: number): number {
    this.#knownAt[length] ??= new Map()
    const known = this.#knownAt[length]
    const before = known.get(prefix)
    if (before === undefined) this.#size++
    const last = Math.max(at, before ?? at)
    known.set(prefix, last)
    return last
  }
}

interface Region {
  readonly length: number
  readonly prefix: number
}

/** How many 32-bit numbers begin with a given prefix of this length. */
function sizeOf(length: number): number {
  return 2 ** (MAX_BITS - length)
}

/** Something in a Kademlia bucket of the node at `position`. Each `salt` gives another target. */
export function targetInBucket(
  position: Uint8Array,
  bucket: number,
  salt: string
): Target | undefined {
  return targetWithin(
    { length: bucket + 1, prefix: otherHalf(prefixOf(position, bucket + 1)) },
    salt
  )
}

// The same region always gives the same target, so that two callers with the same gap share one
// lookup.
function targetWithin({ length, prefix }: Region, salt: string): Target | undefined {
  for (let tries = 0; tries < TRIES << length; tries++) {
    const target = targetOf(`${salt} ${tries}`)
    if (prefixOf(target.position, length) === prefix) return target
  }
  return undefined
}

/** The other half of the next larger region. */
function otherHalf(prefix: number): number {
  return (prefix ^ 1) >>> 0
}

function prefixOf(position: Uint8Array, bits: number): number {
  if (bits === 0) return 0
  const first =
    ((position[0]! << 24) | (position[1]! << 16) | (position[2]! << 8) | position[3]!) >>> 0
  return first >>> (32 - bits)
}
