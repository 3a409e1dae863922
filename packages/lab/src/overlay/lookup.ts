// The state of one lookup in the overlay simulation; simulation.ts sends the requests. A shortlist holds the candidate nodes, nearest to
// the key first, and whether each was asked, has answered or has failed. A lookup has one shortlist, or one for each of its disjoint paths
// (as in S/Kademlia). A candidate is stored as its distance from the key, which identifies it.
import { distanceBy, type Metric, positionBy } from './space.ts'

/**
 * A candidate's mark packs two numbers. The low bits are its status. The others are its depth: the number of hops to it, including itself.
 */
const NEW = 0
const ASKED = 1
const ANSWERED = 2
const FAILED = 3
const STATE = 3

/** How many contacts a Chord node or a recursive lookup considers, because the best ones may have left. */
export const ALTERNATIVES = 8

export class Shortlist {
  /** The candidates' distances from the key, nearest first. */
  readonly distances: Int32Array
  readonly marks: Int32Array
  size = 0
  /** Requests in flight. */
  running = 0
  /** How many rounds of requests have had an answer. Used by the setting `parallel: first`. */
  round = 0
  /** Whether the path is still active. */
  isOpen = true

  constructor(max: number) {
    this.distances = new Int32Array(max)
    this.marks = new Int32Array(max)
  }

  /** Returns false if the candidate is known, or too far away. */
  add(distance: number, depth: number): boolean {
    const { distances, marks } = this
    const isFull = this.size === distances.length
    if (isFull && distance >= (distances[this.size - 1] as number)) return false
    const at = this.#indexOf(distance)
    if (at < this.size && distances[at] === distance) return false
    if (!isFull) this.size++
    for (let to = this.size - 1; to > at; to--) {
      distances[to] = distances[to - 1] as number
      marks[to] = marks[to - 1] as number
    }
    distances[at] = distance
    marks[at] = (depth << 2) | NEW
    return true
  }

  has(distance: number): boolean {
    const at = this.#indexOf(distance)
    return at < this.size && this.distances[at] === distance
  }

  /** The next candidate to ask: the nearest that was not asked, if it is among the `width` nearest that have not failed; or -1. */
  next(width: number): number {
    let alive = 0
    for (let at = 0; at < this.size; at++) {
      const state = (this.marks[at] as number) & STATE
      if (state === NEW) return at
      if (state !== FAILED && ++alive >= width) return -1
    }
    return -1
  }

  /** Whether the `width` nearest that have not failed have all answered. */
  isSettled(width: number): boolean {
    let alive = 0
    for (let at = 0; at < this.size && alive < width; at++) {
      const state = (this.marks[at] as number) & STATE
      if (state === NEW || state === ASKED) return false
      if (state === ANSWERED) alive++
    }
    return true
  }

  /** Returns the depth of the candidate. */
  ask(at: number): number {
    const mark = this.marks[at] as number
    this.marks[at] = mark | ASKED
    this.running++
    return mark >>> 2
  }

  /** Makes the nearest candidate that has answered eligible again, if all nearer ones have failed. */
  reopen(): boolean {
    const at = this.marks.findIndex((mark, at) => at < this.size && (mark & STATE) === ANSWERED)
    if (at <= 0) return false
    this.marks[at] = (this.marks[at] as number) & ~STATE
    return true
  }

  /** The request to a candidate has ended. Nearer ones may have displaced it since it was asked. */
  end(distance: number, hasAnswered: boolean): void {
    this.running--
    const at = this.#indexOf(distance)
    if (at === this.size || this.distances[at] !== distance) return
    this.marks[at] = ((this.marks[at] as number) & ~STATE) | (hasAnswered ? ANSWERED : FAILED)
  }

  /** Whether the candidate at this distance has answered. */
  hasAnswered(distance: number): boolean {
    const at = this.#indexOf(distance)
    return (
      at < this.size && this.distances[at] === distance && ((this.marks[at] as number) & STATE) === ANSWERED
    )
  }

