// Runs the timers of objects when they are due. A node may hold a million timers. They are on the disk, in the order of time
// (model/stored/timer-entry.ts). In memory are only the next ones, with one deadline for the first.
//
//   read from the disk, or stored ──► waiting ──► due ──► checking ─► this home acts? ────► running ──► done
//                                      ▲   ▲                                 │                 │
//                                      │   └── not yet: waits until then ◄───┘                 │
//                                      └────── the object was not written: tries again ◄───────┘
//
// An object's homes are its N replicas. There are two kinds of timers:
//   primary   runs once for the object, at the first home that is up (precedence.ts). The event writes the next due time, which is
//             replicated to all homes. Each other home waits `timerPatienceMs` for every home before it, and takes over if its own copy
//             still shows the timer as due.
//   replica   runs at every home, for that home alone.
//
// Paging. All waiting timers up to a point in time, the horizon, are in memory. Later ones are read a page at a time. If too many are
// stored before the horizon, it moves nearer. A node that is not a home of an object drops its timer from memory. It may become a home
// later, so it reads all timers again after REVIEW_MS.
//
// Invariants:
// 1. An object has at most one alarm, which stands for its next timer. So this node never runs two of its ticks at once.
// 2. At most `timersAtOnce` alarms are `checking` or `running`. Each of them ends in `#release`.
// 3. An alarm is only a reminder. The stored copy is read again before a tick, and decides whether the timer is due.
import {
  activeSiblings,
  type Cancel,
  compareTimerEntries,
  correctForClockRollback,
  type Deadline,
  Deadlines,
  type DueTimes,
  dueTimesOf,
  earliest,
  earliestDue,
  type Key,
  type Millis,
  type Timer,
  type TimerEntry
} from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { ReplicationEffect } from '../effects.ts'
import type { ReplicationOptions } from '../options.ts'
import type { Parts } from '../parts.ts'
import type { Copy } from '../replica/copy.ts'
import { countHomesBefore, type PrecedenceInit } from './precedence.ts'

export type TimersEffect = ReplicationEffect & { type: 'timer' | 'storage.timers' }

export interface TimersInit extends PrecedenceInit, Pick<Parts, 'replica' | 'counts' | 'wall'> {
  readonly options: Pick<ReplicationOptions, 'timersAtOnce' | 'timerPatienceMs'>
  readonly emit: (effect: TimersEffect) => void
}

/**
 * Timers of one page. The next page is read when less than half a page is in memory. The horizon moves nearer when there are more than
 * MAX_PAGES pages.
 */
const PAGE_SIZE = 1_000
const MAX_PAGES = 4

/** A tick that could not be written is retried after twice RETRY_MS. The delay doubles with each further failure, up to LONGEST_RETRY_MS. */
const RETRY_MS = 1_000
const LONGEST_RETRY_MS = 300_000

const REVIEW_MS = 60_000

/** A clock that is set back by less than this merely delays timers by the same amount. */
const MAX_SET_BACK_MS = 60_000

/** The in-memory state of an object's next timer. A `TimerEntry` is its entry on the disk: the key and the due time. */
interface Alarm extends TimerEntry {
  /** `due`: it waits for a free slot. `checking`: the copy is read, and the homes are looked up. `running`: the objects core has the tick. */
  phase: 'waiting' | 'due' | 'checking' | 'running'
  /** Consecutive attempts in which the object was not written. */
  tries: number
  /** What has become of the due time while the alarm was checked or run. `none`: this node has no timer left to wait for. */
  nextDue: Millis | 'unchanged' | 'none'
  cancel: Cancel
}

type Paging =
  /** A page is being read. The first one comes without being asked for. */
  | 'reading'
  /** The disk may have timers beyond the horizon. */
  | 'partial'
  /** The disk has no timers beyond the horizon. */
  | 'complete'

