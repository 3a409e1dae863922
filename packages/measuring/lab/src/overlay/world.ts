// What all parts of the overlay simulation share: the clock and its events, the random numbers, the latencies, and the machines on which
// the protocol's nodes run. simulation.ts lists the parts.
import { createPrng, type Prng } from '@halley/model'
import type { Phase, Settings } from '../experiment/settings.ts'
import type { Peer } from '../protocols/peer.ts'
import { Estimates } from './coordinates.ts'
import { brief, checked, SortedIds } from './ids.ts'
import { createLatency, type Latency } from './latency.ts'
import { Queue } from './queue.ts'
import { Directory, type Geometry, geometryOf } from './space.ts'

/** A simulated machine: what the simulation knows of a node. The protocol cannot change it. */
export class Host {
  /** The host's number in the results. */
  readonly node: number
  readonly id: number
  readonly isBehindNat: boolean
  readonly isAdversary: boolean
  /** The protocol's node on this machine. Undefined once it has left for good, and for a node that an adversary has invented. */
  state: Peer | undefined
  isOnline = false
  /** Whether the host has completed its join. Until then it is responsible for no keys. */
  hasJoined = false
  /** Whether the host is sending its last messages. */
  isLeaving = false
  /** Changes when it leaves or joins again, which ends its timers. */
  session = 0
  leavesAt = Number.POSITIVE_INFINITY
  /** The host's index in the list of online hosts. */
  place = -1
  served = 0
  sent = 0
  received = 0
  /** When it came online, or when measuring began if that is later; and the bytes that had been broadcast by then. */
  since = 0
  broadcastBefore = 0

  constructor(node: number, id: number, isBehindNat: boolean, isAdversary: boolean) {
    this.node = node
    this.id = id
    this.isBehindNat = isBehindNat
    this.isAdversary = isAdversary
  }

  /** The protocol's node. Only for a host that is online. */
  get peer(): Peer {
    return this.state as Peer
  }

  /** Whether the host can be responsible for keys. */
  get answersForKeys(): boolean {
    return !this.isBehindNat && !this.isAdversary
  }
}

export interface Event {
  fire(): void
}

class Call implements Event {
  readonly fire: () => void

  constructor(fire: () => void) {
    this.fire = fire
  }
}

const STREAMS = [
  'ids',
  'churn',
  'graceful',
  'work',
  'objects',
  'tables',
  'network',
  'upkeep',
  'observer'
] as const

export class World {
  readonly settings: Settings
  readonly protocol: typeof Peer
  readonly geometry: Geometry
  /** A stream for each purpose, so that variants with the same seed have the same nodes, churn and keys. */
  readonly random: Readonly<Record<(typeof STREAMS)[number], Prng>>
  readonly latency: Latency
  readonly estimates: Estimates | undefined
  /** By number. */
  readonly hosts: Host[] = []
  readonly online: Host[] = []
  /** The nodes that are responsible for keys. */
  readonly members: SortedIds
  readonly adversaries: SortedIds
  readonly endsAt: number
  phase: Phase
  /** Whether the first tables are being filled. */
  isFilling = false
  /** The time at which routing tables stop changing. */
  frozenAt = Number.POSITIVE_INFINITY
  /** The bytes that each node has received and passed on, such as the ring's gossip. */
  broadcast = 0
  readonly #directory = new Directory()
  readonly #queue = new Queue()
  /** The queue holds indexes into this list. */
  readonly #events: (Event | undefined)[] = []
  readonly #free: number[] = []

  constructor(settings: Settings, seed: number, protocol: typeof Peer) {
    const prng = createPrng(`lab ${seed}`)
    this.settings = settings
    this.protocol = protocol
    this.geometry = geometryOf(protocol.space)
    this.random = Object.fromEntries(STREAMS.map((name) => [name, prng.fork(name)])) as World['random']
    this.latency = createLatency(settings.latency, settings.nodes, prng.fork('latency'))
    this.estimates = settings.overlay.coordinates ? new Estimates(prng.fork('coordinates')) : undefined
    this.members = new SortedIds(this.geometry)
    this.adversaries = new SortedIds(this.geometry)
    this.phase = settings.phases[0] as Phase
    this.endsAt = settings.phases.reduce((sum, { duration }) => sum + duration, 0)
  }

  get now(): number {
    return this.#queue.now
  }

  /** Only before the first event. */
  set now(time: number) {
    this.#queue.now = time
  }

  get isFrozen(): boolean {
    return this.#queue.now >= this.frozenAt
  }

  get pendingEvents(): number {
    return this.#queue.size
  }

  schedule(time: number, event: Event): void {
    const index = this.#free.pop() ?? this.#events.length
    this.#events[index] = event
    this.#queue.add(time, 0, index)
  }

  at(time: number, run: () => void): void {
    this.schedule(time, new Call(run))
  }

  /** Moves the clock to the next event, and returns it. */
  next(): Event | undefined {
    if (!this.#queue.next()) return undefined
    const index = this.#queue.argument
    const event = this.#events[index]
    this.#events[index] = undefined
    this.#free.push(index)
    return event
  }

  add(id: number, isBehindNat: boolean, isAdversary: boolean): Host {
    const host = new Host(this.hosts.length, id, isBehindNat, isAdversary)
    this.hosts.push(host)
    this.#directory.set(id, host.node)
    this.latency.add()
    this.estimates?.add()
    return host
  }

  isTaken(id: number): boolean {
    return this.#directory.find(id) >= 0
  }

  /** @param what the role of an id that comes from a protocol, for the error */
  host(id: number, what?: string): Host {
    return this.hosts[this.nodeOf(id, what)] as Host
  }

  nodeOf(id: number, what = 'used as a node'): number {
    const node = typeof id === 'number' && id >= 0 ? this.#directory.find(id) : -1
    if (node >= 0) return node
    throw new RangeError(
      `${brief(checked(id, 'an id'))} is ${what}, but no node has this id; is it a key or an index? network.forge() invents nodes`
    )
  }

  roundTrip(from: Host, to: Host): number {
    return this.latency.roundTrip(from.node, to.node)
  }
}

/** Results have three decimals. */
export function rounded(value: number): number {
  return Math.round(value * 1_000) / 1_000
}
