// Tells simulated nodes which others are connected. A new connection is reported to both nodes. As on a real network, a broken one is
// reported only sometimes; otherwise the node has to detect it by timeouts.
import { type Millis, type NodeId, ownPeerVersion, type Prng } from '@halley/model'
import type { Agenda } from '../agenda.ts'
import type { Host } from '../host.ts'
import { draw, type Latency } from '../latency.ts'
import type { Trace } from '../trace.ts'
import type { Links } from './links.ts'
import type { Overlay } from './overlay.ts'
import type { Votes } from './votes.ts'

export interface PresenceOptions {
  /** Probability that a broken connection is reported to a node. */
  readonly told: number
  /** How long it takes until a broken connection is reported. */
  readonly noticing: Latency
  /** How long it takes to connect. */
  readonly connecting: Latency
  /** When the overlay tries for the last time to reach a node that is down. It is then removed from the routing tables. */
  readonly forgetAfterMs: Millis
  /** The nodes that a node connects to: all, or only those in its routing table, which is for large worlds. Default: all. */
  readonly reach?: 'all' | 'near'
  /** Nodes that announce an earlier release of Halley, with the protocol level of each. */
  readonly forms?: Readonly<Record<NodeId, number>>
}

/** How long nodes count as connected while their relay is replaced, as in packages/dht/network/src/peers/presence.ts. */
const NEXT_RELAY_MS: Millis = 2_000
/** When two nodes that found no relay try again. */
const REDIAL_MS: Millis = 5_000

/** The version that nodes announce. */
const OWN_VERSION = ownPeerVersion('simulated')

export class Presence {
  readonly #options: PresenceOptions
  readonly #hosts: ReadonlyMap<NodeId, Host>
  readonly #links: Links
  readonly #overlay: Overlay
  readonly #votes: Votes
  readonly #agenda: Agenda
  readonly #trace: Trace
  readonly #prng: Prng
  /** Connections between nodes of which neither is in the other's table. */
  readonly #kept = new Map<NodeId, NodeId[]>()

  constructor(
    options: PresenceOptions,
    hosts: ReadonlyMap<NodeId, Host>,
    links: Links,
    overlay: Overlay,
    votes: Votes,
    agenda: Agenda,
    trace: Trace,
    prng: Prng
  ) {
    this.#options = options
    this.#hosts = hosts
    this.#links = links
    this.#overlay = overlay
    this.#votes = votes
    this.#agenda = agenda
    this.#trace = trace
    this.#prng = prng
  }

  /** The node has started, and connects to all others. */
  started(id: NodeId): void {
    for (const peer of this.peersOf(id)) this.connect(id, peer)
  }

