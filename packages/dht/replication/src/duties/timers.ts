// Runs the timers of objects when they are due. A node may hold a million timers. They are on the
// disk, in the order of time (model/stored/timer-entry.ts). In memory are only the next ones, with
// one deadline for the first.
//
//   read from the disk, or stored
//     └──► waiting ──► due ──► checking ─► this home acts? ────► running ──► done
//           ▲   ▲                                 │                 │
//           │   └── not yet: waits until then ◄───┘                 │
//           └────── the object was not written: tries again ◄───────┘
//
// An object's homes are its N replicas. There are two kinds of timers:
//   primary   runs once for the object, at the first home that is up (precedence.ts). The event
//             writes the next due time, which is replicated to all homes. Each other home waits
//             `timerPatienceMs` for every home before it, and takes over if its own copy still
//             shows the timer as due.
//   replica   runs at every home, for that home alone.
//
// Paging. The upcoming timers up to a point in time, the horizon, are in memory. Later ones are
// read a page at a time. If too many are stored before the horizon, it moves nearer.
//
// The backlog. Timers that cannot run must hold up no others, so they do not count against the
// pages, and may take only a part of the slots (`timersAtOnce`). The latest MAX_RETRIES that have
// failed are retried from memory. The others are left on the disk, where a review finds them again
// (timer-review.ts). The timers of objects that this node is not a home of are left there too,
// because it may become one. The review also takes over if more than a page of timers is overdue at
// the start, because those may be the ones that could not run before.
//
// Invariants:
// 1. An object has at most one alarm, which stands for its next timer. So this node never runs two
//    of its ticks at once.
// 2. At most `timersAtOnce` alarms are `checking` or `running`. Each of them ends in `#release`.
// 3. An alarm is only a reminder. The stored copy is read again before a tick, and decides whether
//    the timer is due.

import {
  type Cancel,
  CountMap,
  type Deadline,
  Deadlines,
  earliest,
  type Millis
} from '@halley/basics'
import {
  activeSiblings,
  compareTimerEntries,
  correctForClockRollback,
  type DueTimes,
  dueTimesOf,
  earliestDue,
  type Key,
  type Timer,
  type TimerEntry
} from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { ReplicationEffect } from '../effects.ts'
import type { ReplicationOptions } from '../options.ts'
import type { Parts } from '../parts.ts'
import type { Copy } from '../replica/copy.ts'
import { countHomesBefore, type PrecedenceInit } from './precedence.ts'
import { TimerReview } from './timer-review.ts'

export type TimersEffect = ReplicationEffect & { type: 'timer' | 'storage.timers' }

export interface TimersInit extends PrecedenceInit, Pick<Parts, 'replica' | 'counts' | 'wall'> {
  readonly options: Pick<ReplicationOptions, 'timersAtOnce' | 'timerPatienceMs'>
  readonly emit: (effect: TimersEffect) => void
}

/**
 * Timers of one page. The next page is read when less than half a page is in memory. The horizon
 * moves nearer when there are more than MAX_PAGES pages.
 */
const PAGE_SIZE = 1_000
const MAX_PAGES = 4

/**
 * A tick that could not be written is retried after twice RETRY_MS. The delay doubles with each
 * further failure, up to LONGEST_RETRY_MS.
 */
const RETRY_MS = 1_000
const LONGEST_RETRY_MS = 300_000

const MAX_RETRIES = 1_000

/** The share of the slots that the backlog may take. Its ticks may each wait for a timeout. */
const BACKLOG_SHARE = 0.75

/** A clock that is set back by less than this merely delays timers by the same amount. */
const MAX_SET_BACK_MS = 60_000

/**
 * The in-memory state of an object's next timer. A `TimerEntry` is its entry on the disk: the key
 * and the due time.
 */
