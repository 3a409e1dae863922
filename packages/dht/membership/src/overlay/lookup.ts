// One Kademlia lookup: decides which nodes to ask for the nodes that they know near a target, and
// when to stop. Its caller sends the requests: the overlay (overlay.ts), or the lab.
//
//   1. The lookup follows disjoint paths, as in S/Kademlia. A path learns only from its own
//      answers, and no node is asked by two paths. So a liar misleads one path, and one honest path
//      is enough.
//   2. A path asks its nearest candidate, until an answer names no nearer node. The path has then
//      "arrived". Each request that is late or fails is a "setback", after which the path keeps one
//      more request in flight.
//   3. The path then asks the `width` nearest nodes that it has heard of, except those that are
//      known or that another path has asked.
//   4. If more than two nodes of one address range answer, one attacker may run them all. The paths
//      then continue past them.
//   5. Liars hide honest nodes by naming only each other. So the lookup ends with probes of the
//      nodes that no nearer node has named: all among the k nearest, and as many farther ones as
//      `Wariness` says.
//   6. A rumour is a node that one path has heard of, but no finished path has. A liar has either
//      made it up, or hidden it from the finished paths. Only a request can tell which. So after a
//      setback a path probes its α nearest rumours at once. It gives up all its rumours if one of
//      those probes fails, and the others fail or are late.
//
// A lookup that finds nothing new therefore costs one request for each path.
import type { Millis } from '@halley/basics'

/** The number of disjoint paths. */
export const PATHS = 4

/** A request is late after this part of its timeout. */
export const LATE_AFTER = 1 / 2

/** Kademlia's α: the most requests that a path has in flight while it approaches the target. */
const ALPHA = 4

/** How many nodes of one address range may answer before all of them are distrusted. */
const PER_RANGE = 2

/** A node is taken for a liar if it hides this many neighbours. An honest one may have lost one. */
const HIDDEN = 2

/**
 * The most suspected liars that a lookup asks a second time. While many nodes join at once, most
 * answers are soon out of date, and look suspicious.
 */
const SUSPECTS = 3

/** How many probes each path may send beyond the k nearest nodes. */
const FAR_PROBES = { trusting: 0, first: 3, wary: 10 }

/**
 * Probes are sent one after the other, so that each can follow the last, unless they would take
 * more rounds than this.
 */
const PROBE_ROUNDS = 5

/** How long a node stays wary after it has caught a liar. */
export const WARY_MS = 3_600_000

/** A path asks at most this multiple of k nodes, however many nearer ones a liar invents. */
const REQUESTS_PER_PATH = 2

/**
 * What the node that runs the lookup knows of another node.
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
  /**
   * Whether a node has named too many dead nodes. A candidate that only such nodes name is not
   * asked.
   */
  readonly isDiscredited?: ((id: Id) => boolean) | undefined
  /** How many probes each path may send beyond the k nearest nodes, from `Wariness.farProbes`. */
  readonly farProbes: number
}

/**
 * Decides how many extra probes a node's lookups send, from what the node has seen of liars. A
 * lookup that meets only liars looks like any other, so a node cannot wait for evidence. Its first
 * lookup therefore sends a few probes, to find an honest node that exposes the liars. After the
 * node has caught a liar, all its lookups send many probes for an hour.
 */
export class Wariness {
  #hasLooked = false
  #until = Number.NEGATIVE_INFINITY

  farProbes(now: Millis): number {
    if (now < this.#until) return FAR_PROBES.wary
    return this.#hasLooked ? FAR_PROBES.trusting : FAR_PROBES.first
  }

  /** To be called after each `next` of a lookup. */
  note<Id>({ isOver, isLarge, hasMetLiars }: Lookup<Id>, now: Millis): void {
    this.#hasLooked ||= isOver && isLarge
    if (hasMetLiars) this.#until = now + WARY_MS
  }
}

interface Path {
  /** The path's bit in a set of paths, such as `heardBy`. */
  readonly bit: number
  requests: number
  /** How many of its requests were late or have failed. */
  setbacks: number
  probes: number
}

/** A node that the lookup has heard of. */
interface Candidate<Id> {
  readonly id: Id
  readonly distance: number
  /**
   * `distrusted`: it has answered from a crowded address range (rule 4). `#judge` sets a suspect
   * back to `new`, to ask it again.
   */
  state: 'new' | 'asked' | 'late' | 'answered' | 'distrusted' | 'failed'
  acquaintance: Acquaintance
  /** The bits of the paths that have heard of it. */
  heardBy: number
  /** The nodes that have named it. */
  readonly namers: Id[]
  /** Whether a node that is nearer to the target has named it. */
  isConfirmed?: true
  isProbed?: true
  askedBy?: Path
  /** The neighbours that its first answer has omitted, if it was therefore asked again. */
  omitted?: readonly Candidate<Id>[]
  /** The nodes that its answer has named. Undefined until it has answered. */
  named?: readonly Id[]
  /** The address range from which it has answered (rule 4). */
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
    // The seeds are dealt out to the paths in turn, the nearest first.
    for (const [at, seed] of this.#candidates.entries()) seed.heardBy = 1 << (at % init.paths)
  }

