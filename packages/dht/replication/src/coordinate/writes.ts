// Carries out the quorum writes that this node coordinates: stores its own copy, sends copies to
// the key's other replicas (its homes) at the same time, and tells the objects core, which runs
// handlers, when enough of them are durable. quorum-write.ts decides which nodes get a copy.
//
// If this node's disk refuses the copy, the write fails here, although other nodes may have stored
// theirs. As after a crash of the coordinator, the write may then become visible anyway.
//
// A write also fails if this node was paused for a long time after it read the object. The new
// version carries the time of that read, and tombstones are kept only for the grace time
// (replica/grace.ts). Nodes without a copy do not accept a version older than that, because the
// object may have been deleted since.
import { type Cancel, type Deadline, Deadlines, earliest, type Millis } from '@halley/basics'
import type { Commit, Dot, Failure, Key, NodeId, ObjectRecord, Quorum } from '@halley/model'
import type { Handoff } from '../hints/handoff.ts'
import type { BatchedWrites } from '../import/batched-writes.ts'
import type { Parts } from '../parts.ts'
import type { PreferenceList } from '../preference-lists.ts'
import type { Change } from '../replica/copy.ts'
import { LateCopies } from './late-copies.ts'
import { QuorumWrite, quorumUnmet, type Recipient, tooFewNodes } from './quorum-write.ts'
import { DEFAULT_LATE_MS, Hedging } from './response-times.ts'

/** The parts that the writes of requests need. */
export interface WriteParts extends Parts {
  readonly handoff: Handoff
  /**
   * The node that keeps an additional copy of the key, because all its `n` homes run on one
   * machine.
   */
  readonly outsiderOf: (n: number, key: Key) => NodeId | undefined
}

export interface WritesInit extends WriteParts {
  readonly batched: BatchedWrites
  /** A new version is durable in this node's own copy. */
  readonly stored: (key: Key, record: ObjectRecord) => void
}

interface Write {
  /** The event of the objects core that waits for this write. */
  readonly turn: number
  readonly commit: Commit
  readonly until: Millis
  readonly list: PreferenceList
  readonly quorumWrite: QuorumWrite
  /** The object's record, including the new versions. */
  record: ObjectRecord
  readonly dots: readonly Dot[]
  /**
   * Homes that get a later version instead, unless one of the others is late or fails
   * (late-copies.ts).
   */
  postponed: readonly Recipient[]
  cancelLateness: Cancel
  /**
   * Disks that have reported the copy durable. Counted independently of `quorumWrite`, to assert
   * that it acknowledges no write early.
   */
  durable: number
  /** The objects core has its answer. */
  isAnswered: boolean
  /** This node's disk refused its copy. */
  isRefused: boolean
}

export function quorumWriteOf(
  parts: WriteParts,
  key: Key,
  list: PreferenceList,
  quorum: Quorum
): QuorumWrite {
  const { self, options, isDown, handoff } = parts
  const hasRoom = (home: NodeId): boolean => handoff.hasRoom(home, key)
  const outsider = parts.outsiderOf(quorum.n, key)
  return new QuorumWrite({ self, list, quorum, strict: options.strict, isDown, hasRoom, outsider })
}

export class Writes {
  readonly lateCopies: LateCopies
  readonly #init: WritesInit
  readonly #deadlines = new Deadlines<Write>()
  readonly #hedging: Hedging
  #inFlight = 0

  constructor(init: WritesInit) {
    this.#init = init
    this.lateCopies = new LateCopies(init)
    this.#hedging = new Hedging(init.options.hedgeLeastMs, init.waitMs)
  }

