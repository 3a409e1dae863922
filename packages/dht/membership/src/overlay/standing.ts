// Tracks the "standing" of the nodes in the overlay, which means their role and their age: which
// are visiting nodes, and how long each home has been there. It also decides this node's own role.
// A visiting node takes part, but is the home of no key and the member of no group. That role
// exists because most nodes of an open network stay only briefly, and their objects would be lost
// with them. This node's roles:
//
//   probation ──► home ──► leaving
//   visitor
//
//   probation   A newcomer to an established network is a visiting node for `probationMs`, or until
//               the network runs short of homes. A newcomer whose N, R or W differ from the
//               network's is "outvoted" (../peers/quorum-vote.ts). It would keep the wrong copies,
//               so it waits until the network cannot do without it.
//   leaving     A visiting node again, while it hands over what it holds.
//   visitor     Its operator has said so.
//
// A home is "new" for `probationMs` after this node has met it. A new home is "early" if it came
// before its neighbours held any copy, and "late" if it came empty after that. Reads use these to
// find the former homes of a key (replication/src/coordinate/read/former-homes.ts).
//
// Placement follows only the roles that nodes declare (roles.ts), because all nodes have to agree
// on it. How long this node has known another affects only its local decisions: when to drop an old
// copy, when to move a group that it leads, and how many nodes to ask before it says that an object
// does not exist.

import { type Deadline, LruMap, type Millis } from '@halley/basics'
import {
  ARRIVAL_MS,
  ESTABLISHED_AFTER,
  EXPLORE_MS,
  FIXTURE_AFTER,
  HANDOVER_MS,
  INTRODUCTION_MS,
  MEETING_MS,
  type Neighbour,
  type NodeId,
  type PeerRules,
  type Quorum,
  raisedQuorum,
  SHORTAGE_MS,
  SUCCESSION_MS,
  sha256
} from '@halley/model'
import type { QuorumSettings } from '../peers/quorum-vote.ts'
import type { Tenures } from '../peers/tenures.ts'
import { BUCKET_SIZE, nearestTo } from './distance.ts'

export interface StandingOptions {
  /**
   * Milliseconds for which a newcomer to an open network waits before it stores, and for which a
   * new home is not relied on.
   */
  readonly probationMs: number
}

export type Role = 'home' | 'probation' | 'leaving' | 'visitor'

export type StandingEffect =
  /** The network has to declare this node's new role. Answered by the input `placement.role`. */
  | { readonly type: 'placement.declare'; readonly stores: boolean }
  /** No node can dial a visiting node, so it has to look for new homes itself. */
  | { readonly type: 'placement.explore' }
  /** Hand over, and count what is left. Answered by `vacated`. */
  | { readonly type: 'vacate' }
  /** Tell these nodes that all is handed over, so that they do not wait for this one. */
  | { readonly type: 'farewell'; readonly nodes: readonly NodeId[] }
  /**
   * Answers `placement.leave`: the node may stop. It could not hand over `left` copies and
   * memberships of groups.
   */
  | { readonly type: 'placement.left'; readonly left: number }

export interface StandingInit {
  readonly self: NodeId
  readonly options: StandingOptions &
    PeerRules & {
      readonly quorum: Quorum
      readonly namedQuorum?: Quorum
      readonly isVisitor?: boolean
    }
  readonly tenures: Tenures
  readonly isDown: (node: NodeId) => boolean
  /** Whether this node has started without any stored data. */
  readonly isFresh: boolean
  readonly now: () => Millis
  readonly emit: (effect: StandingEffect) => void
}

/**
 * A network is short of homes with fewer than N, or once it has shrunk below this multiple of N.
 * With no more than N, all objects are on the same nodes, and no stand-in can take a copy when one
 * of them fails.
 */
const RESERVE = 2

/** As many visiting nodes are remembered as a node may have connections. */
const VISITORS = 8_192

const NOBODY: readonly NodeId[] = []

