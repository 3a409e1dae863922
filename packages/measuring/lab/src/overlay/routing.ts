// Runs the lookups of the overlay simulation. A lookup is iterative (its origin asks each node),
// recursive (each node passes it on), or "own" (the protocol sends the messages itself). At each
// step the protocol's methods (../protocols/peer.ts) choose the nodes.
//
// The judge (judge.ts) knows which nodes are responsible for a key, and records the results. A path
// is one of an iterative lookup's disjoint searches, with its shortlist of candidates
// (shortlist.ts). These fields of a lookup (lookup.ts) matter here:
//
//   from, at     the origin, and the node that has the lookup now
//   depth        the hops to the node that was reached last
//   hops         the hops to a responsible node or a holder; -1 until one is reached
//   number       its number in the results; -1 unless it is measured
//   whole        the lookup that this one is a part of, if any
//   unfinished   the number of its requests in flight and of its running parts
import { type LookupOptions, type Message, Peer } from '../protocols/peer.ts'
import type { Host } from './host.ts'
import { brief, checked, listOf } from './ids.ts'
import { Judge } from './judge.ts'
import { type Driver, LookupState } from './lookup.ts'
import type { StoredObject } from './objects.ts'
import { Shortlist } from './shortlist.ts'
import { Request } from './transport.ts'
import type { World } from './world.ts'

/** The minimum capacity of a lookup's shortlist. */
const CANDIDATES = 64
/**
 * A recursive lookup is ended if it is past its timeout after this many hops, because it is
 * probably in a loop.
 */
const MANY_HOPS = 64

export class Routing implements Driver {
  /** Measured lookups that have not ended. */
  measuredInFlight = 0
  /** The ways in which the simulation has carried out the workload's lookups and gets. */
  readonly modes = new Set<LookupState['mode']>()
  readonly world: World
  readonly #judge: Judge
  /** Whether the protocol overrides `prefer`. If not, listing the candidates for it is skipped. */
  readonly #hasPreference: boolean
  #measured = 0
  /** The running lookups that the protocol carries out itself, the oldest first. */
  readonly #own = new Set<LookupState>()
  #isWatching = false
  /**
   * Whether any such lookup has ended properly. If none has, a lookup that times out with nothing
   * in flight is reported as a bug of the protocol.
   */
  #hasEndedOwn = false

  constructor(world: World) {
    this.world = world
    this.#judge = new Judge(world)
    this.#hasPreference = world.protocol.prototype.prefer !== Peer.prototype.prefer
  }

  start(
    from: Host,
    key: number,
    options: LookupOptions,
    object?: StoredObject,
    isMeasured = false
  ): void {
    const { world } = this
    const lookup = new LookupState(world, this, from, key, options, object)
    if (isMeasured) {
      lookup.number = this.#measured++
      this.measuredInFlight++
    }
    if (lookup.whole !== undefined) lookup.whole.unfinished++
    from.peer.onLookupStart(lookup)
    this.#judge.setTargets(lookup)
    if (this.#judge.isAnswer(lookup, from)) {
      lookup.hops = lookup.depth
      if (lookup.endsWhenReached) return this.#finish(lookup)
    }
    from.peer.route(lookup)
    if (!lookup.isRunning || lookup.mode !== 'own') return
    this.#own.add(lookup)
    if (!this.#isWatching) this.#watch()
  }

  /**
   * Ends the protocol's own lookups when they time out. One timer serves them all, since a timer
   * for each would keep them in memory.
   */
  #watch(): void {
    const { world } = this
    this.#isWatching = true
    for (const lookup of this.#own) {
      const deadline = lookup.startedAt + world.phase.workload.timeout + 1
      if (deadline > world.now) return world.at(deadline, () => this.#watch())
      this.#giveUp(lookup)
    }
    this.#isWatching = false
  }

  /**
   * Ends a lookup that has timed out. It throws if the protocol seems never to end its lookups
   * (`#hasEndedOwn`).
   */
  #giveUp(lookup: LookupState): void {
    if (
      !this.#hasEndedOwn &&
      lookup.mode === 'own' &&
      lookup.unfinished === 0 &&
      lookup.from.isOnline
    )
      throw new Error(
        `a ${lookup.purpose} never ended: route() has to lead to lookup.iterate(), lookup.forward() or lookup.end()`
      )
    this.#finish(lookup)
  }

