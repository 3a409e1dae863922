// Keeps a node that was away for a long time from bringing deleted objects back. Tombstones are
// purged after the grace time (replica/grace.ts), so a node that was away for longer may hold
// objects whose deletion no other node remembers.
//
// A node is away while it does not run, and while it hears from no other node. `Absence` detects
// that the node was away. Its copies are then "in doubt", and `Quarantine` checks each of them with
// the key's other replicas (homes) before it is used.

import { type Deadline, LruMap, type Millis } from '@halley/basics'
import {
  clientTimeOf,
  endOfLife,
  type Failure,
  isEmptyRecord,
  isOwned,
  type Key,
  type NodeId,
  type ObjectRecord,
  ownQuorum
} from '@halley/model'
import type { LongAbsence, UptimeRecord } from '../effects.ts'
import type { Copy } from '../replica/copy.ts'
import { type Survey, type SurveyInit, surveyHomes, WITNESSES } from './survey.ts'

/**
 * The node writes an uptime record to its disk this often, or more often if the grace time is
 * short.
 */
const UPTIME_EVERY_MS = 3_600_000
const UPTIME_WRITES_PER_GRACE = 16

/** After a pause, the node receives its whole backlog within this time. */
const BACKLOG_MS = 5_000

/**
 * A node that was cut off has found its neighbours again after this time. Until then it may believe
 * that it shares no keys with anybody.
 */
const NEIGHBOURS_MS = 10_000

/** A node may still receive messages for this long after its own have stopped arriving. */
const LAST_MESSAGES_MS = 1_000

/**
 * A node counts as alone once it has heard from no other node for this share of the grace time.
 * Shorter absences can add up.
 */
const ALONE_SHARE = 1 / 4

export interface AbsenceInit {
  readonly graceMs: Millis
  /** How long a write may take to reach a second node, or to leave hints. */
  readonly writeMs: Millis
  /** The last uptime record on the disk. */
  readonly known: UptimeRecord | undefined
  /** Whether this node may hold copies of keys that it is not a home of. */
  readonly hasLeftovers: () => boolean
  /**
   * A long absence was noticed, or has ended. What was learned about the copies until now no longer
   * counts.
   */
  readonly doubted: () => void
  /** The node has resumed after a pause. */
  readonly resumed: () => void
  /** Writes an uptime record to the disk. */
  readonly remember: (uptime: UptimeRecord) => void
}

/**
 * Detects that this node was away. The node periodically writes an uptime record to its disk. After
 * a start, the last record tells how long it was away. The same holds after the clock has jumped:
 * the machine slept, or the process was paused. The record also says when the node last heard from
 * another one, and whether its copies are still in doubt, so that a restart hides neither.
 *
 * A paused process receives its backlog when it resumes, however old the messages are. That may
 * include a copy of an object whose tombstone has been purged. So for a while the node accepts no
 * old copies of keys that it does not have, and the sender tries again later. Answers to earlier
 * RPCs may be just as old, so those RPCs are abandoned.
 */
export class Absence {
  readonly #init: AbsenceInit
  // The fields of the uptime record, by the wall clock. `seenAt`: when the node last ran.
  // `heardAt`: when it last heard from another one, if ever. `doubt`: the absence after which it
  // has yet to compare its copies. The others are explained at `since`, `wasHomeOfAllLately` and
  // `wasAloneAt`.
  #since: Millis | undefined
  #seenAt: Millis | undefined
  #heardAt: Millis | undefined
  #doubt: LongAbsence | undefined
  #homeOfAllAt: Millis | undefined
  #alone: UptimeRecord['alone']
  /** The time of the last uptime record, if the node had no leftovers then. */
  #tidyAt: Millis | undefined
  /** Whether another node was heard since the start, and since the latest absence. */
  #isInTouch = false
  #inTouchAt: Millis = 0
  #nextWriteAt: Millis | undefined
  /** When the node resumed after a pause, by the monotonic clock. */
  #resumedAt = Number.NEGATIVE_INFINITY
  /** The node knows its neighbours. No uptime record is written before that. */
  #knowsNeighbours = false

