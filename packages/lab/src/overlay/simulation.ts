// The lab's fastest runner: a discrete-event simulation of a DHT's routing alone, for Kademlia, kad-dht, Chord, Pastry and a
// full-membership ring. It models routing tables, lookups, table maintenance, churn and adversaries, but runs none of Halley's cores.
// docs/lab.md lists the limitations.
//
// Two simplifications make it fast. A reply reflects the sender's table at the time when it arrives, not half a round trip earlier. And
// positions have only 30 bits.
//
// A node has a number, which indexes the arrays below, and a position in the key space (space.ts). Its contacts are the entries of its
// routing table (tables.ts, chord.ts), and its siblings are the contacts nearest to it. A Sybil is an adversary that chooses its position.
// The sections below are membership, workload, lookups, table maintenance and results.
import { createPrng, type Prng } from '@halley/model'
import { nextArrival } from '../arrivals.ts'
import type { Phase, Settings } from '../experiment/settings.ts'
import { createPopularity } from '../popularity.ts'
import type { NodeRow, Recorder } from '../rows.ts'
import { ChordTables, RingTables } from './chord.ts'
import { createDraw, createSessions, type Draw, drawFirst, readTrace, type Session } from './churn.ts'
import { Estimates } from './coordinates.ts'
import { createLatency, type Latency } from './latency.ts'
import { ALTERNATIVES, Lookup, type Purpose, type Shortlist } from './lookup.ts'
import { observedSessions } from './observe.ts'
import { Queue } from './queue.ts'
import { sharesByXor, sharesOnCircle } from './shares.ts'
import {
  BITS,
  before,
  Directory,
  distanceBy,
  firstFrom,
  hex,
  type Metric,
  nearestBy,
  Positions,
  SPACE,
  sharedBits
} from './space.ts'
import { type Tables, XorTables } from './tables.ts'

/** Event kinds, with the meaning of their argument. */
const ANSWER = 0 // the request
const TIMEOUT = 1 // the request
const LEAVE = 2 // the node
const ARRIVE = 3 // the node
const WORK = 4 // the phase
const REFRESH = 5 // the node
const PHASE = 6 // the phase
const STABILIZE = 7 // the node
const FINGERS = 8 // the node
const JOIN = 9 // the node
const KNOWN = 10 // the node whose join or leave has reached all others
const PUT = 11 // the object

/** The purposes of requests that are not part of a lookup. */
const PING = -1
const NEIGHBOURS = -2
const REPAIR = -3

/** The interval between the joins of the initial nodes. */
const JOIN_GAP_MS = 20
/** The interval between the initial puts, and the pause after them. */
const PUT_GAP_MS = 10
const PAUSE_MS = 60_000
/** The delay before a failed join is retried. */
const JOIN_AGAIN_MS = 10_000
const NOTHING: { readonly contact?: number; readonly object?: number; readonly finger?: number } = {}
/** The refresh time of nodes that never refresh. */
const NEVER = new Float64Array(0)
/** The minimum capacity of a lookup's shortlist. */
const CANDIDATES = 64
const ROUNDING = 1_000

interface Request {
  /** Undefined for a request outside a lookup, whose purpose is then in `path`. */
  lookup: Lookup | undefined
  /** The lookup's generation when the request was sent. */
  generation: number
  path: number
  /** The path's round when the request was sent. */
  round: number
  depth: number
  from: number
  to: number
  position: number
  sentAt: number
  /** For a ping: the contact that takes the slot if there is no reply. For a repair: the contact whose slot is free. */
  newcomer: number
  /** How long the answer takes, in milliseconds, once there is a connection. */
  trip: number
}

interface StoredObject {
  readonly key: number
  holders: number[]
  /** When the cached copy expires, by node. */
  readonly cached: Map<number, number>
}

/** A network and a lookup recorded from real nodes, used instead of random ones to validate the model. */
export interface RecordedLookup {
  /** By node number. */
  readonly positions: readonly number[]
  /** The positions of the contacts of each node, in order. */
  readonly tables: readonly Int32Array[]
  readonly from: number
  readonly key: number
}

export class Simulation {
  readonly #settings: Settings
  readonly #recorder: Recorder
  readonly #seen: RecordedLookup | undefined
  readonly #queue = new Queue()
  readonly #latency: Latency
  readonly #estimates: Estimates | undefined
  readonly #tables: Tables
  readonly #chord: ChordTables | undefined
  readonly #xor: XorTables | undefined
  readonly #random: Readonly<
    Record<'ids' | 'churn' | 'work' | 'objects' | 'tables' | 'network' | 'upkeep' | 'observer', Prng>
  >
  readonly #directory = new Directory()
  /** Nodes that are online and reachable, and therefore responsible for keys. */
  readonly #reachable = new Positions()
  /** For the ring: the membership list that all nodes share. */
  readonly #known = new Positions()
  readonly #adversaries = new Positions()

  // Each node, by its number.
  readonly #positions: number[] = []
  readonly #isOnline: boolean[] = []
  /** Whether the node has completed its join. Until then it is responsible for no keys, and no other node uses it. */
  readonly #hasJoined: boolean[] = []
  readonly #isBehindNat: boolean[] = []
  readonly #isAdversary: boolean[] = []
  readonly #leavesAt: number[] = []
  readonly #served: number[] = []
  readonly #sent: number[] = []
  readonly #received: number[] = []
  readonly #stored: number[] = []
  /** When each node last looked something up in each of its buckets. */
  readonly #lastLookupAt: Float64Array[] = []
  /**
   * When each node next refreshes its buckets, queries its neighbours, and looks up its fingers. A queued event with any other time was
   * superseded.
   */
  readonly #refreshAt: number[] = []
  readonly #stabilizeAt: number[] = []
  readonly #fingersAt: number[] = []
  /** The nodes with which the run begins. */
  readonly #first: number[] = []
  /** The online nodes, and each node's index in that list. */
  readonly #online: number[] = []
  readonly #places: number[] = []

  readonly #objects: StoredObject[] = []
  /** Maps a random number from 0 to 1 to the object that is requested. */
  #choose: (share: number) => number = () => 0
  readonly #requests: Request[] = []
  readonly #freeRequests: number[] = []
  readonly #freeLookups: Lookup[] = []
  readonly #found: Int32Array
  #phase: Phase
  #phaseBeganAt = 0
  /** The number of user requests issued in this phase. */
  #issued = 0
  #hasMeasured = false
  #measuredSince = 0
  #isMeasuring = false
  #measured = 0
  /** Measured lookups that have not ended. */
  #measuredInFlight = 0
  #session: Draw | undefined
  #absence: Draw | undefined
  #trace: readonly Session[][] | undefined
  /** For the ring: the bytes of membership gossip that each node has received and forwarded. */
  #gossip = 0
  /** Ring nodes that have left but are still in the membership list. */
  #departed = 0
  readonly #gossipBefore: number[] = []
  /** When each node came online, or when measuring began if that is later. */
  readonly #since: number[] = []
  readonly #isCircle: boolean
  readonly #metric: Metric
  readonly #nearest: ReturnType<typeof nearestBy>
  readonly #isRing: boolean
  readonly #endsAt: number
  readonly #beginsAt: number
  readonly #lastSybil: number
  /** The time at which routing tables stop changing. */
  readonly #frozenAt: number