interface Alarm extends TimerEntry {
  /**
   * Why it is in memory: it lies before the horizon, its tick has failed, or the review has read
   * it. The last two are the backlog.
   */
  readonly kind: 'upcoming' | 'retry' | 'reviewed'
  /**
   * `due`: it waits for a free slot. `checking`: the copy is read, and the homes are looked up.
   * `running`: the objects core has the tick.
   */
  phase: 'waiting' | 'due' | 'checking' | 'running'
  /** Consecutive attempts in which the object was not written. */
  tries: number
  /**
   * What has become of the due time while the alarm was checked or run. `none`: this node has no
   * timer left to wait for.
   */
  nextDue: Millis | 'unchanged' | 'none'
  cancel: Cancel
}

/** The alarms that are due, and wait for a slot. */
interface Queue {
  readonly due: Alarm[]
  /** Alarms of this queue in the phases `checking` and `running`. */
  inFlight: number
}

/**
 * The page that is being read. The `first` comes without being asked for. An `outdated` one follows
 * a horizon that has moved since.
 */
type Reading = 'first' | 'upcoming' | 'outdated' | 'review' | 'nothing'

export class Timers {
  readonly #init: TimersInit
  readonly #alarms = new Map<Key, Alarm>()
  /** When timers are due, by the wall clock. */
  readonly #dueTimes = new Deadlines<Alarm>()
  /** When to try again, by the monotonic clock. */
  readonly #retries = new Deadlines<Alarm>()
  readonly #kinds = new CountMap<Alarm['kind']>()
  /** The keys of the retries, in the order of their first failures. */
  readonly #failing = new Set<Key>()
  readonly #upcoming: Queue = { due: [], inFlight: 0 }
  readonly #backlog: Queue = { due: [], inFlight: 0 }
  readonly #review = new TimerReview()
  #isAdvancing = false
  /**
   * All timers up to this one are in memory, or left to the review. Undefined before the first
   * page.
   */
  #horizon: TimerEntry | undefined
  /** The disk has no timers beyond the horizon. */
  #isComplete = false
  #reading: Reading = 'first'
  /** When the first page came, by the monotonic clock. */
  #startedAt = Number.NEGATIVE_INFINITY
  /** How far the wall clock was ahead of the monotonic one at the last check. */
  #lastWallAhead = Number.NEGATIVE_INFINITY

  constructor(init: TimersInit) {
    this.#init = init
  }

