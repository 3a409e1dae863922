// Connects the cores (deterministic state machines) into one node. This file decides nothing. It
// routes each input to a core, and each effect of a core to another core or to the driver.
//
//   client.request ──► intake ──► origin ──► coordinator, here or at a peer ──► objects
//                                            (request/plan.ts has the routes)
//
//   objects ──read, commit────► replication
//           ──invoke, resume──► the sandbox
//           ──call────────────► origin
//
//   replication ──news────► watchers ──get──► origin
//               ──silent──► peers ──up, down──► replication
//               ──locate──► membership (if there is a ring) ──moved──► replication
//
// Requests for ordered objects leave the intake for ordered.ts instead of the origin, and those for
// owned keys for replication/owned. Imports first wait for others, to share a batch (#batchOrigin).
//
//   turn                one execution of an event in the objects core. Its number routes the
//                       answers to its effects
//   standings           which nodes are new, leaving or visiting. A ring trusts its members instead
//   parts.traits        what earlier requests have shown about a key's handlers, for routing
//   #calls              the network calls of handlers, such as `comet.get`
//   #backgroundEvents   the events that no request causes: merges, ticks, and choosing nodes for
//                       extra copies
//   #sources            replaces stored code by its hash in outgoing messages, and restores it in
//                       incoming ones

import { Counts, createPrng, type Deadline, earliestOf, type Millis } from '@halley/basics'
import {
  isGossip,
  Membership,
  type MembershipEffect,
  Peers,
  type PeersEffect,
  Standing,
  type StandingEffect,
  type StoredVersions,
  Tenures
} from '@halley/membership'
import {
  type Caller,
  type ClassVersion,
  type ClientRequest,
  type ClientResponse,
  type Coordinate,
  type Failure,
  isOrdered,
  isOwned,
  type Key,
  type Message,
  type NodeId
} from '@halley/model'
import {
  type ClassGuard,
  Objects,
  type ObjectsEffect,
  type SpendingState,
  stuckLine
} from '@halley/objects'
import {
  type Electorate,
  groupOf,
  type IndexCatalog,
  ORDERED_RULES,
  type Order,
  type OrderDisk
} from '@halley/order'
import {
  type ComparisonState,
  type HintsState,
  LEFT_NOTICE,
  type MissingHomes,
  Replication,
  type ReplicationEffect,
  type ReplicationInit,
  type StorageState,
  type StuckAtNode,
  TRUSTED_MEMBERS
} from '@halley/replication'
import {
  answerPermission,
  BackgroundEvents,
  BatchCoordinator,
  BatchOrigin,
  Calls,
  Coordinator,
  digestOfLimits,
  Intake,
  isImport,
  KeyTraits,
  NO_SOURCES,
  Origin,
  type Parts,
  type PermissionLink,
  Proofs,
  refusedWatch,
  SourceExchange,
  Stalls,
  type StoredSources,
  type Verifier,
  Watchers,
  type Way
} from '@halley/request-path'
import { INVARIANT_COUNTS, type NodeCount, ZERO_COUNTS } from './counts.ts'
import type { Effect } from './effects.ts'
import type { Input } from './inputs.ts'
import { inFormsOf } from './older-peers.ts'
import type { NodeOptions } from './options.ts'
import { isGroupName, NO_DISK, Ordered } from './ordered.ts'

export interface NodeInit
  extends Pick<
    ReplicationInit,
    'self' | 'actor' | 'boot' | 'uptime' | 'isVolatile' | 'loadAtOnce'
  > {
  /** The seed of the handlers' randomness. It is new at each start, and known to no other node. */
  readonly secret: string
  /**
   * The highest epoch that the disk knows of (see dht/model/src/record/version.ts); 0 for an empty
   * disk.
   */
  readonly epoch?: number
  /** The stored versions of the other members. */
  readonly versions?: StoredVersions | undefined
  readonly options: NodeOptions
  /** If absent, signed requests are refused. */
  readonly verifier?: Verifier
  /**
   * The stored data of ordered objects. Unlike all other data it is read directly, not through
   * effects: a read is synchronous, and changes nothing.
   */
  readonly disk?: OrderDisk
  /**
   * The stored sources of objects' code, which are read directly as well. If absent, messages
   * always carry the whole code (dht/request-path/src/source-exchange.ts).
   */
  readonly sources?: StoredSources
  /**
   * The core of ordered objects, from `@halley/order/core`. If absent, no request or message for
   * them may arrive before `addOrder`.
   */
  readonly Order?: typeof Order | undefined
  /**
   * Whether leaps of the wall clock are intended. The test network sets all clocks forwards to skip
   * idle time.
   */
  readonly skipsTime?: boolean
  /** The nodes that have to agree on the creation of the groups, outside a ring. */
  readonly electorate?: () => Electorate
  /**
   * Adds to a key's nearest nodes those that have stopped answering lately (`Overlay.withSilent`).
   * Returns undefined if the overlay cannot tell.
   */
  readonly withSilent?: (key: Key, list: readonly NodeId[]) => readonly NodeId[] | undefined
  /** The version of the class that a key belongs to, from this node's copy of the catalog. */
  readonly classOf?: (key: Key) => ClassVersion | undefined
  /** Protects classes from the requests of other nodes than their creators. */
  readonly classGuard?: ClassGuard
  /** The indexes of all classes, from this node's copy of the catalog. */
  readonly indexes?: () => IndexCatalog | undefined
}

