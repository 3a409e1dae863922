// Decides which nodes are in the network of the overlay simulation: the first nodes, churn and
// failures. The protocol then carries out the joins and departures. A Sybil is an adversary that
// chooses its id.
//
// A `Host` is the simulation's record of a node, and its `peer` runs the protocol. A host is online
// from its arrival. It is among `world.members`, the nodes responsible for keys, only after
// `admit`. In a frozen world (`overlay.static`) no table changes, so the protocol's `join` and
// `leave` are skipped.
import type { Phase } from '../experiment/settings.ts'
import { JOIN_AGAIN_MS, type Network, type Peer } from '../protocols/peer.ts'
import { type Churn, createChurn } from './churn.ts'
import type { Host } from './host.ts'
import { checked, readOnly, SortedIds } from './ids.ts'
import type { Report } from './report.ts'
import { SPACE } from './space.ts'
import type { Session } from './trace.ts'
import { sessionsFor } from './trace-fit.ts'
import type { World } from './world.ts'

/** The interval between the joins of the initial nodes. */
const JOIN_GAP_MS = 20
/**
 * After this many arrivals without one completed join, the protocol's `join` is probably faulty.
 */
const MANY_ARRIVALS = 10

export class Membership {
  readonly #world: World
  readonly #report: Report
  readonly #network: Network
  readonly #createPeer: (host: Host) => Peer
  /** The nodes with which the run begins. */
  readonly #first: Host[] = []
  readonly #sybils = new Set<Host>()
  /** The remaining sessions of each node of a trace. */
  readonly #traces = new Map<Host, Session[]>()
  #churn: Churn
  /** The number of initial nodes. With `overlay.ids: even`, they divide the key space evenly. */
  #nodes: number
  #arrivals = 0
  #hasAdmitted = false

  constructor(world: World, report: Report, network: Network, createPeer: (host: Host) => Peer) {
    this.#world = world
    this.#report = report
    this.#network = network
    this.#createPeer = createPeer
    this.#nodes = world.settings.nodes
    this.#churn = createChurn(world.settings.churn, world.settings.nodes, world.random.churn)
  }

  /**
   * Creates the initial network, and sets the clock. It yields after each node.
   * @param readyAt when the tables have to be complete
   */
  *populate(readyAt: number): Generator<void> {
    const world = this.#world
    const { overlay, nat } = world.settings
    world.queue.now = readyAt
    yield* this.#createFirst()
    yield* this.#placeSybils()
    const first = this.#first
    // With `overlay.tables: joined`, the nodes join one at a time, starting so early that the last
    // arrives just before `readyAt`. Otherwise each node fills its table from the list of all
    // nodes.
    if (overlay.tables === 'joined' && !['chord', 'ring'].includes(world.protocol.family)) {
      world.queue.now = readyAt - JOIN_GAP_MS * first.length
      for (const [at, host] of first.entries())
        world.at(world.now + at * JOIN_GAP_MS, () => this.#arrive(host))
      return
    }
    const all = new SortedIds(world.geometry)
    const view = readOnly(all)
    all.replace(first.filter((host) => nat.listed || !host.isBehindNat).map(({ id }) => id))
    world.members.replace(first.filter((host) => host.answersForKeys).map(({ id }) => id))
    for (const host of first) {
      this.#enter(host)
      host.hasJoined = true
    }
    world.isFilling = true
    for (const { peer } of first) yield peer.fill(view)
    world.isFilling = false
    for (const { peer } of first) yield peer.start(true)
  }

  /** Creates the initial nodes, online and offline. */
  *#createFirst(): Generator<void> {
    const { trace } = this.#world.settings.churn
    if (trace !== undefined) {
      const { settings, recorder } = this.#world
      const all = sessionsFor(trace, settings, recorder.warn, recorder.read)
      this.#nodes = all.length
      for (const sessions of all) yield this.#follow(this.#create(), sessions)
      return
    }
    for (const { isOnline, left } of this.#churn.firstNodes()) {
      const host = this.#create()
      if (isOnline) {
        this.#first.push(host)
        host.leavesAt = left
      } else this.#world.at(left, () => this.#arrive(host))
      yield
    }
  }

  /** Places adversaries next to the key of each object. They never leave. */
  *#placeSybils(): Generator<void> {
    const { beside } = this.#world.settings.adversaries
    for (const { key } of this.#world.objects.all)
      for (let step = 1, placed = 0; placed < beside; step++) {
        // `key ^ step` is the id at the XOR distance `step` from the key.
        if (this.#world.isTaken(key ^ step)) continue
        placed++
        const sybil = this.#create(key ^ step)
        this.#sybils.add(sybil)
        this.#first.push(sybil)
        yield
      }
  }

  /** Creates a host and its peer. @param beside for a Sybil: its id, which is next to a key */
  #create(beside?: number): Host {
    const world = this.#world
    const { ids } = world.random
    const { overlay, nat, adversaries } = world.settings
    const nodes = this.#nodes
    const node = world.hosts.length
    const even =
      overlay.ids === 'even' && node < nodes ? Math.floor((node * SPACE) / nodes) : undefined
    let id = beside ?? even ?? ids.below(SPACE)
    while (world.isTaken(id)) id = ids.below(SPACE)
    const isBehindNat = beside === undefined && ids.chance(nat.share)
    const isAdversary = beside !== undefined || ids.chance(adversaries.share)
    id = checked(
      world.protocol.chooseId(id, isAdversary, this.#network),
      'an id, but chooseId() returned it'
    )
    while (world.isTaken(id)) id = (id + 1) % SPACE
    const host = world.add(id, isBehindNat, isAdversary)
    host.state = this.#createPeer(host)
    return host
  }

  /** Schedules the next session of a trace. */
  #follow(host: Host, sessions: Session[]): void {
    this.#traces.set(host, sessions)
    const [next] = sessions
    if (next === undefined) return
    if (next.from > 0) this.#world.at(next.from, () => this.#arrive(host))
    else {
      this.#first.push(host)
      host.leavesAt = next.to
      sessions.shift()
    }
  }

