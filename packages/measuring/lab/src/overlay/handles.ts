// What a protocol can call in the overlay simulation: the global view of the network, and each
// node's handle on the simulation. They implement `Network` and `Seat` of ../protocols/peer.ts.
// Arguments come from users' code, so they are checked here.
//
// A host (host.ts) is the simulation's record of a node, and its `state` is the protocol's `Peer`.
// The host's `session` changes when it leaves or joins again, which ends its timers. Repeating
// timers also end once the world is frozen, that is, once `overlay.static` has fixed the routing
// tables.
import type { Settings } from '../experiment/settings.ts'
import type { LookupOptions, Message, Network, Peer, Seat } from '../protocols/peer.ts'
import type { Host } from './host.ts'
import { brief, checked, readOnly, SortedIds } from './ids.ts'
import { LookupState } from './lookup.ts'
import type { Membership } from './membership.ts'
import type { Routing } from './routing.ts'
import type { World } from './world.ts'

export interface Parts {
  readonly world: World
  readonly network: Network
  readonly routing: Routing
  readonly membership: Membership
}

export function globalView(world: World): Network {
  const { ranges } = world.settings.adversaries
  return {
    members: readOnly(world.members),
    adversaries: readOnly(world.adversaries),
    keys: Object.freeze(world.objects.all.map(({ key }) => key)),
    get isStatic() {
      return world.isFrozen
    },
    get random() {
      return world.isFilling ? world.random.tables : world.random.upkeep
    },
    isOnline: (id) => world.host(id).isOnline,
    peer: <P extends Peer>(id: number) => world.host(id).state as P | undefined,
    roundTrip: (from, to) => world.roundTrip(world.host(from), world.host(to)),
    rangeOf: (id) => {
      const { node, isAdversary } = world.host(id)
      return isAdversary ? node % ranges : ranges + node
    },
    forge: (id) => {
      if (!world.isTaken(checked(id, 'an id'))) world.add(id, false, true)
      return id
    },
    after: (ms, run) => world.at(timeOf(world, world.now + ms, run), run),
    broadcast: (bytes) => {
      world.broadcast += amount(bytes, 'bytes')
    },
    createIds: () => new SortedIds(world.geometry)
  }
}

/** The options that a message and a lookup may have. */
const MESSAGE = ['run', 'reply', 'timeout', 'lookup', 'bytes']
const LOOKUP = ['purpose', 'via', 'partOf', 'state', 'done']

/**
 * One node's handle on the simulation. A node that is offline sends nothing, even if another node's
 * code tells it to.
 */
export class NodeHandle implements Seat {
  readonly id: number
  readonly network: Network
  readonly settings: Settings
  readonly isAdversary: boolean
  readonly isBehindNat: boolean
  readonly #host: Host
  readonly #world: World
  readonly #parts: Parts

  constructor(host: Host, parts: Parts) {
    this.#host = host
    this.#world = parts.world
    this.#parts = parts
    this.id = host.id
    this.network = parts.network
    this.settings = parts.world.settings
    this.isAdversary = host.isAdversary
    this.isBehindNat = host.isBehindNat
  }

  get now(): number {
    return this.#world.now
  }

  get served(): number {
    return this.#host.served
  }

  distance(key: number, id: number): number {
    return this.#world.geometry.distance(key, id)
  }

  roundTrip(id: number): number {
    const world = this.#world
    return (world.estimates ?? world.latency).roundTrip(this.#host.node, world.nodeOf(id))
  }

  transmit(id: number, message: Message<Peer, unknown>, isOneWay: boolean): void {
    checkOptions(message, MESSAGE, 'a message')
    checkLookup(message.lookup)
    if (isOneWay && message.reply !== undefined)
      throw new TypeError('send() gets no reply; ask() does')
    if (message.bytes !== undefined) amount(message.bytes, 'bytes')
    if (this.#isActive()) this.#parts.routing.transmit(this.#host, id, message, isOneWay)
  }

  lookUp(key: number, options: LookupOptions): void {
    checkOptions(options, LOOKUP, 'a lookup')
    checkLookup(options.partOf)
    const { objects } = this.#world
    const object =
      options.purpose === 'get' || options.purpose === 'put' ? objects.withKey(key) : undefined
    if (this.#isActive())
      this.#parts.routing.start(this.#host, checked(key, 'a key'), options, object)
  }

  schedule(at: number, every: number, run: () => void): () => void {
    const [world, host] = [this.#world, this.#host]
    const { session } = host
    let isCancelled = !this.#isActive()
    const fire = (): void => {
      if (isCancelled || host.session !== session || (every > 0 && world.isFrozen)) return
      run()
      if (every > 0 && !isCancelled) world.at(world.now + every, fire)
    }
    world.at(timeOf(world, at, run), fire)
    return () => {
      isCancelled = true
    }
  }

  /**
   * Whether the node is online.
   * @throws if called from the node's constructor, where a message or a timer would be lost
   *   silently
   */
  #isActive(): boolean {
    const { isOnline, session, state } = this.#host
    if (session === 0 && state === undefined)
      throw new Error(
        'a node is offline in its constructor: send messages and set timers in start()'
      )
    return isOnline
  }

  charge(sent: number, received: number): void {
    this.#host.sent += amount(sent, 'bytes')
    this.#host.received += amount(received, 'bytes')
  }

  joined(): void {
    if (!this.#isActive()) return
    // If a member has joined again, its old timers end, because `start` sets new ones.
    if (this.#host.hasJoined) this.#host.session++
    this.#parts.membership.admit(this.#host)
    this.#host.peer.start(false)
  }

  rejoin(ms: number): void {
    const join = () => this.#parts.membership.join(this.#host)
    if (ms === 0) join()
    else this.network.after(ms, join)
  }

  store(key: number, lifetime: number | undefined): void {
    const { objects } = this.#world
    if (lifetime === undefined) objects.store(objects.withKey(key), [this.#host])
    else objects.cache(objects.withKey(key), this.#host, amount(lifetime, 'milliseconds'))
  }

  holds(key: number): boolean {
    const { objects } = this.#world
    const object = objects.find(key)
    return object !== undefined && objects.has(object, this.#host)
  }

  heldKeys(): number[] {
    return this.#world.objects.heldBy(this.#host).map(({ key }) => key)
  }
}

function checkOptions(options: object, allowed: readonly string[], what: string): void {
  if (typeof options !== 'object' || options === null)
    throw new TypeError(
      `${what} is described by { ${allowed.join(', ')} }, not by ${brief(options)}`
    )
  for (const name in options)
    if (!allowed.includes(name))
      throw new TypeError(`${what} has no option '${name}'; there are ${allowed.join(', ')}`)
}

function checkLookup(lookup: unknown): void {
  if (lookup !== undefined && !(lookup instanceof LookupState))
    throw new TypeError(`${brief(lookup)} is not a lookup`)
}

function amount(value: number, unit: string): number {
  if (typeof value === 'number' && value >= 0) return value
  throw new RangeError(`${brief(value)} is not a number of ${unit} from 0`)
}

function timeOf(world: World, at: number, run: unknown): number {
  if (typeof run !== 'function')
    throw new TypeError('a timer takes the milliseconds first, and then a function')
  if (typeof at === 'number' && at >= world.now) return at
  throw new RangeError(`a timer is set to ${brief(at - world.now)} ms from now; allowed: 0 or more`)
}
