// The simulator's virtual time: a queue of actions, each with the moment when it is due. The clock jumps from one moment to the next, so no
// real time passes.
//
// Actions that are due at the same moment run in the order in which they were added. The queue is a binary heap, because adding and
// removing actions is most of what a simulation does.
import type { Cancel, Millis } from '@halley/model'

export type Action = () => void

interface Entry {
  readonly at: Millis
  readonly order: number
  /** Absent if the action was cancelled. */
  action: Action | undefined
  readonly cause: unknown
}

export class Agenda {
  /** What has caused the current action, such as a client's request. Each action inherits it from the one that added it. */
  cause: unknown
  readonly #heap: Entry[] = []
  #order = 0
  #now: Millis = 0

  /** Virtual milliseconds since the world began. */
  get now(): Millis {
    return this.#now
  }

  /** Runs `action` in `ms` milliseconds, unless it is cancelled before. */
  after(ms: Millis, action: Action): Cancel {
    const entry: Entry = { at: this.#now + Math.max(0, ms), order: this.#order++, action, cause: this.cause }
    this.#push(entry)
    return () => {
      entry.action = undefined
    }
  }

  /** Lets `ms` pass, or ends earlier if `stop` returns true. */
  pass(ms: Millis, stop?: () => boolean): void {
    this.run(this.#now + ms, stop)
  }

  /** Lets time pass until `until`, or until `stop` returns true. */
  run(until: Millis, stop: () => boolean = NEVER): void {
    while (!stop()) {
      const first = this.#heap[0]
      if (first === undefined || first.at > until) {
        this.#now = Math.max(this.#now, until)
        return
      }
      this.#pop()
      const { action } = first
      if (action === undefined) continue
      this.#now = first.at
      this.cause = first.cause
      action()
    }
  }

  #push(entry: Entry): void {
    const heap = this.#heap
    let at = heap.length
    heap.push(entry)
    while (at > 0) {
      const above = (at - 1) >> 1
      const parent = heap[above] as Entry
      if (isBefore(parent, entry)) break
      heap[at] = parent
      at = above
    }
    heap[at] = entry
  }

  /** Removes the first entry. The last one takes its place, and sinks to where it belongs. */
  #pop(): void {
    const heap = this.#heap
    const entry = heap.pop() as Entry
    if (heap.length === 0) return
    let at = 0
    for (;;) {
      let min = 2 * at + 1
      const left = heap[min]
      if (left === undefined) break
      const right = heap[min + 1]
      const child = right !== undefined && isBefore(right, left) ? right : left
      if (child === right) min++
      if (isBefore(entry, child)) break
      heap[at] = child
      at = min
    }
    heap[at] = entry
  }
}

function isBefore(a: Entry, b: Entry): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order)
}

const NEVER = (): boolean => false