  /** Writes to a quorum. Answered by the effect `committed` or `uncommitted`. */
  write(turn: number, commit: Commit, until: Millis): void {
    const { preferences, now } = this.#init
    this.#inFlight++
    preferences.find(commit.key, now(), (list) => this.#storeHere(turn, commit, until, list))
  }

  /** Writes in flight. */
  get size(): number {
    return this.#inFlight
  }

  deadline(): Deadline | undefined {
    return earliest(this.#deadlines.next(), this.lateCopies.deadline())
  }

  tick(now: Millis): void {
    for (const write of this.#deadlines.due(now)) this.#sendPostponed(write)
    this.lateCopies.tick(now)
  }

  /** Begins the write with this node's own copy, which gives the new versions their dots. */
  #storeHere(turn: number, commit: Commit, until: Millis, list: PreferenceList): void {
    const { handoff, replica, counts, emit } = this.#init
    const { key, base, edits, firstDot, local, quorum, visitor, isBulk } = commit
    const unmet = edits.length === 0 ? undefined : tooFewNodes(list, quorum)
    if (unmet !== undefined) counts.add('writeQuorumsUnmet')
    if (unmet !== undefined || this.#wasPausedTooLong(commit)) {
      this.#inFlight--
      return emit({ type: 'uncommitted', turn, failure: unmet ?? PAUSED_TOO_LONG })
    }
    const quorumWrite = quorumWriteOf(this.#init, key, list, quorum)
    const hint = edits.length === 0 ? undefined : quorumWrite.ownHint
    if (hint !== undefined) counts.add('standIns')
    const change: Change = { record: base, edits, firstDot, visitor, local, hint, isBulk }
    // The other nodes get their copies as soon as the versions have dots (`made`). The replica may
    // skip that call, and then they get them at `stored`.
    let write: Write | undefined
    const begin = (record: ObjectRecord, dots: readonly Dot[]): Write => {
      write = {
        ...{ turn, commit, until, list, quorumWrite, record, dots },
        postponed: [],
        durable: 0,
        cancelLateness: () => {},
        isAnswered: false,
        isRefused: false
      }
      if (this.#init.now() >= until) quorumWrite.stopAsking()
      this.#begin(write, quorumWrite.begin())
      return write
    }
    replica.write(key, change, {
      made: begin,
      stored: (record, dots) => {
        if (hint !== undefined) handoff.keep(hint, key)
        this.#init.stored(key, record)
        if (edits.length === 0) {
          // Only this replica's own state changed.
          this.#inFlight--
          return emit({ type: 'committed', turn, record, dots })
        }
        const stored = write ?? begin(record, dots)
        stored.record = record
        stored.durable++
        quorumWrite.storedHere()
        this.#advance(stored)
      },
      refused: (failure) => {
        this.#inFlight--
        if (write !== undefined) {
          write.isRefused = true
          write.cancelLateness()
        }
        emit({
          type: 'uncommitted',
          turn,
          failure,
          ...(write === undefined ? {} : { mayBeVisible: true })
        })
      }
    })
  }

  /**
   * Whether a quarter of the grace time has passed since the read, which leaves the rest for the
   * copies to spread. Uses the wall clock, because the monotonic clock may stop while the node is
   * paused.
   */
  #wasPausedTooLong({ at, edits }: Commit): boolean {
    const { options, wall } = this.#init
    return edits.length > 0 && wall() - at > options.graceMs / 4
  }

  #begin(write: Write, recipients: readonly Recipient[]): void {
    // This node's own copy is one of the W.
    const atOnce = this.#mayPostpone(write, recipients)
      ? Math.max(1, write.commit.quorum.w - 1)
      : ALL_RECIPIENTS
    write.postponed = recipients.slice(atOnce)
    if (write.postponed.length > 0) {
      const lateAt = this.#init.now() + (this.#hedging.begin() ?? DEFAULT_LATE_MS)
      write.cancelLateness = this.#deadlines.set(lateAt, 'a home is late', write)
    }
    this.#send(write, recipients.slice(0, atOnce))
  }

  /**
   * Whether some copies may be sent later (late-copies.ts): gets change the object often, only
   * homes get copies, and this node is one.
   */
  #mayPostpone({ commit, list }: Write, recipients: readonly Recipient[]): boolean {
    const { key, byGet, edits, quorum } = commit
    if (byGet !== true || edits.some(({ content }) => content?.kind !== 'value')) return false
    const isFrequent = this.lateCopies.changes(key)
    const homes = list.slice(0, quorum.n)
    return (
      isFrequent &&
      homes.includes(this.#init.self) &&
      recipients.every(({ node }) => homes.includes(node))
    )
  }

  #sendPostponed(write: Write): void {
    const { postponed } = write
    write.cancelLateness()
    write.postponed = []
    if (!write.isAnswered && !write.isRefused) this.#send(write, postponed)
  }

  #send(write: Write, recipients: readonly Recipient[]): void {
    const { counts, now } = this.#init
    const { commit, record, until, quorumWrite } = write
    const remote = commit.isBulk ? this.#init.batched : this.#init.remote
    for (const { node, ...hint } of recipients) {
      if (hint.hint !== undefined) counts.add('standIns')
      const since = now()
      remote.write(node, { key: commit.key, record, ...hint }, until, {
        isWaiting: () => !write.isRefused && quorumWrite.stillNeeds(node),
        stored: () => {
          if (!commit.isBulk) this.#hedging.answered(now() - since)
          write.durable++
          quorumWrite.stored(node)
          this.#advance(write)
        },
        failed: () => {
          if (write.isRefused) return
          this.#sendPostponed(write)
          if (now() >= until) quorumWrite.stopAsking()
          this.#send(write, quorumWrite.unstored(node))
          this.#advance(write)
        }
      })
    }
  }

