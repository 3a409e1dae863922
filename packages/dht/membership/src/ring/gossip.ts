// Gossip spreads what nodes know of the ring's members (Dynamo, section 4.8.1). About once a
// second, a node compares its members with those of one other node, and each gives the other what
// it lacks.
//
//   A ── gossip ────► B   A's 64 hashes
//   A ◄─ gossiped ─── B   B's 64 hashes, and its members of the groups that differ (usually none)
//   A ── members ───► B   A's members of the groups that still differ (usually not sent)
//
// The members are divided into 64 groups, each with a hash (members.ts). With n members, news
// reaches all of them in O(log n) rounds. Each round draws its partner: usually a member that is
// up, sometimes one that is down, in case it is back, and sometimes an outsider. An outsider is a
// seed (a bootstrap node) or a connected node that is not known to be a member. Through outsiders,
// two rings that formed separately find each other (section 4.8.2). Nodes that start together may
// form such rings, so each outsider is asked as soon as it is connected. Only the answer to the
// latest round is awaited. So if a round is brought forward before an outsider has answered, that
// outsider is asked again in the next regular round.
import type { Deadline, Millis, Prng } from '@halley/basics'
import { GOSSIP_MEMBERS, type Member, type Message, type NodeId } from '@halley/model'
import type { GossipCounts } from '../counts.ts'
import type { Members } from './members.ts'

export interface GossipOptions {
  /** Milliseconds between two rounds of gossip, give or take a quarter. */
  readonly gossipEveryMs: number
  /**
   * While members are up, the percentage of gossip rounds that go to a node that is not a member,
   * if there is one.
   */
  readonly gossipOutsidePercent: number
  /**
   * While members are up, the percentage of gossip rounds that go to a member that is down, if
   * there is one.
   */
  readonly gossipDownPercent: number
}

export interface GossipInit {
  readonly self: NodeId
  readonly options: GossipOptions
  /** The number of partitions. A node with another number belongs to another ring. */
  readonly partitions: number
  readonly prng: Prng
  readonly members: Members
  readonly counts: GossipCounts
  readonly isDown: (node: NodeId) => boolean
  readonly send: (to: NodeId, message: Message) => void
  /** Another node sent these members. */
  readonly learn: (members: readonly Member[]) => void
  /** Called when another node turns out to have the current record of this node. */
  readonly agreed: (node: NodeId) => void
}

export function isGossip({ type }: Message): boolean {
  return type === 'gossip' || type === 'gossiped' || type === 'members'
}

/** The maximum number of connected nodes that are remembered as possible outsiders. */
const MAX_CONNECTED = 64

export class Gossip {
  readonly #init: GossipInit
  #seeds: readonly NodeId[] = []
  readonly #connected = new Set<NodeId>()
  /** Outsiders that were connected and have not been asked since. */
  readonly #unasked = new Set<NodeId>()
  /**
   * Connected nodes whose answers were no longer awaited, because the next round was brought
   * forward.
   */
  readonly #overtaken = new Set<NodeId>()
  #dueAt: Millis | undefined
  /** Whether the next round was brought forward by `gossipSoon`. */
  #isEarly = false
  #rounds = 0
  /** The gossip message of the last round, if it was not answered. */
  #asked: { readonly to: NodeId; readonly id: number } | undefined

  constructor(init: GossipInit) {
    this.#init = init
  }

  /** Begins with a round at once. */
  begin(seeds: readonly NodeId[], now: Millis): void {
    this.#seeds = seeds.filter((seed) => seed !== this.#init.self)
    this.#dueAt = now
  }

