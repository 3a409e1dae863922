// One Kademlia lookup: decides which nodes to ask for the nodes that they know near a target, and when to stop. Its caller sends the
// requests: the overlay (overlay.ts), or the lab.
//
//   1. The lookup follows disjoint paths, as in S/Kademlia. A path learns only from its own answers, and no node is asked by two paths. So
//      a liar misleads one path, and one honest path is enough.
//   2. A path asks its nearest candidate, until that names nobody nearer. For each node that is late or fails, it asks one more at a time.
//   3. The path then asks the `width` nearest nodes that it has heard of, except those that are known or that another path has asked.
//   4. If more than two nodes of one address range answer, one attacker may run them all. The paths then continue past them.
//   5. Liars hide honest nodes by naming only each other. So the lookup ends with probes of the nodes that no nearer node has named: those
//      among the k nearest, and up to k farther ones if it is wary. It becomes wary when a node next to the target hides its neighbours.
//
// A lookup that finds nothing new therefore costs one request for each path.

/** The number of disjoint paths. */
export const PATHS = 4

/** A request is late after this part of its timeout. */
export const LATE_AFTER = 1 / 2

/** Kademlia's α: the most requests that a path sends at a time on its way. */
const ALPHA = 4

/** How many nodes of one address range may answer before all of them are distrusted. */
const PER_RANGE = 2

/** A node is taken for a liar if it hides this many neighbours. An honest one may meet one or two just after it has answered. */
const HIDDEN = 3

/** A path asks at most this multiple of k nodes, however many nearer ones a liar invents. */
const REQUESTS_PER_PATH = 2

/**
 * What the owner knows of a node.
 *
 *   home     It has answered before, and is probably still there.
 *   other    It has answered lately, but stores nothing, like a plain kad-dht node.
 *   silent   It has failed lately, and is not asked again.
 */
export type Acquaintance = 'home' | 'other' | 'silent' | undefined

export interface LookupInit<Id> {
  /** The nodes with which the paths begin. */
  readonly seeds: readonly Id[]
  readonly self: Id
  /** A node's distance from the target. */
  readonly distanceOf: (id: Id) => number
  readonly acquaintanceOf: (id: Id) => Acquaintance
  /** How many of the nearest homes are sought. */
  readonly width: number
  readonly paths: number
  /** The size of an honest answer. */
  readonly k: number
  /** An earlier lookup has met liars. */
  readonly isWary?: boolean
}

interface Path {
  readonly bit: number
  requests: number
  /** How many of its requests were late or have failed. */
  setbacks: number
  probes: number
}

interface Candidate<Id> {
  readonly id: Id
  readonly distance: number
  state: 'new' | 'asked' | 'late' | 'answered' | 'distrusted' | 'failed'
  acquaintance: Acquaintance
  /** The bits of the paths that have heard of it. */
  heardBy: number
  /** Whether a node that is nearer to the target has named it. */
  isConfirmed?: true
  isProbed?: true
  askedBy?: Path
  /** Its answer, if it is a home. */
  named?: readonly Id[]
  range?: string | number | undefined
}

export class Lookup<Id> {
  isOver = false
  /** Whether a node next to the target has hidden its neighbours. */
  hasMetLiars = false
  readonly #init: LookupInit<Id>
  readonly #paths: Path[]
  /** The nearest first. */
  readonly #candidates: Candidate<Id>[] = []
  readonly #byId = new Map<Id, Candidate<Id>>()

