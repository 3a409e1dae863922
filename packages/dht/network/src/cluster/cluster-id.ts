// Gives this node its cluster id: generates one or adopts a peer's, and stores it (`StoredCluster`
// in greeting.ts).
//
//   waiting ── generates an id ──► alone ── meets a node with that id, or adopts another ──► shared
//      └── adopts a peer's id ─────────────────────────────────────────────────────────────────▲
//
// The maker is the node that generated the id. A founder is any node that was there at that time.
// A founder may really be a member of an older cluster that has lost its data folder. So a node
// that used to meet its own cluster at the founder's address can "reclaim" the founder, which then
// adopts the older cluster's id (greeting.ts).
//
// Invariants:
//   1. Every change of the id is stored, and the handshakes are then repeated. So the nodes of a
//      new cluster converge on one id, in whatever order they start.
//   2. Clusters with data are never merged by reclaiming: a founder that learns of any data is a
//      founder no longer.
//   3. `stored` is replaced and never modified, so a handshake can tell whether its greeting is out
//      of date.
import { randomBytes } from 'node:crypto'
import { defined } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import type { NodeId } from '../port.ts'
import {
  type Greeting,
  hasOutdatedId,
  isSameCluster,
  NO_CLUSTER_ID,
  type StoredCluster
} from './greeting.ts'
import type { AccessParts } from './parts.ts'
import type { PeerState } from './peer-states.ts'

/** Earlier ids that a node remembers. */
const MAX_FORMER = 8
/** Bootstrap addresses that a node remembers. */
const MAX_MET_AT = 16
/** The minimum time that a new node waits to learn its cluster's id before it generates one. */
const EXPECT_ID_MS = 1_000
const POLL_MS = 100
/**
 * After this many join timeouts, a node generates an id even if another node was to do so, because
 * that node may be gone.
 */
const MAX_JOIN_TIMEOUTS = 6

export class ClusterId {
  readonly #parts: AccessParts
  #stored: StoredCluster
  /**
   * See `metAt` and `isFounder` of `StoredCluster`. Both are saved with `#stored`. They are
   * separate fields, because a change of them must not make a running handshake out of date
   * (invariant 3).
   */
  #metAt: readonly string[]
  #isFounder: boolean
  /**
   * While waiting: the node that is to generate the id, and when a peer last reported that it is
   * waiting too.
   */
  #candidate: NodeId
  #lastWaiterAt = steadyMs()
  #waitTimer: NodeJS.Timeout | undefined