  /** Brings the next round forward, because a member record has changed. */
  gossipSoon(now: Millis): void {
    if (this.#dueAt !== undefined) this.#dueAt = now
    this.#isEarly = true
  }

  /** There is a channel to the node. */
  connected(peer: NodeId, now: Millis): void {
    if (this.#connected.size < MAX_CONNECTED) this.#connected.add(peer)
    if (!this.#connected.has(peer) || this.#isJoined(peer)) return
    this.#unasked.add(peer)
    this.gossipSoon(now)
  }

  lost(peer: NodeId): void {
    this.#connected.delete(peer)
    this.#unasked.delete(peer)
    this.#overtaken.delete(peer)
  }

  receive(from: NodeId, message: Message): void {
    this.#init.counts.add('gossipReceived')
    if (message.type === 'gossip') this.#answer(from, message)
    else if (message.type === 'gossiped') this.#answered(from, message)
    else if (message.type === 'members' && this.#isOurs(message)) this.#init.learn(message.members)
  }

  deadline(): Deadline | undefined {
    return this.#dueAt === undefined ? undefined : { at: this.#dueAt, reason: 'gossip' }
  }

  tick(now: Millis): void {
    if (this.#dueAt === undefined || now < this.#dueAt) return
    const { options, prng } = this.#init
    // An early round stops waiting for the last partner. A regular one asks those partners again,
    // unless they have turned out to be members.
    if (!this.#isEarly) {
      for (const peer of this.#overtaken) if (!this.#isJoined(peer)) this.#unasked.add(peer)
      this.#overtaken.clear()
    } else if (this.#asked !== undefined && this.#connected.has(this.#asked.to))
      this.#overtaken.add(this.#asked.to)
    this.#isEarly = false
    const partner = this.#nextUnasked() ?? this.#choosePartner()
    // While outsiders wait to be asked, rounds are eight times as frequent. They are not
    // simultaneous, because only the last partner's answer is awaited.
    const everyMs = this.#unasked.size > 0 ? options.gossipEveryMs / 8 : options.gossipEveryMs
    this.#dueAt = now + Math.ceil(everyMs * (0.75 + prng.next() / 2))
    if (partner !== undefined) this.#ask(partner)
  }

  /** Rounds begun. */
  get rounds(): number {
    return this.#rounds
  }

  #ask(to: NodeId): void {
    const { partitions, members } = this.#init
    this.#asked = { to, id: ++this.#rounds }
    this.#send(to, { type: 'gossip', id: this.#rounds, partitions, digest: members.digest() })
  }

  #answer(from: NodeId, message: Message & { type: 'gossip' }): void {
    if (!this.#isOurs(message)) return
    const { partitions, members } = this.#init
    this.#send(from, {
      type: 'gossiped',
      id: message.id,
      partitions,
      digest: members.digest(),
      members: this.#differingFrom(message.digest)
    })
  }

  #answered(from: NodeId, message: Message & { type: 'gossiped' }): void {
    if (this.#asked?.to !== from || this.#asked.id !== message.id || !this.#isOurs(message)) return
    this.#asked = undefined
    const { self, partitions, members, learn, agreed } = this.#init
    learn(message.members)
    if (members.agreesOn(self, message.digest)) agreed(from)
    const lacking = this.#differingFrom(message.digest)
    if (lacking.length > 0)
      this.#send(from, { type: 'members', id: message.id, partitions, members: lacking })
  }

  /**
   * Members of the groups that differ from the other node's. If one message cannot hold them all,
   * it begins with a random one.
   */
  #differingFrom(digest: Uint8Array): Member[] {
    const differing = this.#init.members.differing(digest)
    if (differing.length <= GOSSIP_MEMBERS) return differing
    const first = this.#init.prng.below(differing.length)
    return [...differing.slice(first), ...differing.slice(0, first)].slice(0, GOSSIP_MEMBERS)
  }

  #isOurs({ partitions }: { readonly partitions: number }): boolean {
    if (partitions === this.#init.partitions) return true
    this.#init.counts.add('gossipForeign')
    return false
  }

  #send(to: NodeId, message: Message): void {
    this.#init.counts.add('gossipSent')
    this.#init.send(to, message)
  }

  #nextUnasked(): NodeId | undefined {
    for (const peer of this.#unasked) {
      this.#unasked.delete(peer)
      if (!this.#isJoined(peer)) return peer
    }
    return undefined
  }

  #choosePartner(): NodeId | undefined {
    const { self, members, isDown, prng, options } = this.#init
    const others = members.joined().flatMap(({ id }) => (id === self ? [] : [id]))
    const up = others.filter((id) => !isDown(id))
    const down = others.filter(isDown)
    const outside = this.#outsiders()
    // Both chances are always drawn, so that the random numbers after them do not depend on which
    // nodes are down.
    const goOut = prng.chance(options.gossipOutsidePercent / 100)
    const goDown = prng.chance(options.gossipDownPercent / 100)
    for (const candidates of [goOut ? outside : [], goDown ? down : [], up, outside, down])
      if (candidates.length > 0) return prng.pick(candidates)
    return undefined
  }

  #outsiders(): NodeId[] {
    const candidates = new Set([...this.#seeds, ...this.#connected])
    return [...candidates].filter((id) => !this.#isJoined(id))
  }

  #isJoined(id: NodeId): boolean {
    return this.#init.members.get(id)?.status === 'joined'
  }
}