  #indexOf(distance: number): number {
    let low = 0
    let high = this.size
    while (low < high) {
      const middle = (low + high) >>> 1
      if ((this.distances[middle] as number) < distance) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** Why a lookup is made. Only measured ones are reported. */
export type Purpose = 'measured' | 'unmeasured' | 'put' | 'join' | 'refresh' | 'finger'

/** Lookup objects are pooled, because a run has millions. */
export class Lookup {
  readonly paths: readonly Shortlist[]
  readonly #metric: Metric
  isRunning = false
  /** Changes each time the object is reused, so that late replies can be ignored. */
  generation = 0
  /** Its number in the run, if it is measured. */
  number = -1
  purpose: Purpose = 'measured'
  from = 0
  key = 0
  startedAt = 0
  requests = 0
  timeouts = 0
  /** How many of the nearest nodes have to answer. */
  width = 0
  /** The distances of the farthest and the nearest node responsible for the key. */
  farthest = 0
  nearest = 0
  /** For Chord: the node that owns the key, or -1 if the lookup targets the key's position itself or its predecessor. */
  owner = -1
  /** The smallest depth at which a responsible node has answered, or -1. */
  hops = -1
  /** The first responsible node that answered at that depth. */
  answerer = -1
  /** The number of active paths. */
  open = 0
  /** For a recursive lookup: the current node, the hops so far, and the current node's contacts that timed out. */
  at = 0
  depth = 0
  readonly tried: number[] = []
  /** For Pastry: whether the key was within some node's leaf set. */
  isNear = false
  /** The object that is looked for or stored. */
  object = -1
  /** For caches: the nodes that have answered, in order. */
  readonly asked: number[] = []
  /** For Chord: the finger that is looked up. */
  finger = -1
  /** For Chord: how many contacts an answer returns, and whether the last answer could have returned more. */
  contacts = 0
  hasMore = false

  constructor(paths: number, max: number, metric: Metric) {
    this.paths = Array.from({ length: paths }, () => new Shortlist(max))
    this.#metric = metric
  }

  begin(from: number, key: number, purpose: Purpose, now: number): void {
    this.isRunning = true
    this.generation++
    this.number = -1
    this.purpose = purpose
    this.from = from
    this.key = key
    this.startedAt = now
    this.requests = 0
    this.timeouts = 0
    this.hops = -1
    this.answerer = -1
    this.open = this.paths.length
    this.at = from
    this.depth = 0
    this.object = -1
    this.finger = -1
    this.contacts = ALTERNATIVES
    this.hasMore = false
    this.tried.length = 0
    this.asked.length = 0
    this.isNear = false
    for (const path of this.paths) {
      path.size = 0
      path.running = 0
      path.round = 0
      path.isOpen = true
    }
  }

  distanceOf(position: number): number {
    return distanceBy(this.#metric, this.key, position)
  }

  /** The position at a distance from the key. */
  positionAt(distance: number): number {
    return positionBy(this.#metric, this.key, distance)
  }

  /** Adds a candidate to a path, unless another path has it: paths are disjoint. */
  addCandidate(path: number, distance: number, depth: number): boolean {
    const { paths } = this
    if (paths.length > 1) for (const other of paths) if (other.has(distance)) return false
    return (paths[path] as Shortlist).add(distance, depth)
  }

  hasAnswered(distance: number): boolean {
    return this.paths.some((path) => path.hasAnswered(distance))
  }

  /** What the lookup has found: the distances of the nearest candidates that have not failed. */
  result(count: number): number[] {
    const all = this.paths.flatMap(({ distances, marks, size }) =>
      Array.from(distances.subarray(0, size)).filter((_, at) => ((marks[at] as number) & STATE) !== FAILED)
    )
    return all.sort((a, b) => a - b).slice(0, count)
  }

  /** The distances of the nearest candidates that have answered. */
  answered(count: number): number[] {
    const all = this.paths.flatMap((path) => [...path.distances.subarray(0, path.size)])
    return all
      .filter((distance) => this.hasAnswered(distance))
      .sort((a, b) => a - b)
      .slice(0, count)
  }

  /** Whether the nearest nodes that any path has heard of have all answered. Those that failed do not count. */
  isSettled(): boolean {
    const { paths } = this
    if (paths.length === 1) return (paths[0] as Shortlist).isSettled(this.width)
    const places = paths.map(() => 0)
    for (let alive = 0; alive < this.width; ) {
      let nearest = -1
      let min = Number.POSITIVE_INFINITY
      for (let path = 0; path < paths.length; path++) {
        const { distances, size } = paths[path] as Shortlist
        const at = places[path] as number
        if (at >= size || (distances[at] as number) >= min) continue
        nearest = path
        min = distances[at] as number
      }
      if (nearest < 0) return true
      const at = places[nearest] as number
      places[nearest] = at + 1
      const state = ((paths[nearest] as Shortlist).marks[at] as number) & STATE
      if (state === NEW || state === ASKED) return false
      if (state === ANSWERED) alive++
    }
    return true
  }

  hasCandidate(distance: number): boolean {
    return this.paths.some((path) => path.has(distance))
  }
}