  constructor(parts: AccessParts) {
    const { options, self } = parts
    this.#parts = parts
    this.#candidate = self
    const { metAt = [], isFounder = false, ...stored } = options.kept
    this.#stored = stored
    this.#metAt = metAt
    this.#isFounder = isFounder
    void options.firstWrite?.then(() => this.#declareData())
  }

  /** The state in the diagram at the top of this file. */
  get state(): 'waiting' | 'alone' | 'shared' {
    if (this.#stored.id === undefined) return 'waiting'
    return this.#stored.isShared ? 'shared' : 'alone'
  }

  get stored(): StoredCluster {
    return this.#stored
  }

  get isFounder(): boolean {
    return this.#isFounder
  }

  /** The node that is to generate the id. Undefined once this node has one. */
  get candidate(): NodeId | undefined {
    return this.state === 'waiting' ? this.#candidate : undefined
  }

  stop(): void {
    clearInterval(this.#waitTimer)
  }

  // ── generating an id ──

  /**
   * Generates a cluster id if this node has none. A node that joins others waits for their id. If
   * all of them are new, the one with the smallest peer id generates it, because two ids would mean
   * two clusters.
   * @param hasTriedAll whether every bootstrap node was dialled once; undefined if there are none
   */
  expect(hasTriedAll?: () => boolean): void {
    if (this.state !== 'waiting') return
    if (hasTriedAll === undefined) return this.#generate()
    const since = steadyMs()
    this.#waitTimer = setInterval(() => {
      if (this.#isTimeToGenerate(since, hasTriedAll)) this.#generate()
    }, POLL_MS).unref()
  }

  /**
   * Records that a peer is waiting for an id too. If its candidate has a smaller peer id, the other
   * waiting peers are told.
   */
  noteWaitingPeer(candidate: NodeId = this.#parts.self): void {
    this.#lastWaiterAt = steadyMs()
    if (candidate >= this.#candidate) return
    this.#candidate = candidate
    this.#parts.repeatHandshakes(
      ({ verdict, greeting }) => verdict === 'pending' && greeting?.founder !== candidate
    )
  }

  // The candidate generates the id once it has dialled all bootstrap nodes, all its peers have
  // greeted, and none has reported for EXPECT_ID_MS that it waits too. Any node does when the wait
  // is overdue.
  #isTimeToGenerate(since: number, hasTriedAll: () => boolean): boolean {
    const { self, peers, tuning } = this.#parts
    const now = steadyMs()
    const isQuiet = now - Math.max(since, this.#lastWaiterAt) >= EXPECT_ID_MS && hasTriedAll()
    const haveAllGreeted = !peers.connected().some((peer) => peer.awaitsGreeting)
    const isOverdue = now - since >= MAX_JOIN_TIMEOUTS * tuning.joinTimeoutMs
    return isOverdue || (isQuiet && haveAllGreeted && this.#candidate === self)
  }

  #generate(): void {
    const { self, options, isStopped } = this.#parts
    clearInterval(this.#waitTimer)
    if (this.state !== 'waiting' || isStopped()) return
    this.#isFounder = options.isEmpty()
    this.#replace({ ...this.#stored, id: randomBytes(8).toString('hex'), maker: self })
  }

  // ── adopting a peer's id ──

  /**
   * Adopts the id of a node of this cluster if it is newer. That peer may itself be adopting a
   * third node's id right now, so an id counts as shared only once the peer reports having it.
   */
  agreeWith(peer: PeerState, other: Greeting, ownGreeting: () => Greeting): void {
    const { id, isShared, maker } = this.#stored
    const hasNothingToLearn = id === other.id && isShared && maker !== undefined
    if (hasNothingToLearn) return
    const own = ownGreeting()
    if (!isSameCluster(own, other)) return
    if (hasOutdatedId(own, other)) return this.adopt(peer, other)
    // The id stays. The peer shows that it is shared, and may know which node has generated it.
    const learnedMaker = maker === undefined && id === other.id ? this.#makerIn(other) : undefined
    if (!isShared || learnedMaker !== undefined)
      this.#replace({ ...this.#stored, ...defined({ maker: learnedMaker }), isShared: true })
  }

  /** Adopts a peer's cluster id, and repeats the handshake to announce that. */
  adopt(peer: PeerState, other: Greeting): void {
    const id = other.id as string
    clearInterval(this.#waitTimer)
    const { id: before, former } = this.#stored
    const earlier = before === undefined ? former : [before, ...former]
    const others = earlier.filter((one) => one !== id && one !== NO_CLUSTER_ID)
    // A node that has waited for this maker to generate the id is a founder too.
    const hasWaitedForMaker =
      this.state === 'waiting' &&
      this.#candidate !== this.#parts.self &&
      other.maker === this.#candidate
    this.#isFounder = hasWaitedForMaker && other.isEmpty === true
    this.#replace({
      id,
      former: others.slice(0, MAX_FORMER),
      isShared: true,
      ...defined({ maker: this.#makerIn(other) })
    })
    this.#parts.repeatHandshakes((one) => one === peer)
  }

  /**
   * Only the maker (the node that generated the cluster id) may create the Raft groups of ordered
   * objects. A node never learns from a peer that it is the maker itself: if it has forgotten that,
   * it may also have forgotten that it created the groups.
   */
  #makerIn({ maker }: Greeting): NodeId | undefined {
    return maker === this.#parts.self ? undefined : maker
  }

  // ── reclaiming founders ──

  /**
   * Remembers the bootstrap addresses of a node of this cluster. If another node founds a cluster
   * at one of them, this node reclaims it.
   */
  rememberAddressesOf(peer: NodeId): void {
    const added = this.#parts.trusted
      .bootstrapAddressesOf(peer)
      .filter((address) => !this.#metAt.includes(address))
    if (added.length === 0) return
    this.#metAt = [...this.#metAt, ...added].slice(-MAX_MET_AT)
    this.#persist()
  }

  /**
   * Whether the peer has answered at a bootstrap address where this node has met its own cluster
   * before.
   */
  isAtFormerAddress(peer: NodeId): boolean {
    return this.#parts.trusted
      .bootstrapAddressesOf(peer)
      .some((address) => this.#metAt.includes(address))
  }

  /** Records that the cluster has data, so that this node can no longer be reclaimed. */
  noteData(): void {
    if (!this.#isFounder) return
    this.#isFounder = false
    this.#persist()
  }

  /**
   * Tells the founders that this node is no longer empty, because they may hold none of the
   * cluster's data themselves.
   */
  #declareData(): void {
    if (this.#parts.isStopped()) return
    this.noteData()
    this.#parts.repeatHandshakes(
      ({ verdict, greeting }) => verdict === 'pending' || greeting?.isReclaimable === true
    )
  }

  // ── storing ──

  /** Persists a change, and repeats the handshake with peers whose verdict may now differ. */
  #replace(stored: StoredCluster): void {
    const isNewId = stored.id !== this.#stored.id
    this.#stored = stored
    this.#persist()
    this.#parts.repeatHandshakes(({ verdict, greeting }) => {
      if (verdict === 'pending') return true
      return verdict === 'admitted' && isNewId && greeting?.id !== stored.id
    })
  }

  #persist(): void {
    this.#parts.options.keep({
      ...this.#stored,
      ...(this.#isFounder && { isFounder: true }),
      ...(this.#metAt.length > 0 && { metAt: this.#metAt })
    })
  }
}