  /** Brings a host online, and schedules its departure. */
  #enter(host: Host): void {
    const { online, adversaries } = this.#world
    host.isOnline = true
    host.place = online.length
    online.push(host)
    if (host.isAdversary && !host.isBehindNat) adversaries.add(host.id)
    this.#planLeave(host)
  }

  #planLeave(host: Host): void {
    const world = this.#world
    const { leavesAt } = host
    if (leavesAt >= world.endsAt) return
    world.at(leavesAt, () => {
      // A phase with other churn, or a failure, may have superseded this.
      if (host.leavesAt === leavesAt) this.#leave(host, false)
    })
  }

  /** A host comes online during the run, and begins to join. */
  #arrive(host: Host): void {
    const next = this.#traces.get(host)?.shift()
    if (next !== undefined) host.leavesAt = next.to
    else if (host.leavesAt === Number.POSITIVE_INFINITY)
      host.leavesAt = this.#world.now + this.#churn.session()
    this.#enter(host)
    this.#report.arrived(host)
    this.#arrivals++
    this.join(host)
  }

  /** Whether many nodes have arrived, but none has completed its join. */
  get isClosed(): boolean {
    return this.#arrivals >= MANY_ARRIVALS && !this.#hasAdmitted
  }

  /** Lets the protocol join a node through a random member. */
  join(host: Host): void {
    const world = this.#world
    const { members } = world
    if (!host.isOnline) return
    if (world.isFrozen) return this.admit(host)
    const via = members.size === 0 ? undefined : members.at(world.random.upkeep.below(members.size))
    if (via !== host.id) host.peer.join(via)
    // The node has picked itself, or is the only member, so it tries again later.
    else world.at(world.now + (members.size > 1 ? 1 : JOIN_AGAIN_MS), () => this.join(host))
  }

  /** The node is part of the overlay from this moment on. */
  admit(host: Host): void {
    this.#hasAdmitted = true
    host.hasJoined = true
    if (host.answersForKeys) this.#world.members.add(host.id)
  }

  /** @param isFailure whether it leaves without notice, and without a replacement */
  #leave(host: Host, isFailure: boolean): void {
    const world = this.#world
    const { churn } = world.phase
    const { peer } = host
    if (!isFailure && world.random.graceful.chance(churn.graceful) && !world.isFrozen) {
      host.isLeaving = true
      peer.leave()
      host.isLeaving = false
    }
    this.#report.leaving(host)
    host.isOnline = false
    host.hasJoined = false
    host.session++
    host.leavesAt = Number.POSITIVE_INFINITY
    const last = world.online.pop() as Host
    if (last !== host) {
      world.online[host.place] = last
      last.place = host.place
    }
    world.members.delete(host.id)
    world.adversaries.delete(host.id)
    peer.onLeft()
    // Under churn, the same node returns later with its state and objects, or else a new node takes
    // its place.
    const isSame = churn.identity === 'same'
    if (!isSame || isFailure) {
      host.state = undefined
      world.objects.drop(host)
    }
    if (isFailure) return
    this.#report.resetTraffic(host)
    const next = isSame ? host : this.#create()
    const trace = this.#traces.get(host)
    this.#traces.delete(host)
    if (trace !== undefined) this.#follow(next, trace)
    else if (world.settings.churn.trace === undefined)
      world.at(world.now + this.#churn.absence(), () => this.#arrive(next))
  }

  /** Applies the churn, failures and joins of a phase that begins. */
  beginPhase(phase: Phase, before: Phase): void {
    const world = this.#world
    const { online, random, now } = world
    if (JSON.stringify(phase.churn) !== JSON.stringify(before.churn)) this.#changeChurn(phase.churn)
    const many = Math.round(phase.failures * online.length)
    for (let count = 0; count < many; count++) this.#leave(random.churn.pick(online), true)
    const coming = Math.round(phase.joins * online.length)
    for (let count = 0; count < coming; count++) {
      const host = this.#create()
      world.at(now, () => this.#arrive(host))
    }
  }

  /** The sessions of the online nodes are drawn again, unless they are from a trace. */
  #changeChurn(churn: Phase['churn']): void {
    const { online, random, now, settings } = this.#world
    this.#churn = createChurn(churn, settings.nodes, random.churn)
    for (const host of online) {
      if (this.#sybils.has(host) || this.#traces.has(host)) continue
      host.leavesAt = now + this.#churn.firstSession()
      this.#planLeave(host)
    }
  }
}
