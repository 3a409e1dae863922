// The simulated world: machines, the network between them, the overlay, and a stand-in for the
// sandbox.
//
// A node's logic is a state machine that returns effects, such as "send this" or "store that". The
// world does for the nodes what packages/node/node/src/driver/driver.ts does on a real
// machine: it executes their effects, and returns the outcomes as inputs. Time is virtual, and all
// randomness comes from one seed. The world does not judge: it writes a trace, which the checkers
// read.
//
//   agenda       the queue of future actions, which is the virtual time
//   hosts        the machines. A host's `life` counts its starts, and an answer to an earlier life
//                is dropped
//   links        carry messages, and delay, lose or duplicate them
//   overlay      runs the Kademlia lookups. `neighbours` tells a node which nodes are near it
//   presence     tells nodes which peers are connected. `roles` tells them which of those store
//                copies, and `votes` runs their vote on N, R and W
//   outside      answers the webhooks, HTTP requests and class lookups of ordered objects

import { createPrng, type Millis, type Prng } from '@halley/basics'
import {
  type ClientRequest,
  type ClientResponse,
  decodeMessage,
  encodeMessage,
  type GetRequest,
  type Key,
  type Message,
  type NodeId,
  sha256
} from '@halley/model'
import {
  type ClassResult,
  type CreationFacts,
  type Effect,
  type GroupView,
  type Input,
  membersOn,
  Node,
  type NodeOptions,
  type ResponseEvent,
  type RingStart,
  ringStatusOf,
  type WatchCursor
} from '@halley/node/cores'
import { Agenda } from './agenda.ts'
import { withCaches } from './caches.ts'
import { Clock, type ClockOptions } from './clock.ts'
import { type Copy, Disk, type Unreadable } from './disk.ts'
import { type Build, Host } from './host.ts'
import { Links } from './network/links.ts'
import { Neighbours } from './network/neighbours.ts'
import { Overlay } from './network/overlay.ts'
import { Presence } from './network/presence.ts'
import { Roles } from './network/roles.ts'
import { Votes } from './network/votes.ts'
import type { WorldOptions } from './options.ts'
import { NOTHING_OUTSIDE } from './outside.ts'
import { type Handle, handleAtOnce, type OnRejected, Sandbox } from './sandbox.ts'
import { MALFORMED, Trace } from './trace.ts'
import { verdictOf } from './users.ts'

/** How one machine differs from the others. */
export interface Machine {
  readonly options?: Partial<NodeOptions>
  /** The machine's IP address. By default, no two nodes have the same. */
  readonly address?: string
  /** Milliseconds that its link adds to each message. */
  readonly delayMs?: Millis
}

/** The callbacks that run handlers, and that learn which outcomes a node rejects. */
export interface Handlers {
  readonly handle?: Handle | undefined
  readonly rejecting?: OnRejected | undefined
}

/**
 * What a client may add to its request: who it is, if not the node itself, and how long it waits
 * for a later reply.
 */
export type RequestOptions = Partial<Pick<Input & { type: 'client.request' }, 'caller' | 'waitMs'>>

/** A client that waits for the answer to one request. */
export interface Caller {
  answered?(response: ClientResponse): void
  /** The wait for a later reply begins. */
  waits?(): void
  /** The node crashed before it answered. */
  broken?(): void
}

/** A client that waits for the next state of an object. */
export interface Watcher {
  shown(seen: WatchCursor): void
  /** The node crashed before there was a new state. */
  broken(): void
}

/** An operator's request, without its id. */
export type OperatorQuery =
  | { readonly type: 'order.survey' | 'order.recover' }
  | Omit<Input & { type: 'order.ask' }, 'id'>
  | Omit<Input & { type: 'operator.collect' }, 'id'>
  | Omit<Input & { type: 'operator.repair' }, 'id'>
  | Omit<Input & { type: 'operator.count' }, 'id'>
  | Omit<Input & { type: 'membership.leave' }, 'id'>

export type Report = Extract<
  Effect,
  {
    type:
      | `operator.${'surveyed' | 'answered' | 'collected' | 'repaired' | 'counted'}`
      | 'membership.departed'
  }
>

/** An operator who waits for the answer to one question. */
export interface Operator {
  told(report: Report): void
  /** The node crashed before it answered. */
  broken?(): void
}

/** How long the validator of an owned key runs. */
const VALIDATING_MS = 2

/** The ids of watchers start here, apart from those of requests. */
const FIRST_WATCHER = 1_000_000_000

