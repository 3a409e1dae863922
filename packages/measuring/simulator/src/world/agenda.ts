// The simulator's virtual time: a queue of actions, each with the moment when it is due. The clock
// jumps from one moment to the next, so no real time passes.
//
// Actions that are due at the same moment run in the order in which they were added.
import type { Cancel, Millis } from '@halley/basics'
import { Queue } from '../queue.ts'

export type Action = () => void

interface Entry {
  /** Absent if the action was cancelled. */
  action: Action | undefined
  readonly cause: unknown
}

export class Agenda {
  /**
   * What has caused the current action, such as a client's request. Each action inherits it from
   * the one that added it.
   */
  cause: unknown
  readonly #queue = new Queue<Entry>()
  #now: Millis = 0

  /** Virtual milliseconds since the world began. */
  get now(): Millis {
    return this.#now
  }

  /** Runs `action` in `ms` milliseconds, unless it is cancelled before. */
  after(ms: Millis, action: Action): Cancel {
    const entry: Entry = { action, cause: this.cause }
    this.#queue.add(this.#now + Math.max(0, ms), entry)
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
      const at = this.#queue.firstAt
      if (at === undefined || at > until) {
        this.#now = Math.max(this.#now, until)
        return
      }
      const { action, cause } = this.#queue.next() as Entry
      if (action === undefined) continue
      this.#now = at
      this.cause = cause
      action()
    }
  }
}

const NEVER = (): boolean => false