  /** The nodes to ask now. To be called at the start and after each input, until `isOver`. */
  next(): Id[] {
    const toAsk: Id[] = []
    // Asks those of the candidates that are new, within the path's limit of requests.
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
    this.#dropDiscredited()
    // `pursue` sets this back if any candidate that it is given has yet to answer.
    this.isOver = true
    const finished = this.#paths.reduce(
      (bits, path) => (this.#isFinished(path) ? bits | path.bit : bits),
      0
    )
    const arrived: Path[] = []
    for (const path of this.#paths) {
      pursue(path, this.#testRumours(path, finished))
      const heads = this.#headsOf(path)
      if (heads.length === 0) arrived.push(path)
      pursue(path, heads)
    }
    for (const path of arrived) pursue(path, this.#soughtBy(path))
    if (!this.isOver) return toAsk
    // All paths have their nearest nodes. What remains is the search for liars (rule 5).
    const suspect = this.hasMetLiars ? undefined : this.#judge()
    if (suspect?.state === 'new') {
      suspect.state = 'asked'
      toAsk.push(suspect.id)
    }
    this.isOver = suspect === undefined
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
    // The named nodes become known to the path that asked, and to each path that has no node to
    // ask. There are such paths when a node joins through a single contact.
    let heardBy = candidate.askedBy!.bit
    for (const path of this.#paths)
      if (!this.#candidates.some((one) => isOn(path, one))) heardBy |= path.bit
    // An answer may have k + 1 nodes, because libp2p's kad-dht may add the node whose id is the
    // key.
    const answer = named.slice(0, this.#init.k + 1)
    candidate.named = answer
    for (const other of answer) {
      const one = this.#hear(other, heardBy)
      if (one === undefined) continue
      if (!one.namers.includes(id)) one.namers.push(id)
      if (one.distance > candidate.distance) one.isConfirmed = true
    }
    if (range === undefined) return
    candidate.range = range
    const crowd = this.#candidates.filter((one) => one.range === range)
    if (crowd.length <= PER_RANGE) return
    for (const one of crowd) {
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
    return this.#candidates.filter(({ named }) => named !== undefined).map(({ id }) => id)
  }

  /**
   * The k nearest nodes that the lookup has heard of, the nearest first, whether they have answered
   * or not.
   */
  get heard(): Id[] {
    return this.#candidates.slice(0, this.#init.k).map(({ id }) => id)
  }

  /** Whether the lookup has heard of k nodes. In a smaller network nobody can be caught lying. */
  get isLarge(): boolean {
    return this.#candidates.length >= this.#init.k
  }

  /** The nodes that have named this one. */
  namersOf(id: Id): readonly Id[] {
    return this.#byId.get(id)?.namers ?? []
  }

  /** Gives up on the unknown nodes that only discredited nodes have named. */
  #dropDiscredited(): void {
    const { isDiscredited, seeds } = this.#init
    if (!isDiscredited || !this.#candidates.some(({ id, named }) => named && isDiscredited(id)))
      return
    for (const one of [...this.#candidates]) {
      const isKnown =
        one.named !== undefined || one.acquaintance === 'home' || seeds.includes(one.id)
      if (isKnown || !one.namers.every(isDiscredited)) continue
      if (one.askedBy !== undefined) one.state = 'failed'
      else {
        this.#candidates.splice(this.#candidates.indexOf(one), 1)
        this.#byId.delete(one.id)
      }
    }
  }

  /** The candidates that the path is about to ask, or waits for. */
  #awaitedBy(path: Path): Candidate<Id>[] {
    const heads = this.#headsOf(path)
    return heads.length > 0 ? heads : this.#soughtBy(path).filter(isOpen)
  }

  #isFinished(path: Path): boolean {
    const isAnswered = this.#candidates.some(
      ({ askedBy, named }) => askedBy === path && named !== undefined
    )
    return isAnswered && this.#awaitedBy(path).length === 0
  }

  /**
   * If a rumour delays the path, returns the rumours to probe, or gives them all up.
   * @param finished the bits of the paths that have finished
   */
  #testRumours(path: Path, finished: number): Candidate<Id>[] {
    if (path.setbacks === 0 || finished === 0) return []
    const isRumour = ({ id, heardBy }: Candidate<Id>): boolean =>
      (heardBy & path.bit) !== 0 && (heardBy & finished) === 0 && !this.#init.seeds.includes(id)
    if (!this.#awaitedBy(path).some(isRumour)) return []
    const rumours = this.#candidates.filter(isRumour)
    const sample = rumours.slice(0, ALPHA)
    const states = sample.map(({ state }) => state)
    const seemMadeUp =
      states.includes('failed') && states.every((state) => state === 'late' || state === 'failed')
    if (seemMadeUp) for (const one of rumours.filter(isOpen)) one.state = 'failed'
    for (const one of sample) if (one.state === 'new') one.isProbed = true
    return sample
  }

  #setBack(id: Id, state: 'late' | 'failed'): void {
    const candidate = this.#byId.get(id)!
    if (candidate.state === 'asked') candidate.askedBy!.setbacks++
    if (candidate.state === 'asked' || candidate.state === 'late') candidate.state = state
  }

  /**
   * The candidates whose answers the path needs next. These are its nearest ones: one, and one more
   * for each setback, up to α. Empty if the path has arrived: its nearest candidate has answered.
   */
  #headsOf(path: Path): Candidate<Id>[] {
    const heads: Candidate<Id>[] = []
    for (const candidate of this.#candidates) {
      if (!isOn(path, candidate)) continue
      if (
        candidate.state === 'answered' ||
        heads.push(candidate) === Math.min(1 + path.setbacks, ALPHA)
      )
        break
    }
    return heads
  }

  /**
   * The candidates whose answers a path still needs once it has arrived (rule 3). They are among
   * the `width` nearest homes and the k nearest nodes. A node that stores nothing counts only
   * towards k.
   */
  #soughtBy({ bit }: Path): Candidate<Id>[] {
    const sought: Candidate<Id>[] = []
    let { width, k } = this.#init
    for (const candidate of this.#candidates) {
      const { state, acquaintance, heardBy } = candidate
      if (width === 0 || k === 0) break
      if (state === 'failed' || state === 'distrusted' || (heardBy & bit) === 0) continue
      // A known node fills its place without being asked (rule 3). A late one is still awaited, but
      // leaves its place to the next.
      if (state !== 'new' || acquaintance === undefined) sought.push(candidate)
      if (state === 'late') continue
      k--
      if (acquaintance !== 'other') width--
    }
    return sought
  }

  /**
   * The probes of rule 5 that the path has in flight, and those that it should send next. A late
   * probe is not awaited: its node is probably dead, which would explain why no nearer node names
   * it.
   */
  #probesOf(path: Path): Candidate<Id>[] {
    const farProbes = this.hasMetLiars ? FAR_PROBES.wary : this.#init.farProbes
    const atOnce = Math.max(1, farProbes / PROBE_ROUNDS)
    const probes = this.#candidates.filter(
      (one) => one.isProbed && one.askedBy === path && one.state === 'asked'
    )
    for (const [at, one] of this.#candidates.entries()) {
      if (probes.length >= atOnce || (at >= this.#init.k && path.probes >= farProbes)) break
      if (one.state !== 'new' || one.isConfirmed || !isOn(path, one)) continue
      one.isProbed = true
      path.probes++
      probes.push(one)
    }
    return probes
  }

  /**
   * Looks for a liar among the k nearest homes. A home is a suspect if its answer omits several
   * neighbours whose own answers name it, so that it must have met them. It may have met them only
   * after it answered. So a suspect is asked again, and is a liar only if it omits them again.
   * @returns the suspect whose second answer is needed, if any
   */
  #judge(): Candidate<Id> | undefined {
    const { k } = this.#init
    const last = this.#candidates[k - 1]
    if (last === undefined) return undefined
    // `radius` is the largest power of two within the distance of the k-th candidate. An honest
    // home inside it may omit nodes beyond it: for that home they all share one bucket, which may
    // be full. Such omissions do not count.
    const radius = 2 ** Math.floor(Math.log2(last.distance))
    const homes = this.#candidates
      .slice(0, k)
      .filter((one) => one.named && one.acquaintance === 'home')
    const names = (one: Candidate<Id>, other: Candidate<Id>): boolean =>
      one.named!.includes(other.id)
    const hasEnoughSuspects = homes.filter((one) => one.omitted).length >= SUSPECTS
    for (const home of homes) {
      if (home.state === 'asked') return home
      if (home.state === 'late' || home.state === 'failed' || (hasEnoughSuspects && !home.omitted))
        continue
      const omitted = (home.omitted ?? homes).filter(
        (other) =>
          (other.distance < radius || home.distance >= radius) &&
          names(other, home) &&
          !names(home, other)
      )
      if (omitted.length < HIDDEN) continue
      if (home.omitted === undefined) return Object.assign(home, { omitted, state: 'new' })
      this.hasMetLiars = true
      break
    }
    return undefined
  }

  /**
   * Adds a node to the candidates, or notes that more paths have heard of it. Undefined for this
   * node itself.
   * @param heardBy the bits of these paths
   */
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
    const candidate: Candidate<Id> = { id, distance, state, acquaintance, heardBy, namers: [] }
    const at = this.#candidates.findLastIndex((one) => one.distance <= distance) + 1
    this.#candidates.splice(at, 0, candidate)
    this.#byId.set(id, candidate)
    return candidate
  }
}

/** Whether the candidate has neither answered nor failed yet. */
function isOpen({ state }: Candidate<unknown>): boolean {
  return state === 'new' || state === 'asked' || state === 'late'
}

/** Whether the path may ask the candidate, waits for it, or has its answer. */
function isOn(path: Path, { state, heardBy, askedBy }: Candidate<unknown>): boolean {
  if (state === 'new') return (heardBy & path.bit) !== 0
  return askedBy === path && (state === 'asked' || state === 'answered')
}
