// A priority queue of deadlines. The node's state machines use it instead of timers, and the code
// that drives them sleeps until `next`.
//
// Most deadlines are cancelled before they are due, and most are set with one of a few delays, such
// as 1 s and 5 s. So the deadlines are kept in sorted lists (runs). A new deadline is appended to a
// run whose last deadline is not later. In effect there is a run for each delay:
//
//   now 0   +5 s, +1 s      [5000]              [1000]
//   now 7   +5 s, +1 s      [5000 5007]         [1000 1007]
//
// The next deadline is the first one of some run. If a deadline fits nowhere and there are MAX_RUNS
// runs already, it is inserted into the first run. Cancelled deadlines are removed lazily.
import type { Deadline, Millis } from '../time.ts'

interface Entry<T> {
  readonly at: Millis
  readonly order: number
  readonly reason: string
  readonly item: T
  cancelled: boolean
}

/** Cancels a deadline. Does nothing if it is cancelled already, or was due. */
export type Cancel = () => void

/** With more runs, looking through them would take longer than inserting a deadline into a run. */
const MAX_RUNS = 8

/** Fewer cancelled or removed entries than this are not worth compacting an array. */
const MIN_GARBAGE = 64

export class Deadlines<T> {
  #runs: Run<T>[] = []
  #order = 0
  #cancelled = 0
  /**
   * Cache of `next`, which a driver calls after every input. Null if the deadlines have changed
   * since.
   */
  #next: Deadline | undefined | null

  /** Sets a deadline. Deadlines with the same time are due in the order in which they were set. */
  set(at: Millis, reason: string, item: T): Cancel {
    const entry: Entry<T> = { at, order: this.#order++, reason, item, cancelled: false }
    this.#insert(entry)
    this.#next = null
    return () => {
      if (entry.cancelled) return
      entry.cancelled = true
      this.#next = null
      if (++this.#cancelled > MIN_GARBAGE) this.#sweep()
    }
  }

  /** The earliest deadline, if any. */
  next(): Deadline | undefined {
    if (this.#next !== null) return this.#next
    const first = this.#earliest()?.first
    this.#next = first === undefined ? undefined : { at: first.at, reason: first.reason }
    return this.#next
  }

  /** Removes and returns everything that is due at `now`, earliest first. */
  due(now: Millis): T[] {
    const items: T[] = []
    for (;;) {
      const run = this.#earliest()
      const first = run?.first
      if (run === undefined || first === undefined || first.at > now) return items
      run.shift()
      first.cancelled = true
      this.#next = null
      items.push(first.item)
    }
  }

  /** Appends the entry to the run whose last entry is the latest of those that are not later. */
  #insert(entry: Entry<T>): void {
    let best: Run<T> | undefined
    for (const run of this.#runs) {
      if (run.last <= entry.at && (best === undefined || run.last > best.last)) best = run
    }
    if (best !== undefined) best.push(entry)
    else if (this.#runs.length < MAX_RUNS) this.#runs.push(new Run(entry))
    else (this.#runs[0] as Run<T>).insert(entry)
  }

  /** The run that begins with the earliest entry. */
  #earliest(): Run<T> | undefined {
    let earliest: Run<T> | undefined
    for (let at = 0; at < this.#runs.length; at++) {
      const run = this.#runs[at] as Run<T>
      this.#cancelled -= run.dropCancelled()
      if (run.first === undefined) this.#runs.splice(at--, 1)
      else if (earliest === undefined || isEarlier(run.first, earliest.first as Entry<T>))
        earliest = run
    }
    return earliest
  }

  /** Removes the cancelled entries once they are more than half of all. */
  #sweep(): void {
    let length = 0
    for (const run of this.#runs) length += run.length
    if (this.#cancelled <= length / 2) return
    for (const run of this.#runs) run.sweep()
    this.#cancelled = 0
  }
}

/** Entries in the order in which they fall due. */
class Run<T> {
  #entries: Entry<T>[]
  /** The entries before this index are removed already. */
  #from = 0
  /** When the last entry is due. */
  last: Millis

  constructor(entry: Entry<T>) {
    this.#entries = [entry]
    this.last = entry.at
  }

  get length(): number {
    return this.#entries.length - this.#from
  }

  get first(): Entry<T> | undefined {
    return this.#entries[this.#from]
  }

  push(entry: Entry<T>): void {
    this.#entries.push(entry)
    this.last = entry.at
  }

  /** Inserts an entry in order, after those with the same time. */
  insert(entry: Entry<T>): void {
    let [from, to] = [this.#from, this.#entries.length]
    while (from < to) {
      const middle = (from + to) >> 1
      if (isEarlier(entry, this.#entries[middle] as Entry<T>)) to = middle
      else from = middle + 1
    }
    this.#entries.splice(from, 0, entry)
    this.last = (this.#entries.at(-1) as Entry<T>).at
  }

  shift(): void {
    this.#from++
    if (this.#from < MIN_GARBAGE || this.#from < this.#entries.length / 2) return
    this.#entries.splice(0, this.#from)
    this.#from = 0
  }

  /** Removes cancelled entries at the beginning. Returns how many. */
  dropCancelled(): number {
    let dropped = 0
    for (; this.first?.cancelled; dropped++) this.shift()
    return dropped
  }

  sweep(): void {
    this.#entries = this.#entries.slice(this.#from).filter(({ cancelled }) => !cancelled)
    this.#from = 0
    this.last = this.#entries.at(-1)?.at ?? Number.NEGATIVE_INFINITY
  }
}

function isEarlier<T>(a: Entry<T>, b: Entry<T>): boolean {
  return a.at !== b.at ? a.at < b.at : a.order < b.order
}