/** The progress of a leaving node, which gives its copies and places in groups to other nodes. */
interface Handover {
  /** Whether the node leaves permanently, because its operator has asked for that. */
  readonly isForGood: boolean
  readonly until: Millis
  checkAt: Millis
  /**
   * The lowest count so far of copies and memberships that are still here, and when it was reached.
   */
  left: number
  movedAt: Millis
  /** When a node on probation last became a home. */
  succeededAt?: Millis
}

export class Standing {
  #role: Role
  readonly #init: StandingInit
  /**
   * The homes that this node knows, itself included. `metAs` is what one said of itself when the
   * two met: `empty`, `late`, or else nothing.
   */
  #neighbours = new Map<NodeId, Neighbour>()
  /**
   * How many neighbours this node has heard of in its join, but not reached. Infinite while no
   * bootstrap node has answered.
   */
  #unmet = 0
  readonly #visitors = new LruMap<NodeId, true>(VISITORS)
  /** Connected visiting nodes that were not homes before, and so may be on probation. */
  readonly #candidates = new Set<NodeId>()
  /** Connected homes that have become visiting nodes, and until when their handover may last. */
  readonly #leaving = new Map<NodeId, Millis>()
  /** Whether copies may have been stored before this node became a home. */
  #mayLackCopies = false
  #probationEndsAt: Millis = 0
  /** When the current shortage of homes began. Undefined if there is none. */
  #shortSince: Millis | undefined
  /**
   * Whether this node is on probation and has lost all homes, so that it is probably offline. Its
   * probation cannot end meanwhile. As the only home, it would consider every key unused, and later
   * vote for the objects that it had created.
   */
  #isCutOff = false
  /** The network is short of homes while fewer than this many are up. See RESERVE. */
  #homesNeeded = 0
  /**
   * The network's N, R and W, if they differ from this node's and it has to yield to them. The node
   * is then "outvoted".
   */
  #outvotedBy: QuorumSettings | undefined
  /** When this node, as a visiting node, next looks for new homes. */
  #exploreAt: Millis = 0
  #handover: Handover | undefined

  constructor(init: StandingInit) {
    this.#init = init
    this.#role = init.options.isVisitor === true ? 'visitor' : 'home'
  }

  get role(): Role {
    return this.#role
  }

  /** Whether the node has declared that it stores nothing. */
  isVisitor(node: NodeId): boolean {
    return node === this.#init.self ? this.#role !== 'home' : this.#visitors.get(node) === true
  }

  /** Whether the node was among the last `neighbours`. */
  isHome(node: NodeId): boolean {
    return this.#neighbours.has(node)
  }

  /**
   * Whether the node has become a home so lately, as far as this one has seen, that its keys may
   * still be at their former homes.
   */
  isNew(node: NodeId): boolean {
    return !this.#isKnownFor(node, this.#init.options.probationMs)
  }

