// The state of one lookup in the overlay simulation. A protocol sees it as a Lookup
// (../protocols/peer.ts); routing.ts moves it along, and judge.ts decides whether it has succeeded.
// A lookup runs in one of three modes, which the protocol's `route` chooses:
//
//   iterative   the origin asks node after node for nearer contacts, as in Kademlia
//   recursive   each node passes the lookup on to the next one
//   own         the protocol sends the requests itself
import type { Lookup, LookupOptions } from '../protocols/peer.ts'
import type { Host } from './host.ts'
import type { StoredObject } from './objects.ts'
import type { Shortlist } from './shortlist.ts'
import type { World } from './world.ts'

/** Carries out what a protocol asks of a lookup. routing.ts implements it. */
export interface Driver {
  iterate(lookup: LookupState, first: readonly number[]): void
  forward(lookup: LookupState): void
  end(lookup: LookupState, found?: readonly number[]): void
}

/** The fields that a protocol sees are described at `Lookup`. */
export class LookupState implements Lookup {
  // ── What is looked up, and by whom ──

  /** The node that started the lookup, and its id. */
  readonly from: Host
  readonly origin: number
  readonly purpose: string
  readonly isRequest: boolean
  readonly startedAt: number
  readonly via: number | undefined
  /** The outermost lookup that this one is a part of (`partOf`). */
  readonly whole: LookupState | undefined
  readonly done: LookupOptions['done']
  /** The object that is looked for or stored. */
  readonly object: StoredObject | undefined
  state: object

  // ── Settings, which the protocol may change in `onLookupStart` ──

  isRecursive: boolean
  endsWhenReached: boolean
  alpha: number
  paths: number
  width: number
  returned: number
  asksAgain = false

  // ── Progress, in all modes ──

  mode: 'own' | 'iterative' | 'recursive' = 'own'
  isRunning = true
  /** The node that has the lookup now. Only a recursive lookup leaves its origin. */
  at: Host
  readonly visited: number[] = []
  depth: number
  requests = 0
  timeouts = 0

  // ── Progress, in one mode ──

  /** Iterative: the candidates of each path. */
  shortlists: readonly Shortlist[] = []
  /** Iterative: how many paths have not ended yet. */
  openPaths = 0
  /**
   * Iterative, with `asksAgain`: whether the last answer was full, so that its node may know more
   * contacts.
   */
  hasMore = false
  /** Recursive: the current node's contacts that timed out. */
  silent: number[] = []
  /** Own: how many of the protocol's requests have had neither an answer nor a timeout yet. */
  unfinished = 0

  // ── For the judge: the right answer by global knowledge, and the outcome ──

  /** The lookup's number in the run, or -1 if it is not measured. */
  number = -1
  /** The node that was nearest to the key at the start. */
  nearest: number | undefined
  /** The distance of the farthest node that is responsible for the key. */
  farthest = -1
  /**
   * In Chord's space: the node that is responsible for the key. Undefined if the lookup seeks the
   * node before the key for its own sake, as a join does.
   */
  owner: Host | undefined
  /** The responsible node that was reached in the fewest hops. */
  answerer: Host | undefined
  /**
   * The hops to the first responsible node or holder of the object, or -1 if the lookup has reached
   * none.
   */
  hops = -1
  /** What the protocol has declared as the result. */
  found: readonly number[] | undefined
  ms = 0

  readonly #key: number
  readonly #world: World
  readonly #driver: Driver

  constructor(
    world: World,
    driver: Driver,
    from: Host,
    key: number,
    {
      partOf,
      purpose = partOf === undefined ? 'maintenance' : 'part',
      via,
      state = {},
      done
    }: LookupOptions,
    object: StoredObject | undefined
  ) {
    const { overlay } = world.settings
    const whole = partOf as LookupState | undefined
    this.#world = world
    this.#driver = driver
    this.from = from
    this.at = from
    this.origin = from.id
    this.#key = key
    this.purpose = purpose
    this.via = via
    this.state = state
    this.done = done
    this.object = object
    this.whole = whole?.whole ?? whole
    this.depth = whole?.depth ?? 0
    this.startedAt = world.now
    this.isRequest = purpose === 'lookup' || purpose === 'get' || whole?.isRequest === true
    this.isRecursive = overlay.routing === 'recursive'
    this.endsWhenReached = overlay.end === 'reached' && world.phase.workload.success !== 'all'
    this.alpha = overlay.alpha
    this.paths = overlay.paths
    this.width = purpose === 'put' ? Math.max(overlay.answers, overlay.replicas) : overlay.answers
    this.returned = purpose === 'put' ? overlay.returnedToPuts : overlay.returned
  }

  get key(): number {
    return this.#key
  }

  /**
   * The judge relies on the key, so a protocol that assigns it gets an error that says what to do
   * instead.
   */
  set key(_: number) {
    throw new TypeError(
      'lookup.key cannot be changed; lookUp(key, { partOf: lookup }) seeks another key'
    )
  }

  iterate(first: readonly number[]): void {
    this.#driver.iterate(this, first)
  }

  forward(): void {
    this.#driver.forward(this)
  }

  end(found?: readonly number[]): void {
    this.#driver.end(this, found)
  }

  closest(count: number): number[] {
    return this.byDistance(this.answered()).slice(0, count)
  }

  distanceOf(id: number): number {
    return this.#world.geometry.distance(this.key, id)
  }

  /** Sorts the ids in place, the nearest first. */
  byDistance(ids: number[]): number[] {
    return ids.sort((a, b) => this.distanceOf(a) - this.distanceOf(b) || a - b)
  }

  answered(): number[] {
    return this.mode === 'iterative'
      ? this.shortlists.flatMap((path) => path.answered())
      : [...new Set(this.visited)]
  }

  /** Adds a candidate to a path, unless another path has it: paths are disjoint. */
  addCandidate(path: Shortlist, id: number, distance: number, depth: number): boolean {
    const { shortlists } = this
    if (shortlists.length > 1)
      for (const other of shortlists) if (other.has(id, distance)) return false
    return path.add(id, distance, depth)
  }
}