  /** A lookup has brought two nodes together. */
  met(a: NodeId, b: NodeId): void {
    if (this.#options.reach === 'near') this.connect(a, b)
  }

  /** The node has stopped, and its connections break. */
  ended(id: NodeId): void {
    this.#overlay.stop(id)
    for (const peer of this.peersOf(id)) {
      this.#links.breakConnection(id, peer)
      if (this.#isReported()) this.#noticeLater(peer, id, () => this.#host(id)?.isUp !== true)
      this.#redial(peer, id)
    }
    this.#replaceRelays()
  }

  /** The connection between two nodes breaks. They connect again. */
  broke(a: NodeId, b: NodeId): void {
    this.#links.breakConnection(a, b)
    for (const [node, peer] of [
      [a, b],
      [b, a]
    ] as const)
      if (this.#isReported()) this.#tell(node, peer, 'lost')
    this.connect(a, b)
  }

  /** The connection stays, although one of its nodes has become a visiting node. */
  keep(a: NodeId, b: NodeId): void {
    this.#kept.set(a, [...(this.#kept.get(a) ?? []), b])
    this.#kept.set(b, [...(this.#kept.get(b) ?? []), a])
  }

  /** A link was cut. Either node may be told that the connection is lost. */
  cut(from: NodeId, to: NodeId): void {
    const stillCut = (): boolean => this.#links.isCut(from, to) || this.#links.isCut(to, from)
    for (const [node, peer] of [
      [from, to],
      [to, from]
    ] as const) {
      if (this.#isReported()) this.#noticeLater(node, peer, stillCut)
      this.#overlay.redial(node, peer, stillCut)
    }
    this.#replaceRelays()
  }

  /** Connects two nodes after a moment, if they can reach each other then. */
  connect(a: NodeId, b: NodeId): void {
    this.#agenda.after(this.#takes(this.#options.connecting), () => {
      if (this.#host(a)?.isUp !== true || this.#host(b)?.isUp !== true) return
      if (this.#links.isCut(a, b) || this.#links.isCut(b, a)) return
      if (!this.#dials(a, b) && !this.#dials(b, a)) {
        if (this.#links.nat.hasRelays) this.#agenda.after(REDIAL_MS, () => this.connect(a, b))
        return
      }
      this.#tell(a, b, 'connected')
      this.#tell(b, a, 'connected')
    })
  }

  /** A message could not be delivered, because its receiver is down or cannot be dialled. */
  undeliverable(from: NodeId, to: NodeId): void {
    const isUnreachable = (): boolean => this.#host(to)?.isUp !== true || !this.#links.nat.isOpen(from, to)
    if (this.#isReported()) this.#noticeLater(from, to, isUnreachable)
  }

  /**
   * Breaks the links whose relay is gone. Their ends dial each other through the next relay. If that takes too long, each end may be told that the other is
   * lost. Otherwise the nodes notice nothing but the loss of messages.
   */
  #replaceRelays(): void {
    const { nat } = this.#links
    for (const [a, b] of nat.endWithoutRelay()) {
      this.#links.breakConnection(a, b)
      this.#agenda.after(this.#takes(this.#options.connecting), () => nat.passes(a, b))
      this.#agenda.after(NEXT_RELAY_MS, () => {
        if (nat.isOpen(a, b) && nat.isOpen(b, a)) return
        for (const [node, peer] of [
          [a, b],
          [b, a]
        ] as const)
          if (this.#isReported()) this.#tell(node, peer, 'lost')
        this.connect(a, b)
      })
    }
  }

  /** Whether `from` can dial `to`. Without relays, a node behind NAT only dials nodes in its routing table. */
  #dials(from: NodeId, to: NodeId): boolean {
    const { nat } = this.#links
    if (!nat.hasRelays && nat.isBehind(from) && !this.#overlay.knows(from, to)) return false
    return nat.passes(from, to)
  }

  /** The overlay tries to reach the node again, now and after `forgetAfterMs`. If both attempts fail, it forgets the node. */
  #redial(node: NodeId, peer: NodeId): void {
    for (const ms of [0, this.#options.forgetAfterMs]) {
      this.#agenda.after(this.#takes(this.#options.noticing) + ms, () => {
        if (this.#host(peer)?.isUp !== true) this.#overlay.fail(node, peer)
      })
    }
  }

  #noticeLater(node: NodeId, peer: NodeId, stillTrue: () => boolean): void {
    this.#agenda.after(this.#takes(this.#options.noticing), () => {
      if (stillTrue()) this.#tell(node, peer, 'lost')
    })
  }

  #tell(node: NodeId, peer: NodeId, what: 'connected' | 'lost'): void {
    const host = this.#host(node)
    if (host?.isUp !== true) return
    if (what === 'connected') this.#overlay.meet(node, peer)
    this.#trace.add(node, { type: what, peer })
    this.#votes.changed(node, peer, what === 'connected')
    host.take({ type: 'placement.changed', lost: what === 'lost' })
    const version = { ...OWN_VERSION, forms: this.#options.forms?.[peer] ?? OWN_VERSION.forms }
    host.take(
      what === 'connected'
        ? { type: 'peer.connected', peer, version }
        : { type: 'peer.lost', peer, isDisconnected: true }
    )
    if (what === 'connected' && this.#overlay.isVisitor(peer))
      host.take({ type: 'placement.role', node: peer, stores: false })
  }

  #isReported(): boolean {
    return this.#prng.chance(this.#options.told)
  }

  #takes(latency: Latency): Millis {
    return draw(latency, this.#prng)
  }

  #host(id: NodeId): Host | undefined {
    return this.#hosts.get(id)
  }

  /** The visiting nodes that are connected to this node. */
  visitorsOf(id: NodeId): NodeId[] {
    return (this.#kept.get(id) ?? []).filter((peer) => this.#overlay.isVisitor(peer))
  }

  /** The nodes that are connected to this one, or were until now. */
  peersOf(id: NodeId): NodeId[] {
    if (this.#options.reach !== 'near') return [...this.#hosts.keys()].filter((other) => other !== id)
    const others = new Set([...this.#overlay.contacts(id), ...(this.#kept.get(id) ?? [])])
    for (const { id: other, isUp } of this.#hosts.values())
      if (isUp && this.#overlay.knows(other, id)) others.add(other)
    return [...others]
  }
}
