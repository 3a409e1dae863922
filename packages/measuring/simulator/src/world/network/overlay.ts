// Drives the Kademlia overlay of each simulated node. Halley's real code (membership/src/overlay)
// decides when to make a lookup, whom to ask, and when to forget a node. This file stands in for
// libp2p's kad-dht: it answers FIND_NODE from the asked node's roster, its list of known nodes.
//
// Two things are simpler than on real nodes. A roster outlasts a restart, as if all nodes of the
// address book were redialled at once. And a join takes no time, because a real node starts to
// serve only after it.
//
// A peer is "sighted" if it has answered a lookup by datagram, but has never been connected. It is
// "met" once it has been connected. A visiting node stores nothing, and is in no roster.

import { type Millis, memoize } from '@halley/basics'
import {
  BUCKET_SIZE,
  type ClosestOptions,
  Overlay as Core,
  nearestTo,
  PATHS,
  Roster,
  targetOf
} from '@halley/membership'
import { type Key, type NodeId, REPLICAS } from '@halley/model'
import type { Agenda } from '../agenda.ts'

export interface OverlayOptions {
  /** The size of a bucket, and the number of nodes in an answer. */
  readonly k: number
  /** Nodes that a lookup asks at a time, each on a path of its own. */
  readonly alpha: number
  /** How long a lookup waits for a node that does not answer. */
  readonly timeoutMs: number
  /** How long attempts to reach a node have to fail until it is forgotten. */
  readonly forgetAfterMs: number
  /**
   * How long the result of a lookup stays valid for its region of keys. If absent, a node makes a
   * full lookup each time, which finds more bugs.
   */
  readonly refreshMs?: number
}

export const OVERLAY_DEFAULTS: OverlayOptions = {
  k: BUCKET_SIZE,
  alpha: PATHS,
  timeoutMs: 500,
  forgetAfterMs: 30_000
}

/** The round trip time, or undefined if the messages do not arrive. */
export type RoundTrip = (from: NodeId, to: NodeId) => Millis | undefined

export interface OverlayInit {
  readonly options: OverlayOptions
  readonly agenda: Agenda
  readonly roundTrip: RoundTrip
  /** The visiting nodes that are connected to this node. */
  readonly visitorsOf: (node: NodeId) => readonly NodeId[]
  /**
   * What a node says of itself when it meets a peer, whose roster keeps that as `metAs`: it holds
   * no keys, or it came after its neighbours held copies.
   */
  readonly greetsAs: (node: NodeId) => 'empty' | 'late' | undefined
  /** A lookup has brought two nodes together that did not know each other. */
  readonly onMet: (node: NodeId, peer: NodeId) => void
  /** Whether a lookup can ask this node by datagram, without a connection. */
  readonly takesDatagrams: (node: NodeId) => boolean
  /** A peer that the node did not know has answered its datagram. */
  readonly onSighted: (node: NodeId, peer: NodeId) => void
}

interface Member {
  readonly roster: Roster
  /** Present while the node is up. */
  core?: Core | undefined
  /** The ids in the roster, cached until it changes. */
  listed?: readonly NodeId[] | undefined
}

/**
 * A whole lookup may take this multiple of the time for one request, as with the defaults of real
 * nodes.
 */
const LOOKUP_TIMEOUTS = 2.5

const positionOf = memoize(100_000, (name: string) => targetOf(name).position)

export class Overlay {
  readonly #init: OverlayInit
  readonly #members = new Map<NodeId, Member>()
  /** While a node joins: the answers that are delivered at once. */
  #answers: (() => void)[] | undefined

  constructor(init: OverlayInit) {
    this.#init = init
  }

