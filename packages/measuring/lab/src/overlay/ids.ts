// A set of node ids for the overlay simulation, kept as one sorted list. Routing tables and the
// lists of all nodes are such sets. Every kind of bucket is a range of ids, so a table needs no
// other structure.
import { inspect } from 'node:util'
import type { Prng } from '@halley/basics'
import { firstFrom, GEOMETRIES, type Geometry, isPosition, SPACE } from './space.ts'

/** A sorted set of ids that the reader must not change. */
export interface Ids extends Iterable<number> {
  /** How many ids the set has. */
  readonly size: number
  /** Whether the set has this id. */
  has(id: number): boolean
  /**
   * The id with this rank, from 0. Ranks wrap around: -1 is the last. Undefined if the set is
   * empty.
   */
  at(rank: number): number | undefined
  /** How many ids are below this one. */
  rankOf(id: number): number
  /** The first id at or after a key, on the circle. */
  successor(key: number): number | undefined
  /** The last id before a key, on the circle. */
  predecessor(key: number): number | undefined
  /** The `count` ids nearest to a key in the protocol's space, in no order. */
  nearest(key: number, count: number): number[]
  /** The ids from `from` to below `to`, clockwise on the circle. Valid until the set changes. */
  between(from: number, to: number): Ids
  /** Up to `count` different ids, at random. */
  sample(count: number, random: Prng): number[]
}

/** A sorted set of ids. Iterate over a copy, `[...ids]`, to change it in a loop. */
export interface IdSet extends Ids {
  /** Adds an id, unless the set has it already. */
  add(id: number): void
  /** Returns whether the set had it. */
  delete(id: number): boolean
  /** Makes these ids the only ones. */
  replace(ids: Iterable<number>): void
}

const NONE = new Int32Array(0)

export class SortedIds implements IdSet {
  /** The ids in ascending order. Only the first `size` entries are valid. */
  list: Int32Array = NONE
  size = 0
  /**
   * A number for each id, at the same index, once `stamp` has been called. Kademlia keeps the time
   * of the last contact here. It costs a tenth of the memory of a Map.
   */
  #stamps: Int32Array | undefined
  /** Whether this is a result of `between`, which may share its `list`, and so is read-only. */
  #isPart = false
  readonly #geometry: Geometry

  constructor(geometry = GEOMETRIES.xor) {
    this.#geometry = geometry
  }

  [Symbol.iterator](): Iterator<number> {
    return this.list.subarray(0, this.size).values()
  }

  has(id: number): boolean {
    const at = firstFrom(this.list, this.size, id)
    return at < this.size && this.list[at] === id
  }

  at(rank: number): number | undefined {
    return this.size === 0 ? undefined : this.list[((rank % this.size) + this.size) % this.size]
  }

  rankOf(id: number): number {
    return firstFrom(this.list, this.size, id)
  }

  successor(key: number): number | undefined {
    return this.at(this.rankOf(onCircle(key)))
  }

  predecessor(key: number): number | undefined {
    return this.at(this.rankOf(onCircle(key)) - 1)
  }

  nearest(key: number, count: number): number[] {
    if (!(count >= 0)) throw new TypeError(`the number of nearest ids is ${inspect(count)}`)
    const many = Math.min(this.size, Math.floor(count))
    return many === 0
      ? []
      : this.#geometry.nearest(this.list, this.size, checked(key, 'a key'), many)
  }