  /**
   * Whether the node is a latecomer: it is really new, and does not just seem so because this node
   * has only recently met it.
   *
   * Usually that means that this node met it well after the first homes. If this node is late
   * itself, it meets old and new homes in any order. It then goes by what each said of itself
   * (`metAs`).
   */
  isLatecomer(node: NodeId): boolean {
    const since = this.#init.tenures.homeSince(node) ?? Number.POSITIVE_INFINITY
    if (!this.isNew(node)) return false
    if (this.isLate && this.isHome(node))
      return node === this.#init.self || this.#neighbours.get(node)?.metAs !== undefined
    return since > (this.#metHomesAt ?? since) + ARRIVAL_MS
  }

  /** Whether this node is new, and came empty to neighbours that held copies. */
  get isLate(): boolean {
    return this.#init.isFresh && this.#mayLackCopies && this.isNew(this.#init.self)
  }

  /**
   * Whether this node has just started empty, and may not have met all nodes that have acknowledged
   * a write. It then cannot be sure that an object does not exist.
   *
   * If all nodes that it has met are empty too, that proves nothing in an open network, where they
   * may be joining as well. In a private cluster they are assumed to be the cluster's first nodes.
   */
  get isJoining(): boolean {
    const { self, isFresh } = this.#init
    if (!isFresh || !this.isNew(self) || !this.#hasJustArrived) return false
    if (this.isLate) return this.#missesQuorum || this.#isInCrowd
    return this.#missesQuorum && (this.#isOpen || this.#metHomesAt === undefined)
  }

  /**
   * Whether this node is joining, and no bootstrap node has answered. Its peers, if any, have then
   * joined through this node. They cannot know that there is a network, perhaps with data, at the
   * bootstrap addresses.
   */
  get isStranded(): boolean {
    return this.#unmet === Number.POSITIVE_INFINITY && this.isJoining
  }

  /** Whether this node has met no other home yet, or its first one less than MEETING_MS ago. */
  get #hasJustArrived(): boolean {
    const now = this.#init.now()
    return now < (this.#metHomesAt ?? now) + MEETING_MS
  }

  /** Whether W or more neighbours are still unmet, so that a write may be stored only at those. */
  get #missesQuorum(): boolean {
    return this.#unmet >= this.#init.options.quorum.w && this.#hasJustArrived
  }

  /**
   * Whether so many latecomers have joined that they may hide the former homes of a key. A lookup
   * finds only the k nearest nodes, so this node then has to wait until the former homes hand over.
   */
  get #isInCrowd(): boolean {
    const homes = [...this.#neighbours.keys()]
    const earlier = homes.filter((node) => !this.isLatecomer(node))
    return homes.length > BUCKET_SIZE && earlier.length < this.#init.options.quorum.n
  }

  /**
   * Whether the node became a home after the other. False if that is unknown, as for the nodes that
   * were already there when this node joined.
   */
  cameAfter(node: NodeId, other: NodeId): boolean {
    const [since, earlier] = [
      this.#init.tenures.homeSince(node),
      this.#init.tenures.homeSince(other)
    ]
    if (since === undefined || earlier === undefined) return false
    return since > Math.max(earlier, this.#metHomesAt ?? since) + ARRIVAL_MS
  }

  /**
   * Whether this node is new, but became a home before its neighbours held any copy. If that is
   * true of all homes of a key, the key has no former homes. So in a network whose nodes have
   * started together, a read of an absent key need not ask all nodes.
   */
  isEarly(): boolean {
    const { self } = this.#init
    if (this.#mayLackCopies || this.#role !== 'home' || !this.isHome(self) || !this.isNew(self))
      return false
    return !this.#missesQuorum
  }

  /** The other nodes that are handing over their copies. */
  get leaving(): readonly NodeId[] {
    if (this.#leaving.size === 0) return NOBODY
    const now = this.#init.now()
    return [...this.#leaving].flatMap(([node, until]) => (now < until ? node : []))
  }

  /**
   * The quorum of an open network that has outvoted this node, if it has more copies than this
   * node's own.
   */
  get largerQuorum(): Quorum | undefined {
    if (this.#outvotedBy === undefined || !this.#isOpen) return undefined
    const [n, r, w] = this.#outvotedBy
    return n > this.#init.options.quorum.n ? { n, r, w } : undefined
  }

  /**
   * The quorum for a node that was started as a visiting node, if the network has a smaller N than
   * its own. That is the network's quorum, raised to any numbers that the program has set
   * explicitly. Otherwise undefined.
   */
  get smallerQuorum(): Quorum | undefined {
    const { isVisitor, quorum, namedQuorum = quorum } = this.#init.options
    if (this.#outvotedBy === undefined || !isVisitor) return undefined
    const [n, r, w] = this.#outvotedBy
    return n < quorum.n ? (raisedQuorum({ n, r, w }, namedQuorum) ?? { n, r, w }) : undefined
  }

  /** Whether the node is likely to stay. In a private cluster an operator vouches for that. */
  hasProved(node: NodeId): boolean {
    // An outvoted home cannot tell which copies the others expect of it, so it relies on no other
    // node, and keeps all its copies.
    if (this.#outvotedBy !== undefined && this.#role === 'home') return false
    return !this.#isOpen || !this.isNew(node)
  }

  /** Whether the node is more likely gone than restarting, if it falls silent. */
  mayVanish(node: NodeId): boolean {
    return this.#isOpen && !this.#isKnownFor(node, FIXTURE_AFTER * this.#init.options.probationMs)
  }

  /** The name of the node's machine. Nodes that fail together have the same name. */
  machineOf(node: NodeId): string {
    return this.#neighbours.get(node)?.machine ?? node
  }

  /**
   * Whether a newcomer has to wait. A node on probation passes on what it was told, because others
   * may join through it.
   */
  get isEstablished(): boolean {
    const { probationMs, quorum } = this.#init.options
    if (this.#role === 'probation') return true
    const settled = this.#homesUp.filter((node) =>
      this.#isKnownFor(node, ESTABLISHED_AFTER * probationMs)
    )
    return this.#isOpen && probationMs > 0 && settled.length >= quorum.n
  }

  /**
   * Replaces the known homes with those that the overlay knows now.
   * @param unmet see `#unmet`
   * @returns whether the overlay has forgotten a home that is down
   */
  neighbours(neighbours: readonly Neighbour[], unmet = 0): boolean {
    const { tenures, isDown } = this.#init
    const before = this.#neighbours
    this.#mayLackCopies ||= this.#meetsCopies(neighbours)
    this.#neighbours = new Map(neighbours.map((one) => [one.id, one]))
    this.#unmet = unmet
    tenures.setHomes(neighbours)
    this.countHomes()
    return before.keys().some((node) => !this.#neighbours.has(node) && isDown(node))
  }

  /**
   * Whether a newly met home already holds copies. Just after this node's arrival any home counts,
   * and later only the nearest ones.
   */
  #meetsCopies(neighbours: readonly Neighbour[]): boolean {
    const { self, now } = this.#init
    const own = neighbours.find(({ id }) => id === self)
    if (own === undefined) return true
    // A home that this node did not know yet, and that has not said that it is empty.
    const holds = (one: Neighbour): boolean =>
      one !== own && one.metAs !== 'empty' && !this.isHome(one.id)
    if (now() <= (this.#metHomesAt ?? now()) + ARRIVAL_MS) return neighbours.some(holds)
    return nearestTo(own.position, neighbours, ({ position }) => position, BUCKET_SIZE + 1).some(
      holds
    )
  }

  /**
   * A node has declared its role. If that is this node, and it became a visiting node without
   * asking, the network is established: its probation begins.
   */
  declared(node: NodeId, stores: boolean): void {
    const { self, options, now } = this.#init
    if (node !== self) return this.#peerDeclared(node, stores)
    if (stores || this.#role !== 'home') return
    this.#role = 'probation'
    this.#mayLackCopies = true
    this.#probationEndsAt = now() + options.probationMs
    this.countHomes()
  }

  #peerDeclared(node: NodeId, stores: boolean): void {
    if (stores) {
      if (this.#handover !== undefined && this.#candidates.has(node))
        this.#handover.succeededAt = this.#init.now()
      this.#visitors.delete(node)
      this.disconnected(node)
    } else if (!this.isVisitor(node)) {
      this.#visitors.set(node, true)
      if (this.isHome(node)) this.#leaving.set(node, this.#init.now() + HANDOVER_MS.most)
      else this.#candidates.add(node)
    }
    this.countHomes()
  }

  disconnected(node: NodeId): void {
    this.#candidates.delete(node)
    this.#leaving.delete(node)
  }

  /** The network has another quorum than this node. Undefined if that is over. */
  outvoted(usual: QuorumSettings | undefined): void {
    this.#outvotedBy = usual
    this.countHomes()
  }

  /**
   * Decides whether the network is short of homes, which can end a probation early. To be called
   * when a node goes down or comes up.
   */
  countHomes(): void {
    const { options, now } = this.#init
    if (!this.#isWaiting) return
    const [homes, { n }] = [this.#homesUp.length, options.quorum]
    // `#homesNeeded` is the most homes that were ever up, but at least N and at most RESERVE × N.
    // For an outvoted node it is the largest of the network's R, the network's W, and the smaller
    // of the two Ns.
    if (this.#outvotedBy === undefined)
      this.#homesNeeded = Math.max(n, this.#homesNeeded, Math.min(homes, RESERVE * n))
    else {
      const [usualN, usualR, usualW] = this.#outvotedBy
      this.#homesNeeded = Math.max(usualR, usualW, Math.min(usualN, n))
    }
    // A node that was cut off gets its homes back one by one. The shortage starts again with the
    // first of them, so that the others have time to return.
    if (this.#isCutOff && homes > 0) this.#shortSince = undefined
    // This node is cut off if no home is up and at least N are down, and stays so until one is up.
    // Homes that have left gracefully do not count as down. They need a successor, so this node is
    // not cut off then.
    this.#isCutOff =
      this.#role === 'probation' &&
      homes === 0 &&
      (this.#isCutOff ||
        [...this.#neighbours.keys()].filter((node) => this.#init.isDown(node)).length >= n)
    if (homes >= this.#homesNeeded) this.#shortSince = undefined
    else if (this.#shortSince === undefined) this.#shortSince = this.#exploreAt = now()
  }

  /**
   * Begins the handover, because this node is about to stop and may not come back. A mere stop
   * hands over only in an open network, and only if there is a successor: N other homes, or a node
   * that may be on probation.
   * @param isForGood whether the node certainly stays away. It then hands over in any network, for
   *   as long as that makes progress
   */
  leave(isForGood = false): void {
    const { options, now, emit } = this.#init
    const hasSuccessor = this.#otherHomesUp >= options.quorum.n || this.#candidates.size > 0
    if (this.#role !== 'home' || !(isForGood || (this.#isOpen && hasSuccessor)))
      return emit({ type: 'placement.left', left: 0 })
    this.#role = 'leaving'
    const until = isForGood ? Number.POSITIVE_INFINITY : now() + HANDOVER_MS.most
    this.#handover = {
      isForGood,
      until,
      checkAt: now(),
      left: Number.POSITIVE_INFINITY,
      movedAt: now()
    }
    emit({ type: 'placement.declare', stores: false })
  }

  /**
   * Answers `vacate`. Ends the handover if it has run out of time, or if nothing can be moved any
   * more and no successor needs this node.
   */
  vacated(left: number): void {
    const handover = this.#handover
    const now = this.#init.now()
    if (handover === undefined) return
    if (left < handover.left) Object.assign(handover, { left, movedAt: now })
    const homes = this.#otherHomesUp
    const hasSuccessor = homes >= this.#init.options.quorum.n
    // A large group takes long to move, and shows no progress meanwhile.
    const stalled = handover.isForGood ? HANDOVER_MS.most : HANDOVER_MS.stalled
    const timeoutMs = hasSuccessor ? stalled : HANDOVER_MS.lonely
    const { until, movedAt, succeededAt = Number.NEGATIVE_INFINITY } = handover
    const isOverdue = now >= Math.min(until, Math.max(movedAt, succeededAt) + timeoutMs)
    /**
     * Whether a successor still needs this node: to find the other successors through it, or
     * because the successor is still on probation.
     */
    const isAwaited =
      now < succeededAt + INTRODUCTION_MS || (!hasSuccessor && this.#candidates.size > 0)
    // The handover continues while something is left and another home is up. When all nodes stop
    // together, nobody is left to take anything.
    if (!isOverdue && (isAwaited || (left > 0 && homes > 0))) return
    this.#handover = undefined
    const { self, isDown, emit } = this.#init
    const others = [
      ...this.#neighbours.keys(),
      ...this.#candidates,
      ...this.#leaving.keys()
    ].filter((node) => node !== self && !isDown(node) && !this.#neighbours.get(node)?.isOnlySighted)
    if (left === 0) emit({ type: 'farewell', nodes: others })
    // After a mere stop without N other homes, what is left is not reported.
    emit({ type: 'placement.left', left: hasSuccessor || handover.isForGood ? left : 0 })
  }

  deadline(): Deadline | undefined {
    if (this.#role === 'probation' && this.#homeAt <= this.#exploreAt)
      return { at: this.#homeAt, reason: 'probation ends' }
    if (this.#isWaiting) return { at: this.#exploreAt, reason: 'look for new homes' }
    return this.#handover && { at: this.#handover.checkAt, reason: 'see what is left here' }
  }

  tick(now: Millis): void {
    const { emit } = this.#init
    if (this.#role === 'probation' && now >= this.#homeAt) {
      this.#role = 'home'
      emit({ type: 'placement.declare', stores: true })
    }
    if (this.#isWaiting && now >= this.#exploreAt) {
      const isUrgent = now < (this.#shortSince ?? Number.NEGATIVE_INFINITY) + SHORTAGE_MS.most
      this.#exploreAt = now + (isUrgent ? EXPLORE_MS.short : EXPLORE_MS.usual)
      // A visiting node starts with one home. Its first request finds others, and should not share
      // the machine with this search.
      const isStarting =
        this.#role === 'visitor' && now < (this.#metHomesAt ?? now) + EXPLORE_MS.short
      if (!isStarting) emit({ type: 'placement.explore' })
    }
    if (this.#handover === undefined || now < this.#handover.checkAt) return
    this.#handover.checkAt = now + HANDOVER_MS.every
    emit({ type: 'vacate' })
  }

  /** When this node's probation ends: at the regular time, or sooner during a shortage of homes. */
  get #homeAt(): Millis {
    if (this.#isCutOff) return Number.POSITIVE_INFINITY
    const [endsAt, shortSince] = [this.#probationEndsAt, this.#shortSince]
    const { least, most } = this.#leaving.size > 0 ? SUCCESSION_MS : SHORTAGE_MS
    // An outvoted node steps in after all other waiting nodes. Outvoted nodes are ordered by the
    // hashes of their ids, so that no more step in than are needed.
    if (this.#outvotedBy !== undefined) {
      const share = Number.parseInt(sha256(this.#init.self).slice(0, 4), 16) / 0x10000
      return Math.ceil((shortSince ?? Number.POSITIVE_INFINITY) + most + share * (most - least))
    }
    if (shortSince === undefined) return endsAt
    // The share of the probation that was left when the shortage began scales the wait, from
    // `least` to `most`.
    const remaining = (endsAt - shortSince) / this.#init.options.probationMs
    // Homes that a new node has heard of, but not reached, may just be busy with many newcomers.
    // All of those would see a shortage, and skip their probation. So such a node waits at least
    // MEETING_MS from its first contact.
    const mayBeSlow = this.#unmet >= this.#init.options.quorum.w && this.#leaving.size === 0
    const joinedAt =
      mayBeSlow && this.#metHomesAt !== undefined ? this.#metHomesAt + MEETING_MS : shortSince
    return Math.min(
      endsAt,
      Math.max(joinedAt, Math.ceil(shortSince + least + remaining * (most - least)))
    )
  }

  get #metHomesAt(): Millis | undefined {
    return this.#init.tenures.metAt
  }

  /** Whether this node is a visiting node, other than one that is leaving. */
  get #isWaiting(): boolean {
    return this.#role === 'probation' || this.#role === 'visitor'
  }

  get #isOpen(): boolean {
    return this.#init.options.isOpenNetwork === true
  }

  get #homesUp(): NodeId[] {
    return [...this.#neighbours.keys()].filter(
      (node) => !this.#init.isDown(node) && !this.isVisitor(node)
    )
  }

  get #otherHomesUp(): number {
    return this.#homesUp.filter((node) => node !== this.#init.self).length
  }

  #isKnownFor(node: NodeId, ms: Millis): boolean {
    const now = this.#init.now()
    return now - (this.#init.tenures.homeSince(node) ?? now) >= ms
  }
}
