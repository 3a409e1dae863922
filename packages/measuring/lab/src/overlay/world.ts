// What all parts of the overlay simulation share: the clock and its events, the random numbers, the
// latencies, the objects, and the machines on which the protocol's nodes run. simulation.ts lists
// the parts.
import { createPrng, type Prng } from '@halley/basics'
import { Queue } from '@halley/simulator/queue'
import type { Phase, Settings } from '../experiment/settings.ts'
import type { Peer } from '../protocols/peer.ts'
import type { Recorder } from '../rows.ts'
import { Estimates } from './coordinates.ts'
import { Host } from './host.ts'
import { brief, checked, SortedIds } from './ids.ts'
import { createLatency, type Latency } from './latency.ts'
import { Objects } from './objects.ts'
import { Directory, type Geometry, geometryOf } from './space.ts'

export interface Event {
  fire(): void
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
  readonly recorder: Recorder
  readonly geometry: Geometry
  /**
   * One stream of random numbers for each purpose, so that variants with the same seed have the
   * same nodes, churn and keys.
   */
  readonly random: Readonly<Record<(typeof STREAMS)[number], Prng>>
  readonly latency: Latency
  readonly estimates: Estimates | undefined
  /** All hosts that were ever created, by their numbers. */
  readonly hosts: Host[] = []
  readonly online: Host[] = []
  /** The nodes that are responsible for keys. */
  readonly members: SortedIds
  readonly adversaries: SortedIds
  readonly objects: Objects
  readonly queue = new Queue<Event>()
  readonly endsAt: number
  phase: Phase
  /** Whether the first tables are being filled. */
  isFilling = false
  /** The time at which routing tables stop changing. */
  frozenAt = Number.POSITIVE_INFINITY
  /** The bytes that each node has received and passed on, such as the ring's gossip. */
  broadcast = 0
  readonly #directory = new Directory()

  constructor(settings: Settings, seed: number, protocol: typeof Peer, recorder: Recorder) {
    const prng = createPrng(`lab ${seed}`)
    this.settings = settings
    this.protocol = protocol
    this.recorder = recorder
    this.geometry = geometryOf(protocol.space)
    this.random = Object.fromEntries(
      STREAMS.map((name) => [name, prng.fork(name)])
    ) as World['random']
    this.latency = createLatency(settings, prng.fork('latency'), recorder)
    this.estimates = settings.overlay.coordinates
      ? new Estimates(prng.fork('coordinates'))
      : undefined
    this.members = new SortedIds(this.geometry)
    this.adversaries = new SortedIds(this.geometry)
    this.objects = new Objects(settings.workload.objects, this.random.objects, this)
    this.phase = settings.phases[0] as Phase
    this.endsAt = settings.phases.reduce((sum, { duration }) => sum + duration, 0)
  }

  get now(): number {
    return this.queue.now
  }

  get isFrozen(): boolean {
    return this.queue.now >= this.frozenAt
  }

  at(time: number, run: () => void): void {
    this.queue.add(time, { fire: run })
  }

  add(id: number, isBehindNat: boolean, isAdversary: boolean): Host {
    const host = new Host(this.hosts.length, id, isBehindNat, isAdversary)
    this.hosts.push(host)
    this.#directory.set(id, host.node)
    this.latency.place(host.node)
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