  end(lookup: LookupState, found?: readonly number[]): void {
    if (!lookup.isRunning) return
    if (found !== undefined)
      lookup.found = [...listOf(found, 'lookup.end() was given')].map(
        (id) => this.world.host(id, 'a result').id
      )
    this.#hasEndedOwn = true
    this.#finish(lookup)
  }

  #finish(lookup: LookupState): void {
    if (!lookup.isRunning) return
    const { world } = this
    const { from, at, object } = lookup
    lookup.isRunning = false
    if (this.#own.size > 0) this.#own.delete(lookup)
    if (lookup.number >= 0) this.measuredInFlight--
    // The result is discarded if the requester has left.
    if (!from.isOnline) return
    lookup.ms = world.now - lookup.startedAt + this.#judge.finalHopMs(lookup)
    if (lookup.number >= 0) this.#judge.record(lookup)
    // A get may leave cached copies. A put stores its object at the nodes that it has found, except
    // if the protocol has carried it out itself and has declared no result.
    if (object !== undefined && lookup.purpose !== 'put') this.#cache(lookup, object)
    else if (object !== undefined && (lookup.mode !== 'own' || lookup.found !== undefined))
      world.objects.store(object, this.#judge.keepersOf(lookup))
    // A lookup that has ended at another node takes half a round trip to return to its origin.
    if (at === from) return this.#deliver(lookup)
    world.at(world.now + world.roundTrip(at, from) / 2, () =>
      from.isOnline ? this.#deliver(lookup) : undefined
    )
  }

  /** Passes the result to the origin, and to the lookup that this one is a part of (`whole`). */
  #deliver(lookup: LookupState): void {
    const { whole, from, hops, depth } = lookup
    if (whole?.isRunning) {
      whole.unfinished--
      whole.at = from
      whole.depth = hops >= 0 ? hops : depth
    }
    from.peer.onLookupEnd(lookup)
    lookup.done?.(lookup)
  }