export class World {
  readonly agenda = new Agenda()
  readonly trace = new Trace(() => this.agenda.now)
  readonly links: Links
  readonly overlay: Overlay
  readonly presence: Presence
  readonly hosts = new Map<NodeId, Host>()
  outside = NOTHING_OUTSIDE
  readonly #options: WorldOptions
  readonly #prng: Prng
  readonly #build: Build
  readonly #sandbox: Sandbox
  readonly #calls = new Calls<Caller>(1)
  readonly #watchers = new Calls<Watcher>(FIRST_WATCHER)
  /** The requests of workflows that are in flight, by node, life and id. */
  readonly #connections = new Map<string, AbortController>()
  readonly #operators = new Calls<Operator>(1)
  readonly #neighbours: Neighbours
  readonly #roles: Roles
  readonly #votes: Votes
  /**
   * Nodes that joined later, and have had no message about Raft groups from the cluster yet. Real
   * ones would not know the cluster's id.
   */
  readonly #strangers = new Set<NodeId>()

  constructor(
    seed: string,
    options: WorldOptions,
    build: Build = (init) => new Node(init),
    { handle = withCaches(handleAtOnce), rejecting = () => {} }: Handlers = {}
  ) {
    this.#options = options
    this.#build = (init) =>
      build({
        indexes: () => this.outside.indexes?.(init.self),
        withSilent: (key, list) => this.overlay.withSilent(init.self, key, list),
        ...init
      })
    const prng = createPrng(`${seed}/world`)
    this.#prng = prng
    const { agenda, trace, hosts } = this
    this.#sandbox = new Sandbox({
      handle,
      rejecting,
      handling: options.handling,
      agenda,
      trace,
      prng
    })
    const roundTrip = (from: NodeId, to: NodeId) => this.#roundTrip(from, to)
    const overlay = new Overlay({
      options: options.overlay,
      agenda,
      roundTrip,
      visitorsOf: (id) => this.presence.visitorsOf(id),
      greetsAs: (id) => this.hosts.get(id)?.greetsAs,
      onMet: (a, b) => this.presence.met(a, b),
      takesDatagrams: (id) => this.presence.takesDatagrams(id),
      onSighted: (node, peer) => this.presence.sighted(node, peer)
    })
    const neighbours = new Neighbours(overlay, hosts)
    const votes = new Votes(overlay)
    const deliver = (from: NodeId, to: NodeId, message: Message) => this.#arrive(from, to, message)
    const links = new Links(options.links, {
      hosts,
      agenda,
      trace,
      prng: prng.fork('links'),
      deliver
    })
    const parts = { hosts, agenda, trace, links, overlay, neighbours, votes, roundTrip }
    this.presence = new Presence({
      ...parts,
      options: options.presence,
      prng: prng.fork('presence')
    })
    this.#roles = new Roles({ ...parts, presence: this.presence })
    this.links = links
    this.overlay = overlay
    this.#neighbours = neighbours
    this.#votes = votes
  }

  /**
   * Adds a machine with an empty disk, and starts it.
   * @param contacts the nodes that it knows
   * @param behindNat whether the machine is behind NAT, so that nobody can dial it (network/nat.ts)
   */
  add(
    id: NodeId,
    contacts: readonly NodeId[],
    clock: ClockOptions,
    behindNat = false,
    { options, address = addressOf(this.hosts.size), delayMs }: Machine = {}
  ): void {
    const { agenda, trace } = this
    const { node, disk } = this.#options
    const boots = this.#prng.fork(`boots of ${id}`)
    const host = new Host({
      id,
      database: sha256(`actor of ${id}`).slice(0, 16),
      // The first message id of each start. The ids of two starts are far apart, so that an answer
      // from before a crash matches no new request. They are still short enough to read in a trace.
      boot: () => 10_000 * boots.below(100_000),
      options: options === undefined ? node : { ...node, ...options },
      address,
      profile: this.#options.areAlike
        ? { weight: 1, addresses: [] }
        : profileOf(this.#prng.fork(`profile of ${id}`)),
      seeds: contacts,
      creationFacts: () => this.#creationFactsAt(id),
      contacts: () => this.overlay.contacts(id),
      build: this.#build,
      agenda,
      trace,
      clock: new Clock(clock),
      disk: new Disk(id, disk, agenda, trace, this.#prng.fork(`disk ${id}`)),
      perform: (performer, effect) => this.#perform(performer, effect)
    })
    this.hosts.set(id, host)
    if (agenda.now > 0 && this.hosts.size > 1) this.#strangers.add(id)
    // With the second node, the first one is told that it is not alone any more.
    if (this.hosts.size === 2) this.hosts.values().next().value?.feedCreationFacts()
    if (behindNat) this.links.nat.hide(id)
    if (delayMs !== undefined) this.links.delay(id, delayMs)
    for (const contact of contacts) this.overlay.meet(id, contact)
    this.start(id, contacts)
  }

  /** Starts a node that is down, on its disk. @param contacts the nodes that it dials first */
  start(id: NodeId, contacts = this.overlay.contacts(id)): void {
    const host = this.host(id)
    if (host.isUp || host.gone || host.left) return
    // As on a real machine, a node does not start if it has left the ring and holds no copies and
    // no member of a group.
    const { membership, keys } = host.disk.state
    if (ringStatusOf(membership, id) === 'left' && keys + membersOn(host.disk.order) === 0)
      return host.leave()
    this.links.nat.ended(id)
    host.start()
    this.#votes.started(host, contacts)
    this.#roles.started(host, contacts)
    this.presence.started(id)
    this.overlay.start(id, !host.isVisitor)
    if (this.#options.node.placement === 'xor') this.#neighbours.watch(host)
  }

  /** Ends a running node as `kill -9` does. With `losesDisk`, it can never start again. */
  crash(id: NodeId, losesDisk = false): void {
    const host = this.host(id)
    if (!host.isUp) return
    host.crash(losesDisk)
    this.links.nat.ended(id)
    this.presence.ended(id)
    this.#broken(id)
  }

  /**
   * Ends the node after it has closed its connections, so that its peers need no timeout to notice.
   */
  close(id: NodeId, losesDisk: boolean): void {
    const peers = this.presence
      .peersOf(id)
      .map((peer) => [peer, this.#roundTrip(id, peer)] as const)
    this.crash(id, losesDisk)
    for (const [peer, took] of peers)
      if (took !== undefined) this.agenda.after(took / 2, () => this.presence.broke(id, peer))
  }

  /**
   * The node closes as soon as its Raft groups can do without it, and keeps its disk. A paused node
   * cannot ask them.
   */
  stop(id: NodeId): void {
    const host = this.host(id)
    if (host.isStalled || host.node?.groups === undefined) this.close(id, false)
    else host.take({ type: 'order.stop', id: 0 })
  }

  /**
   * Makes the node hand over what it holds. It then closes its connections (`#handedOver`).
   * @param isRequested its operator has asked it to leave for good. Otherwise it merely stops, as a
   *   stranger's node on an open network does, and the simulation never starts it again.
   */
  depart(id: NodeId, isRequested = false): void {
    const host = this.host(id)
    if (isRequested) {
      host.isAskedToLeave = true
      host.notHandedOver = 0
    }
    host.take({ type: 'placement.leave', forGood: isRequested })
  }

  /**
   * Ends a departure. The disk is discarded, so the node never returns. The exception is a
   * departure that the operator has requested, and that has failed: `left`, the number of copies
   * and group memberships that no other node has taken, is above 0. The node can then restart.
   */
  #handedOver(host: Host, left: number): void {
    if (host.isAskedToLeave) host.notHandedOver = left
    this.agenda.after(CLOSING_MS, () => {
      const losesDisk = host.notHandedOver === 0
      this.close(host.id, losesDisk)
    })
  }

  /**
   * An operator asks the node `asked` to remove `member` from the ring. Nothing happens if `asked`
   * is down.
   */
  leave(asked: NodeId, member: NodeId): void {
    this.hosts.get(asked)?.take({ type: 'membership.leave', id: 0, member })
  }

  cut(from: NodeId, to: NodeId): void {
    this.links.cut(from, to)
    this.presence.cut(from, to)
  }

  heal(from: NodeId, to: NodeId): void {
    this.links.heal(from, to)
    if (!this.links.isCut(to, from)) this.presence.connect(from, to)
  }

  /**
   * A client waits at a node for a state of an object that it has not seen. Returns the client's
   * number there, or undefined if the node is down.
   */
  watch(
    node: NodeId,
    request: GetRequest,
    seen: WatchCursor | undefined,
    watcher: Watcher,
    caller: RequestOptions['caller'] = { id: node }
  ): number | undefined {
    const host = this.hosts.get(node)
    if (host?.isUp !== true) return undefined
    const id = this.#watchers.open(node, watcher)
    host.take({ type: 'client.watch', id, request, caller, seen })
    return id
  }

  /** The client stops waiting. */
  unwatch(node: NodeId, id: number): void {
    if (this.#watchers.take(node, id) !== undefined)
      this.host(node).take({ type: 'client.gone', id })
  }

  /** A client sends a request to a node. Returns false if the node is down. */
  ask(
    node: NodeId,
    client: string,
    request: ClientRequest,
    caller: Caller = {},
    requestOptions: RequestOptions = {}
  ): boolean {
    const host = this.hosts.get(node)
    if (host?.isUp !== true) return false
    const id = this.#calls.open(node, caller)
    const { attempt, proof } = requestOptions.caller ?? {}
    const extras = { ...(attempt && { id: attempt.id }), ...(proof && { proof }) }
    this.trace.add(node, { type: 'asked', call: id, client, request, ...extras })
    // To a coordinator, the client's node is the caller.
    host.take({ type: 'client.request', id, request, caller: { id: node }, ...requestOptions })
    return true
  }

  /** An operator asks a node about ordered objects. */
  question(node: NodeId, question: OperatorQuery, operator: Operator): void {
    const host = this.host(node)
    if (host.isUp) host.take({ ...question, id: this.#operators.open(node, operator) })
    else operator.broken?.()
  }

  /**
   * Asks a node for the state of all groups, and lets time pass until it has answered, for at most
   * `ms`.
   */
  survey(node: NodeId, ms: Millis): readonly GroupView[] | undefined {
    let groups: readonly GroupView[] | undefined
    const told = (report: Report): void => {
      if (report.type === 'operator.surveyed') groups = report.groups
    }
    this.question(node, { type: 'order.survey' }, { told })
    this.agenda.pass(ms, () => groups !== undefined)
    return groups
  }

  /** The node notices that the connection of a client is closed. */
  hangUp(node: NodeId, caller: Caller): void {
    const id = this.#calls.find(node, caller)
    if (id !== undefined) this.host(node).take({ type: 'client.gone', id })
  }

  host(id: NodeId): Host {
    const host = this.hosts.get(id)
    if (host === undefined) throw new Error(`there is no node ${id}`)
    return host
  }

  /** Executes one effect of a node's cores, and later gives the node the outcome as an input. */
  #perform(host: Host, effect: Effect): void {
    const { life, disk } = host
    const answer = (input: Input): void => host.answer(life, input)
    // The outside may call back at once, while the node's step is not over.
    const answerSoon = (input: Input): void => void this.agenda.after(0, () => answer(input))
    switch (effect.type) {
      case 'client.respond':
        this.trace.add(host.id, { type: 'answered', call: effect.id, response: effect.response })
        return this.#calls.take(host.id, effect.id)?.answered?.(effect.response)
      case 'client.waits':
        return this.#calls.get(host.id, effect.id)?.waits?.()
      case 'client.changed':
        // The client asks for the next state when the node is done with this input.
        return void this.agenda.after(0, () =>
          this.#watchers.take(host.id, effect.id)?.shown(effect.seen)
        )
      case 'message.send':
        return this.#send(host.id, effect.to, effect.message)
      case 'placement.find':
        return this.#locate(host, effect)
      case 'storage.load':
        return disk.load(effect.key, (found) => answer(loaded(effect.key, found, disk)))
      case 'storage.store':
        return disk.store(effect.store, (durable) => answer(written(effect.id, durable)))
      case 'order.write':
        return disk.store(
          { key: 'the groups', hints: [], unhints: [], order: effect.changes },
          (durable) => answer({ type: durable ? 'order.written' : 'order.unwritten' })
        )
      case 'order.post':
        return this.outside.post(host.id, effect.webhook, (result) =>
          answerSoon({ type: 'order.posted', id: effect.id, result })
        )
      case 'order.request': {
        const connection = new AbortController()
        this.#connections.set(`${host.id} ${life} ${effect.id}`, connection)
        const report = (event: ResponseEvent): void =>
          answerSoon({ type: 'order.response', id: effect.id, event })
        if (this.outside.request === undefined)
          return report({ problem: 'this world has no destinations' })
        return this.outside.request(host.id, effect.request, report, connection.signal)
      }
      case 'order.disconnect':
        this.#connections.get(`${host.id} ${life} ${effect.id}`)?.abort()
        return void this.#connections.delete(`${host.id} ${life} ${effect.id}`)
      case 'order.findClass': {
        const found = (result: ClassResult): void =>
          answerSoon({ type: 'order.class', id: effect.id, result })
        return this.outside.findClass(host.id, effect.key, found, effect.query)
      }
      // A send has failed for good. As in the real driver, that goes to the sender's log as a
      // rejected `answer` event. It belongs to no turn, so the 0 is only a placeholder.
      case 'order.undelivered':
        return this.#sandbox.perform(host, {
          ...effect,
          type: 'sandbox.rejected',
          turn: 0,
          event: 'answer'
        })
      case 'operator.surveyed':
      case 'operator.answered':
      case 'operator.collected':
      case 'operator.repaired':
      case 'operator.counted':
      case 'membership.departed':
        return this.#operators.take(host.id, effect.id)?.told(effect)
      case 'storage.remember':
        disk.uptime = effect.uptime
        return
      case 'storage.owe':
        return disk.owe(effect.debts)
      case 'storage.list':
        return host.after(LISTING_MS, () =>
          answer({ type: 'storage.listed', id: effect.id, page: disk.index.page(effect.listing) })
        )
      case 'storage.timers':
        return host.after(LISTING_MS, () => answer(disk.timers.page(effect)))
      case 'sandbox.invoke':
      case 'sandbox.accepted':
      case 'sandbox.resume':
      case 'sandbox.drop':
      case 'sandbox.rejected':
        return this.#sandbox.perform(host, effect)
      case 'owned.validate': {
        if (this.outside.validate !== undefined) return this.outside.validate(effect, answerSoon)
        const verdict = verdictOf(effect.source, effect.entry)
        return host.after(VALIDATING_MS, () =>
          answer({ type: 'owned.validated', id: effect.id, verdict })
        )
      }
      case 'membership.store': {
        const { membership } = effect
        this.trace.add(host.id, { type: 'members', members: membership.members })
        return disk.store(
          { key: 'the membership', hints: [], unhints: [], membership },
          (durable) => answer({ type: durable ? 'membership.stored' : 'membership.unstored' })
        )
      }
      case 'invariant.broken':
        return this.trace.add(host.id, { type: 'broken', message: effect.message })
      case 'placement.declare':
        return this.#roles.declare(host, effect.stores)
      case 'placement.explore':
        return this.overlay.lookAround(host.id)
      case 'operator.excused':
        return host.after(0, () => this.close(host.id, false))
      case 'placement.left':
        return this.#handedOver(host, effect.left)
      case 'membership.gone':
        return this.#retire(host)
      case 'owned.refused':
      case 'peer.addresses':
        return
    }
  }

  /**
   * What a node knows about who should create the Raft groups. That is the first node, which has
   * generated the cluster's id. The first node itself forgets this if its disk is replaced.
   */
  #creationFactsAt(id: NodeId): CreationFacts {
    if (this.#strangers.has(id)) return { isAlone: true }
    const [first] = this.hosts.keys()
    const creator = id === first && this.host(id).disk.isReplaced ? undefined : first
    return { creator, isAlone: this.hosts.size === 1 }
  }

  /**
   * Whether the node knows the cluster's id, and so can pass it on. A stranger (`#strangers`) does
   * not. But if all other nodes are gone, the strangers agree on an id of their own.
   */
  #hasClusterId(id: NodeId): boolean {
    if (!this.#strangers.has(id)) return true
    return this.hosts.values().every((other) => other.gone || this.#strangers.has(other.id))
  }

  /** Tells all who wait for an answer from the node that it has stopped. */
  #broken(node: NodeId): void {
    this.#calls.broken(node)
    this.#watchers.broken(node)
    this.#operators.broken(node)
  }

  /**
   * The node has left the ring. Its process ends a moment later, so that the operator still gets an
   * answer.
   */
  #retire(host: Host): void {
    host.after(RETIRING_MS, () => {
      if (!host.isUp) return
      host.leave()
      this.presence.ended(host.id)
      this.#broken(host.id)
    })
  }

  #send(from: NodeId, to: NodeId, message: Message): void {
    if (!this.hosts.has(to)) throw new Error(`${from} writes to ${to}, which does not exist`)
    if (!this.links.nat.passes(from, to)) {
      this.trace.add(to, { type: 'dropped', from, message, why: 'behind NAT' })
      return this.presence.undeliverable(from, to)
    }
    this.presence.sending(from, to)
    if (!this.#options.bytes) return this.links.send(from, to, message)
    const bytes = encodeMessage(message)
    try {
      this.links.send(from, to, decodeMessage(bytes))
    } catch (error) {
      // A receiver drops a message that it cannot decode.
      this.trace.add(to, {
        type: 'dropped',
        from,
        message,
        why: `${MALFORMED}${(error as Error).message}`
      })
    }
  }

  #arrive(from: NodeId, to: NodeId, message: Message): void {
    const host = this.host(to)
    if (!host.isUp) {
      this.trace.add(to, { type: 'dropped', from, message, why: 'nobody there' })
      return this.presence.undeliverable(from, to)
    }
    this.trace.add(to, { type: 'received', from, message })
    if (message.type === 'ordered' && this.#hasClusterId(from) && this.#strangers.delete(to))
      host.feedCreationFacts()
    host.take({ type: 'message.received', from, message })
  }

  /** Looks up a key's preference list for the node. */
  #locate(host: Host, { key, ...options }: Effect & { type: 'placement.find' }): void {
    const { life, id } = host
    const began = this.agenda.now
    this.overlay.closest(id, key, options, (list) =>
      this.agenda.after(0, () => {
        if (life !== host.life) return
        this.trace.add(id, { type: 'located', key, list, tookMs: this.agenda.now - began })
        host.answer(life, { type: 'placement.found', key, list })
      })
    )
  }

  /** Draws the time of a round trip. Undefined if `from` cannot reach `to`. */
  #roundTrip(from: NodeId, to: NodeId): Millis | undefined {
    const { links, hosts } = this
    if (hosts.get(to)?.isUp !== true || !links.isIntact(from, to) || !links.nat.passes(from, to))
      return undefined
    return links.takes(from, to) + links.takes(to, from)
  }
}