export class Timers {
  readonly #init: TimersInit
  readonly #alarms = new Map<Key, Alarm>()
  /** When timers are due, by the wall clock. */
  readonly #dueTimes = new Deadlines<Alarm>()
  /** When to try again, by the monotonic clock. */
  readonly #retries = new Deadlines<Alarm>()
  readonly #due: Alarm[] = []
  /** Alarms in the phases `checking` and `running`. */
  #inFlight = 0
  /** All waiting timers up to this one are in memory. Undefined before the first page. */
  #horizon: TimerEntry | undefined
  #paging: Paging = 'reading'
  #reviewAt: Millis | undefined
  /** How far the wall clock was ahead of the monotonic one at the last check. */
  #lastWallAhead = Number.NEGATIVE_INFINITY

  constructor(init: TimersInit) {
    this.#init = init
  }

  /** Answers the effect `storage.timers`, and comes once after the start. `last`: the disk has no more timers. */
  upcoming(entries: readonly TimerEntry[], last: boolean): void {
    if (this.#paging !== 'reading') return
    this.#paging = last ? 'complete' : 'partial'
    this.#horizon = entries.at(-1) ?? this.#horizon
    for (const entry of entries) if (!this.#alarms.has(entry.key)) this.#wait(entry, entry.due)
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
   * @param done whether onTimer has run; otherwise the object could not be read or written, or the handler could not run
   */
  ran(key: Key, done: boolean): void {
    const alarm = this.#alarms.get(key)
    if (alarm?.phase !== 'running') return
    if (!done) this.#init.counts.add('ticksPutOff')
    this.#ended(alarm)
  }

  deadline(): Deadline | undefined {
    const at = this.#reviewAt
    const review = at === undefined ? undefined : { at, reason: 'timers are looked through again' }
    const next = this.#dueTimes.next()
    const due = next === undefined ? undefined : { ...next, at: next.at - this.#wallAhead }
    return earliest(due, this.#retries.next(), review)
  }

  tick(now: Millis): void {
    if (this.#reviewAt !== undefined && now >= this.#reviewAt) this.#review(now)
    const setBackMs = this.#lastWallAhead - this.#wallAhead
    if (setBackMs > MAX_SET_BACK_MS) this.#makeAllDue()
    this.#lastWallAhead = this.#wallAhead
    for (const alarm of [...this.#dueTimes.due(now + this.#wallAhead), ...this.#retries.due(now)]) {
      alarm.phase = 'due'
      this.#due.push(alarm)
    }
    this.#advance()
  }

  /** Timers in memory. */
  get size(): number {
    return this.#alarms.size
  }

  /** By how much the wall clock is ahead of the monotonic one. */
  get #wallAhead(): Millis {
    return this.#init.wall() - this.#init.now()
  }

  /** The wall clock was set back. Repeating timers do not wait for it to catch up (see correctForClockRollback). */
  #makeAllDue(): void {
    for (const alarm of this.#alarms.values()) {
      if (alarm.phase !== 'waiting') continue
      alarm.cancel()
      alarm.phase = 'due'
      this.#due.push(alarm)
    }
  }

  // ── one timer that is due ──

  /** Starts due alarms while there are free slots. */
  #advance(): void {
    while (this.#inFlight < this.#init.options.timersAtOnce) {
      const alarm = this.#due.shift()
      if (alarm === undefined) return
      const isReplaced = this.#alarms.get(alarm.key) !== alarm
      if (isReplaced) continue
      this.#inFlight++
      alarm.phase = 'checking'
      this.#init.replica.read(alarm.key, {
        refused: () => this.#ended(alarm),
        onCopy: (copy) => this.#check(alarm, copy)
      })
    }
  }

  #check(alarm: Alarm, copy: Copy): void {
    const { key } = alarm
    const dueTimes = this.#dueTimesOf(key, copy)
    const due = earliestDue(dueTimes)
    if (due !== undefined && due <= this.#init.wall())
      return countHomesBefore(this.#init, key, copy.record, (before) =>
        this.#runOrWait(alarm, dueTimes, before)
      )

    // The timer is not due after all. A time that was stored during the read takes precedence over the copy's.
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
    const { now, wall, options } = this.#init
    if (homesBefore === undefined) {
      this.#reviewAt ??= now() + REVIEW_MS
      alarm.nextDue = 'none'
      return this.#ended(alarm)
    }
    if (replica !== undefined && replica <= wall()) return this.#run(alarm, 'replica')

    // Each earlier home gets its chance to run a primary timer first.
    const takeOverAt = (primary ?? Number.POSITIVE_INFINITY) + homesBefore * options.timerPatienceMs
    if (takeOverAt <= wall()) return this.#run(alarm, 'primary')
    if (alarm.nextDue === 'unchanged') this.#wait(alarm, Math.min(takeOverAt, replica ?? takeOverAt))
    this.#release(alarm)
  }

  #run(alarm: Alarm, on: Timer['on']): void {
    alarm.phase = 'running'
    this.#init.counts.add('ticksBegun')
    this.#init.emit({ type: 'timer', key: alarm.key, on })
  }

  /** The alarm is not in progress any more. If the object was not written meanwhile, its timer is still due, and is tried again. */
  #ended(alarm: Alarm): void {
    if (alarm.nextDue === 'unchanged') {
      const tries = alarm.tries + 1
      const ms = backoffMs(tries, RETRY_MS, LONGEST_RETRY_MS)
      this.#wait(alarm, this.#init.now() + ms, this.#retries, tries)
    }
    this.#release(alarm)
  }