  /** Caches an object after a successful get, at the nodes that the experiment specifies. */
  #cache(lookup: LookupState, object: StoredObject): void {
    const { world } = this
    const { at, lifetime } = world.settings.cache
    if (at === 'none' || lookup.hops < 0) return
    const { origin, visited } = lookup
    const others = lookup.byDistance(
      visited.filter((id) => !world.objects.has(object, world.host(id)))
    )
    for (const id of { asker: [origin], nearest: others.slice(0, 1), path: [origin, ...others] }[
      at
    ])
      world.objects.cache(object, world.host(id), lifetime)
  }

  /**
   * Records that a lookup, and the lookup that it is a part of, has reached a node.
   * @param at the node that has the lookup now
   */
  #reach(lookup: LookupState, host: Host, depth: number, at: Host): void {
    if ((lookup.hops < 0 || depth < lookup.hops) && this.#judge.isAnswer(lookup, host)) {
      lookup.hops = depth
      lookup.answerer = host
    }
    lookup.visited.push(host.id)
    lookup.depth = depth
    lookup.at = at
    const { whole } = lookup
    if (whole?.isRunning !== true) return
    this.#reach(whole, host, depth, at)
    this.#endIfReached(whole)
  }

  #endIfReached(lookup: LookupState): boolean {
    if (lookup.hops < 0 || !lookup.endsWhenReached) return false
    if (lookup.mode === 'own') this.#hasEndedOwn = true
    this.#finish(lookup)
    return true
  }

  #countRequest(lookup: LookupState): void {
    lookup.requests++
    if (lookup.whole?.isRunning) lookup.whole.requests++
  }

  #countTimeout(lookup: LookupState, to: Host, passer: Host | undefined): void {
    lookup.timeouts++
    if (lookup.whole?.isRunning) lookup.whole.timeouts++
    this.#judge.recordStep(lookup, to, undefined, passer)
  }

  #isLate({ startedAt }: LookupState): boolean {
    return this.world.now - startedAt > this.world.phase.workload.timeout
  }

  /** @param path undefined in a recursive lookup, whose requests are one-way */
  #ask(lookup: LookupState, id: number, depth: number, path?: Shortlist): void {
    this.#countRequest(lookup)
    new Step(this, lookup, id, depth, path).send(path === undefined, lookup)
  }

  /**
   * Changes a lookup's mode from `own`, so that the simulation routes it from now on. Returns false
   * if the lookup has ended.
   */
  #take(lookup: LookupState, mode: LookupState['mode']): boolean {
    if (!lookup.isRunning) return false
    if (lookup.mode !== 'own')
      throw new Error(
        'a lookup can iterate() or forward() only once; lookUp(key, { partOf }) starts another'
      )
    lookup.mode = mode
    if (lookup.isRequest) this.modes.add(mode)
    return true
  }

  /**
   * A request has timed out. An iterative lookup continues on its path. A recursive one, which has
   * no `path`, tries another contact if `overlay.detours` allows that, and otherwise ends.
   */
  onStepTimeout({ lookup, from, to, path }: Step): void {
    if (!lookup.isRunning) return
    // The node that held the lookup has left, so the lookup is lost.
    if (!from.isOnline) return this.#finish(lookup)
    this.#countTimeout(lookup, to, path === undefined ? from : undefined)
    if (path === undefined) lookup.silent.push(to.id)
    else path.end(to.id, lookup.distanceOf(to.id), false)
    if (this.#isLate(lookup)) this.#finish(lookup)
    else if (path !== undefined) this.#continuePath(lookup, path)
    else if (this.world.settings.overlay.detours) this.#passOn(lookup)
    else this.#finish(lookup)
  }

  /**
   * A request was answered with the nodes `named`, or a recursive lookup has arrived at its next
   * node.
   */
  onStep(step: Step, named: readonly number[]): void {
    const { lookup, to, depth, path } = step
    if (!lookup.isRunning) return
    if (!lookup.from.isOnline) return this.#finish(lookup)
    this.#reach(lookup, to, depth, path === undefined ? to : step.from)
    if (path !== undefined) return this.#takeAnswer(step, path, named)
    this.#judge.recordStep(lookup, to, this.world.now - step.sentAt, step.from)
    lookup.silent = []
    if (depth > MANY_HOPS && this.#isLate(lookup)) this.#finish(lookup)
    else if (!this.#endIfReached(lookup)) this.#passOn(lookup)
  }

  // Recursive lookups

  forward(lookup: LookupState): void {
    if (!this.#take(lookup, 'recursive')) return
    if (lookup.via === undefined) this.#passOn(lookup)
    else this.#ask(lookup, lookup.via, lookup.depth + 1)
  }

  #passOn(lookup: LookupState): void {
    const { at } = lookup
    const next = at.peer.nextHop(lookup, lookup.silent) ?? at.id
    if (typeof next !== 'number')
      throw new TypeError(`nextHop() returned ${brief(next)}, not an id or undefined`)
    if (next === at.id) this.#finish(lookup)
    else if (lookup.isRunning)
      this.#ask(lookup, checked(next, 'an id, but nextHop() returned it'), lookup.depth + 1)
  }

  // Iterative lookups

  iterate(lookup: LookupState, first: readonly number[]): void {
    if (!this.#take(lookup, 'iterative')) return
    const { paths, width, via, at } = lookup
    for (const name of ['alpha', 'paths', 'width', 'returned'] as const)
      if (!Number.isInteger(lookup[name]) || lookup[name] < 1)
        throw new RangeError(`lookup.${name} is ${brief(lookup[name])}, not a whole number from 1`)
    const { k, answers, replicas, siblings } = this.world.settings.overlay
    const max = Math.max(
      CANDIDATES,
      2 * Math.max(answers, replicas, siblings, width > k ? width : 0)
    )
    const shortlists: Shortlist[] = []
    while (shortlists.length < paths) shortlists.push(new Shortlist(max))
    lookup.shortlists = shortlists
    lookup.openPaths = paths
    const ids = [...listOf(first, 'lookup.iterate() was given')]
    if (via !== undefined) ids.push(via)
    for (let index = 0; index < ids.length; index++) {
      // Deal the contacts out to the paths at random, in equal numbers. This is a Fisher-Yates
      // shuffle that takes each id as soon as it is drawn.
      const other = paths > 1 ? index + this.world.random.upkeep.below(ids.length - index) : index
      const id = checked(ids[other], 'an id, but a lookup begins with it')
      ids[other] = ids[index] as number
      const path = shortlists[index % paths] as Shortlist
      if (id !== at.id) lookup.addCandidate(path, id, lookup.distanceOf(id), lookup.depth + 1)
    }
    for (const path of shortlists) if (lookup.isRunning) this.#continuePath(lookup, path)
  }

  #takeAnswer(
    { lookup, from, to, depth, round, sentAt }: Step,
    path: Shortlist,
    named: readonly number[]
  ): void {
    const { overlay, adversaries } = this.world.settings
    const ms = this.world.now - sentAt
    path.end(to.id, lookup.distanceOf(to.id), true)
    // With `overlay.parallel: first`, only the first answer of a round counts. This one is later,
    // so the nodes that it names are ignored.
    if (overlay.parallel === 'first' && round < path.round && lookup.answerer !== to) {
      this.#judge.recordStep(lookup, to, ms, undefined, named.length)
      return this.#continuePath(lookup, path)
    }
    path.round++
    const best = path.distances[0] ?? Number.POSITIVE_INFINITY
    const { key } = lookup
    const { geometry } = this.world
    const accepted = listOf(from.peer.accept(lookup, named, to.id), 'accept() returned')
    // `added` counts the new candidates, and `nearer` those that are nearer than the path's best so
    // far.
    let [added, nearer] = [0, 0]
    for (let index = 0; index < accepted.length && path.isOpen; index++) {
      const id = checked(accepted[index], 'an id, but an answer names it')
      const distance = geometry.distance(key, id)
      if (id === from.id || !lookup.addCandidate(path, id, distance, depth + 1)) continue
      added++
      if (distance < best) nearer++
    }
    this.#judge.recordStep(lookup, to, ms, undefined, named.length, nearer)
    // The path follows the forged contacts, which lead nowhere.
    if (to.isAdversary && adversaries.answer === 'forged') return this.#endPath(lookup, path)
    if (this.#endIfReached(lookup)) return
    if (this.#isLate(lookup)) this.#finish(lookup)
    else this.#continuePath(lookup, path, added)
  }

  /**
   * Sends the next requests of a path, or ends it.
   * @param added how many nodes the last answer has added
   */
  #continuePath(lookup: LookupState, path: Shortlist, added = 0): void {
    const { parallel, end } = this.world.settings.overlay
    const { alpha, width } = lookup
    // At most α requests are in flight. The exceptions are `overlay.parallel: loose` and `first`
    // (../experiment/settings.ts), which add a request for each new node, up to α more.
    const more = path.running + Math.min(added, alpha)
    let max = alpha
    if (parallel === 'loose') max = Math.max(alpha, more)
    if (parallel === 'first' && path.running > 0) max = more
    if (!path.isOpen || !lookup.isRunning) return
    if (end === 'together' && Shortlist.areSettled(lookup.shortlists, width))
      return this.#finish(lookup)
    if (parallel === 'rounds' && path.running > 0) return
    if (!path.isSettled(width)) {
      while (path.running < max) {
        const index = this.#nextToAsk(lookup, path, Math.max(width, alpha))
        if (index < 0) break
        this.#ask(lookup, path.ids[index] as number, path.ask(index), path)
      }
      if (path.running > 0) return
    }
    // With `asksAgain`, a full answer (`hasMore`) may have left contacts out. So if all nearer
    // candidates were silent, the nearest node that has answered is asked again, for twice as many.
    if (lookup.hasMore && lookup.hops < 0 && path.reopen()) {
      lookup.returned *= 2
      return this.#continuePath(lookup, path)
    }
    this.#endPath(lookup, path)
  }

  #nextToAsk(lookup: LookupState, path: Shortlist, width: number): number {
    const first = path.next(width)
    if (first < 0 || !this.#hasPreference) return first
    const candidates = path.unasked(width)
    const id = lookup.at.peer.prefer(lookup, candidates)
    if (!candidates.includes(id))
      throw new RangeError(`prefer() returned ${brief(id)}, which is not one of the candidates`)
    return path.ids.indexOf(id)
  }

  #endPath(lookup: LookupState, path: Shortlist): void {
    if (!path.isOpen) return
    path.isOpen = false
    if (--lookup.openPaths === 0) this.#finish(lookup)
  }

  // The protocol's own messages

  transmit(from: Host, id: number, message: Message<Peer, unknown>, isOneWay: boolean): void {
    const lookup = message.lookup as LookupState | undefined
    if (lookup?.isRunning) {
      this.#countRequest(lookup)
      lookup.unfinished++
    }
    new OwnRequest(this, from, id, message, isOneWay).send(isOneWay, lookup)
  }

  /** Runs a message at its receiver, and returns the reply. */
  onOwnAnswer(
    { lookup, from, to, depth, sentAt, isOneWay }: OwnRequest,
    run: () => unknown
  ): unknown {
    const at = isOneWay ? to : from
    if (lookup?.isRunning !== true || !at.isOnline) return run()
    const ms = this.world.now - sentAt
    // If the simulation routes the lookup, an extra message of the protocol counts for it, but does
    // not advance it.
    const isMoved = lookup.mode === 'own'
    lookup.unfinished--
    if (isMoved) this.#reach(lookup, to, depth, at)
    // The receiver of a one-way message may end the lookup, so the step is recorded first: steps
    // have to precede the lookup's row.
    if (isOneWay) this.#judge.recordStep(lookup, to, ms, from)
    const reply = isOneWay ? undefined : run()
    if (!isOneWay) this.#judge.recordReply(lookup, to, ms, reply)
    if (isMoved) this.#endIfReached(lookup)
    return isOneWay ? run() : reply
  }

  onOwnTimeout({ lookup, from, to, depth, isOneWay }: OwnRequest): void {
    if (lookup?.isRunning !== true) return
    lookup.unfinished--
    this.#countTimeout(lookup, to, isOneWay ? from : undefined)
    if (lookup.mode !== 'own') return
    lookup.at = from
    lookup.depth = depth - 1
  }
}

/** A request of `iterate` or `forward`. */
class Step extends Request {
  readonly lookup: LookupState
  readonly depth: number
  /** Undefined in a recursive lookup. */
  readonly path: Shortlist | undefined
  /** The path's round when the request was sent. */
  readonly round: number
  readonly #routing: Routing

  constructor(routing: Routing, lookup: LookupState, id: number, depth: number, path?: Shortlist) {
    super(routing.world, lookup.at, id)
    this.#routing = routing
    this.lookup = lookup
    this.depth = depth
    this.path = path
    this.round = path?.round ?? 0
  }

  protected onAnswer(): void {
    const { lookup, to, path } = this
    to.peer.onRequest(lookup, this.from.id)
    const named = path === undefined ? [] : listOf(to.peer.answer(lookup), 'answer() returned')
    if (path !== undefined) lookup.hasMore = lookup.asksAgain && named.length === lookup.returned
    this.count(named.length)
    this.#routing.onStep(this, named)
    this.introduce()
  }

  protected onTimeout(): void {
    this.#routing.onStepTimeout(this)
  }
}

/** A request of `ask` or `send`. */
class OwnRequest extends Request {
  readonly lookup: LookupState | undefined
  readonly depth: number
  readonly isOneWay: boolean
  readonly #message: Message<Peer, unknown>
  readonly #routing: Routing

  constructor(
    routing: Routing,
    from: Host,
    id: number,
    message: Message<Peer, unknown>,
    isOneWay: boolean
  ) {
    super(routing.world, from, id)
    this.#routing = routing
    this.#message = message
    this.lookup = message.lookup as LookupState | undefined
    this.depth = (this.lookup?.depth ?? 0) + 1
    this.isOneWay = isOneWay
    this.bytes = message.bytes ?? 0
  }

  protected onAnswer(): void {
    const { from, to } = this
    const { run, reply } = this.#message
    this.introduce()
    const value = this.#routing.onOwnAnswer(this, () => run?.(to.peer))
    this.count(Array.isArray(value) ? value.length : 0)
    if (from.isOnline) reply?.(value, this.world.now - this.sentAt)
  }

  protected onTimeout(): void {
    if (!this.from.isOnline) return
    this.#routing.onOwnTimeout(this)
    this.#message.timeout?.()
  }
}
