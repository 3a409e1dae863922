// Periodically shrinks and purges the copies that are due (endings.ts). It lists the cells that the
// calendar names, and works through their due copies in batches, one at a time. A copy that cannot
// proceed goes back into the calendar, and holds up no other.
//
// A sweep yields to requests, unless the next one is already due. Otherwise a node that is always
// busy would fill up with expired values.
import type { Deadline, Millis } from '@halley/basics'
import type { IndexEntry, Key, NodeId } from '@halley/model'
import type { Listing } from '../effects.ts'
import type { BackgroundParts } from '../parts.ts'
import { bytesOf } from '../repair/queries.ts'
import type { Copy } from '../replica/copy.ts'
import { jittered } from '../throttle.ts'
import type { Agreement } from './agreement.ts'
import type { Calendar } from './calendar.ts'
import { collectAll } from './collect-all.ts'
import type { Endings, Step } from './endings.ts'

export interface SweepInit extends BackgroundParts {
  readonly calendar: Calendar
  readonly endings: Endings
  readonly agreement: Agreement
}

const LISTED_CELLS = 128
const LISTED_ENTRIES = 1_024

/** A batch ends at either limit. All its copies are in memory at once. */
const BATCH_KEYS = 128
const BATCH_BYTES = 4 * 1024 * 1024

/** After a change of the homes, the next sweep comes within this share of the interval. */
const EARLY_SHARE = 1 / 20

export class Sweep {
  readonly #init: SweepInit
  /** Undefined until the node knows its ranges. */
  #nextAt: Millis | undefined
  /** The time by which this sweep's copies are due. */
  #time: Millis = 0
  readonly #listings: Listing[] = []
  /** The listed copies that are due. All have the same N. */
  readonly #due: IndexEntry[] = []
  /** The homes that have not answered in this sweep. */
  readonly #silent = new Set<NodeId>()
  #isWorking = false
  /** The next sweep is due while this one is unfinished. This one then ignores the throttle. */
  #isLate = false

  constructor(init: SweepInit) {
    this.#init = init
  }

  /**
   * The homes have changed, so the next sweep is brought forward. A new home accepts no tombstones
   * that are old enough to be purged, and would seem to lack them until the other homes have purged
   * theirs.
   */
  rangesChanged(): void {
    const { now, options, prng } = this.#init
    const at = now() + jittered(options.reclaimEveryMs * EARLY_SHARE, prng)
    this.#nextAt = Math.min(this.#nextAt ?? at, at)
  }

  deadline(): Deadline | undefined {
    if (this.#nextAt === undefined || this.#isLate) return undefined
    return { at: this.#nextAt, reason: 'the next sweep for expired values and old tombstones' }
  }

  tick(now: Millis): void {
    if (this.#nextAt === undefined || now < this.#nextAt) return
    this.#isLate = this.#isWorking || this.#hasWork
    if (!this.#isLate) this.#begin(now)
    this.advance()
  }

  /** Starts the next piece of work if the throttle allows. To be called again when it opens. */
  advance(): void {
    const { throttle } = this.#init
    if (this.#isWorking) return
    if (!this.#hasWork) {
      this.#isLate = false
      return
    }
    // True if the throttle has given this work a place, which `done` has to free. A late sweep
    // proceeds without one.
    const isThrottled = throttle.begin()
    if (!isThrottled && !this.#isLate) return
    this.#isWorking = true
    const done = (): void => {
      this.#isWorking = false
      if (isThrottled) throttle.ended()
      this.advance()
    }
    if (this.#mayListMore) this.#list(this.#listings.shift() as Listing, done)
    else this.#end(this.#takeBatch(), done)
  }

  get #hasWork(): boolean {
    return this.#listings.length > 0 || this.#due.length > 0
  }

  /** Whether to list before the next batch: the batch is not full, and the listing has its N. */
  get #mayListMore(): boolean {
    const [listing] = this.#listings
    return (
      listing !== undefined &&
      this.#due.length < BATCH_KEYS &&
      (this.#due[0] ?? listing).n === listing.n
    )
  }

  #begin(now: Millis): void {
    const { calendar, endings, options, prng } = this.#init
    this.#nextAt = now + jittered(options.reclaimEveryMs, prng)
    this.#time = endings.time
    this.#silent.clear()
    for (const { n, cells } of calendar.takeDue(this.#time))
      for (let at = 0; at < cells.length; at += LISTED_CELLS)
        this.#listings.push({
          n,
          regions: [...cells.subarray(at, at + LISTED_CELLS)],
          max: LISTED_ENTRIES
        })
  }

  #list(listing: Listing, done: () => void): void {
    const { listings, calendar } = this.#init
    listings.ask(listing, ({ keys, more }) => {
      for (const entry of keys) {
        if (calendar.dueAt(entry) <= this.#time) this.#due.push(entry)
        else calendar.add(entry.position, entry)
      }
      if (more !== undefined) this.#listings.unshift({ ...listing, after: more })
      done()
    })
  }

  #takeBatch(): IndexEntry[] {
    let bytes = 0
    let count = 0
    for (const entry of this.#due) {
      if (count >= BATCH_KEYS || bytes >= BATCH_BYTES) break
      count++
      bytes += bytesOf(entry)
    }
    return this.#due.splice(0, count)
  }

  /**
   * Shrinks the copies that need no other home, then proposes the shrinking of the rest, and then
   * the purges.
   */
  #end(batch: readonly IndexEntry[], done: () => void): void {
    const { calendar } = this.#init
    const toShrink = batch.filter((entry) => calendar.shrinksAt(entry) <= this.#time)
    const toPurge = batch.filter((entry) => calendar.purgedAt(entry) <= this.#time)
    collectAll<IndexEntry, IndexEntry>(
      toShrink,
      (entry, remains) =>
        this.#shrinkAlone(entry.key, (isShrunk) => remains(isShrunk ? undefined : entry)),
      (whole) => this.#propose('shrink', whole, () => this.#propose('purge', toPurge, done))
    )
  }

  #shrinkAlone(key: Key, done: (isShrunk: boolean) => void): void {
    const { replica, endings } = this.#init
    const onCopy = ({ record }: Copy): void => {
      const ending = endings.dueAlone(key, record)
      if (ending === undefined) done(false)
      else endings.take(ending, done)
    }
    replica.read(key, { onCopy, refused: () => done(false) }, true)
  }

  #propose(step: Step, entries: readonly IndexEntry[], done: () => void): void {
    const { calendar, agreement } = this.#init
    const [first] = entries
    if (first === undefined) return done()
    const keys = entries.map(({ key }) => key)
    agreement.propose({ step, n: first.n, silent: this.#silent }, keys, (ended) => {
      for (const entry of entries)
        if (!ended.includes(entry.key)) calendar.add(entry.position, entry)
      done()
    })
  }
}