  #member(self: NodeId): Member {
    return this.#members.getOrInsertComputed(self, () => ({
      roster: new Roster({ self, forgetAfterMs: this.#init.options.forgetAfterMs, positionOf })
    }))
  }

  /**
   * The node has started, and joins.
   * @param stores false for a visiting node that will never store
   */
  start(node: NodeId, stores: boolean): void {
    const { options, agenda, visitorsOf } = this.#init
    const { k, alpha, timeoutMs, refreshMs = 0 } = options
    const member = this.#member(node)
    const whileUp = (ms: Millis, run: () => void): void =>
      void agenda.after(ms, () => member.core === core && run())
    const core: Core = new Core({
      roster: member.roster,
      ownKey: Buffer.from(node),
      stores,
      options: {
        k,
        paths: alpha,
        askTimeoutMs: timeoutMs,
        lookupTimeoutMs: LOOKUP_TIMEOUTS * timeoutMs,
        refreshMs,
        lookupsAtOnce: Number.POSITIVE_INFINITY
      },
      positionOf,
      table: (position) => this.#nearestKnownTo(node, position, node),
      connected: () => visitorsOf(node),
      ask: (peer, key, done, ms, mustConnect) =>
        this.#ask(node, peer, key, ms, mustConnect, done, whileUp),
      after: whileUp,
      now: () => agenda.now
    })
    member.core = core
    this.join(node)
  }

  stop(node: NodeId): void {
    const member = this.#member(node)
    member.core = undefined
    for (const peer of member.roster.all()) peer.metAs = undefined
  }

  /** Runs the lookups by which a node joins. All answers arrive at once, so no time passes. */
  join(node: NodeId): void {
    const answers: (() => void)[] = []
    this.#answers = answers
    this.#member(node).core?.join()
    for (const deliver of answers) deliver()
    this.#answers = undefined
  }

  /** Looks for nodes that have joined near this one without telling it. */
  lookAround(node: NodeId): void {
    this.#member(node).core?.lookAround()
  }

  /** Looks up the nodes nearest to the key. */
  closest(
    node: NodeId,
    key: Key,
    options: ClosestOptions,
    found: (list: readonly NodeId[]) => void
  ): void {
    const isCached = this.#init.options.refreshMs !== undefined
    this.#member(node).core?.closest(key, REPLICAS, isCached ? options : { isFull: true }, found)
  }

  /** The list, with the nodes that would be in it if they had answered lately. */
  withSilent(node: NodeId, key: Key, list: readonly NodeId[]): NodeId[] | undefined {
    return this.#member(node).core?.withSilent(key, list)
  }

  /** `node` is connected to `peer`. */
  meet(node: NodeId, peer: NodeId): void {
    const member = this.#member(node)
    // A peer that was only sighted is in the roster already, marked as up without a connection
    // (`hasParted`). The connection removes that mark, or the entry if the peer only visits.
    if (this.hasOnlySighted(node, peer)) {
      if (this.isVisitor(peer)) return this.forget(node, peer)
      member.roster.get(peer)!.hasParted = false
      member.listed = undefined
    }
    // `reached` enters the peer in the roster, and returns false if it was there already.
    if (
      node === peer ||
      this.isVisitor(peer) ||
      !member.roster.reached(peer, [], this.#init.agenda.now)
    )
      return
    member.roster.get(peer)!.metAs = this.#init.greetsAs(peer)
    member.listed = undefined
    member.core?.onNewNode(peer)
  }

  /** `node` failed to reach `peer`. */
  fail(node: NodeId, peer: NodeId): void {
    const { now } = this.#init.agenda
    const member = this.#member(node)
    const known = member.roster.get(peer)
    // A peer without a connection that still counts as up (`hasParted`) is redialled here, because
    // no broken connection would trigger that.
    if (known?.hasParted) {
      known.hasParted = false
      this.redial(node, peer, () => this.#init.roundTrip(node, peer) === undefined)
    }
    member.roster.lost(peer, now)
    if (member.roster.dialFailed(peer, now)) member.listed = undefined
  }

  /**
   * `node` redials a peer from which it was cut off, until it forgets the peer. Without `refreshMs`
   * this is skipped, since its lookups fail instead.
   */
  redial(node: NodeId, peer: NodeId, isStillCut: () => boolean): void {
    const { refreshMs, timeoutMs, forgetAfterMs } = this.#init.options
    if (refreshMs === undefined) return
    for (const ms of [timeoutMs, timeoutMs + forgetAfterMs])
      this.#init.agenda.after(ms, () => {
        if (this.#member(node).core !== undefined && isStillCut()) this.fail(node, peer)
      })
  }

  /** A visiting node enters no roster, and is on none of its own lists. */
  setVisitor(node: NodeId, isVisitor: boolean): void {
    this.#member(node).roster.hasSelf = !isVisitor
  }

  isVisitor(node: NodeId): boolean {
    return !this.#member(node).roster.hasSelf
  }

  /** `node` no longer counts `peer` among the homes. */
  forget(node: NodeId, peer: NodeId): void {
    const member = this.#member(node)
    // A home that is forgotten is noted as silent, so that `withSilent` still lists it.
    if (member.roster.has(peer) && !this.isVisitor(peer))
      member.roster.silent.set(peer, this.#init.agenda.now)
    member.roster.remove(peer)
    member.listed = undefined
  }

  /** What the peer said of itself when the two met (see `greetsAs`). */
  metAs(node: NodeId, peer: NodeId): 'empty' | 'late' | undefined {
    return this.#member(node).roster.get(peer)?.metAs
  }

  /**
   * How many of the k nearest nodes that the node's last join has heard of have not answered yet.
   */
  unmet(node: NodeId): number {
    return this.#member(node).core?.unmet ?? 0
  }

  knows(node: NodeId, peer: NodeId): boolean {
    return this.#member(node).roster.has(peer)
  }

  hasOnlySighted(node: NodeId, peer: NodeId): boolean {
    return this.#member(node).roster.get(peer)?.isOnlySighted === true
  }

  /** Whether the peer is in the node's roster, and the two have been connected. */
  hasMet(node: NodeId, peer: NodeId): boolean {
    return this.#member(node).roster.get(peer)?.isOnlySighted === false
  }

  /**
   * All nodes in the roster of `node`. The same list is returned as long as the roster does not
   * change.
   */
  contacts(node: NodeId): readonly NodeId[] {
    const member = this.#member(node)
    member.listed ??= Array.from(member.roster.all(), ({ id }) => id)
    return member.listed
  }

  /**
   * Simulates one FIND_NODE. `done` gets the nodes that the peer names, or undefined if it does not
   * answer in time.
   */
  #ask(
    node: NodeId,
    peer: NodeId,
    key: Uint8Array,
    timeoutMs: Millis,
    mustConnect: boolean,
    done: (named: readonly NodeId[] | undefined) => void,
    after: (ms: Millis, run: () => void) => void
  ): void {
    const { roundTrip, onMet, takesDatagrams } = this.#init
    const took = roundTrip(node, peer) ?? Number.POSITIVE_INFINITY
    if (took > timeoutMs) {
      // A node that is merely slow keeps its connection.
      if (took === Number.POSITIVE_INFINITY) this.fail(node, peer)
      return after(timeoutMs, () => done(undefined))
    }
    const wereStrangers = !this.hasMet(node, peer) && !this.hasMet(peer, node)
    const named = this.#nearestKnownTo(peer, targetOf(key).position, node)
    // Between strangers the request is a datagram if possible, and then only the asking node learns
    // of the other. Otherwise the two connect.
    if (wereStrangers && !mustConnect && takesDatagrams(peer) && !this.isVisitor(peer))
      this.#sight(node, peer)
    else {
      this.meet(node, peer)
      this.meet(peer, node)
      if (wereStrangers) onMet(node, peer)
    }
    if (this.#answers !== undefined) this.#answers.push(() => done(named))
    else after(took, () => done(named))
  }

  #sight(node: NodeId, peer: NodeId): void {
    const member = this.#member(node)
    if (!member.roster.sighted(peer, [], this.#init.agenda.now)) return
    member.roster.get(peer)!.metAs = this.#init.greetsAs(peer)
    member.listed = undefined
    this.#init.onSighted(node, peer)
  }

  #nearestKnownTo(node: NodeId, position: Uint8Array, asker: NodeId): NodeId[] {
    const others = this.contacts(node).filter((id) => id !== asker)
    return nearestTo(position, others, positionOf, this.#init.options.k)
  }
}

/** The `count` nodes nearest to a key, nearest first, among all the nodes given. */
export function nearestToKey(key: Key, nodes: Iterable<NodeId>, count: number): NodeId[] {
  return nearestTo(positionOf(key), nodes, positionOf, count)
}
