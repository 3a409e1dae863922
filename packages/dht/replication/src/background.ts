// Builds and connects the background work of replication: serving other nodes, hinted handoff,
// anti-entropy (exchanges between replicas), dropping copies that are no longer needed (leftovers),
// and the timers and merges of objects. Each part is explained in its own file.
//
//   stored ──► trees ──► exchanges ──compare, list──► another home
//                │           └──transfer──► the copies here and there
//                └──► leftovers ──vouching──► all homes ──► the copy is dropped
//
//   stored ──► calendar ──► sweep ──agreement──► all homes ──► the copies shrink, or are purged
//
// A home is one of the N nodes that should hold a key. The trees are hash trees over the stored
// copies. A home vouches for a copy by confirming that it has all its versions. Everything except
// the timers yields to client requests (throttle.ts).
//
//   absence, quarantine   detect that this node was away for longer than the grace time, and then
//                         check each copy with its homes before use
//   contacts              when this node was out of touch with each other home, which may then have
//                         missed a write instead of deleting it
//   outages               remembers homes that went down together, so that their keys are not
//                         reported as "not found"
//   roles, senders        what a peer may list and read here, and whose records are merged without
//                         the object's handlers
//   failureDetector       on an open network: pings the neighbours that may leave, so that their
//                         copies are restored within seconds
//   recordCheck           reads each stored copy periodically, to find disk corruption

import { createPrng, type Deadline, earliestOf, type Millis } from '@halley/basics'
import {
  clientTimeOf,
  type IndexEntry,
  type Key,
  type Message,
  type Neighbour,
  type NodeId,
  type ObjectRecord,
  ownQuorum,
  type Ranges,
  writesOf
} from '@halley/model'
import { Merges } from './duties/merges.ts'
import { StuckObjects } from './duties/stuck.ts'
import { StuckPeers } from './duties/stuck-peers.ts'
import { Timers } from './duties/timers.ts'
import type { Collection, Page, UptimeRecord } from './effects.ts'
import { Agreement } from './ending/agreement.ts'
import { Calendar } from './ending/calendar.ts'
import { CautiousClock } from './ending/cautious-clock.ts'
import { Endings } from './ending/endings.ts'
import { Sweep } from './ending/sweep.ts'
import { Handoff } from './hints/handoff.ts'
import { Leases } from './leases/leases.ts'
import type { BackgroundParts, Parts } from './parts.ts'
import { collect } from './repair/collect.ts'
import { Contacts } from './repair/contacts.ts'
import type { CopyCount } from './repair/copy-count.ts'
import { countCopies } from './repair/count-copies.ts'
import { Exchanges } from './repair/exchanges.ts'
import { FailureDetector } from './repair/failure-detector.ts'
import { HomeRanges } from './repair/home-ranges.ts'
import { Inbound, isOverload } from './repair/inbound.ts'
import { Leftovers } from './repair/leftovers.ts'
import { Absence, Quarantine } from './repair/long-absence.ts'
import { Outages } from './repair/outages.ts'
import { RecordCheck } from './repair/record-check.ts'
import { repairKey } from './repair/repair-key.ts'
import { Vouching } from './repair/vouching.ts'
import type { Copy } from './replica/copy.ts'
import { isOld } from './replica/grace.ts'
import { Listings } from './replica/listings.ts'
import { Roles } from './replica/roles.ts'
import { Senders } from './replica/senders.ts'
import { Serving } from './replica/serving.ts'
import type { StoredBytes } from './replica/stored-bytes.ts'
import { Throttle, WINDOW_PER_PIECE } from './throttle.ts'
import { Window } from './window.ts'

/** Inputs that concern only the background work. */
export type BackgroundInput =
  /**
   * With XOR placement: the known nodes near this one, including itself. They determine which keys
   * this node is a home of.
   */
  | {
      readonly type: 'placement.neighbours'
      readonly neighbours: readonly Neighbour[]
      readonly unmet?: number
    }
  /** The stored index at the start, in order, in batches. `last`: there are no more. */
  | {
      readonly type: 'storage.indexed'
      readonly entries: readonly IndexEntry[]
      readonly last: boolean
      /** With `last`: the index has an intact entry for each copy on the disk. */
      readonly isWhole?: boolean
    }
  /** A page of the index: answers the effect `storage.list`. */
  | { readonly type: 'storage.listed'; readonly id: number; readonly page: Page<IndexEntry> }
  /**
   * An operator wants a key repaired, or everything. Answered by the effect `operator.repaired`.
   */
  | { readonly type: 'operator.repair'; readonly id: number; readonly key?: Key }
  /**
   * Are copies missing? Answered by the effect `operator.counted`. `before`: what the last count
   * found.
   */
  | {
      readonly type: 'operator.count'
      readonly id: number
      readonly before?: CopyCount['cells'] | undefined
    }
  /** An operator exports the objects of all nodes. Answered by the effect `operator.collected`. */
  | { readonly type: 'operator.collect'; readonly id: number; readonly wanted: Collection }