/**
 * A coordinator keeps a copy of what it writes. So neither a node that is handing over its last
 * copies nor a visiting node coordinates.
 */
const LEAVING: Failure = { code: 'STOPPING', message: 'this node is leaving the ring' }
const VISITOR: Failure = { code: 'STOPPING', message: 'this node is a visitor, and stores nothing' }

const NO_BACKLOG: Order['backlog'] = {
  sends: 0,
  oldestMs: 0,
  failed: { webhook: 0, message: 0, answer: 0 }
}

function mismatchFailure(reason: string | undefined): Failure | undefined {
  if (reason === undefined) return undefined
  return { code: 'CLUSTER_MISMATCH', message: `this node does not fit into its cluster: ${reason}` }
}

/** Whether a later one of these homes would run a request that this node declines. */
function hasSuccessor(
  { self, isDown }: Pick<Parts, 'self' | 'isDown'>,
  homes: readonly NodeId[]
): boolean {
  // An origin gives up once N nodes have declined. So each home that is up has a successor, except
  // the last.
  return homes
    .filter((node) => !isDown(node))
    .slice(0, -1)
    .includes(self)
}

export class Node {
  readonly #replication: Replication
  readonly #objects: Objects
  readonly peers: Peers
  readonly stalls: Stalls
  /** Undefined if keys are placed in the overlay. */
  readonly membership: Membership | undefined
  /** Tracks which nodes of the overlay are homes, visiting or on probation. Undefined in a ring. */
  readonly standing: Standing | undefined
  /**
   * The routes (`Way`, in request-path's request/plan.ts) that requests have taken here since the
   * start. The simulator checks that it covers all of them.
   */
  readonly waysTaken = new Set<Way>()
  readonly #counts = new Counts(INVARIANT_COUNTS)
  readonly #intake: Intake
  readonly #origin: Origin
  readonly #coordinator: Coordinator
  readonly #batchOrigin: BatchOrigin
  readonly #batchCoordinator: BatchCoordinator
  readonly #backgroundEvents: BackgroundEvents
  readonly #proofs: Proofs
  readonly #permissionLink: PermissionLink
  readonly #calls: Calls
  readonly #watchers: Watchers
  readonly #ordered: Ordered
  readonly #sources: SourceExchange
  readonly #options: NodeOptions
  /** The cores that have deadlines, in the order in which they get `time.reached`. */
  readonly #coresWithDeadlines: readonly {
    deadline(): Deadline | undefined
    tick(now: Millis): void
  }[]
  /** Why this node does not fit into its cluster. */
  #clusterMismatch: string | undefined
  #effects: Effect[] = []
  #nextTurn = 1
  #startedAt: Millis | undefined
  #now: Millis = 0
  #wall: Millis = 0

  constructor(init: NodeInit) {
    const {
      self,
      boot,
      secret,
      options,
      verifier,
      epoch = 0,
      disk = NO_DISK,
      sources = NO_SOURCES
    } = init
    this.#options = options
    const wall = (): Millis => this.#wall
    // `agreedWall` corrects this node's clock only once most nodes confirm that it is off. The
    // function `clockAhead` below, unlike the method, also reports an offset that this node merely
    // suspects.
    const agreedWall = (): Millis => wall() + this.clockAhead(this.#now, wall())
    const clockAhead = (): Millis => this.peers.clocks.suspectedAheadBy(this.#now, wall())
    const coordinates = (): Coordinate | undefined => this.peers.coordinates.own
    const overlay = options.isPrivate ? 'private overlay' : 'open overlay'
    const cluster = options.placement === 'ring' ? 'ring' : overlay
    this.peers = new Peers({
      self,
      boot,
      options,
      wall,
      cluster,
      stored: init.versions,
      emit: (effect) => this.#onPeers(effect)
    })
    this.stalls = new Stalls({
      self,
      now: () => this.#now,
      isDown: (node) => this.isDown(node),
      send: (to, message) => this.#send(to, message)
    })
    const tenures = new Tenures({ ...init, wall, now: () => this.#now })
    if (options.placement === 'xor')
      this.standing = new Standing({
        self,
        options,
        tenures,
        isDown: (node) => this.isDown(node),
        isFresh: init.uptime === undefined,
        now: () => this.#now,
        emit: (effect) => this.#onStanding(effect)
      })
    const standings = this.standing ?? {
      ...TRUSTED_MEMBERS,
      wasMember: (node: NodeId) => this.membership?.members.some(({ id }) => id === node) === true
    }
    this.#replication = new Replication({
      ...init,
      epoch,
      standings,
      tenures,
      wall,
      clockAhead,
      confirmedTime: () => this.peers.clocks.confirmedTime(this.#now, wall()),
      leaptMs: () => (init.skipsTime ? 0 : this.peers.clocks.leaptMs),
      isAlone: () => this.peers.isAlone,
      isStalled: (node) => this.stalls.of(node) !== undefined,
      levelOf: (node) => this.peers.versions.of(node)?.forms ?? 0,
      isSigned: verifier?.isSigned,
      emit: (effect) => this.#onReplication(effect)
    })
    this.#objects = new Objects({
      self,
      secret,
      options,
      wall,
      clockAhead,
      isClockWrong: () => this.clockAhead(this.#now, wall()) !== 0,
      // With N = 1 the node may well have no peer to compare its clock with, so it does not wait
      // for one.
      isClockUnchecked: () => options.quorum.n > 1 && this.peers.clocks.isUnchecked(this.#now),
      isClockBeingChecked: () => this.peers.clocks.isBeingChecked(this.#now),
      classOf: init.classOf,
      classGuard: init.classGuard,
      orderedRules: ORDERED_RULES,
      isSigned: verifier?.isSigned,
      hasSuccessor: (list, n) => hasSuccessor(parts, list.slice(0, Math.min(n, options.quorum.n))),
      owe: (debts) => this.#emit({ type: 'storage.owe', debts }),
      room: (owner) => this.#replication.background(this.#now).storage.room(owner),
      isHalfFull: (owner) => this.#replication.background(this.#now).storage.isHalfFull(owner),
      stuckOf: (key, record) => this.#replication.background(this.#now).stuck.of(key, record),
      emit: (effect) => this.#onObjects(effect)
    })
    // What the parts of the request path share (dht/request-path/src/parts.ts).
    const parts = {
      self,
      options,
      objects: this.#objects,
      replication: this.#replication,
      standings,
      stalls: this.stalls,
      traits: new KeyTraits(),
      proofs: new Proofs(options, agreedWall, verifier),
      now: () => this.#now,
      wall,
      coordinates,
      nextTurn: () => this.#nextTurn++,
      declines: (storesNothing = false) => {
        if (this.membership?.leaving !== undefined) return LEAVING
        return standings.isVisitor(self) && !storesNothing
          ? VISITOR
          : mismatchFailure(this.#clusterMismatch)
      },
      limits: digestOfLimits(options),
      isDown: (node: NodeId) => this.isDown(node),
      permits: (client: number) => this.#origin.permits(client, self),
      broken: (message: string) => this.#emit({ type: 'invariant.broken', message }),
      took: (way: Way) => void this.waysTaken.add(way),
      send: (to: NodeId, message: Message) => this.#send(to, message)
    }
    const origin = new Origin({
      ...parts,
      boot,
      hasParted: (node) => this.peers.hasParted(node),
      isJoining: () => this.standing?.isJoining === true,
      // The quorum that the origin demands of a coordinator. A node that can coordinate demands its
      // own: it reads with its R, and so relies on its W. Any other demands only what its operator
      // has set.
      demandedQuorum: () => (parts.declines() === undefined ? options.quorum : options.namedQuorum),
      serve: (id, request, caller, via) => this.#coordinator.fromClient(id, request, caller, via),
      answer: (id, response) => this.#answered(id, response)
    })
    this.#proofs = parts.proofs
    this.#permissionLink = parts
    this.#origin = origin
    const ordered = new Ordered({
      ...parts,
      boot,
      secret,
      disk,
      electorate: init.electorate ?? (() => ({ nodes: [], mayHaveForgotten: false })),
      indexes: init.indexes,
      isMisfit: () => this.#clusterMismatch !== undefined,
      wall: agreedWall,
      clocks: {
        own: wall,
        samples: this.peers.clocks.samples,
        measure: (peer, maxAgeMs) => this.peers.clocks.measure(peer, maxAgeMs, this.#now)
      },
      membership: () => this.membership,
      answer: (id, response) => this.#answered(id, response),
      reply: (effect) => this.#intake.replies.send(effect, this.#now),
      onChange: (key) => this.#watchers.onChange(key),
      emit: (effect) => this.#emit(effect)
    })
    this.#ordered = ordered
    if (init.Order !== undefined) ordered.add(init.Order)
    const bothOrigins = {
      start: (id: number, request: ClientRequest, caller: Caller) => {
        if (!isOwned(request.key) || request.op === 'inspect')
          return (isOrdered(request.key) ? ordered : origin).start(id, request, caller)
        const owned = this.#replication.owned(this.#now)
        owned.start(request, caller.address, (response) => this.#answered(id, response))
      },
      abandon: (id: number) => {
        origin.abandon(id)
        ordered.abandon(id)
      }
    }
    this.#intake = new Intake({
      ...parts,
      origin: bothOrigins,
      groupOf: (key) => (isOrdered(key) ? groupOf(key, ordered.order?.groups ?? 1) : undefined),
      waits: (id) => this.#emit({ type: 'client.waits', id }),
      answer: (id, response) => {
        this.#batchOrigin.ended(id)
        this.#emit({ type: 'client.respond', id, response })
      }
    })
    this.#coordinator = new Coordinator({
      ...parts,
      answer: (id, response) => origin.answered(id, self, response)
    })
    this.#batchCoordinator = new BatchCoordinator({ ...parts, locks: this.#coordinator.locks })
    this.#batchOrigin = new BatchOrigin({
      ...parts,
      coordinator: this.#batchCoordinator,
      request: (id, request, caller) => this.#intake.request(id, request, caller, undefined),
      answer: (id, response) => this.#emit({ type: 'client.respond', id, response })
    })
    this.#backgroundEvents = new BackgroundEvents(parts)
    this.#calls = new Calls({
      ...parts,
      origin,
      // A ring lists its members whether they answer or not.
      withSilent: (key, list) => (this.membership ? list : (init.withSilent?.(key, list) ?? list)),
      called: (turn, result) => this.#objects.called(turn, result),
      sent: (key, bytes) => this.#objects.sent(key, bytes, this.#now)
    })
    this.#watchers = new Watchers({
      ...parts,
      origin: bothOrigins,
      trackerOf: (key) =>
        isOrdered(key) ? ordered.needed.watches : this.#replication.watchedKeys(this.#now),
      answer: (id, seen) => this.#emit({ type: 'client.changed', id, seen })
    })
    this.#sources = new SourceExchange({
      stored: sources,
      send: parts.send,
      deliver: (from, message) => this.#receive(from, message, this.#now)
    })
    if (options.placement === 'ring')
      this.membership = new Membership({
        self,
        options,
        prng: createPrng(`membership of ${self}, ${boot}`),
        isDown: (node) => this.isDown(node),
        emit: (effect) => this.#onMembership(effect)
      })
    this.#coresWithDeadlines = [
      this.peers,
      this.membership,
      this.standing,
      this.#objects,
      this.#intake.replies,
      this.#origin,
      this.#replication,
      this.#coordinator.locks,
      {
        deadline: () => ordered.order?.deadline(),
        tick: (now: Millis) => ordered.order?.tick(now)
      },
      this.#watchers,
      this.#sources
    ].filter((core) => core !== undefined)
  }

  /**
   * Takes one input and returns its effects. The same inputs at the same times give the same
   * effects.
   *
   * @param now the monotonic clock, for timeouts
   * @param wall the wall clock, for the versions, lifetimes and timers of objects
   * @param isFollowed another step follows at once. The batches of imports, and the messages and
   *   the write of the Raft groups, then wait for that, and carry more
   */
  step(input: Input, now: Millis, wall = now, isFollowed = false): Effect[] {
    if (this.#startedAt === undefined) {
      this.#startedAt = now
      this.peers.versions.started(now)
      // The responses that this node had kept for retries were lost with its last process.
      this.#coordinator.repeats.missedUntil(now)
    }
    this.#now = now
    this.#wall = wall
    this.peers.clocks.check(now, wall)
    this.#dispatch(input, now)
    if (isFollowed) this.#ordered.order?.settle()
    else this.#flush(now)
    const effects = this.#effects
    this.#effects = []
    // All events of this step have arrived now, so the batches are complete.
    for (let at = 0; at < effects.length; at++) {
      const effect = effects[at] as Effect
      if (effect.type !== 'sandbox.invoke') continue
      // Calls that are queued behind this one go to the sandbox with it.
      const laterInvocations = this.#objects.formBatch(effect.turn)
      if (laterInvocations !== undefined) effects[at] = { ...effect, laterInvocations }
    }
    return effects
  }

  #flush(now: Millis): void {
    this.#batchOrigin.flush()
    this.#replication.flush(now)
    this.#ordered.order?.flush()
  }

  get hasOrder(): boolean {
    return this.#ordered.order !== undefined
  }

  /**
   * Gives a node that has started without the core of ordered objects that core. Its disk must hold
   * no member of a group.
   */
  addOrder(Core: typeof Order): void {
    this.#ordered.add(Core)
  }

  /** When the input `time.reached` is due, and why. */
  deadline(): Deadline | undefined {
    return earliestOf(this.#coresWithDeadlines)
  }

  /** Whether this node considers the other one down. */
  isDown(node: NodeId): boolean {
    return this.peers.liveness.isDown(node)
  }

  /**
   * By how much the clock that most nodes agree on is ahead of this node's. 0 if that is less than
   * a minute, or not known.
   */
  clockAhead(now: Millis, wall: Millis): Millis {
    return this.peers.clocks.aheadBy(now, wall)
  }

  /** Like `clockAhead`, for the entries of topics. A visiting node needs no majority for those. */
  topicClockAhead(now: Millis, wall: Millis): Millis {
    const { clocks } = this.peers
    return this.#options.isVisitor ? clocks.aheadOfVisitorBy(now, wall) : clocks.aheadBy(now, wall)
  }

  /** What is in flight: for metrics. */
  get load(): Replication['load'] & { routes: number; turns: number } {
    const routes = this.#origin.size + this.#ordered.requests
    return { ...this.#replication.load, routes, turns: this.#objects.size }
  }

  /** Whether this node has lately worked for a request. */
  get isServing(): boolean {
    return this.#replication.background(this.#now).isServing
  }

  /** The groups for which this node has data but hears from no leader. */
  get leaderless(): number {
    return this.#ordered.order?.leaderless ?? 0
  }

  /** The messages and webhooks that wait in the groups which this node leads. */
  get backlog(): Order['backlog'] {
    return this.#ordered.order?.backlog ?? NO_BACKLOG
  }

  /**
   * The storage, the members and the timers of this node's groups, for metrics. Only for a node
   * that knows of `groups`.
   */
  get groupsCondition(): Order['condition'] {
    return this.#ordered.needed.condition
  }

  /**
   * The used share of the storage limit, of always-writable or of ordered objects, whichever is
   * higher.
   */
  storageUsed(now: Millis): number {
    const { storageUsed } = this.#replication.background(now).storage.state
    return Math.max(storageUsed, this.#ordered.order?.storageUsed ?? 0)
  }

  /** Whether the node stores a write of an ordered object. */
  get holdsOrderedData(): boolean {
    return this.#ordered.order?.holdsData ?? false
  }

  /** The number of groups of ordered objects, if this node knows that they were created. */
  get groups(): number | undefined {
    return this.#ordered.order?.groups
  }

  /**
   * The missing homes that may have the only copy of a key, and so keep this node from answering
   * "not found".
   */
  get missingHomes(): MissingHomes | undefined {
    return this.#replication.background(this.#now).outages.missing
  }

  /**
   * The objects that are stuck at this node, and at the nodes that have reported theirs since that
   * time of the monotonic clock.
   */
  stuckObjects(since = Number.POSITIVE_INFINITY): StuckAtNode[] {
    return this.#replication.background(this.#now).stuckPeers.since(since)
  }

  /** Clients that wait for changes of objects. */
  get watchers(): number {
    return this.#watchers.size
  }

  /** The state of anti-entropy and of hinted handoff, for operators. */
  get copies(): { readonly comparisons: ComparisonState; readonly hints: HintsState } {
    return {
      comparisons: this.#replication.background(this.#now).state,
      hints: this.#replication.hints
    }
  }

  /** The current use of budgets and storage, for metrics. */
  budgets(now: Millis): SpendingState & StorageState {
    return {
      ...this.#objects.spending.state(now),
      ...this.#replication.background(now).storage.state
    }
  }

  /** What was counted since the start. */
  get counts(): Readonly<Record<NodeCount, number>> {
    const sums = { ...ZERO_COUNTS }
    this.addCountsTo(sums)
    return sums
  }

  /** Counts a request that was refused with BUSY before it reached the cores. */
  countRefusal(): void {
    this.#intake.counts.add('busyClients')
  }

  /** Cheaper than `counts`, because it skips those that are 0. */
  addCountsTo(sums: Partial<Record<NodeCount, number>>): void {
    const { liveness, coordinates } = this.peers
    const parts = [
      { counts: this.#counts },
      ...[this.#intake, this.#coordinator, this.#coordinator.repeats, this.#watchers],
      ...[this.#replication, this.#objects, this.#ordered, this.#ordered.order],
      ...[liveness, coordinates, this.membership]
    ]
    for (const part of parts) part?.counts.addTo(sums)
  }

  #dispatch(input: Input, now: Millis): void {
    const replication = this.#replication
    switch (input.type) {
      case 'client.request':
        if (isImport(input.request))
          return this.#batchOrigin.add(input.id, input.request, input.caller)
        return this.#intake.request(input.id, input.request, input.caller, input.waitMs)
      case 'batch':
        for (const one of input.inputs) this.#dispatch(one, now)
        return
      case 'client.watch':
        return this.#watch(input)
      case 'client.gone':
        this.#watchers.gone(input.id)
        return this.#intake.abandon(input.id)
      case 'message.received':
        return this.#sources.receive(input.from, input.message, now)
      case 'peer.connected':
        this.peers.connected(input.peer, now, input.version)
        this.stalls.forget(input.peer)
        this.membership?.connected(input.peer, now)
        this.standing?.declared(input.peer, true)
        this.#ordered.order?.met(input.peer)
        return replication.up(input.peer, now)
      case 'peer.lost':
        // Retries of requests that the peer has already run may now arrive here.
        if (!this.isDown(input.peer)) this.#coordinator.repeats.missedUntil(now)
        this.peers.lost(input.peer, now)
        if (input.isDisconnected) this.peers.disconnected(input.peer, now)
        this.stalls.forget(input.peer)
        this.membership?.lost(input.peer)
        this.standing?.disconnected(input.peer)
        this.#ordered.order?.lost(input.peer)
        return replication.lost(input.peer, now)
      case 'peer.parted':
        this.standing?.disconnected(input.peer)
        return this.peers.parted(input.peer, now)
      case 'peer.sighted':
        this.standing?.declared(input.peer, true)
        return this.peers.parted(input.peer, now, input.version)
      case 'peer.transferring':
        // The router of ordered requests is told too. On a slow line, it would otherwise suspect
        // the leader before the first receipt arrives.
        this.#ordered.order?.delayed(input.peer, now)
        return replication.transferring(input.peer, now)
      case 'peer.delayed':
        this.#ordered.order?.delayed(input.peer, now)
        return replication.delayed(input.peer, now)
      case 'node.load':
        return replication.loadMeasured(input.waitMs, input.lostMs, now)
      case 'cluster.misfit':
        this.#clusterMismatch = input.reason
        return this.standing?.outvoted(input.outvotedBy)
      case 'cluster.opened':
        return this.peers.versions.opened()
      case 'cluster.rejoined':
        return replication.background(now).outages.rejoined(input.wasEmpty)
      case 'placement.found':
        return replication.located(input.key, input.list, now)
      case 'placement.changed':
        return replication.placementChanged(input.lost)
      case 'placement.role':
        return this.#roleDeclared(input.node, input.stores)
      case 'placement.leave':
        return this.standing?.leave(input.forGood)
      case 'placement.neighbours':
        // If nodes were forgotten, the cached preference lists are outdated: they would count those
        // nodes as homes for good.
        if (this.standing?.neighbours(input.neighbours, input.unmet)) replication.placementChanged()
        return replication.background(now).take(input)
      case 'storage.indexed':
      case 'storage.listed':
      case 'operator.repair':
      case 'operator.count':
      case 'operator.collect':
        return replication.background(now).take(input)
      case 'storage.owed':
        return this.#objects.spending.debts.owed(input.debts, now)
      case 'storage.loaded':
        return replication.loaded(input.key, input.copy, now)
      case 'storage.unloaded':
        return replication.unloaded(input.key, input.failure, now, input.damage)
      case 'storage.written':
        return replication.written(input.id, now)
      case 'storage.unwritten':
        return replication.unwritten(input.id, input.failure, now)
      case 'storage.hinted':
        return replication.hinted(input.home, input.key, now)
      case 'storage.upcoming':
        return replication.background(now).timers.upcoming(input.timers, input.last)
      case 'membership.started':
        return this.membership?.start(input.start, now)
      case 'membership.stored':
        return this.membership?.stored(now)
      case 'membership.unstored':
        return this.membership?.unstored(now)
      case 'membership.leave':
        return this.#leave(input.id, input.member, now)
      case 'order.recover':
        // A full recovery also stops waiting for the missing homes of always-writable objects.
        if (input.only === undefined) replication.background(now).outages.giveUp()
        return this.#ordered.take(input)
      case 'owned.validated':
        return replication.validated(input.id, input.verdict, now)
      case 'sandbox.finished':
        // The outcomes of a batch are discarded if one of its handlers has read damaged rows.
        return input.laterOutcomes === undefined || this.#ordered.isBatchSound(input.turn)
          ? this.#objects.finished(input.turn, input.outcome, now, input.laterOutcomes)
          : this.#objects.unfinished(input.turn, now)
      case 'node.symptom':
        this.stalls.set(input.symptom, input.isPresent)
        return this.#ordered.order?.wake()
      case 'time.resumed':
        this.#coordinator.permissions.resumed()
        this.#batchCoordinator.resumed()
        this.#coordinator.repeats.resumed(now)
        this.#origin.resumed(now)
        replication.background(now).senders.wasApart()
        return this.#objects.resumed(now)
      case 'time.reached':
        for (const core of this.#coresWithDeadlines) core.tick(now)
        return
      default:
        return this.#ordered.take(input)
    }
  }

  #receive(from: NodeId, message: Message, now: Millis): void {
    this.stalls.receive(from, message)
    // `peers` consumes pings. A pong continues, because it may answer an RPC of another core.
    if (this.peers.receive(from, message, now) && message.type !== 'pong') return
    // Only a peer that has completed the handshake may change the ring. A new node loses nothing:
    // it is asked for its members once it is connected.
    if (message.type === 'members' && !this.peers.versions.hasMet(from)) return
    if (message.type === 'request') this.#coordinator.fromPeer(from, message)
    else if (message.type === 'import-many') this.#batchCoordinator.fromPeer(from, message)
    else if (message.type === 'confirm') answerPermission(this.#permissionLink, from, message)
    else if (message.type === 'lock' || message.type === 'unlock')
      this.#coordinator.locks.receive(from, message)
    else if (message.type === 'reply') this.#intake.replies.received(from, message, now)
    else if (message.type === 'ordered') this.#ordered.needed.receive(from, message.body)
    else if (isGossip(message)) this.membership?.receive(from, message, now)
    else this.#replication.receive(from, message, now)
  }

  #leave(id: number, member: NodeId, now: Millis): void {
    // The Raft groups may object only to the departure of a member that is up. One that is down can
    // always be removed.
    const failure = this.isDown(member) ? undefined : this.#ordered.refusalToLeave(member)
    if (failure === undefined) this.membership?.leave(id, member, now)
    else this.#emit({ type: 'membership.departed', id, failure })
  }

  #roleDeclared(node: NodeId, stores: boolean): void {
    const wasHome = this.standing?.isHome(node) === true
    this.standing?.declared(node, stores)
    // A visiting node changes the preference lists only if it was a home before.
    if (stores || wasHome) this.#replication.placementMoved(this.#now)
    if (!stores && wasHome) this.#ordered.order?.leaves(node)
  }

  #watch({ id, request, caller: claimed, seen }: Input & { type: 'client.watch' }): void {
    const caller = this.#proofs.prove(request, claimed)
    if (!('code' in caller)) return this.#watchers.watch(id, request, caller, seen)
    this.#emit({ type: 'client.changed', id, seen: refusedWatch(caller) })
  }

  /** The origin has the response to a request of a handler, a watcher or a client. */
  #answered(id: number, response: ClientResponse): void {
    if (this.#calls.answered(id, response) || this.#watchers.answered(id, response)) return
    this.#intake.answered(id, response)
  }

  #locate(effect: ReplicationEffect & { type: 'locate' }): void {
    const { key } = effect
    if (this.membership !== undefined)
      return this.#replication.located(key, this.membership.ring.list(key), this.#now)
    const { isVisitor, quorum } = this.#options
    // A visiting node leaves quorum reads to the coordinator (request/plan.ts), which saves it most
    // connections.
    const onlyForwards = isVisitor && !isOwned(key) && !isGroupName(key)
    this.#emit({ ...effect, type: 'placement.find', ...(onlyForwards && { exact: quorum.n }) })
  }

  #onReplication(effect: ReplicationEffect): void {
    switch (effect.type) {
      case 'merge':
      case 'timer':
        return this.#backgroundEvents.run(effect, this.#now)
      case 'stuck':
        return this.#emit(stuckLine(effect.key, effect.stuck))
      case 'reconciled':
        return this.#coordinator.reconciled(effect.turn, effect.reconciled)
      case 'refreshed':
        return this.#coordinator.refreshed(effect.turn, effect.copy)
      case 'unread':
        return this.#objects.unread(effect.turn, effect.failure)
      case 'committed':
        if (this.#batchCoordinator.written(effect)) return
        return this.#objects.committed(effect.turn, effect.record, effect.dots)
      case 'uncommitted':
        if (this.#batchCoordinator.written(effect)) return
        return this.#objects.uncommitted(effect.turn, effect.failure, effect.mayBeVisible)
      case 'silent':
        return this.peers.liveness.suspect(effect.peer, this.#now)
      case 'missed':
        return this.peers.liveness.missed(effect.peer, this.#now)
      case 'locate':
        return this.#locate(effect)
      case 'news':
        return this.#watchers.onChange(effect.key)
      default:
        return this.#emit(effect)
    }
  }

  #onObjects(effect: ObjectsEffect): void {
    if (this.#ordered.serves(effect)) return
    switch (effect.type) {
      case 'read':
        return this.#coordinator.read(effect)
      case 'refresh':
        return this.#replication.refresh(effect.turn, effect.key)
      case 'call':
        if (effect.call.type !== 'lookup') this.#coordinator.acts(effect.turn, 'call')
        return this.#calls.make(effect, this.#now)
      case 'spread':
      case 'place':
        return this.#calls.copy(effect, this.#now)
      case 'select':
        return this.#backgroundEvents.select(effect.key, this.#now)
      case 'reply':
        return this.#intake.replies.send(effect, this.#now)
      case 'permit':
        return this.#coordinator.permit(effect.turn)
      case 'commit':
        for (const turn of [effect.turn, ...(effect.sharers ?? [])])
          this.#coordinator.acts(turn, 'write')
        return this.#replication.write(effect.turn, effect.commit, this.#now)
      case 'readInstance':
        return this.#emit({
          type: 'invariant.broken',
          message: 'an always-writable object was to read another'
        })
      case 'ended':
        return this.#backgroundEvents.ended(effect.turn, effect.done, this.#now, effect.failure)
      case 'respond':
        return this.#coordinator.respond(effect.turn, effect.response)
      default:
        return this.#emit(effect)
    }
  }

  #onPeers(effect: PeersEffect): void {
    if (effect.type === 'message.send') return this.#emit(effect)
    this.#replication[effect.type](effect.peer, this.#now)
    this.standing?.countHomes()
  }

  #onStanding(effect: StandingEffect): void {
    if (effect.type === 'vacate') this.standing?.vacated(this.#vacate())
    else if (effect.type === 'farewell')
      for (const node of effect.nodes) this.#send(node, LEFT_NOTICE)
    else this.#emit(effect)
  }

  /**
   * Hands this node's data over to others, and returns how much is left: copies, memberships of
   * groups, and turns in flight, which may each store one more copy.
   */
  #vacate(): number {
    return (
      this.#replication.vacate(this.#now) + this.#objects.size + (this.#ordered.order?.members ?? 0)
    )
  }

  #onMembership(effect: MembershipEffect): void {
    const membership = this.membership as Membership
    const replication = this.#replication
    switch (effect.type) {
      case 'moved':
        this.peers.versions.ringChanged(membership.joined)
        replication.placementMoved(this.#now)
        return replication.background(this.#now).rangesChanged(membership.ring, this.#now)
      case 'vacate':
        return membership.vacated(this.#vacate())
      default:
        return this.#emit(effect)
    }
  }

  #emit(effect: Effect): void {
    if (effect.type === 'invariant.broken') this.#counts.add('invariantsBroken')
    if (effect.type === 'message.send') this.#send(effect.to, effect.message)
    else this.#effects.push(effect)
  }

  #send(to: NodeId, message: Message): void {
    const readable = inFormsOf(this.peers.versions, to, message)
    this.#effects.push({ type: 'message.send', to, message: this.#sources.outgoing(readable) })
  }
}