  /**
   * Answers the effect `storage.timers`, and comes once after the start. `last`: the disk has no
   * more timers.
   */
  upcoming(entries: readonly TimerEntry[], last: boolean): void {
    const reading = this.#reading
    if (reading === 'first') this.#startedAt = this.#init.now()
    this.#reading = 'nothing'
    if (reading === 'review') this.#takeReviewed(entries, last)
    else if (reading === 'first' && !last && this.#isOverdue(entries.at(-1))) this.#skipOverdue()
    else if (reading === 'first' || reading === 'upcoming') this.#takeUpcoming(entries, last)
    this.#readPage()
  }

  /** A copy is durable. Its next timer is due at `due`; undefined if it has none any more. */
  stored(key: Key, due: Millis | undefined): void {
    const alarm = this.#alarms.get(key)
    if (alarm?.phase === 'checking' || alarm?.phase === 'running') {
      alarm.nextDue = due ?? 'none'
      return
    }
    if (alarm !== undefined) this.#drop(alarm)
    if (due !== undefined) this.#add({ key, due })
    this.#readPage()
  }

  /**
   * Answers the effect `timer`.
   *
   * @param done whether onTimer has run; otherwise the object could not be read or written, or the
   *   handler could not run
   */
  ran(key: Key, done: boolean): void {
    const alarm = this.#alarms.get(key)
    if (alarm?.phase !== 'running') return
    if (!done) this.#init.counts.add('ticksPutOff')
    else if (alarm.kind !== 'upcoming' && alarm.nextDue !== 'unchanged')
      this.#review.succeeded(this.#init.now())
    this.#ended(alarm)
  }

  deadline(): Deadline | undefined {
    const at = this.#reviewPageAt
    const page =
      at === Number.POSITIVE_INFINITY ? undefined : { at, reason: 'overdue timers are reviewed' }
    const next = this.#dueTimes.next()
    const due = next === undefined ? undefined : { ...next, at: next.at - this.#wallAhead }
    return earliest(due, this.#retries.next(), page)
  }

  tick(now: Millis): void {
    const setBackMs = this.#lastWallAhead - this.#wallAhead
    if (setBackMs > MAX_SET_BACK_MS) this.#makeAllDue()
    this.#lastWallAhead = this.#wallAhead
    for (const alarm of [...this.#dueTimes.due(now + this.#wallAhead), ...this.#retries.due(now)])
      this.#makeDue(alarm)
    this.#advance()
    this.#readPage()
  }

  /** Timers in memory. */
  get size(): number {
    return this.#alarms.size
  }

  /** By how much the wall clock is ahead of the monotonic one. */
  get #wallAhead(): Millis {
    return this.#init.wall() - this.#init.now()
  }

  /**
   * The wall clock was set back. Repeating timers must not wait for it to catch up, so all waiting
   * alarms are checked now. The check computes their due times again (`correctForClockRollback`).
   */
  #makeAllDue(): void {
    for (const alarm of this.#alarms.values()) if (alarm.phase === 'waiting') this.#makeDue(alarm)
  }

  // ── one timer that is due ──

  #makeDue(alarm: Alarm): void {
    alarm.cancel()
    alarm.phase = 'due'
    this.#queueOf(alarm).due.push(alarm)
  }

  #queueOf({ kind }: Alarm): Queue {
    return kind === 'upcoming' ? this.#upcoming : this.#backlog
  }

  /** Starts due alarms while there are free slots. */
  #advance(): void {
    // An alarm may end at once, and a page of such alarms would overflow the stack.
    if (this.#isAdvancing) return
    this.#isAdvancing = true
    for (let queue = this.#nextQueue(); queue !== undefined; queue = this.#nextQueue()) {
      const alarm = queue.due.shift() as Alarm
      const isReplaced = this.#alarms.get(alarm.key) !== alarm
      if (isReplaced) continue
      queue.inFlight++
      alarm.phase = 'checking'
      this.#init.replica.read(alarm.key, {
        refused: () => this.#ended(alarm),
        onCopy: (copy) => this.#check(alarm, copy)
      })
    }
    this.#isAdvancing = false
  }

