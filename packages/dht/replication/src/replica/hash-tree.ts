// The hash tree for anti-entropy: a variant of a Merkle tree over the hashes (positions) of keys. A
// region is all positions with a given prefix. For every region the tree has a sum: the XOR of the
// digests of the records there, and their number. Two replicas that hold the same records have the
// same sums. Where their sums differ, they descend into the 16 parts of the region, and so find the
// records that differ. A record that changes costs one step at each level, however many others
// there are.
//
//   everything ─16─► first 4 bits ─16─► 8 bits ─16─► 12 ─16─► 16 ─16─► 20 bits: a bucket
//
// A Merkle tree hashes the hashes of its children. XOR needs no order of the records, no neighbours
// and no second pass. Its price: a node that chooses the digests can make two different sums equal.
// But such a node holds copies itself, and could lie about them anyway.
//
// In memory, a group is the 16 nodes of one level below one parent. Each node takes four words: the
// two halves of the sum, the count, and the number of the group below. Groups are made when a
// record first falls into them, in slabs of SLAB_GROUPS. They are used again when their last record
// has gone. So a million keys take 18 bytes each, and a hundred keys 20 KB in all.
import { type Bits64, REGION_BITS, type Region, regionBits, SUM_BYTES } from '@halley/model'

/** The XOR of the digests of all records in a region, and how many there are. */
export interface Sum extends Bits64 {
  readonly count: number
}

const FANOUT = 16
const LEVEL_BITS = 4
const NODE_WORDS = 4
const GROUP_WORDS = FANOUT * NODE_WORDS
const SLAB_GROUPS = 64
/** The offsets of a node's words. The first word is the high half of the sum. */
const [LOW, COUNT, BELOW] = [1, 2, 3]

export class HashTree {
  readonly #slabs: Uint32Array[] = []
  #groups = 0
  readonly #unusedGroups: number[] = []

  constructor() {
    this.#newGroup()
  }

  add(position: Bits64, digest: Bits64): void {
    this.#toggle(position, digest, 1)
  }

  /** A record that was added was replaced or dropped. */
  remove(position: Bits64, digest: Bits64): void {
    this.#toggle(position, digest, -1)
  }

  /**
   * A region is a number: a leading 1, then its prefix, so 0b1_0110 for 0110. Shifting it right
   * gives an enclosing region.
   */
  sum(region: Region): Sum {
    const bits = regionBits(region)
    const depth = Math.floor(bits / LEVEL_BITS)
    const extraBits = bits - depth * LEVEL_BITS
    // A region whose prefix ends at a level is one node. Any other region is several adjacent nodes
    // of the next level.
    if (extraBits === 0 && depth > 0)
      return this.#sumOf(region >>> LEVEL_BITS, depth - 1, region % FANOUT, 1)
    const width = 1 << (LEVEL_BITS - extraBits)
    return this.#sumOf(region >>> extraBits, depth, (region % (1 << extraBits)) * width, width)
  }

  get bytes(): number {
    return this.#slabs.length * SLAB_GROUPS * GROUP_WORDS * 4
  }

  /**
   * The sum of `width` neighbours, beginning with `from`, in the group below `parent`, which lies
   * `depth` levels down.
   */
  #sumOf(parent: Region, depth: number, from: number, width: number): Sum {
    let group = 0
    for (let level = depth - 1; level >= 0; level--) {
      const child = (parent >>> (level * LEVEL_BITS)) % FANOUT
      group = this.#slab(group)[wordOf(group, child) + BELOW] as number
      if (group === 0) return { high: 0, low: 0, count: 0 }
    }
    const slab = this.#slab(group)
    let high = 0
    let low = 0
    let count = 0
    for (let child = from; child < from + width; child++) {
      const word = wordOf(group, child)
      high ^= slab[word] as number
      low ^= slab[word + LOW] as number
      count += slab[word + COUNT] as number
    }
    return { high: high >>> 0, low: low >>> 0, count }
  }

  /**
   * XORs the digest into the sum at each level on the way to the position, which adds it or takes
   * it out again, and changes each count by `by`.
   */
  #toggle(position: Bits64, digest: Bits64, by: 1 | -1): void {
    let group = 0
    for (let bits = LEVEL_BITS; ; bits += LEVEL_BITS) {
      const word = wordOf(group, (position.high >>> (32 - bits)) % FANOUT)
      const slab = this.#slab(group)
      slab[word] = (slab[word] as number) ^ digest.high
      slab[word + LOW] = (slab[word + LOW] as number) ^ digest.low
      slab[word + COUNT] = (slab[word + COUNT] as number) + by
      if (bits === REGION_BITS) return
      group = slab[word + BELOW] as number
      // Group 0 is the root, which is below no node. So 0 means that there is no group yet.
      if (group === 0) {
        group = this.#newGroup()
        slab[word + BELOW] = group
      }
      // The last record below this node has gone, so the group below it is free.
      if (slab[word + COUNT] === 0) {
        slab[word + BELOW] = 0
        this.#unusedGroups.push(group)
      }
    }
  }

  #newGroup(): number {
    const unused = this.#unusedGroups.pop()
    if (unused !== undefined) {
      this.#slab(unused).fill(0, wordOf(unused, 0), wordOf(unused, FANOUT))
      return unused
    }
    if (this.#groups % SLAB_GROUPS === 0)
      this.#slabs.push(new Uint32Array(SLAB_GROUPS * GROUP_WORDS))
    return this.#groups++
  }

  #slab(group: number): Uint32Array {
    return this.#slabs[Math.floor(group / SLAB_GROUPS)] as Uint32Array
  }
}

/**
 * The parts of a region at the next level of the tree: 16, or fewer if the region lies between two
 * levels. A bucket has none.
 */
export function partsOf(region: Region): Region[] {
  const bits = regionBits(region)
  if (bits >= REGION_BITS) return []
  const length = 1 << (LEVEL_BITS - (bits % LEVEL_BITS))
  const parts: Region[] = []
  for (let part = 0; part < length; part++) parts.push(region * length + part)
  return parts
}

export function sameSum(a: Sum, b: Sum): boolean {
  return a.high === b.high && a.low === b.low && a.count === b.count
}

function wordOf(group: number, child: number): number {
  return (group % SLAB_GROUPS) * GROUP_WORDS + child * NODE_WORDS
}

/** Sums as messages carry them: concatenated, SUM_BYTES each. */
export function packSums(sums: readonly Sum[]): Uint8Array {
  const bytes = new Uint8Array(SUM_BYTES * sums.length)
  const view = new DataView(bytes.buffer)
  sums.forEach(({ high, low, count }, at) => {
    view.setUint32(SUM_BYTES * at, high)
    view.setUint32(SUM_BYTES * at + 4, low)
    view.setUint32(SUM_BYTES * at + 8, count)
  })
  return bytes
}

export function unpackSums(bytes: Uint8Array): Sum[] {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const sums: Sum[] = []
  for (let at = 0; at + SUM_BYTES <= bytes.length; at += SUM_BYTES)
    sums.push({
      high: view.getUint32(at),
      low: view.getUint32(at + 4),
      count: view.getUint32(at + 8)
    })
  return sums
}
