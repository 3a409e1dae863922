// Tells simulated nodes which others are connected. A new connection is reported to both nodes. As
// on a real network, a broken one is reported only sometimes; otherwise the node has to detect it
// by timeouts.

import type { Millis, Prng } from '@halley/basics'
import { ownPeerVersion } from '@halley/membership'
import type { NodeId } from '@halley/model'
import type { Agenda } from '../agenda.ts'
import type { Host } from '../host.ts'
import { draw, type Latency } from '../latency.ts'
import type { Trace } from '../trace.ts'
import { bothWays, type Links } from './links.ts'
import type { Overlay } from './overlay.ts'
import type { Votes } from './votes.ts'

export interface PresenceOptions {
  /** Probability that a broken connection is reported to a node. */
  readonly told: number
  /** How long it takes until a broken connection is reported. */
  readonly noticing: Latency
  /** How long it takes to connect. */
  readonly connecting: Latency
  /**
   * When the overlay tries for the last time to reach a node that is down. It is then removed from
   * the routing tables.
   */
  readonly forgetAfterMs: Millis
  /**
   * The nodes that a node connects to: all, or only those in its routing table, which is for large
   * worlds. Default: all.
   */
  readonly reach?: 'all' | 'near'
}

/**
 * How long nodes count as connected while their relay is replaced, as in
 * packages/dht/network/src/peers/presence.ts.
 */
const NEXT_RELAY_MS: Millis = 2_000
/** When two nodes that found no relay try again. */
const REDIAL_MS: Millis = 5_000

/** The version that nodes announce. */
const OWN_VERSION = ownPeerVersion('simulated')

export interface PresenceInit {
  readonly options: PresenceOptions
  readonly hosts: ReadonlyMap<NodeId, Host>
  readonly links: Links
  readonly overlay: Overlay
  /**
   * Each node counts its connected peers' N, R and W as votes, to find out whether its own settings
   * are outvoted.
   */
  readonly votes: Votes
  readonly agenda: Agenda
  readonly trace: Trace
  readonly prng: Prng
}

export class Presence {
  readonly #init: PresenceInit
  /**
   * The connections that the routing tables do not show, because one end is a visiting node. They
   * are listed under both ends.
   */
  readonly #kept = new Map<NodeId, NodeId[]>()

  constructor(init: PresenceInit) {
    this.#init = init
  }

  /** The node has started, and connects to all others. */
  started(id: NodeId): void {
    for (const peer of this.peersOf(id)) this.connect(id, peer)
  }

  /** A lookup has brought two nodes together. */
  met(a: NodeId, b: NodeId): void {
    if (this.#init.options.reach === 'near') this.connect(a, b)
  }

  /**
   * Whether a lookup can ask the node by datagram. If all nodes connect anyway, none is asked so.
   */
  takesDatagrams(id: NodeId): boolean {
    const { options, links } = this.#init
    return options.reach === 'near' && !links.nat.isBehind(id)
  }

  /** Tells the node of a peer that has answered its datagram, but is not connected. */
  sighted(node: NodeId, peer: NodeId): void {
    this.#init.agenda.after(0, () => {
      if (!this.#isUp(node) || !this.#init.overlay.hasOnlySighted(node, peer)) return
      const host = this.#init.hosts.get(node)!
      host.take({ type: 'placement.changed', lost: false })
      host.take({ type: 'peer.sighted', peer, version: OWN_VERSION })
    })
  }

