// Wakes the ordered objects of a Raft group whose timers are due or whose lifetimes have ended.
// Only the leader does this, and the changes of a timer's run (a tick) and its next due time are
// one log entry. So a tick commits once.
//
// The leader goes through the due objects in passes. An object whose tick could not run, for
// example for lack of budget, is still due at the end of the pass, and is tried again a little
// later without holding up the others.
//
// The group's state has a key `w TIME KEY` for each object that has to be woken (format.ts), so a
// pass scans these keys in order of time.

import type { Millis } from '@halley/basics'
import { type Key, keyText, orderedKey, under } from '@halley/model'
import { keyNumber, NUMBER_KEY_BYTES } from '../disk/journal.ts'
import { unlessDamaged } from '../disk/layout.ts'
import { KEYS } from './format.ts'
import { type Store, wakeTime } from './store.ts'

/** The most ticks in flight. */
const CONCURRENCY = 32

/** How long after a tick that has changed nothing the next pass begins, at the latest. */
const RETRY_MS = 1_000

export class Timers {
  readonly #store: Store
  readonly #tick: (key: Key) => void
  readonly #running = new Set<Key>()
  /** In the group's time: when the next pass begins. */
  #nextAt: Millis = 0
  /** The last wake key that the current pass has reached. Undefined between passes. */
  #cursor: string | undefined

  /** @param tick runs a tick of the object. `ended` has to follow. */
  constructor(store: Store, tick: (key: Key) => void) {
    this.#store = store
    this.#tick = tick
  }

  /**
   * In how many milliseconds `run` is due. A pass continues when half of its ticks in flight have
   * ended.
   */
  get dueIn(): Millis {
    if (this.#cursor === undefined) return this.#nextAt - this.#store.time
    return this.#running.size <= CONCURRENCY / 2 ? 0 : Number.POSITIVE_INFINITY
  }

  /** Makes the next pass begin at this time at the latest. */
  expect(time: Millis): void {
    this.#nextAt = Math.min(this.#nextAt, time)
  }

  ended(key: Key, hasChanged: boolean): void {
    this.#running.delete(key)
    if (!hasChanged) this.expect(this.#store.time + RETRY_MS)
  }

  /** Continues the pass, or begins one. */
  run(): void {
    if (this.dueIn > 0) return
    if (this.#cursor === undefined) this.#nextAt = Number.POSITIVE_INFINITY
    for (const name of this.#nextDue()) this.#wake(name)
  }

  #nextDue(): string[] {
    const { time, view } = this.#store
    const names: string[] = []
    const span = { ...under(KEYS.timer), after: this.#cursor ?? KEYS.timer }
    this.#cursor = undefined
    for (const [name] of view.scan(span)) {
      const due = keyNumber(name, KEYS.timer.length)
      if (due > time) {
        this.expect(due)
        break
      }
      if (names.push(name) + this.#running.size < CONCURRENCY) continue
      this.#cursor = name
      break
    }
    return names
  }

  /**
   * Runs the tick for this key of a wake time (format.ts), or removes the key if the object is no
   * longer due at that time.
   */
  #wake(name: string): void {
    const store = this.#store
    const key = orderedKey(keyText(name.slice(KEYS.timer.length + NUMBER_KEY_BYTES)))
    if (this.#running.has(key)) return
    // Loading removes an object that has expired. A damaged one is reported when a client asks for
    // it.
    const found = unlessDamaged(() => ({ version: store.load(key) }))
    if (found === undefined) return
    if (wakeTime(found.version) === keyNumber(name, KEYS.timer.length)) {
      this.#running.add(key)
      this.#tick(key)
    } else if (store.view.read(name) !== undefined) store.append([[name, null]])
  }
}