  constructor(init: LookupInit<Id>) {
    this.#init = init
    this.#paths = Array.from({ length: init.paths }, (_, at) => ({
      bit: 1 << at,
      requests: 0,
      setbacks: 0,
      probes: 0
    }))
    for (const id of init.seeds) this.#hear(id, 0)
    for (const [at, seed] of this.#candidates.entries()) seed.heardBy = 1 << (at % init.paths)
  }

  /** The nodes to ask now. To be called at the start and after each input, until `isOver`. */
  next(): Id[] {
    const toAsk: Id[] = []
    const pursue = (path: Path, candidates: readonly Candidate<Id>[]): void => {
      for (const candidate of candidates) {
        if (candidate.state === 'new' && path.requests < REQUESTS_PER_PATH * this.#init.k) {
          candidate.state = 'asked'
          candidate.askedBy = path
          path.requests++
          toAsk.push(candidate.id)
        }
        if (candidate.state === 'asked' || candidate.state === 'late') this.isOver = false
      }
    }
    this.isOver = true
    const arrived: Path[] = []
    for (const path of this.#paths) {
      const heads = this.#headsOf(path)
      if (heads.length === 0) arrived.push(path)
      pursue(path, heads)
    }
    for (const path of arrived) pursue(path, this.#soughtBy(path))
    if (!this.isOver) return toAsk
    this.hasMetLiars ||= this.#areNeighboursHidden()
    for (const path of arrived) pursue(path, this.#probesOf(path))
    return toAsk
  }

  /**
   * @param isHome whether the node stores objects
   * @param range the address range from which it has answered, unless that is trusted
   */
  answered(id: Id, named: readonly Id[], isHome: boolean, range?: string | number): void {
    const candidate = this.#byId.get(id)!
    candidate.state = 'answered'
    candidate.acquaintance = isHome ? 'home' : 'other'
    // A path that has nobody to ask branches off here, as when a node joins through a single contact.
    let heardBy = candidate.askedBy!.bit
    for (const path of this.#paths) if (!this.#candidates.some((one) => isOn(path, one))) heardBy |= path.bit
    // kad-dht may add the node whose id is the key.
    const answer = named.slice(0, this.#init.k + 1)
    if (isHome) candidate.named = answer
    for (const other of answer) {
      const one = this.#hear(other, heardBy)
      if (one !== undefined && one.distance > candidate.distance) one.isConfirmed = true
    }
    if (range === undefined) return
    candidate.range = range
    const crowd = this.#candidates.filter((one) => one.range === range)
    for (const one of crowd.length > PER_RANGE ? crowd : []) {
      if (one.state === 'answered') one.askedBy!.setbacks++
      one.state = 'distrusted'
    }
  }

  /** The node may still answer, but others are asked meanwhile. */
  late(id: Id): void {
    this.#setBack(id, 'late')
  }

  failed(id: Id): void {
    this.#setBack(id, 'failed')
  }

  /** The nodes that have answered, the nearest first. */
  get respondents(): Id[] {
    return this.#candidates
      .filter(({ state }) => state === 'answered' || state === 'distrusted')
      .map(({ id }) => id)
  }

  /** The k nearest nodes that the lookup has heard of, the nearest first, whether they have answered or not. */
  get heard(): Id[] {
    return this.#candidates.slice(0, this.#init.k).map(({ id }) => id)
  }

  #setBack(id: Id, state: 'late' | 'failed'): void {
    const candidate = this.#byId.get(id)!
    if (candidate.state === 'asked') candidate.askedBy!.setbacks++
    if (candidate.state === 'asked' || candidate.state === 'late') candidate.state = state
  }

  /** The candidates whose answers the path needs next. None: it has arrived. */
  #headsOf(path: Path): Candidate<Id>[] {
    const heads: Candidate<Id>[] = []
    for (const candidate of this.#candidates) {
      if (!isOn(path, candidate)) continue
      if (candidate.state === 'answered' || heads.push(candidate) === Math.min(1 + path.setbacks, ALPHA))
        break
    }
    return heads
  }

  /** The candidates that a path which has arrived still needs. Nodes that store nothing count only towards k. */
  #soughtBy({ bit }: Path): Candidate<Id>[] {
    const sought: Candidate<Id>[] = []
    let { width, k } = this.#init
    for (const candidate of this.#candidates) {
      const { state, acquaintance, heardBy } = candidate
      if (width === 0 || k === 0) break
      if (state === 'failed' || state === 'distrusted' || (heardBy & bit) === 0) continue
      if (state !== 'new' || acquaintance === undefined) sought.push(candidate)
      if (state === 'late') continue
      k--
      if (acquaintance !== 'other') width--
    }
    return sought
  }

  /** The probe for which the path waits, or else its next one. A late probe is not awaited, because nobody names a dead node either. */
  #probesOf(path: Path): Candidate<Id>[] {
    const { k, paths, isWary } = this.#init
    const awaited = this.#candidates.filter(
      (one) => one.isProbed && one.askedBy === path && one.state === 'asked'
    )
    if (awaited.length > 0) return awaited
    const at = this.#candidates.findIndex((one) => one.state === 'new' && !one.isConfirmed && isOn(path, one))
    const mayGoFar = (isWary || this.hasMetLiars) && path.probes < k / paths
    const probe = this.#candidates[at]
    if (probe === undefined || (at >= k && !mayGoFar)) return []
    probe.isProbed = true
    path.probes++
    return [probe]
  }

  /**
   * The nodes that share more bits with the target than the k-th does are among each other's k nearest. Two of them that have met must
   * therefore name each other.
   */
  #areNeighboursHidden(): boolean {
    const last = this.#candidates[this.#init.k - 1]
    if (last === undefined) return false
    const radius = 2 ** Math.floor(Math.log2(last.distance))
    const near = this.#candidates.filter((one) => one.distance < radius && one.named !== undefined)
    const names = (one: Candidate<Id>, other: Candidate<Id>): boolean => one.named!.includes(other.id)
    return near.some(
      (one) => near.filter((other) => names(other, one) && !names(one, other)).length >= HIDDEN
    )
  }

  #hear(id: Id, heardBy: number): Candidate<Id> | undefined {
    const { self, distanceOf, acquaintanceOf } = this.#init
    if (id === self) return undefined
    const known = this.#byId.get(id)
    if (known !== undefined) {
      known.heardBy |= heardBy
      return known
    }
    const [distance, acquaintance] = [distanceOf(id), acquaintanceOf(id)]
    const state = acquaintance === 'silent' ? 'failed' : 'new'
    const candidate: Candidate<Id> = { id, distance, state, acquaintance, heardBy }
    this.#candidates.splice(
      this.#candidates.findLastIndex((one) => one.distance <= distance) + 1,
      0,
      candidate
    )
    this.#byId.set(id, candidate)
    return candidate
  }
}

/** Whether the path may ask the candidate, waits for it, or has its answer. */
function isOn(path: Path, { state, heardBy, askedBy }: Candidate<unknown>): boolean {
  if (state === 'new') return (heardBy & path.bit) !== 0
  return askedBy === path && (state === 'asked' || state === 'answered')
}
