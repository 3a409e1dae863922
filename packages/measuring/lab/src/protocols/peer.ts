// The interface between the overlay simulation (../overlay) and a protocol;
// docs/more/lab-protocols.md is its manual. A protocol is a subclass of Peer, and each simulated
// node is an instance. The built-in protocols beside this file are such subclasses, like those of
// users.
//
// The protocol decides whom a node knows and asks. The simulation delivers the messages, counts
// them, and judges the lookups.
import type { Prng } from '@halley/basics'
import type { Settings } from '../experiment/settings.ts'
import { type IdSet, type Ids, listOf } from '../overlay/ids.ts'
import { type Space, sharedBits } from '../overlay/space.ts'
import type { LookupRow } from '../rows.ts'

/** One lookup. All nodes that work on it see the same object. */
export interface Lookup<State = object> {
  /** The key that is looked up. */
  readonly key: number
  /** The id of the node that started it. */
  readonly origin: number
  /**
   * `lookup`, `get` or `put` for the workload. The protocol names its own, such as `join`,
   * `refresh` and `finger`.
   */
  readonly purpose: string
  /** Whether the purpose is `lookup` or `get`, or it is a part of such a lookup. */
  readonly isRequest: boolean
  /** When it began, on the clock of `now`. */
  readonly startedAt: number
  /**
   * The node with which it begins, such as the only one that a joining node knows. `iterate` and
   * `forward` use it.
   */
  readonly via: number | undefined
  /** For the protocol: what travels with the lookup. At first `{}`. */
  state: State

  // `onLookupStart` may change the following.
  /** Whether it is passed on from node to node. Otherwise its origin asks each node itself. */
  isRecursive: boolean
  /**
   * Whether the lookup ends as soon as a responsible node, or a holder of the object, has been
   * reached.
   */
  endsWhenReached: boolean
  /** Requests in flight on each path. */
  alpha: number
  /** Disjoint paths. */
  paths: number
  /** How many of the nearest nodes have to answer. */
  width: number
  /** Contacts in an answer. */
  returned: number
  /**
   * Whether a node is asked again, for twice as many contacts, if all that it has named are silent.
   */
  asksAgain: boolean

  /** For `route`: runs an iterative lookup that begins with these nodes. */
  iterate(first: readonly number[]): void
  /** For `route`: passes the lookup on from node to node, by `nextHop`. */
  forward(): void
  /**
   * Ends it.
   * @param found its result, if that is a list of nodes and not just the nodes that it has reached
   */
  end(found?: readonly number[]): void

  /** False once it has ended. */
  readonly isRunning: boolean
  /** The nodes that have answered or received it, in that order. */
  readonly visited: readonly number[]
  /** The hops to the node that it has reached last. */
  readonly depth: number
  /** The hops to the first responsible node or holder, or -1 if it has reached none. */
  readonly hops: number
  /** How many requests it has sent so far. */
  readonly requests: number
  /** How many of its requests have timed out. */
  readonly timeouts: number
  /** How long it took, once it has ended. */
  readonly ms: number
  /**
   * Global knowledge: the node that was nearest to the key at the start. Not for gets, puts and
   * lookups that seek many nodes.
   */
  readonly nearest: number | undefined
  /** The nearest nodes that have answered it, the nearest first. */
  closest(count: number): number[]
}

export interface LookupOptions {
  /**
   * By default `maintenance`, or `part`. With `get` or `put` and the key of an object, it acts like
   * those of the workload.
   */
  readonly purpose?: string
  /** A node to ask first, or besides the contacts. */
  readonly via?: number
  /** A lookup for which its requests, hops and finds count as well. */
  readonly partOf?: Lookup
  /** The `state` with which it begins. */
  readonly state?: object
  /** Called at the origin when it has ended, unless the origin has left. */
  readonly done?: (lookup: Lookup) => void
}

export interface Message<Receiver, Reply> {
  /** Runs at the receiver, and returns the reply. An array is counted as that many contacts. */
  readonly run?: (receiver: Receiver) => Reply
  /** Runs at the sender, with the reply and the round trip. Not for `send`. */
  readonly reply?: (value: Reply, ms: number) => void
  /** Runs at the sender if the receiver is silent for `overlay.timeout`. */
  readonly timeout?: () => void
  /** The lookup for which it counts as a request and a hop. */
  readonly lookup?: Lookup
  /** The message's size besides `messages.header`. */
  readonly bytes?: number
}