  /** Frees the alarm's slot. If its due time is unchanged, the caller has already replaced the alarm by a waiting one. */
  #release({ key, nextDue }: Alarm): void {
    this.#inFlight--
    if (nextDue !== 'unchanged') this.#alarms.delete(key)
    if (typeof nextDue === 'number') this.#add({ key, due: nextDue })
    this.#readPage()
    this.#advance()
  }

  // ── what is in memory ──

  /** Keeps the timer in memory if it lies before the horizon. */
  #add(entry: TimerEntry): void {
    const isBeforeHorizon = this.#horizon !== undefined && compareTimerEntries(entry, this.#horizon) <= 0
    if (!isBeforeHorizon && this.#paging !== 'complete') return
    this.#wait(entry, entry.due)
    if (this.#alarms.size > MAX_PAGES * PAGE_SIZE) this.#moveHorizonNearer()
  }

  /** Gives the object a waiting alarm. @param at a time of the wall clock, or of the monotonic one if `deadlines` is `#retries` */
  #wait({ key, due }: TimerEntry, at: Millis, deadlines = this.#dueTimes, tries = 0): void {
    const alarm: Alarm = { key, due, phase: 'waiting', tries, nextDue: 'unchanged', cancel: () => {} }
    alarm.cancel = deadlines.set(at, 'a timer of an object is due', alarm)
    this.#alarms.set(key, alarm)
  }

  #drop(alarm: Alarm): void {
    alarm.cancel()
    this.#alarms.delete(alarm.key)
  }

  /** Drops the waiting timers from memory, except for the first page of them. */
  #moveHorizonNearer(): void {
    const waiting = [...this.#alarms.values()]
      .filter(({ phase }) => phase === 'waiting')
      .sort(compareTimerEntries)
    for (const alarm of waiting.slice(PAGE_SIZE)) this.#drop(alarm)
    const last = waiting[Math.min(PAGE_SIZE, waiting.length) - 1]
    if (last === undefined) return
    this.#horizon = { due: last.due, key: last.key }
    if (this.#paging === 'complete') this.#paging = 'partial'
  }

  /** Reads the next page if few timers are in memory. */
  #readPage(): void {
    if (this.#paging !== 'partial' || this.#alarms.size >= PAGE_SIZE / 2) return
    this.#paging = 'reading'
    const after = this.#horizon
    this.#init.emit({ type: 'storage.timers', ...(after === undefined ? {} : { after }), max: PAGE_SIZE })
  }

  /** Reads all timers again, page by page: this node may have become a home of some that it had dropped. */
  #review(now: Millis): void {
    if (this.#paging === 'reading') {
      this.#reviewAt = now + REVIEW_MS
      return
    }
    this.#reviewAt = undefined
    for (const alarm of [...this.#alarms.values()]) if (alarm.phase === 'waiting') this.#drop(alarm)
    this.#horizon = undefined
    this.#paging = 'partial'
    this.#readPage()
  }
}