/** The state of anti-entropy. */
export interface ComparisonState {
  /** Pieces of background work in progress. */
  readonly inFlight: number
  /** Copies of keys that this node is not a home of. */
  readonly leftovers: number
}

export interface BackgroundInit extends Parts {
  /** A number that is random at each start. It seeds the jitter. */
  readonly boot: number
  readonly uptime: UptimeRecord | undefined
  readonly isVolatile?: boolean | undefined
  /** Reads and writes of requests in flight. */
  readonly inFlight: () => number
  /** The time that peers confirm, and by how much it has jumped (ending/cautious-clock.ts). */
  readonly confirmedTime: () => Millis | undefined
  readonly leaptMs: () => Millis
}

/**
 * A node counts as serving requests for this long after one has begun, here or at a node that needs
 * this one. Background work yields during that time.
 */
const SERVING_MS = 1_000

export class Background {
  readonly handoff: Handoff
  readonly timers: Timers
  readonly merges: Merges
  readonly stuck: StuckObjects
  readonly stuckPeers: StuckPeers
  readonly outages: Outages
  readonly senders: Senders
  readonly homeRanges: HomeRanges
  readonly calendar: Calendar
  readonly serving: Serving
  readonly #init: BackgroundInit & BackgroundParts
  readonly #window: Window
  readonly #exchanges: Exchanges
  readonly #leftovers: Leftovers
  readonly #sweep: Sweep
  readonly #clock: CautiousClock
  readonly #recordCheck: RecordCheck
  readonly #absence: Absence
  readonly #contacts: Contacts
  readonly #quarantine: Quarantine
  readonly #failureDetector: FailureDetector
  #ranges: Ranges | undefined
  /** Whether the ranges skip a home because it is down, so that this node may be its stand-in. */
  #isStandingIn = false
  /**
   * This node is leaving (`vacate`). It then accepts no copies (`isClosed`), like a visitor, which
   * is a node that stores nothing.
   */
  #isVacating = false
  #requestAt = Number.NEGATIVE_INFINITY
  /**
   * The last uptime record that `Absence` has made: when this node has run, and heard from others.
   * A start learns from it how long it was away.
   */
  #uptime: UptimeRecord | undefined
  readonly #withDeadlines: Parameters<typeof earliestOf>[0]