/** Global knowledge, which no real node has. It costs neither time nor messages. */
export interface Network {
  /**
   * The honest nodes that have joined and can be dialled. The nearest of them are responsible for a
   * key.
   */
  readonly members: Ids
  /** The adversaries that are online and can be dialled. */
  readonly adversaries: Ids
  /** The keys of the workload's objects, the most popular first. */
  readonly keys: readonly number[]
  /** Whether `overlay.static` has frozen the tables. */
  readonly isStatic: boolean
  /** The seeded randomness of the run. */
  readonly random: Prng
  /** Whether the node with this id is online now. */
  isOnline(id: number): boolean
  /** The node with this id. Undefined if it has left for good. */
  peer<P extends Peer = Peer>(id: number): P | undefined
  /** The true round trip, without jitter. */
  roundTrip(from: number, to: number): number
  /** The address range of a node. Only adversaries share theirs. */
  rangeOf(id: number): number
  /** Invents a node that never answers, unless the id is taken. Returns the id. */
  forge(id: number): number
  /** A timer that belongs to no node. */
  after(ms: number, run: () => void): void
  /** Charges every online node for receiving these bytes, and for passing them on. */
  broadcast(bytes: number): void
  /** An empty set of ids, whose `nearest` uses the protocol's space. */
  createIds(): IdSet
}

/** A node's handle on the simulation. A protocol only passes it on to `super`. */
export interface Seat {
  /** The id of the node, which is its position in the space of keys. */
  readonly id: number
  /** Global knowledge of the simulated network, which no real node has. */
  readonly network: Network
  /** The settings of the experiment. */
  readonly settings: Settings
  /** Milliseconds since the first phase began. Negative before. */
  readonly now: number
  /** Whether the node is one of the experiment's `adversaries`. */
  readonly isAdversary: boolean
  /** Whether the node is behind NAT, so that others cannot dial it. */
  readonly isBehindNat: boolean
  /** Requests that the node has answered since the measurement began. */
  readonly served: number
  /** How far a node is from a key, in the protocol's `space`. */
  distance(key: number, id: number): number
  /** The round trip to another node that this one expects, in milliseconds. */
  roundTrip(id: number): number
  /** Sends a message. Unless it is one-way, the node waits for the reply. */
  transmit(id: number, message: Message<Peer, unknown>, isOneWay: boolean): void
  /** Starts a lookup of a key at this node. */
  lookUp(key: number, options: LookupOptions): void
  /**
   * Runs a function at a time, and then at the interval `every`, unless that is 0. Returns a
   * function that cancels it.
   */
  schedule(at: number, every: number, run: () => void): () => void
  /** Counts bytes that are not part of a simulated message. */
  charge(sent: number, received: number): void
  /** Makes the node a member. */
  joined(): void
  /** Makes the node join again after this many milliseconds. */
  rejoin(ms: number): void
  /** Stores an object at the node. With a `lifetime` in milliseconds, it is only cached. */
  store(key: number, lifetime: number | undefined): void
  /** Whether the node holds the object with this key. */
  holds(key: number): boolean
  /** The keys of the objects that the node holds. */
  heldKeys(): number[]
}

/** A value of a metric. Undefined: this node or lookup does not count. */
export type Measured = number | boolean | undefined

/**
 * How many contacts a Chord node or a recursive lookup considers, because the best ones may have
 * left.
 */
export const ALTERNATIVES = 8
/** The delay before a failed join is retried. */
export const JOIN_AGAIN_MS = 10_000

/** A node with an empty table and greedy routing: the base of all protocols. */
export class Peer {
  /** The built-in protocol whose defaults and fields the experiment has. */
  static readonly family: string = 'Peer'
  /** How the protocol measures the distance between a key and a node. */
  static space: Space = 'xor'
  /** Metrics `own.NAME`, taken when a node leaves or the run ends. */
  static nodeMetrics: Readonly<Record<string, (node: never) => Measured>> = {}
  /** Metrics `own.NAME`, taken when a measured lookup ends. */
  static lookupMetrics: Readonly<
    Record<string, (lookup: never, origin: never, row: LookupRow) => Measured>
  > = {}

  /**
   * The id of a new node. If it is taken, the node gets the next free one.
   * @param id the one that the lab has drawn
   */
  static chooseId(id: number, _isAdversary: boolean, _network: Network): number {
    return id
  }

  readonly #handle: Seat
  /** The id of the node, which is its position in the space of keys. */
  readonly id: number
  /** Whether the node is one of the experiment's `adversaries`. */
  readonly isAdversary: boolean
  /** Global knowledge of the simulated network, which no real node has. */
  readonly network: Network
  /** The settings of the experiment. */
  readonly settings: Settings
  /** The routing table. */
  contacts: IdSet
  /**
   * In the space `predecessor`: the next nodes on the circle, in order. A lookup that has reached
   * this node has found them.
   */
  successors: readonly number[] = []

