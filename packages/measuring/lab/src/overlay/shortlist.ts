// The candidates of one path of an iterative lookup (routing.ts), nearest to the key first, and
// whether each was asked, has answered or has failed. A lookup has one shortlist, or one for each
// of its disjoint paths (as in S/Kademlia).

/**
 * The states of a candidate. Its entry in `#marks` packs two numbers: the state in the two low bits
 * (the mask STATE), and above them its depth, the number of hops to it, including itself.
 */
const NEW = 0
const ASKED = 1
const ANSWERED = 2
const FAILED = 3
const STATE = 3

export class Shortlist {
  readonly ids: number[] = []
  readonly distances: number[] = []
  readonly #marks: number[] = []
  readonly #max: number
  /** Requests in flight. */
  running = 0
  /** How many rounds of requests have had an answer. Used by the setting `parallel: first`. */
  round = 0
  /** Whether the path is still active. */
  isOpen = true

  constructor(max: number) {
    this.#max = max
  }

  /** Returns false if the candidate is known, or too far away. */
  add(id: number, distance: number, depth: number): boolean {
    const { ids, distances } = this
    const marks = this.#marks
    const size = ids.length
    if (size === this.#max && distance >= (distances[size - 1] as number)) return false
    const at = this.#indexOf(id, distance)
    if (at < size && ids[at] === id) return false
    for (let to = Math.min(size, this.#max - 1); to > at; to--) {
      ids[to] = ids[to - 1] as number
      distances[to] = distances[to - 1] as number
      marks[to] = marks[to - 1] as number
    }
    ids[at] = id
    distances[at] = distance
    marks[at] = (depth << 2) | NEW
    return true
  }

  has(id: number, distance: number): boolean {
    const at = this.#indexOf(id, distance)
    return at < this.ids.length && this.ids[at] === id
  }

  /**
   * The index of the nearest candidate that was not asked, if it is among the `width` nearest that
   * have not failed; or -1.
   */
  next(width: number): number {
    let alive = 0
    for (let at = 0; at < this.ids.length; at++) {
      const state = this.#stateAt(at)
      if (state === NEW) return at
      if (state !== FAILED && ++alive >= width) return -1
    }
    return -1
  }

  /** Whether the `width` nearest that have not failed have all answered. */
  isSettled(width: number): boolean {
    let alive = 0
    for (let at = 0; at < this.ids.length && alive < width; at++) {
      const state = this.#stateAt(at)
      if (state === NEW || state === ASKED) return false
      if (state === ANSWERED) alive++
    }
    return true
  }

  /** Like `isSettled`, for the nearest nodes that any of the paths has heard of. */
  static areSettled(paths: readonly Shortlist[], width: number): boolean {
    const places = paths.map(() => 0)
    for (let alive = 0; alive < width;) {
      let nearest = -1
      let min = Number.POSITIVE_INFINITY
      for (let path = 0; path < paths.length; path++) {
        const { distances } = paths[path] as Shortlist
        const at = places[path] as number
        if (at >= distances.length || (distances[at] as number) >= min) continue
        nearest = path
        min = distances[at] as number
      }
      if (nearest < 0) return true
      const at = places[nearest] as number
      places[nearest] = at + 1
      const state = (paths[nearest] as Shortlist).#stateAt(at)
      if (state === NEW || state === ASKED) return false
      if (state === ANSWERED) alive++
    }
    return true
  }

  /** Notes that the candidate at this index is being asked, and returns its depth. */
  ask(at: number): number {
    const mark = this.#marks[at] as number
    this.#marks[at] = mark | ASKED
    this.running++
    return mark >>> 2
  }

  /**
   * Makes the nearest candidate that has answered eligible again. Returns false if none has
   * answered, or if it is the nearest of all, because then no nearer candidate has failed.
   */
  reopen(): boolean {
    const at = this.#marks.findIndex((mark) => (mark & STATE) === ANSWERED)
    if (at <= 0) return false
    this.#marks[at] = (this.#marks[at] as number) & ~STATE
    return true
  }

  /** The request to a candidate has ended. Nearer ones may have displaced it since it was asked. */
  end(id: number, distance: number, hasAnswered: boolean): void {
    this.running--
    const at = this.#indexOf(id, distance)
    if (at === this.ids.length || this.ids[at] !== id) return
    this.#marks[at] = ((this.#marks[at] as number) & ~STATE) | (hasAnswered ? ANSWERED : FAILED)
  }

  /** The nodes that were not asked yet, among the `width` nearest that have not failed. */
  unasked(width: number): number[] {
    const found: number[] = []
    for (let at = 0, alive = 0; at < this.ids.length && alive < width; at++) {
      const state = this.#stateAt(at)
      if (state === NEW) found.push(this.ids[at] as number)
      if (state !== FAILED) alive++
    }
    return found
  }

  answered(): number[] {
    return this.ids.filter((_, at) => this.#stateAt(at) === ANSWERED)
  }

  /** The candidates that have not failed. */
  alive(): number[] {
    return this.ids.filter((_, at) => this.#stateAt(at) !== FAILED)
  }

  #stateAt(at: number): number {
    return (this.#marks[at] as number) & STATE
  }

  /**
   * Binary search for a candidate's place. With a user's distance function, several ids may be
   * equally far away. They are then ordered by id.
   */
  #indexOf(id: number, distance: number): number {
    const { ids, distances } = this
    let low = 0
    let high = ids.length
    while (low < high) {
      const middle = (low + high) >>> 1
      const other = distances[middle] as number
      if (other < distance || (other === distance && (ids[middle] as number) < id)) low = middle + 1
      else high = middle
    }
    return low
  }
}
