// The replication core: routes each input to the part that handles it. The parts request everything
// external through effects (effects.ts).
//
//   the objects core ──► reads ──► a quorum of replicas ──► the merged record
//                   └──► writes ──► this node's copy and the other replicas, at the same time
//   another node's RPC ──► background ──► this node's copy
//   another node's answer ──► rpc.ts ──► the part that asked
//
//   coordinate/   quorum reads and writes
//   replica/      this node's copies
//   import/       many keys of an import at a time
//   hints/        hinted handoff: copies kept for homes that were down
//   repair/       anti-entropy, scrubbing, and dropping copies that belong elsewhere
//   ending/       the end of a record's life: expired values shrink to tombstones, and tombstones
//                 are purged
//   duties/       background events of objects: timers and merges, and noticing when they are stuck
//   leases/       extra copies besides those at the homes
//   owned/        keys whose entries are signed
//   watch/        notifications of changes
//
// Terms. A key's homes are the N nodes that should hold it (preference-lists.ts). A copy is one
// node's record of a key. A turn is the execution of one event in the objects core; its number
// matches a read or write to the effect that answers it.

import { Counts, type Deadline, earliestOf, type Millis } from '@halley/basics'
import { Tenures } from '@halley/membership'
import {
  type Actor,
  type Commit,
  type Failure,
  isEmptyRecord,
  type Key,
  type Message,
  type NodeId,
  type ObjectRecord,
  type ReadScope,
  withVotes
} from '@halley/model'
import { Background } from './background.ts'
import { type OriginKnowledge, Reads } from './coordinate/reads.ts'
import { SharedReads } from './coordinate/shared-reads.ts'
import type { Check } from './coordinate/short-reads.ts'
import { Writes } from './coordinate/writes.ts'
import { REPLICATION_COUNTS } from './counts.ts'
import type { ReplicationEffect, UptimeRecord } from './effects.ts'
import type { HintsState } from './hints/handoff.ts'
import { BatchedWrites } from './import/batched-writes.ts'
import { takesBatches } from './import/batches.ts'
import { type FreeKeysInit, findFreeKeys, type LocatedKey } from './import/free-keys.ts'
import { ExtraCopies } from './leases/extra-copies.ts'
import type { ReplicationOptions } from './options.ts'
import { OwnedCopies } from './owned/copies.ts'
import { OwnedRequests } from './owned/requests.ts'
import { EntryVerifier, type EntryVerifierInit, type Verdict } from './owned/verifier.ts'
import type { Parts } from './parts.ts'
import {
  type PreferenceList,
  PreferenceLists,
  type Standings,
  TRUSTED_MEMBERS
} from './preference-lists.ts'
import { type Copy, type Damage, NO_COPY } from './replica/copy.ts'
import { createIsPurgeable } from './replica/grace.ts'
import { Replica } from './replica/replica.ts'
import { StoredBytes } from './replica/stored-bytes.ts'
import { Trees } from './replica/trees.ts'
import { RemoteCopies, Rpcs } from './rpc.ts'
import { Subscribers } from './watch/subscribers.ts'
import { WatchedKeys } from './watch/watched-keys.ts'

export interface ReplicationInit {
  readonly self: NodeId
  /**
   * The actor that issues this node's dots. Each start has its own (see model/record/version.ts).
   */
  readonly actor: Actor
  /** The highest epoch that the disk knows of (see model/record/version.ts). */
  readonly epoch: number
  /** The stored record of when this node was running. Undefined for an empty disk. */
  readonly uptime?: UptimeRecord | undefined
  /** Whether this node's copies end with its process. */
  readonly isVolatile?: boolean | undefined
  /** The first message id: an integer below 2^52, chosen at random at each start (see rpc.ts). */
  readonly boot: number
  readonly options: ReplicationOptions
  /** The wall clock (see basics/time.ts). */
  readonly wall: () => Millis
  /** How far the time that most nodes agree on is ahead of this node's wall clock. */
  readonly clockAhead?: () => Millis
  /**
   * A time that has passed by the clocks of its peers too. Undefined if it knows none. Default: the
   * wall clock.
   */
  readonly confirmedTime?: () => Millis | undefined
  /** By how much that time has jumped forwards since the start. Default: 0. */
  readonly leaptMs?: () => Millis
  /** Whether this node is cut off from all its peers. Default: yes, so that no quorum shrinks. */
  readonly isAlone?: () => boolean
  readonly isStalled?: Parts['isStalled']
  /** Default: unknown. */
  readonly levelOf?: Parts['levelOf']
  /**
   * Reads a copy like `storage.load`, but synchronously. Undefined if the disk cannot do that now.
   * `isBulk`: the copy need not be cached.
   */
  readonly loadAtOnce?: ((key: Key, isBulk?: boolean) => Copy | undefined) | undefined
  readonly standings?: Standings | undefined
  /** The instance that `standings` uses, if any. */
  readonly tenures?: Tenures
  /** Default: no signature is valid. */
  readonly isSigned?: EntryVerifierInit['isSigned'] | undefined
  readonly emit: (effect: ReplicationEffect) => void
}