  // Answers the objects core once the write has its quorum (`acknowledged`), or cannot get it
  // (`unmet`). When the write has ended, keeps hints for the homes that nobody stands in for
  // (`unserved`). Homes that have a fallback may get one too, if the write has reached no other
  // home (`bypassed`).
  #advance(write: Write): void {
    const { turn, record, dots, quorumWrite, commit } = write
    const { counts, handoff, emit } = this.#init
    if (quorumWrite.phase === 'replicating' || write.isRefused) return
    if (!write.isAnswered) {
      write.isAnswered = true
      write.cancelLateness()
      if (quorumWrite.phase === 'unmet') {
        counts.add('writeQuorumsUnmet')
        emit({ type: 'uncommitted', turn, failure: quorumUnmet(quorumWrite.count) })
      } else if (write.durable < commit.quorum.w) {
        const count = { need: commit.quorum.w, got: write.durable }
        emit({
          type: 'invariant.broken',
          message: `a write was to be acknowledged with ${count.got} of ${count.need} durable copies`
        })
        emit({ type: 'uncommitted', turn, failure: quorumUnmet(count) })
      } else if (this.#wasPausedTooLong(commit)) {
        emit({ type: 'uncommitted', turn, failure: PAUSED_TOO_LONG })
      } else {
        this.#scheduleLateCopies(write)
        emit({ type: 'committed', turn, record, dots })
        this.#sendToFormerHomes(write)
      }
    }
    if (quorumWrite.phase === 'acknowledged') return
    this.#inFlight--
    for (const home of quorumWrite.unserved) {
      counts.add('copiesOwed')
      handoff.keepForUnserved(home, commit.key)
    }
    for (const home of quorumWrite.bypassed) handoff.keepForUnserved(home, commit.key)
  }

  #scheduleLateCopies({ commit, record, postponed, quorumWrite }: Write): void {
    if (postponed.length === 0) return this.lateCopies.settle(commit.key)
    const homes = postponed.map(({ node }) => node)
    this.lateCopies.owe(commit.key, record, homes)
    quorumWrite.spare(postponed)
  }

  // If the write lowered the object's N, its former homes get the new version too. One that misses
  // it finds out when it compares its copy with the homes.
  #sendToFormerHomes({ commit, list, record }: Write): void {
    const { self, isDown, remote } = this.#init
    const { key, quorum, formerN = 0 } = commit
    for (const home of list.slice(quorum.n, formerN))
      if (home !== self && !isDown(home))
        remote.write(home, { key, record }, Number.POSITIVE_INFINITY, IGNORED)
  }
}

/** All homes get their copies at once. */
const ALL_RECIPIENTS = Number.POSITIVE_INFINITY

const PAUSED_TOO_LONG: Failure = {
  code: 'TIMEOUT',
  message:
    'the coordinator was paused for a long time during the write, which may or may not become visible'
}

const IGNORED = { stored: () => {}, failed: () => {} }