/** How long a disk takes to read one page of an index. */
const LISTING_MS = 1

/**
 * How long a node that has handed over lets its last messages travel. A real connection delivers
 * them before it closes.
 */
const CLOSING_MS = 300

/** How long a node that has left the ring stays up. */
const RETIRING_MS = 2_000

/** 10.0.0.1 for the first machine, and so on. */
export function addressOf(index: number): string {
  return `10.${(index + 1) >> 16}.${((index + 1) >> 8) & 255}.${(index + 1) & 255}`
}

/** Draws a node's weight and zone in a ring. */
function profileOf(prng: Prng): RingStart['profile'] {
  const zones = prng.pick([0, 2, 3])
  const weight = prng.pick([1, 1, 2, 4])
  return { weight, ...(zones === 0 ? {} : { zone: `z${prng.below(zones)}` }), addresses: [] }
}

function loaded(key: Key, found: Copy | Unreadable, disk: Disk): Input {
  if (typeof found !== 'string') return { type: 'storage.loaded', key, copy: found }
  const mark = disk.index.markOf(key)
  const message = `the disk cannot read: ${found}`
  return {
    type: 'storage.unloaded',
    key,
    failure: { code: 'STORAGE_FAILED', message, details: { reason: found } },
    ...(found === 'CORRUPT_VALUE' ? { damage: mark === undefined ? {} : { mark } } : {})
  }
}