  constructor(handle: Seat) {
    this.#handle = handle
    this.id = handle.id
    this.isAdversary = handle.isAdversary
    this.network = handle.network
    this.settings = handle.settings
    this.contacts = handle.network.createIds()
  }

  // Rules of the routing table

  /**
   * Fills the table of one of the first nodes.
   * @param _all the nodes that may be listed, usually including this one
   */
  fill(_all: Ids): void {}

  /** The contacts through which the node routes towards a key, in no order. */
  closest(key: number, count: number): number[] {
    return this.contacts.nearest(key, count)
  }

  /** The bucket in which the results count a contact. */
  bucketOf(_id: number): number {
    return 0
  }

  /**
   * The node has heard from a node.
   * @param _ms the round trip, if that node has answered a request
   */
  onContact(_id: number, _ms?: number): void {}

  /** A node has not answered. */
  onTimeout(id: number): void {
    this.contacts.delete(id)
  }

  /** How long the node waits for an answer. @param usual by `overlay.timeout` */
  timeoutFor(_id: number, usual: number): number {
    return usual
  }

  // Rules of lookups

  /** The node is about to start a lookup. */
  onLookupStart(_lookup: Lookup): void {}

  /** Carries out a lookup that the node has started. */
  route(lookup: Lookup): void {
    if (lookup.isRecursive) lookup.forward()
    else lookup.iterate(this.closest(lookup.key, Math.max(lookup.width, this.settings.overlay.k)))
  }

  /**
   * Iterative: whom the node asks next.
   * @param candidates those that may be asked, the nearest first
   */
  prefer(_lookup: Lookup, candidates: readonly number[]): number {
    return candidates[0] as number
  }

  /** A request of `iterate` or `forward` has arrived here. */
  onRequest(_lookup: Lookup, _from: number): void {}

  /** Iterative: the contacts that the node names when it is asked. */
  answer({ key, returned }: Lookup): readonly number[] {
    return this.isAdversary
      ? this.network.adversaries.nearest(key, returned)
      : this.closest(key, returned)
  }

  /** Iterative: which nodes of an answer become candidates of its lookup. */
  accept(_lookup: Lookup, named: readonly number[], _from: number): readonly number[] {
    return named
  }

  /**
   * Recursive: the node to which it passes a lookup on. Undefined ends the lookup here.
   * @param silent those that it has tried in vain
   */
  nextHop(lookup: Lookup, silent: readonly number[]): number | undefined {
    const { k, b } = this.settings.overlay
    // The leading zeros of the distance, in digits of b bits.
    const digits = (id: number) => Math.floor(sharedBits(this.distance(lookup.key, id), 0) / b)
    return greedyHop(this, lookup, silent, k, prefersNearRoutes(this) ? digits : undefined)
  }

  /** A lookup that the node has started has ended, and the result has arrived. */
  onLookupEnd(_lookup: Lookup): void {}

  /** How many milliseconds the node takes to react to a message. Infinity: it is silent. */
  delay(_from: number, _lookup: Lookup | undefined): number {
    return this.isAdversary && this.settings.adversaries.answer === 'nothing'
      ? Number.POSITIVE_INFINITY
      : 0
  }

  // Rules of membership

  /**
   * The node has come online, and has to call `joined`. By default it fills its table at no cost.
   * @param _via a member, if there is one
   */
  join(_via: number | undefined): void {
    this.fill(this.network.members)
    this.joined()
  }

  /**
   * The node is a member from now on: the place to start timers.
   * @param _isFirst whether `fill` has given it its table, with all first nodes
   */
  start(_isFirst: boolean): void {}

  /**
   * The node leaves gracefully, and can still send messages. By default it tells its contacts, and
   * hands its objects over.
   */
  leave(): void {
    for (const id of this.contacts) this.send(id, { run: (other) => other.onGoodbye(this.id) })
    const { replicas } = this.settings.overlay
    this.handOver((key) => this.closest(key, replicas))
  }

  /** A node has said that it leaves. */
  onGoodbye(id: number): void {
    this.contacts.delete(id)
  }

  /** The node has gone offline, gracefully or not. */
  onLeft(): void {}

  // What a node can know and do

  /** Milliseconds since the first phase began. Negative before. */
  get now(): number {
    return this.#handle.now
  }

  /** The only randomness that a protocol may use. */
  get random(): Prng {
    return this.network.random
  }

  /** Whether others may add the node to their tables, given NAT. */
  get isListed(): boolean {
    return this.settings.nat.listed || !this.#handle.isBehindNat
  }