  constructor(init: BackgroundInit) {
    const { self, options, rpcs, emit } = init
    const { graceMs } = options
    const prng = createPrng(`${self}/${init.boot}`)
    const throttle = new Throttle({
      ...init,
      // A handover has a time limit, so it does not yield.
      isServing: () => this.isServing && !this.#isVacating,
      window: () => this.#window.size,
      free: () => this.#advance()
    })
    this.#window = new Window({
      maxSize: options.isRepairCapped ? 0 : options.transfersAtOnce * WINDOW_PER_PIECE.copies,
      now: init.now,
      // The window counts as in use when all ordinary places and half of its own are taken.
      isFilled: (size) => throttle.running >= options.transfersAtOnce + size / 2
    })
    const inbound = new Inbound()
    const listings = new Listings(emit)
    const isVisitor = (): boolean => init.standings.isVisitor(self)
    const isClosed = (): boolean => this.#isVacating || isVisitor()
    const leases = new Leases({ ...init, isClosed })
    const parts = { ...init, throttle, listings, leases, prng, isVisitor, isClosed }
    this.#init = parts
    const handoff = new Handoff({
      ...parts,
      hearsOthers: () => this.#absence.hearsOthers(init.wall())
    })
    this.handoff = handoff
    this.timers = new Timers(parts)
    this.merges = new Merges({ ...parts, prng: prng.fork('meetings') })
    this.stuck = new StuckObjects(parts)
    this.stuckPeers = new StuckPeers(parts, this.stuck)
    this.outages = new Outages({
      ...parts,
      stored: init.uptime?.outages,
      // A node that is leaving compares with nobody, so it cannot tell that the others have caught
      // up.
      isCatchingUp: () => this.#isVacating || this.#exchanges.isCatchingUp,
      left: (node) => this.#contacts.left(node),
      changed: () => this.#remember(this.#uptime)
    })
    this.homeRanges = new HomeRanges(
      self,
      options,
      (ranges, now, all) => {
        this.rangesChanged(ranges, now, all)
        if (options.isOpenNetwork) this.#failureDetector.rangesChanged([ranges, all], now)
      },
      (up, settledAt) => {
        // The tenures are updated first, because `outages` then stores them with the uptime record.
        init.tenures.setUp(up)
        this.outages.update(up, settledAt)
      }
    )
    this.#failureDetector = new FailureDetector({ ...parts, homeRanges: this.homeRanges })

    this.#contacts = new Contacts({
      graceMs,
      stored: init.uptime?.contacts,
      wall: init.wall,
      changed: () => this.#remember(this.#uptime)
    })
    const mayHaveMissed = (home: NodeId, key: Key | undefined, writtenAt: Millis): boolean =>
      (key !== undefined && this.handoff.hints.keepsFor(home, key)) ||
      this.#contacts.wasApart(home, writtenAt)
    this.#absence = new Absence({
      graceMs,
      writeMs: options.requestTimeoutMs,
      known: init.uptime,
      hasLeftovers: () => !init.trees.ready || this.#leftovers.count > 0,
      doubted: () => {
        this.#quarantine.distrustAll()
        // Comparisons from before the absence no longer count.
        this.#exchanges.compareAll()
      },
      resumed: () => rpcs.expire(Number.POSITIVE_INFINITY),
      remember: (uptime) => this.#remember(uptime)
    })
    this.#quarantine = new Quarantine({
      ...parts,
      mayHaveMissed,
      absence: this.#absence,
      mayBeOnlyCopy: (record) => this.#mayBeOnlyCopy(record),
      isStranger: (home) => this.#contacts.isStranger(home)
    })
    const roles = new Roles({ ...parts, ranges: () => (isVisitor() ? undefined : this.#ranges) })
    const senders = new Senders({ ...parts, roles })
    this.senders = senders
    this.#clock = new CautiousClock({ ...init, graceMs })
    this.calendar = new Calendar(graceMs)
    const endings = new Endings({
      ...parts,
      handoff,
      clock: this.#clock,
      contacts: this.#contacts,
      quarantine: this.#quarantine
    })
    const agreement = new Agreement({
      ...parts,
      roles,
      endings,
      ranges: () => this.#ranges,
      isDoubted: (key) => this.#quarantine.doubted(key) !== undefined
    })
    this.#sweep = new Sweep({
      ...parts,
      calendar: this.calendar,
      endings,
      agreement,
      prng: prng.fork('sweep')
    })
    this.serving = new Serving({
      ...parts,
      handoff,
      inbound,
      offered: (peer, n, surplus) => this.#exchanges.offered(peer, n, surplus),
      agreement,
      requestBegan: () => this.requestBegan(),
      isServing: () => this.isServing,
      roles,
      senders,
      doubted: (key) => this.#quarantine.doubted(key),
      isUnconfirmed: (key, record) => this.#quarantine.isUnconfirmed(key, record),
      missingFor: (key) => this.outages.missingFor(key),
      // If all former homes of the key were lost, this node claims to be present only since now, so
      // that it is no witness of a deletion (repair/survey.ts).
      since: (key) => (this.outages.hasLost(key) ? init.wall() : this.#absence.since)
    })
    this.#exchanges = new Exchanges({
      ...parts,
      roles,
      senders,
      inbound,
      prng: prng.fork('exchanges'),
      roundCompleted: () => {
        // The doubt after a long absence ends only when no unchecked copy can be left on the disk.
        // Exchanges do not cover leftovers.
        if (this.#quarantine.hasConfirmedAll() && this.#leftovers.count === 0)
          this.#absence.compared(parts.now())
      }
    })
    const vouching = new Vouching({
      ...parts,
      mayHaveMissed,
      // An old copy may belong to an object whose tombstone is purged, so the homes are asked
      // before they get it. Asking is needless if a tombstone would still exist, and proves nothing
      // if no other node ever had the version.
      isOld: (record) =>
        this.#isOld(record) &&
        !this.#absence.wasHomeOfAllLately(init.wall()) &&
        !this.#mayBeOnlyCopy(record)
    })
    this.#leftovers = new Leftovers({ ...parts, handoff, vouching, prng: prng.fork('leftovers') })
    this.#recordCheck = new RecordCheck({ ...parts, prng: prng.fork('record check') })
    this.#withDeadlines = [
      this.handoff,
      this.#exchanges,
      this.#leftovers,
      this.#sweep,
      this.#recordCheck,
      this.merges,
      this.stuck,
      this.#absence,
      this.homeRanges,
      this.#failureDetector,
      this.outages,
      this.timers,
      throttle,
      this.serving.queue
    ]
  }

  // ── inputs ──

  take(input: BackgroundInput): void {
    const { now, trees, emit } = this.#init
    switch (input.type) {
      case 'placement.neighbours':
        return this.homeRanges.setNeighbours(input.neighbours, now())
      case 'storage.indexed':
        trees.restore(input.entries, input.last, input.isWhole)
        for (const entry of input.entries) {
          this.calendar.add(entry.position, entry)
          if (entry.apart) this.merges.onSiblings(entry.key)
          if (entry.unmerged) this.stuck.onUnmergedAtStart(entry.key)
        }
        if (input.last) {
          this.#exchanges.indexRead()
          this.#recordCheck.indexRead()
        }
        return
      case 'storage.listed':
        return this.#init.listings.listed(input.id, input.page)
      case 'operator.repair':
        return this.#repair(input.id, input.key)
      case 'operator.count':
        return countCopies(this.#init, this.#ranges, input.before, (count) =>
          emit({ type: 'operator.counted', id: input.id, count })
        )
      case 'operator.collect':
        return collect(this.#init, input.wanted, (page) =>
          emit({ type: 'operator.collected', id: input.id, page })
        )
    }
  }

  /**
   * The key ranges that this node is a home of have changed.
   *
   * @param all the ranges if no node were skipped because it is down
   */
  rangesChanged(ranges: Ranges, now: Millis, all = ranges): void {
    this.#isStandingIn = ranges !== all
    this.#leftovers.rangesChanged(ranges)
    this.#sweep.rangesChanged()
    this.#contacts.rangesChanged(ranges.of(this.#init.options.quorum.n))
    this.#absence.placed(now, this.#init.wall())
    this.#ranges = ranges
    this.#exchanges.rangesChanged(ranges, all)
  }

  /** Whether this node may hold copies in place of a home that is down. */
  get isStandingIn(): boolean {
    return this.#isStandingIn
  }

  /**
   * The node that keeps an additional copy of the key, because all its `n` homes run on one
   * machine.
   */
  outsiderOf(n: number, key: Key): NodeId | undefined {
    return this.#ranges?.outsiderOf?.(n, key)
  }

  /** A request has begun, here or at another node that needs this one. */
  requestBegan(): void {
    this.#requestAt = this.#init.now()
  }

  /** A background RPC of this node has ended. */
  rpcEnded(peer: NodeId, tookMs: Millis, answer: Message | undefined): void {
    const isServed =
      answer !== undefined && !(answer.type === 'failed' && isOverload(answer.failure))
    this.#window.record({ peer, tookMs, isRefused: !isServed })
  }

  /** Whether a request has begun lately. */
  get isServing(): boolean {
    return this.#init.now() - this.#requestAt < SERVING_MS
  }

  /** A message arrived. Returns false if it is not an RPC about this node's copies. */
  receive(from: NodeId, message: Message, now: Millis): boolean {
    this.#absence.heard(now, this.#init.wall())
    this.#contacts.heard(from, message)
    this.#failureDetector.heard(from, now)
    this.stuckPeers.receive(from, message)
    return this.outages.receive(from, message) || this.serving.receive(from, message)
  }

  /**
   * The disk read a copy. After a long absence, the other homes are asked about it before the
   * replica gets it.
   */
  loaded(key: Key, copy: Copy, now: Millis): void {
    this.#noteLoad(key, copy, now)
    this.#quarantine.loaded(key, copy)
  }

  /**
   * The disk has read a copy synchronously. Returns whether it may be used without asking the other
   * homes about it.
   */
  trusts(key: Key, copy: Copy, now: Millis): boolean {
    this.#noteLoad(key, copy, now)
    return !this.#quarantine.doubts(key, copy.record)
  }

  #noteLoad(key: Key, { record }: Copy, now: Millis): void {
    this.#absence.running(now, this.#init.wall())
    this.stuck.onCopy(key, record)
  }

  /**
   * Whether an incoming record may have been in transit for so long that the object was deleted and
   * its tombstone purged meanwhile.
   */
  mayBeForgotten(record: ObjectRecord): boolean {
    return this.#absence.isCatchingUp(this.#init.now()) && this.#isOld(record)
  }

  /** This node had no room for a copy. */
  overQuota(): void {
    this.#absence.refusedCopy(this.#init.wall())
  }

  down(node: NodeId, now: Millis): void {
    this.senders.down(node)
    this.#contacts.down(node)
    this.homeRanges.down(node, now, this.#init.standings.mayVanish(node))
  }

  up(node: NodeId, now: Millis): void {
    this.senders.up(node)
    this.handoff.homeIsUp(node)
    this.homeRanges.up(node, now)
    this.#exchanges.up(node)
  }

  /**
   * This node leaves, and hands everything over to its homes. Returns how many copies are left
   * here, or may still come.
   */
  vacate(): number {
    const { trees, replica, isVisitor, inFlight, throttle } = this.#init
    this.#isVacating = true
    this.outages.handOverDoubts()
    this.#leftovers.sweepNow()
    // Until the index has been read, the number of copies is unknown, so the result must not be 0.
    const uncounted = trees.ready ? 0 : 1
    // In the overlay, a home that is down may be gone for good. Its copies go to the next nodes
    // instead.
    const hints = isVisitor() ? 0 : this.handoff.hints.size
    return (
      this.#leftovers.count + uncounted + hints + replica.writing + inFlight() + throttle.running
    )
  }

  // ── time ──

  lostTime(ms: Millis): void {
    this.#failureDetector.lostTime(ms)
  }

  deadline(): Deadline | undefined {
    return earliestOf(this.#withDeadlines)
  }

  tick(now: Millis): void {
    if (this.#init.throttle.tick(now)) this.#advance()
    this.serving.queue.tick(now)
    this.handoff.tick(now)
    this.#clock.check()
    if (!this.calendar.isEmpty && this.#clock.isStoreDue) this.#remember(this.#uptime)
    this.#absence.running(now, this.#init.wall())
    this.homeRanges.tick(now)
    this.#failureDetector.tick(now)
    this.#exchanges.tick(now)
    this.outages.tick(now)
    this.#leftovers.tick(now)
    this.#sweep.tick(now)
    this.#recordCheck.advance()
    this.merges.tick(now)
    this.stuck.tick(now)
    this.timers.tick(now)
  }

  /** Called when the throttle has room again: lets all waiting work continue. */
  #advance(): void {
    this.handoff.advance()
    this.#exchanges.advance()
    this.#leftovers.advance()
    this.#sweep.advance()
    this.#recordCheck.advance()
    this.merges.advance()
    this.stuck.advance()
  }

  // ── for operators ──

  /** The storage that this node's copies take. */
  get storage(): StoredBytes {
    return this.#init.trees.storage
  }

  get state(): ComparisonState {
    return { inFlight: this.#init.throttle.running, leftovers: this.#leftovers.count }
  }

  #repair(id: number, key?: Key): void {
    const { emit } = this.#init
    if (key !== undefined)
      return repairKey(this.#init, key, (report) => emit({ type: 'operator.repaired', id, report }))
    this.#leftovers.sweepNow()
    emit({ type: 'operator.repaired', id, report: { exchanges: this.#exchanges.compareAll() } })
  }

  /**
   * Stores the uptime record, together with what `outages`, `tenures`, `contacts` and `clock` need
   * after a restart.
   */
  #remember(uptime: UptimeRecord | undefined): void {
    if (uptime === undefined) return
    this.#uptime = uptime
    const outages = this.outages.stored
    const homes = outages && { outages, arrivals: this.#init.tenures.arrivals(outages.homes) }
    this.#init.emit({
      type: 'storage.remember',
      uptime: {
        ...uptime,
        ...homes,
        contacts: this.#contacts.stored,
        clock: this.#clock.toStore()
      }
    })
  }

  #isOld(record: ObjectRecord): boolean {
    return isOld(record, this.#init.options.graceMs, this.#init.wall())
  }

  /**
   * Whether this node may have acknowledged one of the versions while it was alone. If no home
   * knows such a version, that does not prove a deletion.
   */
  #mayBeOnlyCopy(record: ObjectRecord): boolean {
    const { options, replica } = this.#init
    if ((ownQuorum(record) ?? options.quorum).w > 1) return false
    return record.siblings.some(
      (version) =>
        writesOf(version).some((dot) => replica.hasIssued(dot)) &&
        this.#absence.wasAloneAt(clientTimeOf(version))
    )
  }
}