  constructor(settings: Settings, seed: number, recorder: Recorder, seen?: RecordedLookup) {
    const { overlay, nodes, phases, churn } = settings
    this.#seen = seen
    this.#settings = settings
    this.#recorder = recorder
    const prng = createPrng(`lab ${seed}`)
    this.#random = {
      ids: prng.fork('ids'),
      churn: prng.fork('churn'),
      work: prng.fork('work'),
      objects: prng.fork('objects'),
      tables: prng.fork('tables'),
      network: prng.fork('network'),
      upkeep: prng.fork('upkeep'),
      observer: prng.fork('observer')
    }
    this.#latency = createLatency(settings.latency, nodes, prng.fork('latency'))
    this.#estimates = overlay.coordinates ? new Estimates(prng.fork('coordinates')) : undefined
    this.#isCircle = overlay.protocol === 'chord'
    this.#metric = this.#isCircle ? 'before' : overlay.protocol === 'pastry' ? 'number' : 'xor'
    this.#nearest = nearestBy(this.#metric)
    this.#isRing = overlay.protocol === 'ring'
    const roundTrip = (node: number, position: number) => this.#expected(node, position)
    this.#chord = this.#isCircle ? new ChordTables(overlay, roundTrip) : undefined
    const rangeOf = (position: number): number => {
      const node = this.#directory.find(position)
      return this.#isAdversary[node] ? node % settings.adversaries.ranges : -1
    }
    this.#xor = this.#isCircle || this.#isRing ? undefined : new XorTables(overlay, roundTrip, rangeOf)
    this.#tables = this.#chord ?? this.#xor ?? new RingTables(this.#known)
    this.#found = new Int32Array(Math.max(2_048, 5 * overlay.k, 8 * overlay.replicas))
    this.#phase = phases[0] as Phase
    this.#endsAt = phases.reduce((sum, { duration }) => sum + duration, 0)
    const { objects } = settings.workload
    for (let object = 0; object < objects; object++)
      this.#objects.push({ key: this.#random.objects.below(SPACE), holders: [], cached: new Map() })
    this.#populate(churn)
    this.#lastSybil = this.#placeSybils()
    const toStore = objects === 0 ? 0 : objects * PUT_GAP_MS + PAUSE_MS
    this.#frozenAt = overlay.static ? -toStore : Number.POSITIVE_INFINITY
    this.#beginsAt = this.#fillTables(-toStore)
    for (let object = 0; object < objects; object++)
      this.#queue.add(object * PUT_GAP_MS - toStore, PUT, object)
    let at = 0
    for (const [number, phase] of phases.entries()) {
      this.#queue.add(at, PHASE, number)
      at += phase.duration
    }
  }

  /** Whether routing tables have stopped changing. */
  get #isFrozen(): boolean {
    return this.#queue.now >= this.#frozenAt
  }

  /** Processes up to `events` events. Returns the share of the run that is done: 1 at the end. */
  advance(events: number): number {
    const queue = this.#queue
    for (let count = 0; count < events; count++) {
      // Let measured lookups finish, even after the end of the run.
      if (!queue.next() || (queue.now >= this.#endsAt && this.#measuredInFlight === 0)) {
        this.#finish()
        return 1
      }
      this.#handle(queue.kind, queue.argument)
    }
    return Math.min(0.999, Math.max(0, (queue.now - this.#beginsAt) / (this.#endsAt - this.#beginsAt)))
  }

  #handle(kind: number, argument: number): void {
    switch (kind) {
      case ANSWER:
        return this.#onAnswer(argument)
      case TIMEOUT:
        return this.#onTimeout(argument)
      case LEAVE:
        return this.#leavesAt[argument] === this.#queue.now ? this.#leave(argument) : undefined
      case ARRIVE:
        return this.#arrive(argument)
      case WORK:
        return this.#issueRequest(argument)
      case REFRESH:
        return this.#refresh(argument)
      case PHASE:
        return this.#beginPhase(argument)
      case STABILIZE:
        return this.#stabilize(argument)
      case FINGERS:
        return this.#fixFingers(argument)
      case JOIN:
        return this.#join(argument)
      case PUT:
        return this.#put(argument)
      default:
        return this.#applyMembershipChange(argument)
    }
  }

  // Membership

  /** @param beside the position next to which to place the node, which makes it a Sybil */
  #create(beside?: number): number {
    const node = this.#positions.length
    const { ids } = this.#random
    const { nodes, overlay } = this.#settings
    const even = overlay.ids === 'even' && node < nodes ? Math.floor((node * SPACE) / nodes) : undefined
    let position = beside ?? this.#seen?.positions[node] ?? even ?? ids.below(SPACE)
    while (this.#directory.find(position) >= 0) position = ids.below(SPACE)
    this.#directory.set(position, node)
    this.#positions.push(position)
    this.#isOnline.push(false)
    this.#isBehindNat.push(beside === undefined && ids.chance(this.#settings.nat.share))
    this.#isAdversary.push(beside !== undefined || ids.chance(this.#settings.adversaries.share))
    this.#leavesAt.push(Number.POSITIVE_INFINITY)
    this.#refreshAt.push(-1)
    this.#stabilizeAt.push(-1)
    this.#fingersAt.push(-1)
    this.#served.push(0)
    this.#sent.push(0)
    this.#received.push(0)
    this.#stored.push(0)
    this.#gossipBefore.push(0)
    this.#since.push(0)
    this.#lastLookupAt.push(NEVER)
    this.#places.push(-1)
    this.#hasJoined.push(false)
    this.#latency.add()
    this.#estimates?.add()
    this.#tables.add(node, position)
    return node
  }

  /** Creates the initial nodes, online and offline. */
  #populate(churn: Phase['churn']): void {
    const { churn: random } = this.#random
    this.#session = createSessions(churn, this.#settings.nodes)
    this.#absence = createDraw(churn.absences)
    if (churn.trace !== undefined) {
      this.#trace = readTrace(churn.trace)
      for (const node of this.#trace.keys()) {
        this.#create()
        this.#rejoin(node)
      }
      return
    }
    const { nodes } = this.#settings
    for (const { isOnline, left } of drawFirst(nodes, churn.start, this.#session, this.#absence, random)) {
      const node = this.#create()
      if (isOnline) {
        this.#first.push(node)
        this.#leavesAt[node] = left
      } else this.#queue.add(left, ARRIVE, node)
    }
  }

  /** Places adversaries next to the key of each object. They never leave. Returns the number of the last one, or -1. */
  #placeSybils(): number {
    const { beside } = this.#settings.adversaries
    let last = -1
    for (const { key } of this.#objects)
      for (let step = 1, placed = 0; placed < beside; step++) {
        if (this.#directory.find(key ^ step) >= 0) continue
        placed++
        last = this.#create(key ^ step)
        this.#first.push(last)
      }
    return last
  }

  #isSybil(node: number): boolean {
    const many = this.#objects.length * this.#settings.adversaries.beside
    return node <= this.#lastSybil && node > this.#lastSybil - many
  }

  /** Fills the initial nodes' tables at time `end`, or schedules their joins to finish by then. Returns the start time. */
  #fillTables(end: number): number {
    const { overlay, nat } = this.#settings
    const { tables: random, upkeep } = this.#random
    const first = this.#first
    if (overlay.tables === 'joined' && this.#xor !== undefined) {
      const begin = end - JOIN_GAP_MS * first.length
      for (const [at, node] of first.entries()) this.#queue.add(begin + at * JOIN_GAP_MS, ARRIVE, node)
      return begin
    }
    const listed = first
      .filter((node) => nat.listed || !this.#isBehindNat[node])
      .map((node) => this.#positions[node] as number)
    const all = new Positions()
    all.replace(Int32Array.from(listed).sort())
    const living = first
      .filter((node) => this.#answersForKeys(node))
      .map((node) => this.#positions[node] as number)
    this.#reachable.replace(Int32Array.from(living).sort())
    this.#known.replace(all.list.slice())
    for (const node of first) {
      this.#enter(node)
      this.#hasJoined[node] = true
      const seen = this.#seen?.tables[node]
      if (seen === undefined) this.#xor?.fill(node, all, overlay.tables, random)
      else this.#xor?.set(node, seen)
      this.#chord?.fill(node, all)
      if (this.#xor !== undefined && overlay.refresh > 0) {
        const looked = new Float64Array(BITS)
        for (let bucket = 0; bucket < BITS; bucket++) looked[bucket] = -overlay.refresh * upkeep.next()
        this.#lastLookupAt[node] = looked
        this.#planRefresh(node, 0)
      }
      if (!this.#isRing) this.#planStabilization(node, upkeep.next(), upkeep.next())
    }
    return end
  }

  #answersForKeys(node: number): boolean {
    return !this.#isBehindNat[node] && !this.#isAdversary[node]
  }

  #enter(node: number): void {
    const position = this.#positions[node] as number
    this.#isOnline[node] = true
    this.#places[node] = this.#online.length
    this.#online.push(node)
    if (this.#isAdversary[node] && !this.#isBehindNat[node]) this.#adversaries.add(position)
    const leavesAt = this.#leavesAt[node] as number
    if (leavesAt < this.#endsAt) this.#queue.add(leavesAt, LEAVE, node)
  }

  /** The node is part of the overlay from this moment on. */
  #admit(node: number): void {
    this.#hasJoined[node] = true
    if (this.#answersForKeys(node)) this.#reachable.add(this.#positions[node] as number)
  }

  #arrive(node: number): void {
    const { now } = this.#queue
    const next = this.#trace?.[node]?.shift()
    if (next !== undefined) this.#leavesAt[node] = next.to
    else if (this.#leavesAt[node] === Number.POSITIVE_INFINITY && this.#session !== undefined)
      this.#leavesAt[node] = now + this.#session(this.#random.churn)
    // The node has rejoined before the news of its departure has spread.
    if (this.#isRing && this.#known.has(this.#positions[node] as number)) this.#departed--
    this.#enter(node)
    this.#gossipBefore[node] = this.#gossip
    this.#since[node] = now
    if (this.#isRing) this.#queue.add(now + this.#settings.overlay.spread, KNOWN, node)
    this.#join(node)
  }

  /** @param isPermanent whether it leaves without a replacement */
  #leave(node: number, isPermanent = false): void {
    const position = this.#positions[node] as number
    if (this.#isMeasuring) this.#report(node, Math.min(this.#queue.now, this.#endsAt))
    this.#isOnline[node] = false
    this.#hasJoined[node] = false
    this.#leavesAt[node] = Number.POSITIVE_INFINITY
    const place = this.#places[node] as number
    const last = this.#online.pop() as number
    if (last !== node) {
      this.#online[place] = last
      this.#places[last] = place
    }
    this.#reachable.remove(position)
    this.#adversaries.remove(position)
    if (this.#isRing) {
      if (this.#known.has(position)) this.#departed++
      this.#queue.add(this.#queue.now + this.#settings.overlay.spread, KNOWN, node)
    }
    const isSame = this.#phase.churn.identity === 'same'
    if (!isSame || isPermanent) {
      this.#tables.drop(node)
      this.#stored[node] = 0
    }
    if (isPermanent) return
    this.#served[node] = 0
    this.#sent[node] = 0
    this.#received[node] = 0
    const next = isSame ? node : this.#create()
    if (this.#trace !== undefined) {
      const trace = this.#trace as Session[][]
      trace[next] = trace[node] as Session[]
      this.#rejoin(next)
    } else this.#queue.add(this.#queue.now + (this.#absence?.(this.#random.churn) ?? 0), ARRIVE, next)
  }

  /** Schedules the next session of a trace. */
  #rejoin(node: number): void {
    const next = this.#trace?.[node]?.[0]
    if (next === undefined) return
    if (next.from > 0) this.#queue.add(next.from, ARRIVE, node)
    else {
      this.#first.push(node)
      this.#leavesAt[node] = next.to
      this.#trace?.[node]?.shift()
    }
  }

  /** A node's join or leave has reached all nodes of the ring. */
  #applyMembershipChange(node: number): void {
    const position = this.#positions[node] as number
    const isListed = this.#settings.nat.listed || !this.#isBehindNat[node]
    if (!isListed) return
    this.#gossip += this.#settings.messages.contact
    if (this.#isOnline[node]) this.#known.add(position)
    else if (this.#known.has(position)) {
      this.#known.remove(position)
      this.#departed--
    }
  }

  #beginPhase(number: number): void {
    const { phases } = this.#settings
    const before = this.#phase
    const phase = phases[number] as Phase
    const { now } = this.#queue
    this.#phase = phase
    this.#phaseBeganAt = now
    this.#issued = 0
    if (phase.measured && !this.#hasMeasured) {
      this.#hasMeasured = true
      this.#measuredSince = now
      for (const node of this.#online) {
        this.#served[node] = 0
        this.#sent[node] = 0
        this.#received[node] = 0
        this.#gossipBefore[node] = this.#gossip
        this.#since[node] = now
      }
    }
    if (JSON.stringify(phase.churn) !== JSON.stringify(before.churn)) this.#changeChurn(phase.churn)
    const many = Math.round(phase.failures * this.#online.length)
    for (let count = 0; count < many; count++) this.#leave(this.#random.churn.pick(this.#online), true)
    const coming = Math.round(phase.joins * this.#online.length)
    for (let count = 0; count < coming; count++) this.#queue.add(now, ARRIVE, this.#create())
    // Set after the failures, so that the failed nodes are reported only if the previous phase was measured.
    this.#isMeasuring = phase.measured
    this.#choose = createPopularity(this.#objects.length, phase.workload.popularity)
    this.#scheduleRequest(number)
  }

  /** Online nodes start a new session now. */
  #changeChurn(churn: Phase['churn']): void {
    const { now } = this.#queue
    this.#session = createSessions(churn, this.#settings.nodes)
    this.#absence = createDraw(churn.absences)
    for (const node of this.#online) {
      if (this.#isSybil(node)) continue
      const leavesAt = now + (this.#session?.(this.#random.churn) ?? Number.POSITIVE_INFINITY)
      this.#leavesAt[node] = leavesAt
      if (leavesAt < this.#endsAt) this.#queue.add(leavesAt, LEAVE, node)
    }
  }

  // Workload

  #scheduleRequest(number: number): void {
    const progress = { beganAt: this.#phaseBeganAt, now: this.#queue.now, issued: this.#issued }
    const at = nextArrival(this.#phase, progress, this.#online.length, this.#random.work)
    if (at !== undefined) this.#queue.add(at, WORK, number)
  }

  #issueRequest(number: number): void {
    const { work } = this.#random
    const { workload, measured } = this.#phase
    this.#issued++
    this.#scheduleRequest(number)
    if (this.#seen !== undefined) return this.#lookUp(this.#seen.from, this.#seen.key, 'measured')
    // Always draw the same random numbers, regardless of who is online, so that all variants get the same keys.
    const [who, where] = [work.next(), work.next()]
    const from = this.#randomHonestNode(who)
    if (from < 0) return
    const isNode = workload.targets === 'nodes' && this.#reachable.size > 0
    const object = this.#choose(where)
    const key = isNode
      ? (this.#reachable.list[Math.floor(where * this.#reachable.size)] as number)
      : (this.#objects[object]?.key ?? Math.floor(where * SPACE))
    this.#lookUp(from, key, measured ? 'measured' : 'unmeasured', {
      object: this.#objects.length > 0 ? object : -1
    })
  }

  #put(object: number): void {
    const { republish } = this.#phase.workload
    const { now } = this.#queue
    // The first republish is at a random time, so that objects are not all republished at once.
    if (republish > 0)
      this.#queue.add(now < 0 ? republish * this.#random.objects.next() : now + republish, PUT, object)
    const from = this.#randomHonestNode(this.#random.objects.next())
    if (from >= 0) this.#lookUp(from, (this.#objects[object] as { key: number }).key, 'put', { object })
  }

  /** An honest node that has joined the overlay, or -1 if there is none. */
  #randomHonestNode(share: number): number {
    const size = this.#online.length
    const begin = Math.floor(share * size)
    for (let step = 0; step < size; step++) {
      const node = this.#online[(begin + step) % size] as number
      if (!this.#isAdversary[node] && this.#hasJoined[node]) return node
    }
    return -1
  }

  // Lookups

  /** @param contact the first node to ask, if the table is empty */
  #lookUp(
    from: number,
    key: number,
    purpose: Purpose,
    { contact = -1, object = -1, finger = -1 } = NOTHING
  ): void {
    const { overlay } = this.#settings
    const { now } = this.#queue
    const max = Math.max(CANDIDATES, 2 * Math.max(overlay.answers, overlay.replicas, overlay.siblings))
    const lookup = this.#freeLookups.pop() ?? new Lookup(overlay.paths, max, this.#metric)
    lookup.begin(from, key, purpose, now)
    lookup.finger = finger
    lookup.object = object
    const isWork = purpose === 'measured' || purpose === 'unmeasured'
    // How many of the nearest nodes must answer. Pastry keeps alternatives, because the nearest node reached may not have the key in its
    // leaf set. A put needs one node per replica. A join or refresh needs k nodes, and the siblings.
    lookup.width = this.#isCircle
      ? 1
      : isWork
        ? Math.max(overlay.answers, this.#metric === 'number' && overlay.end === 'reached' ? ALTERNATIVES : 1)
        : Math.max(overlay.k, overlay.siblings, purpose === 'put' ? overlay.replicas : 1)
    const own = this.#positions[from] as number
    const looked = this.#lastLookupAt[from] as Float64Array
    if (looked !== NEVER && key !== own) looked[Math.floor(sharedBits(own, key) / overlay.b)] = now
    this.#setTargets(lookup, isWork || this.#isCircle)
    if (purpose === 'measured') {
      lookup.number = this.#measured++
      this.#measuredInFlight++
    }
    if (this.#hasAnswer(lookup, from, lookup.distanceOf(own))) {
      lookup.hops = 0
      if (this.#endsWhenReached(lookup)) return this.#end(lookup)
    }
    if (isWork && overlay.routing === 'recursive') return this.#forward(lookup)
    const found = this.#found
    const known = this.#isCircle ? CANDIDATES : Math.max(lookup.width, overlay.k)
    let size = this.#tables.nearest(from, key, known, found)
    if (contact >= 0) found[size++] = contact
    const paths = lookup.paths.length
    for (let at = 0; at < size; at++) {
      // Deal the contacts out to the paths at random, in equal numbers.
      if (paths > 1) {
        const other = at + this.#random.upkeep.below(size - at)
        const position = found[other] as number
        found[other] = found[at] as number
        found[at] = position
      }
      const position = found[at] as number
      if (position !== own) lookup.addCandidate(at % paths, lookup.distanceOf(position), 1)
    }
    for (let path = 0; path < paths && lookup.isRunning; path++) this.#continuePath(lookup, path)
  }

  /** Whether a node is responsible for the key, or has the object. */
  #hasAnswer({ object, owner, farthest, purpose }: Lookup, node: number, distance: number): boolean {
    if (owner >= 0 && object < 0) return this.#successorsOf(node)[0] === owner
    if (object < 0) return distance <= farthest && this.#answersForKeys(node)
    if (purpose === 'put') return false
    const stored = this.#objects[object] as StoredObject
    return (
      this.#has(stored, node) || this.#successorsOf(node).some((successor) => this.#has(stored, successor))
    )
  }

  #has({ holders, cached }: StoredObject, node: number): boolean {
    return holders.includes(node) || (cached.get(node) ?? 0) > this.#queue.now
  }

  /** Caches an object after a successful get, at the nodes that the experiment specifies. */
  #cache(lookup: Lookup): void {
    const { object: number, from, asked } = lookup
    const { at, lifetime } = this.#settings.cache
    if (at === 'none') return
    const object = this.#objects[number] as StoredObject
    const others = asked.filter((node) => !this.#has(object, node))
    const distance = (node: number) => lookup.distanceOf(this.#positions[node] as number)
    const nearest = others.sort((a, b) => distance(a) - distance(b)).slice(0, 1)
    const keepers = { asker: [from], nearest, path: [from, ...others] }[at]
    for (const node of keepers) object.cached.set(node, this.#queue.now + lifetime)
  }

  /** For Chord: the first live successors, one per replica. The requester tries them in order. */
  #successorsOf(node: number): readonly number[] {
    const found: number[] = []
    if (this.#chord === undefined || this.#isAdversary[node]) return found
    for (const position of this.#chord.successors(node)) {
      const successor = this.#directory.find(position)
      if (this.#isOnline[successor] && this.#answersForKeys(successor)) found.push(successor)
      if (found.length === this.#settings.overlay.replicas) break
    }
    return found
  }

  /** Determines the nodes responsible for the key. There are none if the lookup is meant to find all nearby nodes. */
  #setTargets(lookup: Lookup, isForOne: boolean): void {
    lookup.farthest = -1
    lookup.nearest = -1
    lookup.owner = -1
    if (!isForOne || lookup.object >= 0) return
    const { list, size } = this.#reachable
    const { replicas } = this.#settings.overlay
    const found = this.#found
    const many = this.#nearest(list, size, lookup.key, this.#isCircle ? 1 : replicas, found)
    if (many === 0) return
    let [nearest, farthest] = [SPACE, -1]
    for (let at = 0; at < many; at++) {
      const distance = lookup.distanceOf(found[at] as number)
      if (distance < nearest) nearest = distance
      if (distance > farthest) farthest = distance
    }
    lookup.nearest = nearest
    const isWork = lookup.purpose === 'measured' || lookup.purpose === 'unmeasured'
    if (this.#isCircle && isWork && nearest > 0)
      lookup.owner = this.#directory.find(list[firstFrom(list, size, lookup.key) % size] as number)
    lookup.farthest = this.#phase.workload.success === 'nearest' ? nearest : farthest
  }

  #endsWhenReached({ purpose }: Lookup): boolean {
    if (purpose === 'join' || purpose === 'refresh' || purpose === 'finger') return this.#isCircle
    return this.#settings.overlay.end === 'reached' && this.#phase.workload.success !== 'all'
  }

  /** Sends the next requests of a path, or ends it. @param added how many nodes the last answer has added */
  #continuePath(lookup: Lookup, number: number, added = 0): void {
    const { alpha, parallel } = this.#settings.overlay
    const path = lookup.paths[number] as Shortlist
    const more = path.running + Math.min(added, alpha)
    const max =
      parallel === 'loose' ? Math.max(alpha, more) : parallel === 'first' && path.running > 0 ? more : alpha
    if (!path.isOpen) return
    if (this.#settings.overlay.end === 'together' && lookup.isSettled()) return this.#end(lookup)
    if (parallel === 'rounds' && path.running > 0) return
    if (!path.isSettled(lookup.width)) {
      while (path.running < max) {
        const at = path.next(Math.max(lookup.width, alpha))
        if (at < 0) break
        const depth = path.ask(at)
        const position = lookup.positionAt(path.distances[at] as number)
        this.#ask(lookup, number, depth, lookup.from, position)
      }
      if (path.running > 0) return
    }
    // All contacts that a Chord node returned may be dead. Ask it for more.
    if (lookup.hasMore && lookup.hops < 0 && path.reopen()) {
      lookup.contacts *= 2
      return this.#continuePath(lookup, number)
    }
    this.#endPath(lookup, path)
  }

  #endPath(lookup: Lookup, path: Shortlist): void {
    if (!path.isOpen) return
    path.isOpen = false
    if (--lookup.open === 0) this.#end(lookup)
  }

  /** Forwards a recursive lookup. It ends at a node that knows no nearer one. */
  #forward(lookup: Lookup): void {
    const { overlay, adversaries } = this.#settings
    const { at, key, tried } = lookup
    const found = this.#found
    // Forged contacts never reply.
    if (this.#isAdversary[at] && adversaries.answer === 'forged') return this.#end(lookup)
    const answersFalsely = this.#isAdversary[at] && adversaries.answer === 'adversaries'
    const isPastry = this.#metric === 'number'
    const count = Math.max(ALTERNATIVES, isPastry ? overlay.siblings : overlay.k) + tried.length
    const size = answersFalsely
      ? this.#replyWithAdversaries(key, count)
      : this.#tables.nearest(at, key, count, found)
    // Once the key is within a node's leaf set, routing goes by numeric distance. Until then, a longer shared prefix takes precedence.
    if (isPastry && this.#xor?.reaches(at, key)) lookup.isNear = true
    const { isNear } = lookup
    const digits = (position: number): number =>
      isNear
        ? 0
        : Math.floor(
            (isPastry ? sharedBits(position, key) : sharedBits(lookup.distanceOf(position), 0)) / overlay.b
          )
    const own = this.#positions[at] as number
    let next = own
    let [max, best] = [digits(own), lookup.distanceOf(own)]
    for (let each = 0; each < size; each++) {
      const position = found[each] as number
      const [same, distance] = [digits(position), lookup.distanceOf(position)]
      if (same < max || (same === max && distance >= best) || tried.includes(position)) continue
      next = position
      max = same
      best = distance
    }
    if (next === own) return this.#end(lookup)
    if (!isNear && (overlay.proximity === 'routes' || overlay.proximity === 'both')) {
      // Contacts with an equally long shared prefix make equal progress, so choose by latency.
      const ownDistance = lookup.distanceOf(own)
      let min = this.#expected(at, next)
      for (let each = 0; each < size; each++) {
        const position = found[each] as number
        const isNearer = digits(own) < max || lookup.distanceOf(position) < ownDistance
        if (!isNearer || digits(position) !== max || tried.includes(position)) continue
        const ms = this.#expected(at, position)
        if (ms < min) [next, min] = [position, ms]
      }
    }
    this.#ask(lookup, 0, lookup.depth + 1, at, next)
  }

  /** The round trip that a node expects. */
  #expected(from: number, position: number): number {
    return (this.#estimates ?? this.#latency).roundTrip(from, this.#directory.find(position))
  }

  #replyWithAdversaries(key: number, count: number): number {
    const { list, size } = this.#adversaries
    return this.#nearest(list, size, key, count, this.#found)
  }

  /** @param path the index of the lookup's path, or PING, NEIGHBOURS or REPAIR outside a lookup */
  #ask(
    lookup: Lookup | undefined,
    path: number,
    depth: number,
    from: number,
    position: number,
    newcomer = -1
  ): void {
    const { loss, adversaries, latency, messages } = this.#settings
    const { network } = this.#random
    const { now } = this.#queue
    const to = this.#directory.find(position)
    const usual = this.#latency.roundTrip(from, to)
    const trip = latency.jitter > 0 ? usual * (1 + latency.jitter * (2 * network.next() - 1)) : usual
    const { handshake } = this.#settings.overlay
    const trips = handshake > 0 && !this.#tables.has(from, position) ? 1 + handshake : 1
    const ms = trips * trip
    const free = this.#freeRequests.pop()
    const number = free ?? this.#requests.length
    const generation = lookup?.generation ?? 0
    const round = lookup?.paths[path]?.round ?? 0
    if (free === undefined)
      this.#requests.push({
        ...{ lookup, generation, path, round, depth, from, to, position, newcomer, trip },
        sentAt: now
      })
    else {
      const request = this.#requests[free] as Request
      request.lookup = lookup
      request.generation = generation
      request.path = path
      request.round = round
      request.depth = depth
      request.from = from
      request.to = to
      request.position = position
      request.sentAt = now
      request.newcomer = newcomer
      request.trip = trip
    }
    if (lookup !== undefined) lookup.requests++
    this.#sent[from] = (this.#sent[from] as number) + messages.header
    const isLost = loss > 0 && network.chance(loss)
    const isSilent = this.#isAdversary[to] && adversaries.answer === 'nothing'
    const timeoutMs = this.#timeoutFor(trips * usual)
    if (!this.#isOnline[to] || this.#isBehindNat[to] || isLost || isSilent || ms > timeoutMs)
      this.#queue.add(now + timeoutMs, TIMEOUT, number)
    // A recursive lookup continues from there, after half a round trip.
    else
      this.#queue.add(now + (lookup !== undefined && this.#isRecursive(lookup) ? ms / 2 : ms), ANSWER, number)
  }

  /** The request timeout. */
  #timeoutFor(roundTrip: number): number {
    const { timeout } = this.#settings.overlay
    return 'ms' in timeout ? timeout.ms : timeout.roundTrips * roundTrip
  }

  #isRecursive({ purpose }: Lookup): boolean {
    return (
      this.#settings.overlay.routing === 'recursive' && (purpose === 'measured' || purpose === 'unmeasured')
    )
  }

  #onAnswer(number: number): void {
    const request = this.#requests[number] as Request
    const { lookup, from, to, position, path, sentAt } = request
    const { now } = this.#queue
    if (!this.#isOnline[to]) {
      const timeoutMs = this.#timeoutFor(this.#latency.roundTrip(from, to))
      this.#queue.add(Math.max(now, sentAt + timeoutMs), TIMEOUT, number)
      return
    }
    this.#freeRequests.push(number)
    const { messages, nat, overlay } = this.#settings
    this.#served[to] = (this.#served[to] as number) + 1
    this.#received[to] = (this.#received[to] as number) + messages.header
    const isRunning = lookup?.isRunning === true && lookup.generation === request.generation
    let size = 0
    if (lookup !== undefined && !this.#isRecursive(lookup)) {
      const many = lookup.purpose === 'put' ? overlay.returnedToPuts : overlay.returned
      const count = this.#isCircle ? lookup.contacts : many
      size = this.#isAdversary[to]
        ? this.#replyWithAdversaries(lookup.key, count)
        : this.#tables.nearest(to, lookup.key, count, this.#found)
      lookup.hasMore = this.#isCircle && size === count
    }
    const bytes = messages.header + size * messages.contact
    this.#sent[to] = (this.#sent[to] as number) + bytes
    this.#received[from] = (this.#received[from] as number) + bytes
    if (isRunning) {
      if (this.#isOnline[lookup.from]) this.#takeAnswer(lookup, request, size)
      else this.#end(lookup)
    }
    if (nat.listed || !this.#isBehindNat[from]) this.#noteContact(to, this.#positions[from] as number)
    if (this.#isOnline[from]) {
      this.#estimates?.learn(from, to, request.trip)
      this.#noteContact(from, position)
    }
    if (path === NEIGHBOURS) this.#onStabilizeReply(from, to)
    if (path === REPAIR) this.#takeContacts(from, to, request.newcomer, ALTERNATIVES)
  }

  /** @param size how many nodes the answer names, in `found` */
  #takeAnswer(
    lookup: Lookup,
    { path: number, round, to, from, position, depth, sentAt }: Request,
    size: number
  ): void {
    const { overlay } = this.#settings
    const { now } = this.#queue
    const distance = lookup.distanceOf(position)
    if ((lookup.hops < 0 || depth < lookup.hops) && this.#hasAnswer(lookup, to, distance)) {
      lookup.hops = depth
      lookup.answerer = to
    }
    if (lookup.object >= 0) lookup.asked.push(to)
    if (this.#isRecursive(lookup)) {
      this.#recordStep(lookup, to, now - sentAt, 0, 0)
      lookup.at = to
      lookup.depth = depth
      lookup.tried.length = 0
      if (lookup.hops >= 0 && this.#endsWhenReached(lookup)) this.#end(lookup)
      else this.#forward(lookup)
      return
    }
    const path = lookup.paths[number] as Shortlist
    path.end(distance, true)
    if (overlay.parallel === 'first' && round < path.round && lookup.answerer !== to) {
      this.#recordStep(lookup, to, now - sentAt, size, 0)
      return this.#continuePath(lookup, number)
    }
    path.round++
    const found = this.#found
    const own = this.#positions[from] as number
    const best = path.size === 0 ? SPACE : (path.distances[0] as number)
    let [added, nearer] = [0, 0]
    for (let at = 0; at < size; at++) {
      const named = found[at] as number
      if (named === own) continue
      const away = lookup.distanceOf(named)
      if (!path.isOpen || !lookup.addCandidate(number, away, depth + 1)) continue
      added++
      if (away < best) nearer++
    }
    this.#recordStep(lookup, to, now - sentAt, size, nearer)
    if (overlay.learn === 'heard') for (const named of found.slice(0, size)) this.#noteContact(from, named)
    if (this.#isAdversary[to] && this.#settings.adversaries.answer === 'forged') this.#endPath(lookup, path)
    else if (lookup.hops >= 0 && this.#endsWhenReached(lookup)) this.#end(lookup)
    else if (now - lookup.startedAt > this.#phase.workload.timeout) this.#end(lookup)
    else this.#continuePath(lookup, number, added)
  }

  #onTimeout(number: number): void {
    const request = this.#requests[number] as Request
    const { lookup, generation, from, to, position, path: where, newcomer } = request
    this.#freeRequests.push(number)
    if (!this.#isOnline[from]) {
      // The node that held a recursive lookup has left, so the lookup is lost.
      if (lookup?.isRunning && lookup.generation === generation) this.#end(lookup)
      return
    }
    if (!this.#isFrozen) {
      const isGone = this.#tables.failed(from, position)
      if (isGone && this.#metric === 'number') this.#repair(from, position)
      if (where === PING) this.#tables.noteContact(from, newcomer, this.#queue.now)
    }
    if (where === NEIGHBOURS) this.#askNeighbour(from)
    if (lookup === undefined || !lookup.isRunning || lookup.generation !== generation) return
    lookup.timeouts++
    this.#recordStep(lookup, to, undefined, 0, 0)
    const isLate = this.#queue.now - lookup.startedAt > this.#phase.workload.timeout
    if (this.#isRecursive(lookup)) {
      lookup.tried.push(position)
      if (isLate || !this.#settings.overlay.detours) this.#end(lookup)
      else this.#forward(lookup)
      return
    }
    lookup.paths[where]?.end(lookup.distanceOf(position), false)
    if (isLate) this.#end(lookup)
    else this.#continuePath(lookup, where)
  }

  /** Records a step for `halley lab why`. */
  #recordStep(lookup: Lookup, to: number, ms: number | undefined, named: number, nearer: number): void {
    if (this.#recorder.step === undefined || lookup.number < 0) return
    const id = hex(this.#positions[to] as number)
    this.#recorder.step({
      at: rounded(this.#queue.now),
      lookup: lookup.number,
      to,
      id,
      ...(ms !== undefined && { ms: rounded(ms) }),
      named,
      nearer
    })
  }

  #noteContact(node: number, position: number): void {
    if (this.#isFrozen) return
    const silent = this.#tables.noteContact(node, position, this.#queue.now)
    if (silent >= 0) this.#ask(undefined, PING, 0, node, silent, position)
  }

  #end(lookup: Lookup): void {
    lookup.isRunning = false
    const { purpose, from } = lookup
    if (purpose === 'measured') this.#measuredInFlight--
    // The result is discarded if the requester has left.
    if (this.#isOnline[from]) {
      if (purpose === 'measured') this.#record(lookup)
      if (lookup.object >= 0 && lookup.hops >= 0 && purpose !== 'put') this.#cache(lookup)
      if (purpose === 'join') this.#joined(lookup)
      if (purpose === 'put') this.#store(lookup)
      if (purpose === 'finger' && lookup.hops >= 0) {
        const predecessor = this.#directory.find(lookup.positionAt(lookup.nearest))
        this.#chord?.setFinger(from, lookup.finger, predecessor)
      }
    }
    this.#freeLookups.push(lookup)
  }

  /** Adds the nodes that a put has found to the object's holders. */
  #store(lookup: Lookup): void {
    const object = this.#objects[lookup.object]
    if (object === undefined) return
    const keepsIdentity = this.#phase.churn.identity === 'same'
    const holders = new Set(object.holders.filter((node) => keepsIdentity || this.#isOnline[node]))
    // The storing node may itself be one of the nearest.
    const own = this.#answersForKeys(lookup.from) ? [this.#positions[lookup.from] as number] : []
    const { replicas } = this.#settings.overlay
    const near = [...lookup.answered(replicas), ...own.map((position) => lookup.distanceOf(position))]
      .sort((a, b) => a - b)
      .slice(0, replicas)
      .map((distance) => this.#directory.find(lookup.positionAt(distance)))
    // Chord's lookups end before the key, and its objects are at the nodes after it.
    for (const node of this.#isCircle ? this.#successorsOf(near[0] ?? lookup.from) : near) {
      if (this.#isAdversary[node]) continue
      if (!holders.has(node)) this.#stored[node] = (this.#stored[node] as number) + 1
      holders.add(node)
    }
    object.holders = [...holders]
  }

  #record(lookup: Lookup): void {
    const { workload } = this.#phase
    const { now } = this.#queue
    const isRecursive = this.#isRecursive(lookup)
    const isForOne = isRecursive || this.#endsWhenReached(lookup)
    let [found, wanted] = [lookup.hops >= 0 ? 1 : 0, 1]
    let hasNearest = found === 1
    if (!isForOne || this.#recorder.wanted !== undefined) {
      const all = this.#findWanted(lookup)
      if (!isForOne) {
        wanted = all.length
        found = all.filter(({ isFound }) => isFound).length
        hasNearest = all[0]?.isFound === true
      }
      for (const { node, isFound, isNamed } of all)
        this.#recorder.wanted?.({
          lookup: lookup.number,
          node,
          id: hex(this.#positions[node] as number),
          found: isFound,
          named: isNamed
        })
    }
    const isRight = { any: found > 0, nearest: hasNearest, all: found === wanted }[workload.success]
    const ms = now - lookup.startedAt + this.#finalHopMs(lookup, isRecursive)
    const ok = isRight && ms <= workload.timeout
    const error = ms > workload.timeout ? 'TIMEOUT' : lookup.requests === 0 ? 'NO_CONTACTS' : 'NOT_FOUND'
    this.#recorder.lookup({
      lookup: lookup.number,
      at: rounded(lookup.startedAt),
      kind: lookup.object < 0 ? 'lookup' : 'get',
      from: lookup.from,
      key: hex(lookup.key),
      ok,
      ms: rounded(ok ? ms : (workload.failed ?? ms)),
      hops: Math.max(0, lookup.hops),
      requests: lookup.requests,
      timeouts: lookup.timeouts,
      ...this.#stretch(lookup, ms),
      found,
      wanted,
      ...(!ok && { error })
    })
  }

  /**
   * The milliseconds to add after a lookup ends, depending on what the experiment measures. A recursive lookup ends at the destination,
   * which still has to reply. After an iterative lookup, the message still has to be sent.
   */
  #finalHopMs({ at, from, answerer }: Lookup, isRecursive: boolean): number {
    const other = isRecursive ? at : answerer
    const { until } = this.#phase.workload
    const ways = isRecursive ? { answer: 1, arrival: 0, reply: 1 } : { answer: 0, arrival: 1, reply: 2 }
    return other < 0 || other === from ? 0 : (ways[until] * this.#latency.roundTrip(from, other)) / 2
  }

  #stretch({ from, answerer }: Lookup, ms: number): { readonly stretch?: number } {
    if (answerer < 0 || answerer === from) return {}
    const straight =
      this.#latency.roundTrip(from, answerer) / (this.#phase.workload.until === 'arrival' ? 2 : 1)
    return straight > 0 ? { stretch: rounded(ms / straight) } : {}
  }

  /** The nodes responsible for the key at this moment, the nearest first. */
  #findWanted(
    lookup: Lookup
  ): { readonly node: number; readonly isFound: boolean; readonly isNamed: boolean }[] {
    // A node counts as found even if it was not queried. An object counts only if its holder was queried.
    const result = new Set(lookup.object < 0 ? lookup.result(this.#settings.overlay.replicas) : [])
    return this.#wantedNow(lookup).map((distance) => {
      const node = this.#directory.find(lookup.positionAt(distance))
      const isFound = node === lookup.at || result.has(distance) || lookup.hasAnswered(distance)
      return { node, isFound, isNamed: isFound || lookup.hasCandidate(distance) }
    })
  }

  #wantedNow(lookup: Lookup): number[] {
    const found = this.#found
    const { list, size } = this.#reachable
    const { replicas } = this.#settings.overlay
    const held = this.#objects[lookup.object]?.holders.filter((node) => this.#isOnline[node])
    const positions =
      held?.map((node) => this.#positions[node] as number) ??
      Array.from(
        found.subarray(0, this.#nearest(list, size, lookup.key, this.#isCircle ? 1 : replicas, found))
      )
    return positions.map((position) => lookup.distanceOf(position)).sort((a, b) => a - b)
  }

  // Routing table maintenance

  #join(node: number): void {
    if (!this.#isOnline[node]) return
    if (this.#isRing || this.#isFrozen) this.#admit(node)
    if (this.#isFrozen) return
    if (this.#isRing) {
      // The new node receives the full membership list.
      const bytes = this.#known.size * this.#settings.messages.contact
      this.#received[node] = (this.#received[node] as number) + bytes
      return
    }
    const { list, size } = this.#reachable
    const own = this.#positions[node] as number
    const contact = size === 0 ? own : (list[this.#random.upkeep.below(size)] as number)
    if (size === 0) this.#begin(node)
    // The node picked itself as its contact, or is alone. Try again later.
    else if (contact === own) this.#queue.add(this.#queue.now + (size > 1 ? 1 : JOIN_AGAIN_MS), JOIN, node)
    else this.#lookUp(node, this.#isCircle ? before(own, 1) : own, 'join', { contact })
  }

  #joined(lookup: Lookup): void {
    const { from: node } = lookup
    const isIn = this.#isCircle ? lookup.hops >= 0 : this.#tables.contacts(node).length > 0
    if (!isIn) return this.#queue.add(this.#queue.now + JOIN_AGAIN_MS, JOIN, node)
    this.#chord?.join(node, this.#directory.find(lookup.positionAt(lookup.nearest)))
    this.#begin(node)
  }

  /** Admits a node, and starts its periodic maintenance. */
  #begin(node: number): void {
    this.#admit(node)
    if (this.#isCircle) return this.#planStabilization(node, 0, 0)
    const { now } = this.#queue
    const { refresh } = this.#settings.overlay
    const looked = new Float64Array(BITS).fill(now)
    this.#lastLookupAt[node] = refresh > 0 ? looked : NEVER
    // Kademlia, section 2.3: the node refreshes all buckets further away than its nearest neighbour.
    for (let bucket = this.#deepest(node); bucket >= 0; bucket--)
      this.#lookUp(node, this.#keyIn(node, bucket), 'refresh')
    if (refresh > 0) this.#planRefresh(node, now)
    this.#planStabilization(node, 1, 0)
  }

  /** The bucket of the nearest contact. */
  #deepest(node: number): number {
    // Pastry's neighbours on both sides of the circle may have few digits in common with the node.
    const size = this.#tables.nearest(node, this.#positions[node] as number, 2, this.#found)
    let deepest = -1
    for (const near of this.#found.subarray(0, size))
      deepest = Math.max(deepest, this.#tables.bucketOf(node, near))
    return deepest
  }

  /** A random key in a bucket of the node. */
  #keyIn(node: number, bucket: number): number {
    const { b } = this.#settings.overlay
    const { upkeep } = this.#random
    const bits = Math.min(BITS, (bucket + 1) * b)
    const digit = 1 + upkeep.below(2 ** (bits - bucket * b) - 1)
    const prefix = ((this.#positions[node] as number) >>> (BITS - bits)) ^ digit
    return prefix * 2 ** (BITS - bits) + upkeep.below(2 ** (BITS - bits))
  }

  #planRefresh(node: number, now: number): void {
    const looked = this.#lastLookupAt[node] as Float64Array
    let oldest = now
    for (let bucket = this.#deepest(node); bucket >= 0; bucket--)
      oldest = Math.min(oldest, looked[bucket] as number)
    const at = Math.max(now + 1, oldest + this.#settings.overlay.refresh)
    this.#refreshAt[node] = at
    this.#queue.add(at, REFRESH, node)
  }

  #refresh(node: number): void {
    const { now } = this.#queue
    if (this.#refreshAt[node] !== now || !this.#isOnline[node] || this.#isFrozen) return
    const looked = this.#lastLookupAt[node] as Float64Array
    const since = now - this.#settings.overlay.refresh
    for (let bucket = this.#deepest(node); bucket >= 0; bucket--)
      if ((looked[bucket] as number) <= since) this.#lookUp(node, this.#keyIn(node, bucket), 'refresh')
    this.#planRefresh(node, now)
  }

  /** Schedules a node's next stabilisation and finger refresh, after the given fractions of their intervals. */
  #planStabilization(node: number, share: number, fingers: number): void {
    const { stabilize, fixFingers, siblings } = this.#settings.overlay
    const { now } = this.#queue
    this.#stabilizeAt[node] = now + share * stabilize
    if (stabilize > 0 && (this.#isCircle || siblings > 0))
      this.#queue.add(now + share * stabilize, STABILIZE, node)
    this.#fingersAt[node] = now + fingers * fixFingers
    if (fixFingers > 0 && this.#isCircle) this.#queue.add(now + fingers * fixFingers, FINGERS, node)
  }

  #stabilize(node: number): void {
    const { now } = this.#queue
    if (this.#stabilizeAt[node] !== now || !this.#isOnline[node] || this.#isFrozen) return
    this.#askNeighbour(node)
    this.#stabilizeAt[node] = now + this.#settings.overlay.stabilize
    this.#queue.add(now + this.#settings.overlay.stabilize, STABILIZE, node)
  }

  /** Stabilisation: asks the successor, or a sibling, for its contacts near this node. */
  #askNeighbour(node: number): void {
    const own = this.#positions[node] as number
    const { siblings } = this.#settings.overlay
    const size = this.#chord === undefined ? this.#tables.nearest(node, own, siblings, this.#found) : 0
    const drawn = size === 0 ? -1 : (this.#found[this.#random.upkeep.below(size)] as number)
    const neighbour = this.#chord?.successor(node) ?? drawn
    if (neighbour >= 0) this.#ask(undefined, NEIGHBOURS, 0, node, neighbour)
    // All its contacts have left, so it joins again.
    else this.#join(node)
  }

  /** Pastry's table repair: asks a node with the same prefix for a replacement for a dead contact. */
  #repair(node: number, gone: number): void {
    const size = this.#tables.nearest(node, gone, 1, this.#found)
    if (size > 0) this.#ask(undefined, REPAIR, 0, node, this.#found[0] as number, gone)
  }

  /** Learns another node's contacts near a position. An unknown contact is added only if it answers. */
  #takeContacts(node: number, other: number, position: number, count: number): void {
    const { messages } = this.#settings
    const near = this.#found.slice(0, this.#tables.nearest(other, position, count, this.#found))
    this.#received[node] = (this.#received[node] as number) + near.length * messages.contact
    this.#sent[other] = (this.#sent[other] as number) + near.length * messages.contact
    for (const contact of near)
      if (this.#isOnline[this.#directory.find(contact)]) this.#noteContact(node, contact)
  }

  #onStabilizeReply(node: number, neighbour: number): void {
    const isThere = (position: number): boolean => this.#isOnline[this.#directory.find(position)] === true
    if (this.#chord !== undefined) {
      this.#chord.checkPredecessor(neighbour, isThere)
      return this.#chord.stabilize(node, neighbour, this.#settings.nat.listed || !this.#isBehindNat[node])
    }
    this.#takeContacts(node, neighbour, this.#positions[node] as number, this.#settings.overlay.siblings)
  }

  #fixFingers(node: number): void {
    const { now } = this.#queue
    if (this.#fingersAt[node] !== now || !this.#isOnline[node] || this.#isFrozen || !this.#chord) return
    for (const { finger, key } of this.#chord.fingersToFix(node))
      this.#lookUp(node, key, 'finger', { finger })
    this.#fingersAt[node] = now + this.#settings.overlay.fixFingers
    this.#queue.add(now + this.#settings.overlay.fixFingers, FINGERS, node)
  }

  // Results

  /** Reports a node's row. @param to the end of its measured time online @param more columns that are known only at the end of the run */
  #report(node: number, to: number, more: Pick<NodeRow, 'known' | 'keys'> = {}): void {
    const entries: number[] = []
    const stale: number[] = []
    if (this.#isRing) {
      entries.push(this.#known.size)
      stale.push(this.#departed)
    } else
      for (const position of this.#tables.contacts(node)) {
        const bucket = this.#tables.bucketOf(node, position)
        while (entries.length <= bucket) {
          entries.push(0)
          stale.push(0)
        }
        entries[bucket] = (entries[bucket] as number) + 1
        if (!this.#isOnline[this.#directory.find(position)]) stale[bucket] = (stale[bucket] as number) + 1
      }
    const gossip = this.#gossip - (this.#gossipBefore[node] as number)
    const { observe } = this.#settings
    const from = this.#since[node] as number
    const misjudged = this.#estimates?.errorOf(node, this.#online, (one, other) =>
      this.#latency.roundTrip(one, other)
    )
    this.#recorder.node({
      node,
      id: hex(this.#positions[node] as number),
      ms: rounded(to - from),
      ...(observe.from !== 'nobody' && {
        seen: observedSessions(
          { from, to },
          { from: this.#measuredSince, to: this.#endsAt },
          this.#isBehindNat[node] === true,
          observe,
          this.#random.observer
        )
      }),
      ...(this.#xor !== undefined && { near: this.#countNear(node) }),
      ...more,
      ...(this.#objects.length > 0 && { stored: this.#stored[node] as number }),
      served: this.#served[node] as number,
      sentBytes: (this.#sent[node] as number) + gossip,
      receivedBytes: (this.#received[node] as number) + gossip,
      ...(misjudged !== undefined && { misjudged: rounded(misjudged) }),
      entries,
      stale
    })
  }

  /** How many of the nodes nearest to this one it knows. */
  #countNear(node: number): number {
    const { k, siblings } = this.#settings.overlay
    const { list, size } = this.#reachable
    const own = this.#positions[node] as number
    const contacts = this.#tables.contacts(node)
    const isKnown = (position: number): boolean =>
      contacts[firstFrom(contacts, contacts.length, position)] === position
    const wanted = this.#metric === 'number' ? siblings : k
    // The node itself may be among them.
    const near = this.#found.slice(0, this.#nearest(list, size, own, wanted + 1, this.#found))
    const others = [...near].filter((position) => position !== own)
    const distance = (position: number) => distanceBy(this.#metric, own, position)
    return others
      .sort((a, b) => distance(a) - distance(b))
      .slice(0, wanted)
      .filter(isKnown).length
  }

  #finish(): void {
    const known = new Int32Array(this.#positions.length)
    if (!this.#isRing)
      for (const node of this.#online)
        for (const position of this.#tables.contacts(node)) {
          const contact = this.#directory.find(position)
          known[contact] = (known[contact] as number) + 1
        }
    const { list, size } = this.#reachable
    const living = list.subarray(0, size)
    const { replicas } = this.#settings.overlay
    const shares =
      this.#metric === 'xor'
        ? sharesByXor(living, replicas)
        : sharesOnCircle(living, replicas, this.#metric === 'number')
    const mean = Math.min(1, replicas / size)
    for (const node of [...this.#online].sort((a, b) => a - b)) {
      const share = shares[firstFrom(list, size, this.#positions[node] as number)] as number
      this.#report(node, this.#endsAt, {
        ...(!this.#isRing && { known: known[node] as number }),
        ...(this.#answersForKeys(node) && { keys: rounded(share / mean) })
      })
    }
  }
}

function rounded(ms: number): number {
  return Math.round(ms * ROUNDING) / ROUNDING
}