  between(from: number, to: number): SortedIds {
    const part = new SortedIds(this.#geometry)
    // An ordinary range stays as it is, so that it may end at SPACE. Any other is wrapped onto the
    // circle. If it then passes 0, it consists of the list's beginning and its end, which are
    // copied.
    const [start, end] =
      from >= 0 && to <= SPACE && from <= to ? [from, to] : [onCircle(from), onCircle(to)]
    const [first, last] = [this.rankOf(start), this.rankOf(end)]
    part.list =
      start <= end
        ? this.list.subarray(first, last)
        : Int32Array.from([...this.list.subarray(0, last), ...this.list.subarray(first, this.size)])
    part.size = part.list.length
    part.#isPart = true
    return part
  }

  /** Draws without replacement, by Floyd's algorithm. */
  sample(count: number, random: Prng): number[] {
    const chosen: number[] = []
    for (let end = Math.max(0, this.size - Math.floor(count)); end < this.size; end++) {
      const drawn = this.list[random.below(end + 1)] as number
      chosen.push(chosen.includes(drawn) ? (this.list[end] as number) : drawn)
    }
    return chosen
  }

  add(id: number): void {
    if (this.#isPart) refuseChange()
    const { size } = this
    const at = firstFrom(this.list, size, checked(id, 'an id'))
    if (at < size && this.list[at] === id) return
    if (size === this.list.length) this.reserve(Math.max(16, Math.ceil(1.25 * size)))
    this.list.copyWithin(at + 1, at, size)[at] = id
    if (this.#stamps !== undefined) this.#stamps.copyWithin(at + 1, at, size)[at] = 0
    this.size++
  }

  delete(id: number): boolean {
    if (this.#isPart) refuseChange()
    const at = firstFrom(this.list, this.size, id)
    if (at === this.size || this.list[at] !== id) return false
    this.list.copyWithin(at, at + 1, this.size)
    this.#stamps?.copyWithin(at, at + 1, this.size)
    this.size--
    return true
  }

  replace(ids: Iterable<number>): void {
    const list = new Int32Array([...ids].map((id) => checked(id, 'an id'))).sort()
    let size = 0
    for (const id of list) if (size === 0 || list[size - 1] !== id) list[size++] = id
    this.list = list
    this.size = size
    this.#stamps = undefined
  }

  /** Makes room for this many ids in all. */
  reserve(room: number): void {
    if (room <= this.list.length) return
    this.list = copyInto(new Int32Array(room), this.list)
    if (this.#stamps !== undefined) this.#stamps = copyInto(new Int32Array(room), this.#stamps)
  }

  /** Attaches a whole number to an id, if the set has it. */
  stamp(id: number, value: number): void {
    const at = this.rankOf(id)
    this.#stamps ??= new Int32Array(this.list.length)
    if (at < this.size && this.list[at] === id) this.#stamps[at] = value
  }

  /** The number that is attached to the id with this rank, or 0. */
  stampAt(rank: number): number {
    return this.#stamps?.[rank] ?? 0
  }
}

/**
 * A read-only view of a set that the simulation depends on. Types alone would not stop a protocol
 * in JavaScript from changing the set.
 */
export function readOnly(ids: Ids): Ids {
  const view: IdSet = {
    get size() {
      return ids.size
    },
    [Symbol.iterator]: () => ids[Symbol.iterator](),
    has: (id) => ids.has(id),
    at: (rank) => ids.at(rank),
    rankOf: (id) => ids.rankOf(id),
    successor: (key) => ids.successor(key),
    predecessor: (key) => ids.predecessor(key),
    nearest: (key, count) => ids.nearest(key, count),
    between: (from, to) => ids.between(from, to),
    sample: (count, random) => ids.sample(count, random),
    add: refuseChange,
    delete: refuseChange,
    replace: refuseChange
  }
  return view
}

function refuseChange(): never {
  throw new TypeError(
    'these ids are read-only; change a copy: [...ids], or a set from network.createIds()'
  )
}

/** Returns the value if it is an id or a key. A typed array would silently round anything else. */
export function checked(value: unknown, what: string): number {
  if (isPosition(value)) return value
  throw new TypeError(
    `${brief(value)} is not ${what}: ids and keys are whole numbers from 0 to 2^30 - 1`
  )
}

/** Returns the value if it is an array. @param what where it is from, for the error */
export function listOf(value: readonly number[], what: string): readonly number[] {
  if (Array.isArray(value)) return value
  throw new TypeError(`${what} ${brief(value)}, not an array of ids`)
}

/** A value of a protocol, for an error message. */
export function brief(value: unknown): string {
  return inspect(value, { depth: -1, maxStringLength: 40, breakLength: Number.POSITIVE_INFINITY })
}

function onCircle(key: number): number {
  if (!Number.isFinite(key)) throw new TypeError(`${brief(key)} is not a key`)
  return ((key % SPACE) + SPACE) % SPACE
}

function copyInto<List extends Int32Array | Float64Array>(
  larger: List,
  list: ArrayLike<number>
): List {
  larger.set(list)
  return larger
}