  /** Requests that the node has answered since the measurement began. */
  get served(): number {
    return this.#handle.served
  }

  /** How far a node is from a key, in the protocol's `space`. */
  distance(key: number, id: number): number {
    return this.#handle.distance(key, id)
  }

  /**
   * The round trip that the node expects: the true one, or with `overlay.coordinates` an estimate,
   * which is at first Infinity.
   */
  roundTrip(id: number): number {
    return this.#handle.roundTrip(id)
  }

  /** Sends a request, and waits a round trip for the reply. */
  ask<Reply>(id: number, message: Message<this, Reply> = {}): void {
    this.#handle.transmit(id, message as Message<Peer, unknown>, false)
  }

  /** Sends a message that arrives after half a round trip. */
  send(id: number, message: Omit<Message<this, unknown>, 'reply'> = {}): void {
    this.#handle.transmit(id, message as Message<Peer, unknown>, true)
  }

  /** Starts a lookup of a key at this node. */
  lookUp(key: number, options: LookupOptions = {}): void {
    this.#handle.lookUp(key, options)
  }

  /**
   * A timer, which ends when the node leaves or joins again. Returns a function that cancels it.
   */
  after(ms: number, run: () => void): () => void {
    return this.#handle.schedule(this.now + ms, 0, run)
  }

  /**
   * Like `after`, but repeated, and stopped by `overlay.static`.
   * @param firstAt a time like `now`; by default within one period
   */
  every(ms: number, run: () => void, firstAt = this.now + ms * this.random.next()): () => void {
    if (!(ms > 0))
      throw new RangeError(`the period of a timer is ${ms}; allowed: milliseconds above 0`)
    return this.#handle.schedule(firstAt, ms, run)
  }

  /** Counts bytes that are not part of a simulated message. */
  charge(sent: number, received: number): void {
    this.#handle.charge(sent, received)
  }

  /** Completes its join. From now on it is responsible for keys, and starts requests. */
  joined(): void {
    this.#handle.joined()
  }

  /** Has `join` called again, with another member. */
  rejoin(afterMs = 0): void {
    this.#handle.rejoin(afterMs)
  }

  /** Keeps an object of the workload: for good, or as a cached copy for some milliseconds. */
  store(key: number, lifetime?: number): void {
    this.#handle.store(key, lifetime)
  }

  /** Whether a get that reaches it succeeds. */
  holds(key: number): boolean {
    return this.#handle.holds(key)
  }

  /** Sends each object that it keeps for good to the nodes that `heirs` names. */
  handOver(heirs: (key: number) => Iterable<number>): void {
    for (const key of this.#handle.heldKeys())
      for (const id of heirs(key)) this.send(id, { run: (heir) => heir.store(key) })
  }
}

function prefersNearRoutes({ settings: { overlay } }: Peer): boolean {
  return overlay.proximity === 'routes' || overlay.proximity === 'both'
}

/**
 * The contact that is nearest to the key, if it is nearer than the node.
 * @param count how many contacts are considered
 * @param digits how many digits of the key a node has right; more digits take precedence over a
 *   smaller distance
 */
export function greedyHop(
  node: Peer,
  { key }: Lookup,
  silent: readonly number[],
  count: number,
  digits: ((id: number) => number) | undefined
): number | undefined {
  const attack = node.isAdversary ? node.settings.adversaries.answer : undefined
  // Forged contacts never reply.
  if (attack === 'forged') return undefined
  const many = Math.max(ALTERNATIVES, count) + silent.length
  const options =
    attack === 'adversaries'
      ? node.network.adversaries.nearest(key, many)
      : listOf(node.closest(key, many), 'closest() returned')
  const [ownDigits, ownDistance] = [digits?.(node.id) ?? 0, node.distance(key, node.id)]
  let next: number | undefined
  let [max, best] = [ownDigits, ownDistance]
  for (const id of options) {
    const [same, distance] = [digits?.(id) ?? 0, node.distance(key, id)]
    if (same < max || (same === max && distance >= best) || silent.includes(id)) continue
    next = id
    max = same
    best = distance
  }
  if (next === undefined || digits === undefined || !prefersNearRoutes(node)) return next
  // Contacts with equally many digits make equal progress, so choose by latency.
  let min = node.roundTrip(next)
  for (const id of options) {
    const isNearer = ownDigits < max || node.distance(key, id) < ownDistance
    if (!isNearer || digits(id) !== max || silent.includes(id)) continue
    const ms = node.roundTrip(id)
    if (ms < min) [next, min] = [id, ms]
  }
  return next
}