  /** The queue that gets a free slot. If both wait, it is the one that holds fewer. */
  #nextQueue(): Queue | undefined {
    const { timersAtOnce } = this.#init.options
    const upcoming = this.#upcoming
    const backlog = this.#backlog
    if (upcoming.inFlight + backlog.inFlight >= timersAtOnce) return undefined
    const mayTakeBacklog = backlog.due.length > 0 && backlog.inFlight < timersAtOnce * BACKLOG_SHARE
    if (upcoming.due.length === 0) return mayTakeBacklog ? backlog : undefined
    return mayTakeBacklog && backlog.inFlight < upcoming.inFlight ? backlog : upcoming
  }

  #check(alarm: Alarm, copy: Copy): void {
    const { key } = alarm
    const dueTimes = this.#dueTimesOf(key, copy)
    const due = earliestDue(dueTimes)
    if (due !== undefined && due <= this.#init.wall())
      return countHomesBefore(this.#init, key, copy.record, (before) =>
        this.#runOrWait(alarm, dueTimes, before)
      )

    // The timer is not due after all. A time that was stored during the read takes precedence over
    // the copy's.
    if (typeof alarm.nextDue !== 'number') alarm.nextDue = due ?? 'none'
    this.#ended(alarm)
  }

  #dueTimesOf(key: Key, { record, local }: Copy): DueTimes {
    const { self, wall } = this.#init
    return dueTimesOf(self, key, {
      siblings: correctForClockRollback(activeSiblings(record, wall()), wall()),
      local
    })
  }

  /** @param homesBefore how many live homes precede this node; undefined if it is not a home */
  #runOrWait(alarm: Alarm, { primary, replica }: DueTimes, homesBefore: number | undefined): void {
    const { wall, options } = this.#init
    if (homesBefore === undefined) {
      this.#leave(alarm)
      alarm.nextDue = 'none'
      return this.#ended(alarm)
    }
    if (replica !== undefined && replica <= wall()) return this.#run(alarm, 'replica')

    // Each earlier home gets its chance to run a primary timer first. That also holds for a timer
    // that was overdue at the start, or homes that start together would all run it, and conflict.
    const startedAt = Math.floor(this.#startedAt + this.#wallAhead)
    const since = Math.max(primary ?? Number.POSITIVE_INFINITY, startedAt)
    const takeOverAt = since + homesBefore * options.timerPatienceMs
    if (takeOverAt <= wall()) return this.#run(alarm, 'primary')
    // The backlog of the start may be too large to wait in memory.
    if (alarm.kind === 'reviewed' && since === startedAt && alarm.nextDue === 'unchanged') {
      this.#leave(alarm)
      alarm.nextDue = 'none'
    }
    if (alarm.nextDue === 'unchanged')
      this.#wait(alarm, Math.min(takeOverAt, replica ?? takeOverAt))
    this.#release(alarm)
  }

  #run(alarm: Alarm, on: Timer['on']): void {
    alarm.phase = 'running'
    this.#init.counts.add('ticksBegun')
    this.#init.emit({ type: 'timer', key: alarm.key, on })
  }

  /**
   * The alarm is not in progress any more. If the object was not written meanwhile, its timer is
   * still due, and is tried again.
   */
  #ended(alarm: Alarm): void {
    if (alarm.nextDue === 'unchanged') this.#retry(alarm)
    this.#release(alarm)
  }

  /**
   * Schedules a retry with backoff. If MAX_RETRIES are waiting, a timer that has failed for the
   * first time displaces the oldest retry, because it is more likely to succeed. Any other timer is
   * left to the review.
   */
  #retry(alarm: Alarm): void {
    const isFull = alarm.kind !== 'retry' && this.#failing.size >= MAX_RETRIES
    if (isFull) {
      const displaced = alarm.kind === 'upcoming' ? this.#oldestRetry() : undefined
      this.#leave(displaced ?? alarm)
      if (displaced === undefined) {
        alarm.nextDue = 'none'
        return
      }
      this.#drop(displaced)
    }
    const tries = alarm.tries + 1
    const retry = this.#put(alarm, 'retry', tries)
    const at = this.#init.now() + backoffMs(tries, RETRY_MS, LONGEST_RETRY_MS)
    retry.cancel = this.#retries.set(at, DUE, retry)
  }

  #oldestRetry(): Alarm | undefined {
    return this.#failing
      .values()
      .map((key) => this.#alarms.get(key) as Alarm)
      .find(isIdle)
  }

  /** The timer is left to the review. */
  #leave({ kind }: Alarm): void {
    this.#review.left(this.#init.now(), kind === 'reviewed')
  }

  /**
   * Frees the alarm's slot. If its due time is unchanged, the caller has already replaced the alarm
   * by a waiting one.
   */
  #release(alarm: Alarm): void {
    const { key, nextDue } = alarm
    this.#queueOf(alarm).inFlight--
    if (nextDue !== 'unchanged') this.#drop(alarm)
    if (typeof nextDue === 'number') this.#add({ key, due: nextDue })
    this.#readPage()
    this.#advance()
  }

  // ── what is in memory ──

  /** Keeps the timer in memory if it lies before the horizon. */
  #add(entry: TimerEntry): void {
    if (!this.#isBeforeHorizon(entry)) return
    this.#wait(entry, entry.due)
    if (this.#kinds.of('upcoming') > MAX_PAGES * PAGE_SIZE) this.#moveHorizonNearer()
  }

  #isBeforeHorizon(entry: TimerEntry): boolean {
    return (
      this.#isComplete ||
      (this.#horizon !== undefined && compareTimerEntries(entry, this.#horizon) <= 0)
    )
  }

  #isOverdue(entry: TimerEntry | undefined): boolean {
    return entry !== undefined && entry.due < Math.floor(this.#init.wall())
  }

  /** Gives the object an alarm that waits until this time of the wall clock. */
  #wait(entry: TimerEntry, at: Millis): void {
    const alarm = this.#put(entry, 'upcoming')
    alarm.cancel = this.#dueTimes.set(at, DUE, alarm)
  }

  /**
   * Gives the object a new alarm, in place of the one that is in progress. The caller says when it
   * is due.
   */
  #put({ key, due }: TimerEntry, kind: Alarm['kind'], tries = 0): Alarm {
    const replaced = this.#alarms.get(key)
    if (replaced !== undefined) this.#kinds.add(replaced.kind, -1)
    const alarm: Alarm = {
      key,
      due,
      kind,
      phase: 'waiting',
      tries,
      nextDue: 'unchanged',
      cancel: () => {}
    }
    this.#alarms.set(key, alarm)
    this.#kinds.add(kind, 1)
    if (kind === 'retry') this.#failing.add(key)
    else this.#failing.delete(key)
    return alarm
  }

  #drop(alarm: Alarm): void {
    alarm.cancel()
    this.#alarms.delete(alarm.key)
    this.#kinds.add(alarm.kind, -1)
    this.#failing.delete(alarm.key)
  }

  /** Drops the upcoming timers from memory, except for the first page of them. */
  #moveHorizonNearer(): void {
    const idle = [...this.#alarms.values()]
      .filter((alarm) => alarm.kind === 'upcoming' && isIdle(alarm))
      .sort(compareTimerEntries)
    const last = idle[Math.min(PAGE_SIZE, idle.length) - 1]
    if (last === undefined) return
    // A horizon in the past would bring the whole backlog back as upcoming timers.
    const isOverdue = this.#isOverdue(last)
    for (const alarm of isOverdue ? idle : idle.slice(PAGE_SIZE)) this.#drop(alarm)
    if (isOverdue) this.#skipOverdue()
    else this.#setHorizon({ due: last.due, key: last.key })
  }

  /** Leaves all overdue timers that are not in memory to the review. */
  #skipOverdue(): void {
    this.#setHorizon({ due: Math.floor(this.#init.wall()), key: '' })
    this.#review.skipped(this.#init.now())
  }

  #setHorizon(horizon: TimerEntry): void {
    this.#horizon = horizon
    this.#isComplete = false
    if (this.#reading === 'upcoming') this.#reading = 'outdated'
  }

  // ── reading pages ──

  /** When the review reads its next page: not before it is done with the last. */
  get #reviewPageAt(): Millis {
    const isReady = this.#reading === 'nothing' && this.#kinds.of('reviewed') === 0
    return (isReady ? this.#review.pageAt : undefined) ?? Number.POSITIVE_INFINITY
  }

  /**
   * Reads the next page of upcoming timers if few of them are in memory, or else that of the
   * review.
   */
  #readPage(): void {
    const now = this.#init.now()
    const isNeeded = !this.#isComplete && this.#kinds.of('upcoming') < PAGE_SIZE / 2
    if (isNeeded && this.#reading === 'nothing') this.#read('upcoming', this.#horizon)
    else if (this.#reviewPageAt <= now) this.#read('review', this.#review.nextPage(now))
  }

  #read(reading: Reading, after: TimerEntry | undefined): void {
    this.#reading = reading
    this.#init.emit({
      type: 'storage.timers',
      ...(after === undefined ? {} : { after }),
      max: PAGE_SIZE
    })
  }

  #takeUpcoming(entries: readonly TimerEntry[], last: boolean): void {
    this.#isComplete = last
    this.#horizon = entries.at(-1) ?? this.#horizon
    for (const entry of entries) if (!this.#alarms.has(entry.key)) this.#wait(entry, entry.due)
  }

  /** The review ends at the horizon. */
  #takeReviewed(entries: readonly TimerEntry[], last: boolean): void {
    const reviewed = entries.filter((entry) => this.#isBeforeHorizon(entry))
    const isOver = last || reviewed.length < entries.length
    this.#review.pageRead(isOver ? undefined : entries.at(-1), this.#init.now())
    for (const entry of reviewed)
      if (!this.#alarms.has(entry.key)) this.#makeDue(this.#put(entry, 'reviewed'))
    this.#advance()
  }
}

const DUE = 'a timer of an object is due'

function isIdle({ phase }: Alarm): boolean {
  return phase === 'waiting' || phase === 'due'
}
