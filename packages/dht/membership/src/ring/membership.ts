// The membership of a cluster with ring placement, at one node. With a ring, nodes join and leave
// explicitly, and each knows all members; ring.ts assigns keys to them. This state machine joins,
// learns of other members by gossip, stores their records, and leaves (departure.ts).
//
//   started ──► own record durable ──► gossip
//   members change ──► stored, and the ring is rebuilt ──► `moved`
//
// A node announces nothing about itself that a crash could still lose. So it neither sends nor
// answers gossip until its own record is durable.
//
// A node leaves in four phases: `storing` its record with the status `left`, `telling` another
// member and storing that this one knows (`announced`), `moving` its copies to their new homes, and
// `gone`. It also leaves if gossip says that an operator has removed it.
import { Counts, type Deadline, earliest, type Millis, type Prng } from '@halley/basics'
import {
  type Member,
  type Message,
  type NodeId,
  type Membership as Stored,
  sha256
} from '@halley/model'
import { GOSSIP_COUNTS } from '../counts.ts'
import type { MembershipOptions } from '../options.ts'
import { Departure, type DepartureEffect, type DeparturePhase } from './departure.ts'
import { Gossip } from './gossip.ts'
import { Members } from './members.ts'
import {
  correctedRecord,
  leftRecord,
  ownRecord,
  type Profile,
  refusalToLeave
} from './own-record.ts'
import { Ring } from './ring.ts'

export interface MembershipInit {
  readonly self: NodeId
  readonly options: MembershipOptions
  readonly prng: Prng
  readonly isDown: (node: NodeId) => boolean
  readonly emit: (effect: MembershipEffect) => void
}

/** The stored membership and the operator's settings at the start. */
export interface RingStart {
  /** What the disk has. Absent if it is empty. */
  readonly membership?: Stored
  readonly profile: Profile
  /** Nodes to begin with. They need not be members. */
  readonly seeds: readonly NodeId[]
  /** Whether the node joins again if it has left. */
  readonly rejoin: boolean
}

/**
 * The driver performs the effects with a dot in their names. The others are for the replication
 * core.
 */
export type MembershipEffect =
  | { readonly type: 'message.send'; readonly to: NodeId; readonly message: Message }
  /** Writes the membership to the disk, one at a time. Answered by `stored` or `unstored`. */
  | { readonly type: 'membership.store'; readonly membership: Stored }
  /** Where a member can be reached. */
  | {
      readonly type: 'peer.addresses'
      readonly peer: NodeId
      readonly addresses: readonly string[]
    }
  /** The ring has changed, so keys may have other replicas. */
  | { readonly type: 'moved' }
  | DepartureEffect

/** After the disk has refused the membership, it is stored again this many milliseconds later. */
const STORE_AGAIN_MS = 1_000

export class Membership {
  readonly ring: Ring
  readonly counts = new Counts(GOSSIP_COUNTS)
  readonly #init: MembershipInit
  readonly #members = new Members()
  readonly #gossip: Gossip
  readonly #departure: Departure
  #own: Member | undefined
  /** Whether the disk has `#own`, this node's member record. */
  #isOwnDurable = false
  /** A write of the membership is in flight. */
  #isStoring = false
  /** Whether the members have changed since the last write began. */
  #hasChanged = false
  /** When a write that the disk has refused is retried. No other begins before. */
  #storeAt: Millis | undefined
  /** Another member knows that this node has left. */
  #isLeavingKnown = false
  /** Requests of operators to remove other members, which are not durable yet. */
  readonly #removals: number[] = []
  #now: Millis = 0