  constructor(init: AbsenceInit) {
    this.#init = init
    const { known } = init
    this.#since = known?.since
    this.#seenAt = known?.seenAt
    this.#heardAt = known?.heardAt
    this.#doubt = known?.doubt
    this.#homeOfAllAt = known?.homeOfAllAt
    this.#alone = known?.alone
  }

  /** The node knows its neighbours now. */
  placed(now: Millis, wall: Millis): void {
    this.#knowsNeighbours = true
    this.running(now, wall)
  }

  /** The node is running. Call this before each input is processed. */
  running(now: Millis, wall: Millis): void {
    const { graceMs, resumed, remember } = this.#init
    const seenAt = this.#seenAt ?? wall
    this.#since ??= wall
    // The node has not run for longer than the grace time.
    if (wall - seenAt > graceMs) this.#beginDoubt(seenAt, false)
    const heardAt = this.#heardAt ?? wall
    // The node has been cut off. A doubt that began at `heardAt` or later covers this silence
    // already.
    if (wall - heardAt > graceMs && (this.#doubt?.since ?? 0) < heardAt)
      this.#beginDoubt(heardAt, true)
    this.#noteSilence(seenAt, wall)
    this.#seenAt = Math.max(seenAt, wall)
    const everyMs = this.#everyMs
    const nextWriteAt = this.#nextWriteAt ?? now
    // A running node gets here at least once in each interval, for its uptime record. If a whole
    // further interval has passed, it was paused. The monotonic clock may stop while the machine
    // sleeps, and then only the wall clock reveals that.
    if (
      this.#nextWriteAt !== undefined &&
      (now > nextWriteAt + everyMs || wall > seenAt + 2 * everyMs)
    ) {
      this.#resumedAt = now
      resumed()
    }
    if (!this.#knowsNeighbours || now < nextWriteAt) return
    this.#nextWriteAt = now + everyMs
    this.#recordLeftovers(wall)
    remember({
      since: this.#since,
      seenAt: this.#seenAt,
      heardAt: this.#heardAt,
      doubt: this.#doubt,
      homeOfAllAt: this.#homeOfAllAt,
      alone: this.#alone
    })
  }

  /** A message of another node has arrived. To be called instead of `running`. */
  heard(now: Millis, wall: Millis): void {
    this.running(now, wall)
    // A node that has never heard from another one has nothing to doubt, but it has been away ever
    // since it was created.
    const wasAway =
      this.#doubt !== undefined ||
      (this.#heardAt === undefined && wall - this.since > this.#init.graceMs)
    // The first contact is recorded at once. After a crash, the node would otherwise believe that
    // it has always been alone, and doubt nothing.
    if (this.#heardAt === undefined && this.#nextWriteAt !== undefined) this.#nextWriteAt = now
    this.#heardAt = Math.max(this.#heardAt ?? wall, wall)
    if (this.#isInTouch) return
    this.#isInTouch = true
    this.#inTouchAt = now
    if (!wasAway) return
    // This node has missed writes, so its lack of a key does not prove a deletion to others
    // (survey.ts).
    this.#since = Math.max(this.#since ?? wall, wall)
    this.#init.doubted()
  }

  /** The node had no room for a copy, so its lack of a key does not prove a deletion either. */
  refusedCopy(wall: Millis): void {
    this.#since = Math.max(this.#since ?? wall, wall)
  }

  /**
   * All copies were compared with the other homes. That does not count until the node is in touch
   * with them again.
   */
  compared(now: Millis): void {
    if (this.knowsHomes(now)) this.#doubt = undefined
  }

  /** Whether the node has had time to find its neighbours again, or has never had any. */
  knowsHomes(now: Millis): boolean {
    return (
      this.#heardAt === undefined || (this.#isInTouch && now >= this.#inTouchAt + NEIGHBOURS_MS)
    )
  }

  // Updates `#homeOfAllAt`. A node that is cut off is the home of every key, which must not count.
  // So it has to hear from another node between two uptime records without leftovers.
  #recordLeftovers(wall: Millis): void {
    const since = this.#tidyAt
    this.#tidyAt = this.#init.hasLeftovers() ? undefined : wall
    if (since !== undefined && this.#tidyAt !== undefined && (this.#heardAt ?? 0) > since)
      this.#homeOfAllAt = wall
  }

  /**
   * Updates `#alone`: begins or extends the period while no other node is heard, and forgets it a
   * grace time after its end.
   */
  #noteSilence(seenAt: Millis, wall: Millis): void {
    const { graceMs, writeMs } = this.#init
    if (this.#alone !== undefined && seenAt - this.#alone.until > graceMs) this.#alone = undefined
    const heardAt = this.#heardAt ?? 0
    if (wall - heardAt <= ALONE_SHARE * graceMs) return
    // The period begins a little before the last contact. A node that has stopped meanwhile may
    // have had writes in flight, so it goes back by `writeMs`. A node that kept running has
    // completed those.
    const from = heardAt - (wall - seenAt > ALONE_SHARE * graceMs ? writeMs : LAST_MESSAGES_MS)
    this.#alone = { from: Math.min(this.#alone?.from ?? from, from), until: wall }
  }

  /** Puts the copies in doubt. Several absences merge into one doubt.
   * @param wasAwake the node was running, but cut off */
  #beginDoubt(since: Millis, wasAwake: boolean): void {
    const earlier = this.#doubt ?? { since, wasAwake }
    this.#doubt = { since: Math.max(earlier.since, since), wasAwake: earlier.wasAwake && wasAwake }
    this.#isInTouch = false
    this.#init.doubted()
  }

  /** The interval between uptime records. */
  get #everyMs(): Millis {
    return Math.min(UPTIME_EVERY_MS, Math.ceil(this.#init.graceMs / UPTIME_WRITES_PER_GRACE))
  }

  /** Whether another node was heard within the last interval between uptime records. */
  hearsOthers(wall: Millis): boolean {
    return wall - (this.#heardAt ?? 0) <= this.#everyMs
  }

  /** Undefined if no copy is in doubt. */
  get doubt(): LongAbsence | undefined {
    return this.#doubt
  }

  get isInTouch(): boolean {
    return this.#isInTouch
  }

  /**
   * Whether the node has been running, and has heard from no other node for longer than the grace
   * time.
   */
  get isCutOff(): boolean {
    return this.#doubt?.wasAwake === true && !this.#isInTouch
  }

  /**
   * Whether a version that this node wrote at `time` may have reached no other node before its
   * latest return.
   */
  wasAloneAt(time: Millis): boolean {
    return this.#alone !== undefined && this.#alone.from <= time && time <= this.#alone.until
  }

  /**
   * Whether this node was a home of all its copies, and in touch with other nodes, less than the
   * grace time ago. A deletion that its copies have missed came after that, so the tombstone still
   * exists. After a long partition, this keeps the writes that were made in this node's part of the
   * network from being taken for deleted.
   */
  wasHomeOfAllLately(wall: Millis): boolean {
    return this.#homeOfAllAt !== undefined && wall - this.#homeOfAllAt < this.#init.graceMs
  }

  /** Whether a message that arrives now may have been sent before a long pause. */
  isCatchingUp(now: Millis): boolean {
    return now < this.#resumedAt + BACKLOG_MS
  }

  /**
   * Since when this node has been present without a long absence, and has had room for all copies.
   */
  get since(): Millis {
    return this.#since ?? Number.POSITIVE_INFINITY
  }

  deadline(): Deadline | undefined {
    if (this.#nextWriteAt === undefined) return undefined
    return { at: this.#nextWriteAt, reason: 'note that this node is there' }
  }
}

export interface QuarantineInit extends SurveyInit {
  readonly absence: Pick<Absence, 'doubt' | 'isCutOff' | 'isInTouch' | 'knowsHomes'>
  /**
   * Whether this node may have acknowledged a version of the record that no other node has
   * received.
   */
  readonly mayBeOnlyCopy: (record: ObjectRecord) => boolean
  /** Whether this node had never exchanged copies with the home before its absence. */
  readonly isStranger: (home: NodeId) => boolean
  /** A time that has passed by the clocks of the peers too, if any is known. */
  readonly confirmedTime: () => Millis | undefined
}

/**
 * How far a checked copy is trusted. `good`: until the doubt ends. `superseded`: a home knows of a
 * later version, so the copy is used now and checked again at each load. `provisional`: it is used
 * although no home could judge it yet.
 */
type Trust = 'good' | 'superseded' | 'provisional'

/** Keys remembered as trusted. */
const MAX_TRUSTED_KEYS = 10_000

const UNSURE: Failure = {
  code: 'STORAGE_FAILED',
  message: 'this node was away for a long time, and the other homes have not yet confirmed its copy'
}

/**
 * After a long absence, each older copy is in doubt until anti-entropy has compared everything.
 * When such a copy is loaded, the other homes are asked what they know of it (survey.ts). A witness
 * is a home that would have the object unless it was deleted, but knows none of the copy's
 * versions. The first row that fits applies:
 *
 *   a home confirms a version   The copy is as good as theirs, and merging does the rest. If a home
 *                               knows that a version was superseded, the copy is trusted this once:
 *                               soon the homes may have forgotten that, too.
 *   enough witnesses            The object was probably deleted. The copy is set aside: it leaves
 *                               the replica, but stays on the disk for the operator, because it may
 *                               also be the last one.
 *   not all homes answer        Nothing can be said about the key for now. That also holds just
 *                               after the return, because the key may have other homes by now.
 *   otherwise                   Nobody can have forgotten a deletion, as when the whole cluster was
 *                               off. The copy stays.
 *
 * A home that doubts its own copy confirms nothing. But unless there is a witness, it spares this
 * node the wait for homes that are down.
 *
 * With W = 1, the node may have acknowledged writes by itself, during its absence or just before.
 * It does not doubt those. And while it is still cut off, it serves its copies as it did before: it
 * sends nothing to homes that are down.
 */
export class Quarantine {
  readonly #init: QuarantineInit
  #trusted = new LruMap<Key, Trust>(MAX_TRUSTED_KEYS)
  readonly #doubted = new Map<Key, ObjectRecord>()
  #usedSupersededAt = Number.NEGATIVE_INFINITY
  #hasUnconfirmed = false

  constructor(init: QuarantineInit) {
    this.#init = init
  }

  /** Forgets which copies were found to be good. */
  distrustAll(): void {
    this.#trusted = new LruMap(MAX_TRUSTED_KEYS)
  }

  /**
   * Whether all copies that were loaded since the last call are trusted now. Any other may still be
   * on the disk, so the doubt has to last.
   */
  hasConfirmedAll(): boolean {
    const hadUnconfirmed = this.#hasUnconfirmed
    this.#hasUnconfirmed = false
    return !hadUnconfirmed && this.#doubted.size === 0
  }

  /** Whether the other homes have to be asked about the copy before it is used. */
  doubts(key: Key, record: ObjectRecord): boolean {
    const { doubt } = this.#init.absence
    if (doubt === undefined || isEmptyRecord(record) || this.#trusted.get(key) === 'good')
      return false
    // Only a signed deletion ends an owned key, and that is never forgotten.
    if (isOwned(key)) return false
    if (this.#init.mayBeOnlyCopy(record)) return false
    // Uptime records are rarer than writes, and clocks differ. So a copy that seems to be written a
    // little later is from before the absence, too.
    const cutoff = doubt.since + this.#init.options.graceMs / 2
    return (
      endOfLife(record) === undefined &&
      record.siblings.every((version) => clientTimeOf(version) < cutoff)
    )
  }

  /** Whether the copy may yet be set aside. */
  isUnconfirmed(key: Key, record: ObjectRecord): boolean {
    return this.doubts(key, record) && this.#trusted.get(key) !== 'superseded'
  }

  /**
   * The record of a copy that the homes are being asked about. They get it if they ask, because
   * they may be in doubt themselves.
   */
  doubted(key: Key): ObjectRecord | undefined {
    return this.#doubted.get(key)
  }

  /**
   * Whether a superseded copy may still be on its way from this node. A home that has purged the
   * tombstone meanwhile would take it in.
   */
  get mayHaveSentSuperseded(): boolean {
    return this.#init.now() < this.#usedSupersededAt + BACKLOG_MS
  }

  /**
   * The disk has read a copy. The replica gets it at once, unless the other homes have to be asked
   * first.
   */
  loaded(key: Key, copy: Copy): void {
    const { self, replica, preferences, now, n, absence, isDown } = this.#init
    if (!this.doubts(key, copy.record)) return replica.loaded(key, copy)
    this.#doubted.set(key, copy.record)
    this.#trusted.delete(key)
    preferences.find(key, now(), (list) => {
      const others = list.slice(0, ownQuorum(copy.record)?.n ?? n).filter((home) => home !== self)
      const isUnreachable = others.every(isDown)
      const knowsHomes = absence.knowsHomes(now())
      // A node that has just returned may not have met the homes yet. It serves the copy only while
      // it hears from nobody, because it could otherwise pass it on. If no other home is up, the
      // copy is used provisionally by a node that is still cut off, or if the homes are too few to
      // supply WITNESSES.
      if (list.length <= 1 && absence.isInTouch && !knowsHomes) this.#refuse(key)
      else if (others.length === 0) this.#trust(key, copy, knowsHomes ? 'good' : 'provisional')
      else if (isUnreachable && (absence.isCutOff || others.length < WITNESSES))
        this.#trust(key, copy, 'provisional')
      else this.#ask(key, copy, others)
    })
  }

  /** Asks the other homes, and applies the table above the class. */
  #ask(key: Key, copy: Copy, homes: readonly NodeId[]): void {
    const { n, replica, absence, counts, now, isDown } = this.#init
    const knowsHomes = absence.knowsHomes(now())
    const subject = {
      homes,
      n,
      key,
      record: copy.record,
      awaySince: () => absence.doubt?.since ?? 0
    }
    surveyHomes(this.#init, subject, (survey) => {
      const { isKnown, isConfirmed, isSuperseded, silent } = survey
      if (isSuperseded) this.#usedSupersededAt = now()
      const trust = isSuperseded ? 'superseded' : 'good'
      if (isConfirmed) return this.#trust(key, copy, trust)
      const witnesses = this.#witnessesIn(survey)
      const isComplete = silent === 0 && knowsHomes
      const needed = isComplete ? this.#fewestWitnesses(copy.record) : WITNESSES
      if (witnesses >= needed) {
        this.#doubted.delete(key)
        this.#hasUnconfirmed = true
        counts.add('disowned')
        return replica.setAside(key, copy)
      }
      // The silent homes need not be awaited if no home is a witness, all silent ones are down, and
      // either a home knows the copy or the homes are too few to supply WITNESSES. A home that is
      // up and silent is not spared: it may be a witness that is just trying to fetch this
      // copy.
      const isUncontested = witnesses === 0 && silent <= homes.filter(isDown).length
      const canSpareSilent = isUncontested && (isKnown || homes.length < WITNESSES)
      if (isComplete || canSpareSilent)
        return this.#trust(key, copy, knowsHomes ? trust : 'provisional')
      this.#refuse(key)
    })
  }

  /**
   * The number of witnesses. A home that has joined during the absence counts once it has run for
   * the grace time. On an open network, it counts only if an older home is a witness too.
   */
  #witnessesIn({ witnesses, latecomers }: Survey): number {
    const { options, isStranger, confirmedTime } = this.#init
    if (options.isOpenNetwork && witnesses === 0) return 0
    const joinedBy = (confirmedTime() ?? 0) - options.graceMs
    return (
      witnesses +
      latecomers.filter(({ home, since }) => since <= joinedBy && isStranger(home)).length
    )
  }

  /**
   * How many witnesses suffice if all homes have answered. That is one, except in two cases. On an
   * open network, a single witness may lie. And an object with a smaller N than the default may
   * have lost all its homes together, which outages.ts does not notice. A home may then lack it
   * although it was never deleted.
   */
  #fewestWitnesses(record: ObjectRecord): number {
    const { options, n } = this.#init
    return options.isOpenNetwork || (ownQuorum(record)?.n ?? n) < n ? WITNESSES : 1
  }

  #refuse(key: Key): void {
    this.#hasUnconfirmed = true
    // Homes whose questions have waited for this load still get the doubted record.
    this.#init.replica.unloaded(key, UNSURE)
    this.#doubted.delete(key)
  }

  #trust(key: Key, copy: Copy, trust: Trust): void {
    this.#doubted.delete(key)
    if (trust === 'provisional') this.#hasUnconfirmed = true
    else this.#trusted.set(key, trust)
    this.#init.replica.loaded(key, copy)
  }
}