/**
 * Background RPCs wait in a queue at the replica, so their timeout is this many times that of a
 * request.
 */
const BACKGROUND_TIMEOUT_FACTOR = 5

export class Replication {
  readonly counts = new Counts(REPLICATION_COUNTS)
  /**
   * The parts of this core that the request path (packages/dht/request-path/src/request) also uses.
   */
  readonly shared: Pick<Parts, 'rpcs' | 'replica' | 'preferences' | 'isDown' | 'waitMs'>
  readonly #options: ReplicationOptions
  readonly #emit: (effect: ReplicationEffect) => void
  readonly #down = new Set<NodeId>()
  readonly #replica: Replica
  readonly #reads: Reads
  readonly #sharedReads: SharedReads
  readonly #writes: Writes
  readonly #batched: BatchedWrites
  readonly #importParts: FreeKeysInit
  readonly #verifier: EntryVerifier
  readonly #ownedRequests: OwnedRequests
  readonly #extraCopies: ExtraCopies
  readonly #background: Background
  readonly #subscribers: Subscribers
  readonly #watchedKeys: WatchedKeys
  /**
   * The time of the current input. The parts read it through `now()`, so methods that hand out a
   * part, such as `background`, take the time too.
   */
  #now: Millis = 0
  #waitMs: Millis = 0
  readonly #withDeadlines: Parameters<typeof earliestOf>[0]