function written(id: number, durable: boolean): Input {
  if (durable) return { type: 'storage.written', id }
  return {
    type: 'storage.unwritten',
    id,
    failure: { code: 'STORAGE_FAILED', message: 'the disk is full' }
  }
}

/** Clients that nodes have not answered so far. */
class Calls<Client extends Pick<Caller, 'broken'>> {
  readonly #open = new Map<NodeId, Map<number, Client>>()
  #next: number

  constructor(first: number) {
    this.#next = first
  }

  /** Returns a number that names the request for the whole run. */
  open(node: NodeId, caller: Client): number {
    const id = this.#next++
    this.#open.getOrInsertComputed(node, () => new Map()).set(id, caller)
    return id
  }

  find(node: NodeId, caller: Client): number | undefined {
    return [...this.#open.getOrInsertComputed(node, () => new Map())].find(
      ([, open]) => open === caller
    )?.[0]
  }

  get(node: NodeId, id: number): Client | undefined {
    return this.#open.get(node)?.get(id)
  }

  /**
   * The node answers. The client takes the first answer only. A second one is in the trace, where a
   * checker finds it.
   */
  take(node: NodeId, id: number): Client | undefined {
    const caller = this.get(node, id)
    this.#open.get(node)?.delete(id)
    return caller
  }

  /** The node has crashed. */
  broken(node: NodeId): void {
    const calls = this.#open.get(node)
    this.#open.delete(node)
    for (const caller of calls?.values() ?? []) caller.broken?.()
  }
}
