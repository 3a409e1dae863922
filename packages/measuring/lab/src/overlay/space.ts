// The key space of the overlay simulation, and searches for the positions nearest to a key. A
// position has 30 bits, so that JavaScript keeps it as a small integer. No two nodes share a
// position, and a million nodes fill only a thousandth of the space. Lists of positions are sorted,
// so nodes with a common prefix are adjacent, and binary search finds the nearest to a key.

/** The length of ids and keys. */
export const BITS = 30
/** The number of ids and keys. */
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

/** How far it is from one position to another, clockwise on the circle. */
export function clockwise(from: number, to: number): number {
  return (to - from) & LAST
}

export function isPosition(value: unknown): value is number {
  return typeof value === 'number' && (value & LAST) === value
}

/** How far a node is from a key. The nearest nodes are responsible for it. */
export type Distance = (key: number, id: number) => number

/**
 * `xor`: Kademlia's. `circle`: Pastry's, the shorter way around. `successor`: a key belongs to the
 * first node at or after it. `predecessor`: Chord's; keys belong to the same nodes, but a lookup
 * ends one hop earlier, at a node whose successor that is.
 */
export type Space = 'xor' | 'circle' | 'successor' | 'predecessor' | Distance

export interface Geometry {
  readonly distance: Distance
  /**
   * The `count` positions of a sorted list that are nearest to a key, in no order. The list has at
   * least that many.
   */
  nearest(list: Int32Array, size: number, key: number, count: number): number[]
}

export const GEOMETRIES: Readonly<Record<Exclude<Space, Distance>, Geometry>> = {
  xor: { distance: (key, id) => key ^ id, nearest: nearestByXor },
  circle: { distance: distanceOnCircle, nearest: nearestOnCircle },
  successor: { distance: clockwise, nearest: firstAfter },
  predecessor: { distance: (key, id) => clockwise(id, key), nearest: lastBefore }
}

export function geometryOf(space: Space): Geometry {
  if (typeof space === 'string') return GEOMETRIES[space]
  const distance: Distance = (key, id) => {
    const value = space(key, id)
    if (typeof value !== 'number' || !(value >= 0))
      throw new TypeError(`space() returned ${value}; a distance is a number from 0`)
    return value
  }
  return {
    distance,
    nearest: (list, size, key, count) => nearestByScan(list, size, key, count, distance)
  }
}

function nearestByXor(list: Int32Array, size: number, key: number, count: number): number[] {
  const found = new Array<number>(count)
  let low = 0
  let high = size
  let taken = 0
  // All of [low, high) share the bits above `bit`. Those whose next bit is the key's are nearer
  // than all others.
  for (let bit = BITS - 1; high - low > count - taken; bit--) {
    // A binary search leaves `from` at the first id that has this bit set.
    let from = low
    let to = high
    while (from < to) {
      const middle = (from + to) >>> 1
      if ((((list[middle] as number) >>> bit) & 1) === 1) to = middle
      else from = middle + 1
    }
    const isUpper = ((key >>> bit) & 1) === 1
    const near = isUpper ? high - from : from - low
    // If the key's half has enough ids, the search continues in it. Otherwise all of them are
    // taken, and the rest comes from the other half.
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
  return found
}

function lastBefore(list: Int32Array, size: number, key: number, count: number): number[] {
  const found = new Array<number>(count)
  const last = firstFrom(list, size, key + 1) - 1
  for (let taken = 0; taken < count; taken++)
    found[taken] = list[(last - taken + size) % size] as number
  return found
}

function firstAfter(list: Int32Array, size: number, key: number, count: number): number[] {
  const found = new Array<number>(count)
  const first = firstFrom(list, size, key)
  for (let taken = 0; taken < count; taken++) found[taken] = list[(first + taken) % size] as number
  return found
}

/** Of two positions that are equally far away, the one after the key is nearer, by half a step. */
function distanceOnCircle(key: number, id: number): number {
  const behind = clockwise(id, key)
  return 2 * behind <= SPACE ? behind : SPACE - behind - 0.5
}

function nearestOnCircle(list: Int32Array, size: number, key: number, count: number): number[] {
  const found = new Array<number>(count)
  let after = firstFrom(list, size, key) % size
  let behind = after === 0 ? size - 1 : after - 1
  for (let taken = 0; taken < count; taken++) {
    const [next, last] = [list[after] as number, list[behind] as number]
    if (clockwise(key, next) <= clockwise(last, key)) {
      found[taken] = next
      after = after + 1 === size ? 0 : after + 1
    } else {
      found[taken] = last
      behind = behind === 0 ? size - 1 : behind - 1
    }
  }
  return found
}

/** For a user's distance function, about which nothing is known: looks at every position. */
function nearestByScan(
  list: Int32Array,
  size: number,
  key: number,
  count: number,
  of: Distance
): number[] {
  const found: number[] = []
  const distances: number[] = []
  for (const id of list.subarray(0, size)) {
    const distance = of(key, id)
    if (found.length === count && distance >= (distances[count - 1] as number)) continue
    let at = Math.min(found.length, count - 1)
    for (; at > 0 && (distances[at - 1] as number) > distance; at--) {
      found[at] = found[at - 1] as number
      distances[at] = distances[at - 1] as number
    }
    found[at] = id
    distances[at] = distance
  }
  return found
}

/** Finds the number of a node by its position. */
export class Directory {
  /**
   * An open-addressing hash table with linear probing. Each slot is a position followed by a node
   * number. Both are -1 in an empty slot.
   */
  #places = new Int32Array(2 * 4096).fill(-1)
  #size = 0

  /** -1 if no node has this position. */
  find(position: number): number {
    return this.#places[this.#slotOf(position) + 1] as number
  }

  set(position: number, node: number): void {
    // A slot takes two numbers, so this doubles the table when more than half of its slots are
    // used.
    if (4 * ++this.#size > this.#places.length) {
      const before = this.#places
      this.#places = new Int32Array(2 * before.length).fill(-1)
      for (let at = 0; at < before.length; at += 2)
        if ((before[at] as number) >= 0) this.#put(before[at] as number, before[at + 1] as number)
    }
    this.#put(position, node)
  }

  #put(position: number, node: number): void {
    const at = this.#slotOf(position)
    this.#places[at] = position
    this.#places[at + 1] = node
  }

  /** The slot that has the position, or else the empty one that would take it. */
  #slotOf(position: number): number {
    const places = this.#places
    // The length is a power of two, so the mask gives an even index: the start of a slot. The
    // multiplication is Fibonacci hashing.
    const mask = places.length - 2
    let at = (Math.imul(position, 0x9e3779b1) >>> 7) & mask
    while (places[at] !== position && (places[at] as number) >= 0) at = (at + 2) & mask
    return at
  }
}
