// The key space of the overlay simulation, and searches for the positions nearest to a key. A position has 30 bits, so that JavaScript
// keeps it as a small integer. No two nodes share a position, and a million nodes fill only a thousandth of the space. Lists of positions
// are sorted, so nodes with a common prefix are adjacent, and binary search finds the nearest to a key.

export const BITS = 30
export const SPACE = 2 ** BITS
const LAST = SPACE - 1

/** The number of leading bits that two positions share. */
export function sharedBits(a: number, b: number): number {
  return Math.clz32(a ^ b) - (32 - BITS)
}

/** The form used in results: eight hex digits, whose last two bits are 0. */
export function hex(position: number): string {
  return (position * 4).toString(16).padStart(8, '0')
}

/** The first index whose position is at least `min`. */
export function firstFrom(list: Int32Array, size: number, min: number): number {
  let low = 0
  let high = size
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((list[middle] as number) < min) low = middle + 1
    else high = middle
  }
  return low
}

/** Writes the `count` positions nearest to a key by XOR into `found`, in no order, and returns how many there are. */
export function nearestByXor(
  list: Int32Array,
  size: number,
  key: number,
  count: number,
  found: Int32Array
): number {
  let low = 0
  let high = size
  let taken = 0
  // All of [low, high) share the bits above `bit`. Those whose next bit is the key's are nearer than all others.
  for (let bit = BITS - 1; high - low > count - taken; bit--) {
    let from = low
    let to = high
    while (from < to) {
      const middle = (from + to) >>> 1
      if ((((list[middle] as number) >>> bit) & 1) === 1) to = middle
      else from = middle + 1
    }
    const isUpper = ((key >>> bit) & 1) === 1
    const near = isUpper ? high - from : from - low
    if (near >= count - taken) {
      if (isUpper) low = from
      else high = from
    } else {
      for (let at = isUpper ? from : low, end = isUpper ? high : from; at < end; at++)
        found[taken++] = list[at] as number
      if (isUpper) high = from
      else low = from
    }
  }
  for (; low < high; low++) found[taken++] = list[low] as number
  return taken
}

/** Writes the `count` last positions at or before a key on the circle into `found`, the nearest first, and returns how many there are. */
export function lastBefore(
  list: Int32Array,
  size: number,
  key: number,
  count: number,
  found: Int32Array
): number {
  const many = Math.min(size, count)
  let at = firstFrom(list, size, key + 1)
  for (let taken = 0; taken < many; taken++) {
    at = at === 0 ? size - 1 : at - 1
    found[taken] = list[at] as number
  }
  return many
}

/** How far a position lies before a key on the circle. */
export function before(key: number, position: number): number {
  return (key - position) & LAST
}

/** Writes the `count` positions nearest to a key by number, on both sides of the circle, into `found`, and returns how many there are. */
function nearestByNumber(
  list: Int32Array,
  size: number,
  key: number,
  count: number,
  found: Int32Array
): number {
  const many = Math.min(size, count)
  if (many === 0) return 0
  let after = firstFrom(list, size, key) % size
  let behind = after === 0 ? size - 1 : after - 1
  for (let taken = 0; taken < many; taken++) {
    const [next, last] = [list[after] as number, list[behind] as number]
    if (before(next, key) <= before(key, last)) {
      found[taken] = next
      after = after + 1 === size ? 0 : after + 1
    } else {
      found[taken] = last
      behind = behind === 0 ? size - 1 : behind - 1
    }
  }
  return many
}

/**
 * The distance from a key. `xor`: Kademlia. `before`: Chord, how far the position lies before the key. `number`: Pastry, the difference in
 * either direction. That difference is doubled, and made odd for positions after the key, so that no two positions have the same distance.
 */
export type Metric = 'xor' | 'before' | 'number'

export function distanceBy(metric: Metric, key: number, position: number): number {
  if (metric === 'xor') return key ^ position
  const behind = before(key, position)
  if (metric === 'before') return behind
  return 2 * behind <= SPACE ? 2 * behind : 2 * (SPACE - behind) - 1
}

/** The position at a distance from the key. */
export function positionBy(metric: Metric, key: number, distance: number): number {
  if (metric === 'xor') return key ^ distance
  if (metric === 'before') return before(key, distance)
  return distance % 2 === 0 ? before(key, distance / 2) : (key + (distance + 1) / 2) & LAST
}

/** The positions nearest to a key, in no order. */
export function nearestBy(metric: Metric) {
  return { xor: nearestByXor, before: lastBefore, number: nearestByNumber }[metric]
}

/** A sorted list of positions that grows and shrinks. */
export class Positions {
  list: Int32Array = new Int32Array(16)
  size = 0

  replace(sorted: Int32Array): void {
    this.list = sorted
    this.size = sorted.length
  }

  has(position: number): boolean {
    const at = firstFrom(this.list, this.size, position)
    return at < this.size && this.list[at] === position
  }

  add(position: number): void {
    const at = firstFrom(this.list, this.size, position)
    if (at < this.size && this.list[at] === position) return
    if (this.size === this.list.length) {
      const larger = new Int32Array(2 * this.size + 16)
      larger.set(this.list)
      this.list = larger
    }
    this.list.copyWithin(at + 1, at, this.size++)
    this.list[at] = position
  }

  remove(position: number): void {
    const at = firstFrom(this.list, this.size, position)
    if (at === this.size || this.list[at] !== position) return
    this.list.copyWithin(at, at + 1, this.size--)
  }
}

/** Finds the number of a node by its position. */
export class Directory {
  /** An open-addressing hash table with linear probing. Each slot is a position followed by a node number. */
  #places = new Int32Array(2 * 4096).fill(-1)
  #size = 0

  find(position: number): number {
    const places = this.#places
    const mask = places.length - 2
    for (let at = slot(position, mask); ; at = (at + 2) & mask) {
      const found = places[at] as number
      if (found === position) return places[at + 1] as number
      if (found < 0) return -1
    }
  }

  set(position: number, node: number): void {
    if (4 * ++this.#size > this.#places.length) {
      const before = this.#places
      this.#places = new Int32Array(2 * before.length).fill(-1)
      for (let at = 0; at < before.length; at += 2)
        if ((before[at] as number) >= 0) this.#put(before[at] as number, before[at + 1] as number)
    }
    this.#put(position, node)
  }

  #put(position: number, node: number): void {
    const mask = this.#places.length - 2
    let at = slot(position, mask)
    while ((this.#places[at] as number) >= 0 && this.#places[at] !== position) at = (at + 2) & mask
    this.#places[at] = position
    this.#places[at + 1] = node
  }
}

function slot(position: number, mask: number): number {
  return (Math.imul(position, 0x9e3779b1) >>> 7) & mask
}