  constructor(init: MembershipInit) {
    const { self, options, prng, isDown, emit } = init
    this.#init = init
    this.ring = new Ring(self, options.partitions)
    this.#departure = new Departure(emit)
    this.#gossip = new Gossip({
      self,
      options,
      partitions: options.partitions,
      prng,
      members: this.#members,
      counts: this.counts,
      isDown,
      send: (to, message) => emit({ type: 'message.send', to, message }),
      learn: (members) => this.#learn(members),
      agreed: (node) => {
        if (this.#members.get(node)?.status === 'joined') this.#ownRecordIsKnown()
      }
    })
  }

  /** The first input. */
  start({ membership, profile, seeds, rejoin }: RingStart, now: Millis): void {
    this.#now = now
    for (const member of membership?.members ?? []) this.#members.merge(member)
    const known = this.#members.get(this.#init.self)
    const own = ownRecord(this.#init.self, known, profile, rejoin)
    this.#own = own
    this.#isOwnDurable = own === known
    this.#gossip.begin(seeds, now)
    if (own !== known) this.#announce(own)
    if (own.status === 'left') this.#departure.begin('telling')
    for (const member of this.#members.joined()) this.#emitAddresses(member)
    this.#makeRing()
  }

  // ── the network ──

  receive(from: NodeId, message: Message, now: Millis): void {
    this.#now = now
    if (this.#isOwnDurable) this.#gossip.receive(from, message)
  }

  /** There is a channel to the peer. */
  connected(peer: NodeId, now: Millis): void {
    this.#gossip.connected(peer, now)
  }

  lost(peer: NodeId): void {
    this.#gossip.lost(peer)
  }

  // ── the disk ──

  /** Answers `membership.store`: it is durable. */
  stored(now: Millis): void {
    this.#now = now
    this.#isStoring = false
    // What follows relies on the disk having the latest members.
    if (this.#hasChanged) return this.#store()
    if (!this.#isOwnDurable) this.#gossip.gossipSoon(now)
    this.#isOwnDurable = true
    for (const id of this.#removals.splice(0)) this.#init.emit({ type: 'membership.departed', id })
    this.#departure.stored()
    if (this.#isLeavingKnown) this.#departure.announced(now)
  }

  /** Answers `membership.store`: the disk refused it. */
  unstored(now: Millis): void {
    this.counts.add('membershipsRefused')
    this.#isStoring = false
    this.#hasChanged = true
    this.#storeAt = now + STORE_AGAIN_MS
  }

  // ── leaving ──

  /**
   * An operator makes `member` leave permanently: this node itself, or one that will not come back.
   * Answered by `membership.departed`.
   */
  leave(id: number, member: NodeId, now: Millis): void {
    this.#now = now
    const known = this.#members.get(member)
    const isSelf = member === this.#init.self
    if (isSelf && this.#departure.phase !== undefined) return this.#departure.request(id)
    const failure = refusalToLeave(member, known, this.#members.joined())
    if (failure !== undefined) return this.#init.emit({ type: 'membership.departed', id, failure })
    if (isSelf) {
      this.#isOwnDurable = false
      this.#departure.begin('storing')
      this.#departure.request(id)
    } else this.#removals.push(id)
    this.#announce(leftRecord(known as Member))
    this.#makeRing()
  }

  /**
   * Answers `vacate`: this many copies are still here, or may still be stored here, and are not at
   * all of their homes.
   */
  vacated(left: number): void {
    this.#departure.vacated(left)
  }

  /** The phase of this node's departure, if it is leaving. */
  get leaving(): DeparturePhase | undefined {
    return this.#departure.phase
  }

  /** Copies that are still to be moved while this node leaves. */
  get left(): number | undefined {
    return this.#departure.left
  }

  // ── time ──

  deadline(): Deadline | undefined {
    if (this.#storeAt !== undefined)
      return { at: this.#storeAt, reason: 'store the membership again' }
    if (!this.#isOwnDurable) return undefined
    return earliest(this.#gossip.deadline(), this.#departure.deadline())
  }

  tick(now: Millis): void {
    this.#now = now
    if (this.#storeAt !== undefined && now >= this.#storeAt) {
      this.#storeAt = undefined
      this.#store()
    }
    if (this.#isOwnDurable) this.#gossip.tick(now)
    this.#departure.tick(now)
  }

  // ── for operators ──

  /** All known members, including those that have left. */
  get members(): readonly Member[] {
    return this.#members.all()
  }

  /** The ids of the members that have not left. */
  get joined(): NodeId[] {
    return this.#members.joined().map(({ id }) => id)
  }

  /** 64 hex digits, which are equal at two nodes that have the same records. */
  get digest(): string {
    return sha256(this.#members.digest())
  }

  /** Rounds of gossip since the start. */
  get rounds(): number {
    return this.#gossip.rounds
  }

  // ── what changes the members ──

  #learn(members: readonly Member[]): void {
    let hasChanged = false
    for (const member of members) {
      if (!this.#members.merge(member)) continue
      hasChanged = true
      if (member.id === this.#init.self) this.#mergeOwnRecord(member)
      else this.#emitAddresses(member)
    }
    if (!hasChanged) return
    this.counts.add('gossipNews')
    this.#save()
    this.#makeRing()
  }

  /**
   * Another node has a newer record of this one, which has replaced the local one. If it is wrong,
   * it is corrected.
   */
  #mergeOwnRecord(heard: Member): void {
    this.#isOwnDurable = false
    const corrected = this.#own === undefined ? undefined : correctedRecord(this.#own, heard)
    this.#own = corrected ?? heard
    if (corrected === undefined) this.#departure.begin('storing')
    else this.#members.merge(corrected)
  }

  /**
   * A member knows this node's own record. If that says that the node has left, the node may hand
   * over its copies.
   */
  #ownRecordIsKnown(): void {
    if (this.#departure.phase !== 'telling' || this.#isLeavingKnown) return
    this.#isLeavingKnown = true
    this.#save()
  }

  /** A record that this node makes: of itself, or of a member that it removes. */
  #announce(member: Member): void {
    if (member.id === this.#init.self) this.#own = member
    this.#members.merge(member)
    this.#save()
  }

  #emitAddresses({ id, status, addresses }: Member): void {
    if (status === 'joined' && addresses.length > 0 && id !== this.#init.self)
      this.#init.emit({ type: 'peer.addresses', peer: id, addresses })
  }

  #makeRing(): void {
    if (this.ring.make(this.#members.joined())) this.#init.emit({ type: 'moved' })
    this.#gossip.gossipSoon(this.#now)
  }

  #save(): void {
    this.#hasChanged = true
    if (!this.#isStoring && this.#storeAt === undefined) this.#store()
  }

  #store(): void {
    this.#hasChanged = false
    this.#isStoring = true
    const { partitions } = this.#init.options
    const members = this.#members.all()
    const announced = this.#isLeavingKnown ? { announced: true as const } : {}
    this.#init.emit({ type: 'membership.store', membership: { partitions, members, ...announced } })
  }
}