  /** The first message to a node that was only sighted connects the two, before it arrives. */
  sending(from: NodeId, to: NodeId): void {
    const { overlay, links, agenda } = this.#init
    if (!overlay.hasOnlySighted(from, to)) return
    agenda.after(0, () => {
      if (!this.#isUp(from) || !overlay.hasOnlySighted(from, to)) return
      if (!this.#isUp(to) || !links.isIntact(from, to)) return overlay.fail(from, to)
      this.#tell(from, to, 'connected')
      this.#tell(to, from, 'connected')
    })
  }

  /** The node has stopped, and its connections break. */
  ended(id: NodeId): void {
    this.#init.overlay.stop(id)
    for (const peer of this.peersOf(id)) {
      this.#init.links.breakConnection(id, peer)
      this.#mayNotice(peer, id, () => !this.#isUp(id))
      this.#redial(peer, id)
    }
    this.#replaceRelays()
  }

  /** The connection between two nodes breaks. They connect again. */
  broke(a: NodeId, b: NodeId): void {
    this.#init.links.breakConnection(a, b)
    this.#reconnect(a, b)
  }

  /** Records a connection to a visiting node, which is in no routing table. */
  keep(a: NodeId, b: NodeId): void {
    this.#kept.getOrInsert(a, []).push(b)
    this.#kept.getOrInsert(b, []).push(a)
  }

  /** A link was cut. Either node may be told that the connection is lost. */
  cut(from: NodeId, to: NodeId): void {
    const isStillCut = (): boolean => !this.#init.links.isIntact(from, to)
    for (const [node, peer] of bothWays([from], [to])) {
      this.#mayNotice(node, peer, isStillCut)
      this.#init.overlay.redial(node, peer, isStillCut)
    }
    this.#replaceRelays()
  }

  /** Connects two nodes after a moment, if they can reach each other then. */
  connect(a: NodeId, b: NodeId): void {
    const { links, agenda } = this.#init
    agenda.after(this.#takes('connecting'), () => {
      if (!this.#isUp(a) || !this.#isUp(b) || !links.isIntact(a, b)) return
      if (this.#dials(a, b) || this.#dials(b, a)) {
        this.#tell(a, b, 'connected')
        this.#tell(b, a, 'connected')
      } else if (links.nat.hasRelays) agenda.after(REDIAL_MS, () => this.connect(a, b))
    })
  }

  /** A message could not be delivered, because its receiver is down or cannot be dialled. */
  undeliverable(from: NodeId, to: NodeId): void {
    this.#mayNotice(from, to, () => !this.#isUp(to) || !this.#init.links.nat.isOpen(from, to))
  }

  /** The visiting nodes that are connected to this node. */
  visitorsOf(id: NodeId): NodeId[] {
    return this.#kept.getOrInsert(id, []).filter((peer) => this.#init.overlay.isVisitor(peer))
  }

  /** The nodes that are connected to this one, or were until now. */
  peersOf(id: NodeId): NodeId[] {
    const { options, hosts, overlay } = this.#init
    if (options.reach !== 'near') return [...hosts.keys()].filter((other) => other !== id)
    const others = new Set([
      ...overlay.contacts(id).filter((other) => overlay.hasMet(id, other)),
      ...this.#kept.getOrInsert(id, [])
    ])
    for (const { id: other, isUp } of hosts.values())
      if (isUp && overlay.hasMet(other, id)) others.add(other)
    return [...others]
  }

  /**
   * Breaks the links whose relay is gone. Their ends dial each other through the next relay. If
   * that takes too long, each end may be told that the other is lost. Otherwise the nodes notice
   * nothing but the loss of messages.
   */
  #replaceRelays(): void {
    const { links, agenda } = this.#init
    for (const [a, b] of links.nat.endWithoutRelay()) {
      links.breakConnection(a, b)
      agenda.after(this.#takes('connecting'), () => links.nat.passes(a, b))
      agenda.after(NEXT_RELAY_MS, () => {
        if (!links.nat.isOpen(a, b) || !links.nat.isOpen(b, a)) this.#reconnect(a, b)
      })
    }
  }

  /** Each of the two nodes may be told that the other is lost. Then they connect again. */
  #reconnect(a: NodeId, b: NodeId): void {
    if (this.#isReported()) this.#tell(a, b, 'lost')
    if (this.#isReported()) this.#tell(b, a, 'lost')
    this.connect(a, b)
  }

  /**
   * Whether `from` can dial `to`. Without relays, a node behind NAT only dials nodes in its routing
   * table.
   */
  #dials(from: NodeId, to: NodeId): boolean {
    const { nat } = this.#init.links
    if (!nat.hasRelays && nat.isBehind(from) && !this.#init.overlay.knows(from, to)) return false
    return nat.passes(from, to)
  }

  /**
   * The overlay tries to reach the node again, now and after `forgetAfterMs`. If both attempts
   * fail, it forgets the node.
   */
  #redial(node: NodeId, peer: NodeId): void {
    for (const ms of [0, this.#init.options.forgetAfterMs])
      this.#init.agenda.after(this.#takes('noticing') + ms, () => {
        if (!this.#isUp(peer)) this.#init.overlay.fail(node, peer)
      })
  }

  /** The node may be told after a moment that the peer is lost, if that is still so. */
  #mayNotice(node: NodeId, peer: NodeId, isStillLost: () => boolean): void {
    if (!this.#isReported()) return
    this.#init.agenda.after(this.#takes('noticing'), () => {
      if (isStillLost()) this.#tell(node, peer, 'lost')
    })
  }

  #tell(node: NodeId, peer: NodeId, what: 'connected' | 'lost'): void {
    const { hosts, overlay, votes, trace } = this.#init
    const host = hosts.get(node)
    if (host?.isUp !== true) return
    if (what === 'connected') overlay.meet(node, peer)
    trace.add(node, { type: what, peer })
    votes.changed(node, peer, what === 'connected')
    host.take({ type: 'placement.changed', lost: what === 'lost' })
    if (what === 'lost') return host.take({ type: 'peer.lost', peer, isDisconnected: true })
    host.take({ type: 'peer.connected', peer, version: OWN_VERSION })
    if (overlay.isVisitor(peer)) host.take({ type: 'placement.role', node: peer, stores: false })
  }

  #isReported(): boolean {
    return this.#init.prng.chance(this.#init.options.told)
  }

  #takes(what: 'noticing' | 'connecting'): Millis {
    return draw(this.#init.options[what], this.#init.prng)
  }

  #isUp(id: NodeId): boolean {
    return this.#init.hosts.get(id)?.isUp === true
  }
}