  constructor(init: ReplicationInit) {
    const { self, uptime, isVolatile, boot, options, wall, emit } = init
    const { clockAhead = () => 0, standings = TRUSTED_MEMBERS, isSigned = () => false } = init
    const { confirmedTime = wall, leaptMs = () => 0 } = init
    this.#options = options
    this.#emit = emit
    const { counts } = this
    const now = (): Millis => this.#now
    const send = (to: NodeId, message: Message): void => emit({ type: 'message.send', to, message })
    // Asking about a node that is down has a side effect: membership is told that the node is
    // needed, and probes whether it is back.
    const isDown = (node: NodeId): boolean => {
      const isMissing = this.#down.has(node)
      if (isMissing) emit({ type: 'missed', peer: node })
      return isMissing
    }
    // Tombstones are purged by the clock that most nodes agree on. A clock that is far ahead would
    // purge them at once. Watched versions expire by it too.
    const agreedTime = (): Millis => wall() + clockAhead()
    const isPurgeable = createIsPurgeable(options.graceMs, agreedTime)
    // The hash trees over this node's durable copies, which anti-entropy compares.
    const trees = new Trees(new StoredBytes(options, counts))

    const changed = (key: Key, record: ObjectRecord, isOwn = false): void => {
      this.#subscribers.changed(key, record, isOwn)
      this.#watchedKeys.changed(key, record, isOwn)
    }
    const replica: Replica = new Replica({
      ...init,
      n: options.quorum.n,
      vectors: options,
      trees,
      // Nothing is purged while a home is down, so its stand-in needs the same tombstones as the
      // other homes.
      isPurgeable: (record) => isPurgeable(record) && !this.#background.isStandingIn,
      now: agreedTime,
      vote: (merged, held) =>
        options.isOpenNetwork
          ? withVotes(merged, held, { voter: self, n: options.quorum.n, now: agreedTime() })
          : merged,
      changed: (key, record, isOwn) => {
        changed(key, record, isOwn)
        this.#background.stuck.onCopy(key, record)
      },
      copyAtHand: (key, purpose) => {
        const isImport = purpose === 'import'
        // Most keys of an import are new, and the trees show that without the disk.
        if (isImport && trees.isSureToLack(key)) return NO_COPY
        const copy = init.loadAtOnce?.(key, purpose !== 'request')
        if (copy === undefined || (!isImport && isEmptyRecord(copy.record))) return undefined
        return this.#background.trusts(key, copy, now()) ? copy : undefined
      },
      // Watchers listen only to the homes. A notice makes them read the object, which finds it at
      // the fallbacks.
      missed: changed,
      onSiblings: (key) => this.#background.merges.onSiblings(key),
      indexed: (position, mark) => this.#background.calendar.add(position, mark),
      timersChanged: (key, dueAt) => this.#background.timers.stored(key, dueAt),
      localDropped: () => this.counts.add('localsDropped'),
      overQuota: () => this.#background.overQuota(),
      mayBeForgotten: (record) => this.#background.mayBeForgotten(record),
      writeOwned: (key, change, writer) => owned.write(key, change, writer)
    })
    const verifier = new EntryVerifier({ isSigned, counts, emit })
    const owned = new OwnedCopies(verifier, replica)
    const preferences = new PreferenceLists(
      options,
      (key, isFull) => emit({ type: 'locate', key, ...(isFull && { isFull }) }),
      self
    )
    const rpcs = new Rpcs({
      boot,
      slowMs: options.replicaTimeoutMs,
      now,
      send,
      backgroundEnded: (to, tookMs, answer) => this.#background.rpcEnded(to, tookMs, answer)
    })
    const rpcDeadline = (): Millis => now() + BACKGROUND_TIMEOUT_FACTOR * options.replicaTimeoutMs
    const parts: Parts = {
      self,
      options,
      n: options.quorum.n,
      counts,
      replica,
      trees,
      preferences,
      standings,
      tenures: init.tenures ?? new Tenures({ ...init, now }),
      owned,
      rpcs,
      remote: new RemoteCopies(rpcs, owned, rpcDeadline, true),
      rpcDeadline,
      isDown,
      isStalled: init.isStalled,
      levelOf: init.levelOf ?? (() => 0),
      isPurgeable,
      waitMs: () => this.#waitMs,
      now,
      wall,
      send,
      emit
    }
    const inFlight = (): number => this.#reads.size + this.#writes.size
    this.#replica = replica
    this.shared = parts
    this.#background = new Background({
      ...parts,
      boot,
      uptime,
      isVolatile,
      inFlight,
      confirmedTime,
      leaptMs
    })
    this.#extraCopies = new ExtraCopies(parts)
    this.#subscribers = new Subscribers({ ...parts, wall: agreedTime })
    this.#watchedKeys = new WatchedKeys({
      ...parts,
      wall: agreedTime,
      isDown: (node) => this.#down.has(node)
    })
    // The parts for clients' requests. Their RPCs have the short timeout of a request, whereas
    // `parts.remote` has that of background work.
    const requestParts = {
      ...parts,
      handoff: this.#background.handoff,
      outsiderOf: (n: number, key: Key) => this.#background.outsiderOf(n, key),
      remote: new RemoteCopies(rpcs, owned, (until) =>
        Math.min(until, now() + options.replicaTimeoutMs)
      )
    }
    this.#sharedReads = new SharedReads(emit)
    this.#importParts = {
      ...requestParts,
      probeHere: (keys, done) => this.#background.serving.probe(keys, done)
    }
    this.#batched = new BatchedWrites(requestParts)
    this.#reads = new Reads({
      ...requestParts,
      isAlone: init.isAlone ?? (() => true),
      emit: (effect) => {
        if (effect.type !== 'reconciled' && effect.type !== 'unread') emit(effect)
        else if (!this.#ownedRequests.onRead(effect)) this.#sharedReads.answered(effect)
      },
      // From the background, a read learns whether a key may exist at missing nodes, and which
      // nodes may no longer change it (coordinate/reads.ts).
      missingFor: (key) => this.#background.outages.missingFor(key),
      isLate: (node, key, known) => this.#background.senders.isLate(node, key, known),
      around: (key) => this.#background.homeRanges.around(key),
      behind: (key) => this.#writes.lateCopies.of(key),
      holders: (key) => this.#extraCopies.holders(key)
    })
    this.#verifier = verifier
    this.#ownedRequests = new OwnedRequests({
      ...requestParts,
      verifier,
      read: (turn, key, scope) => this.read(turn, key, scope, now())
    })
    this.#writes = new Writes({
      ...requestParts,
      batched: this.#batched,
      stored: (key, record) => this.#extraCopies.stored(key, record)
    })
    this.#withDeadlines = [rpcs, this.#reads, this.#writes, this.#background, this.#watchedKeys]
  }

  // ── from this node's clients and objects ──

  /**
   * The nodes responsible for a key, nearest first.
   *
   * @param fresh wait for a lookup if the cached list is old
   */
  nodesOf(key: Key, now: Millis, found: (list: PreferenceList) => void, fresh = false): void {
    this.#now = now
    this.shared.preferences.find(key, now, found, fresh)
  }

  /** For inputs that concern only extra copies: those at nodes that an object's handlers choose. */
  copies(now: Millis): ExtraCopies {
    this.#now = now
    return this.#extraCopies
  }

  /**
   * Reads the object from a quorum. Answered by the effect `reconciled` or `unread`.
   *
   * @param origin the versions that the request's origin has sent along
   */
  read(turn: number, key: Key, scope: ReadScope, now: Millis, origin?: OriginKnowledge): void {
    this.#now = now
    // A watcher's read (`shared`) asks no quorum if the homes' notices have brought a current copy,
    // or if another watcher's read has just begun.
    const notified = scope.shared ? this.#watchedKeys.copyOf(key) : undefined
    if (notified !== undefined) return this.#reads.know(turn, key, notified)
    if (scope.shared && this.#sharedReads.joins(turn, key, now)) return
    this.#background.requestBegan()
    this.#reads.read(turn, key, scope, now + this.#options.requestTimeoutMs, origin)
  }

  /**
   * Begins to read the other homes beside a get that the coordinator answers from its own copy.
   * Returns undefined if too few are up.
   */
  check(key: Key, list: PreferenceList, coordinator: NodeId, now: Millis): Check | undefined {
    this.#now = now
    const { quorum, requestTimeoutMs } = this.#options
    return this.#reads.check(key, list.slice(0, quorum.n), coordinator, now + requestTimeoutMs)
  }

  /** Reads this node's own copy again. Answered by the effect `refreshed` or `unread`. */
  refresh(turn: number, key: Key): void {
    this.#reads.refresh(turn, key)
  }

  /** Writes to a quorum. Answered by the effect `committed` or `uncommitted`. */
  write(turn: number, commit: Commit, now: Millis): void {
    this.#now = now
    this.#writes.write(turn, commit, now + this.#options.requestTimeoutMs)
  }

  /** Whether the peer may be sent messages about many keys of an import. */
  takesBatches(node: NodeId): boolean {
    return takesBatches(this.#importParts, node)
  }

  /** Finds those of an import's keys that no node has a record of. */
  findFree<Item extends LocatedKey>(
    items: readonly Item[],
    now: Millis,
    done: (free: readonly Item[]) => void
  ): void {
    this.#now = now
    findFreeKeys(this.#importParts, items, done)
  }

  /** Sends the copies that the writes of imports have gathered. */
  flush(now: Millis): void {
    this.#now = now
    this.#batched.flush()
  }

  /** Serves the gets and puts of owned keys. */
  owned(now: Millis): OwnedRequests {
    this.#now = now
    return this.#ownedRequests
  }

  /** Answers `owned.validate`. */
  validated(id: number, verdict: Verdict, now: Millis): void {
    this.#now = now
    this.#verifier.validated(id, verdict)
  }

  // ── from other nodes ──

  /** An RPC about this node's copies, or an answer to one of its own RPCs. */
  receive(from: NodeId, message: Message, now: Millis): void {
    this.#now = now
    if (this.#background.receive(from, message, now)) return
    if (message.type === 'watch') return this.#subscribers.watch(from, message)
    if (message.type === 'present') this.#watchedKeys.onReport(from, message)
    this.shared.rpcs.answer(from, message)
  }

  /** A node is down. Its pending RPCs fail, so that their callers ask elsewhere. */
  down(node: NodeId, now: Millis): void {
    this.#now = now
    this.#down.add(node)
    this.#background.down(node, now)
    this.shared.rpcs.silent(node)
    this.#subscribers.down(node)
    this.#watchedKeys.livenessChanged(node)
  }

  /** The channel to a node broke, so its pending RPCs fail. */
  lost(node: NodeId, now: Millis): void {
    this.#now = now
    this.shared.rpcs.lost(node)
    this.#watchedKeys.lost(node)
  }

  /**
   * A large message is being transferred to or from the node. The timeouts of its pending RPCs are
   * extended.
   */
  transferring(node: NodeId, now: Millis): void {
    this.#now = now
    this.shared.rpcs.postpone(node, now + this.#options.replicaTimeoutMs)
  }

  /**
   * The answers of a node are delayed through no fault of its own. Its RPCs are extended, for as
   * long as a request may take.
   */
  delayed(node: NodeId, now: Millis): void {
    this.#now = now
    this.shared.rpcs.postpone(
      node,
      now + this.#options.replicaTimeoutMs,
      this.#options.requestTimeoutMs
    )
  }

  /** A node is up, or up again. */
  up(node: NodeId, now: Millis): void {
    this.#now = now
    this.#down.delete(node)
    this.#background.up(node, now)
    this.#watchedKeys.livenessChanged(node)
  }

  // ── from the overlay ──

  /** Nodes joined the overlay, or left it if `lost`. */
  placementChanged(lost?: boolean): void {
    this.shared.preferences.changed(lost)
  }

  /** The placement of keys has changed: all cached preference lists are invalid. */
  placementMoved(now: Millis): void {
    this.#now = now
    this.shared.preferences.forget()
    this.#watchedKeys.moved()
  }

  /** Answers `locate`. */
  located(key: Key, list: PreferenceList, now: Millis): void {
    this.#now = now
    this.shared.preferences.located(key, list, now)
  }

  // ── from the disk ──

  /** Answers `storage.load`. */
  loaded(key: Key, copy: Copy, now: Millis): void {
    this.#now = now
    this.#background.loaded(key, copy, now)
  }

  /**
   * Answers `storage.load`: the disk could not read the copy.
   *
   * @param damage present if the disk can never read the copy again
   */
  unloaded(key: Key, failure: Failure, now: Millis, damage?: Damage): void {
    this.#now = now
    this.counts.add(damage === undefined ? 'loadsRefused' : 'copiesDamaged')
    if (damage === undefined) this.#replica.unloaded(key, failure)
    else this.#replica.disown(key, damage.mark, failure)
  }

  /** Answers `storage.store`. */
  written(id: number, now: Millis): void {
    this.#now = now
    this.#replica.written(id)
  }

  /** Answers `storage.store`: nothing of it is on the disk. */
  unwritten(id: number, failure: Failure, now: Millis): void {
    this.#now = now
    this.counts.add('storesRefused')
    this.#replica.unwritten(id, failure)
  }

  /** A hint that was stored before this start. */
  hinted(home: NodeId, key: Key, now: Millis): void {
    this.#now = now
    this.#background.handoff.restore(home, key)
  }

  /** For inputs that concern only the background work. */
  background(now: Millis): Background {
    this.#now = now
    return this.#background
  }

  /** Keys that clients of this node watch. The effect `news` reports their changes. */
  watchedKeys(now: Millis): WatchedKeys {
    this.#now = now
    return this.#watchedKeys
  }

  /**
   * This node leaves permanently, and hands everything over. Returns how many copies are left here,
   * or may still come.
   */
  vacate(now: Millis): number {
    this.#now = now
    return this.#background.vacate() + this.#writes.lateCopies.size
  }

  // ── time ──

  deadline(): Deadline | undefined {
    return earliestOf(this.#withDeadlines)
  }

  /**
   * A new measure of this node's load. The time that the node has lost does not count against the
   * peers whose answers it awaits.
   */
  loadMeasured(waitMs: Millis, lostMs: Millis, now: Millis): void {
    this.#now = now
    this.#waitMs = waitMs
    if (lostMs === 0) return
    this.shared.rpcs.lostTime(lostMs, this.#options.requestTimeoutMs)
    this.#background.lostTime(lostMs)
    if (lostMs >= this.#options.replicaTimeoutMs) this.#watchedKeys.paused()
  }

  /** Fails the RPCs that have timed out. */
  expire(now: Millis): void {
    this.#now = now
    for (const peer of this.shared.rpcs.expire(now)) {
      this.counts.add('questionsLapsed')
      this.#emit({ type: 'silent', peer })
    }
  }

  tick(now: Millis): void {
    this.expire(now)
    this.#reads.tick(now)
    this.#writes.tick(now)
    this.#background.tick(now)
    this.#watchedKeys.tick(now)
  }

  // ── for operators ──

  /**
   * What is in progress (`questions` are pending RPCs): for metrics, and for the simulator to see
   * that nothing is left behind.
   */
  get load(): Record<'reads' | 'writes' | 'questions' | 'hints', number> {
    return {
      reads: this.#reads.size,
      writes: this.#writes.size + this.#writes.lateCopies.size,
      questions: this.shared.rpcs.size,
      hints: this.#background.handoff.hints.size
    }
  }

  /** The homes for which copies are kept here. */
  get hints(): HintsState {
    return this.#background.handoff.state((node) => this.#down.has(node))
  }
}
