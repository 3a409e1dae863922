// Queues that share a number of slots. A lane is served by one task at a time, so its items keep their order. Lanes take turns, and one that
// pauses holds up no other.
import type { Millis } from '@halley/model'

/** Works on the first items of a lane, and deletes those that it is done with. It calls `done` once, with the lane's pause. */
export type Serve<T> = (items: Set<T>, done: (pauseMs: Millis) => void) => void

export class Lanes<T> {
  readonly #serve: Serve<T>
  readonly #later: (ms: Millis, task: () => void) => void
  readonly #lanes = new Map<string, Set<T>>()
  readonly #ready = new Set<string>()
  #free: number

  constructor(slots: number, later: (ms: Millis, task: () => void) => void, serve: Serve<T>) {
    this.#free = slots
    this.#later = later
    this.#serve = serve
  }

  /** Whether `run` has something to do. */
  get isDue(): boolean {
    return this.#free > 0 && this.#ready.size > 0
  }

  add(lane: string, item: T): void {
    if (this.#lanes.get(lane)?.add(item) !== undefined) return
    this.#lanes.set(lane, new Set([item]))
    this.#ready.add(lane)
  }

  /** Fills each free slot once. */
  run(): void {
    let left = this.#free
    for (const lane of this.#ready) {
      if (left-- === 0) return
      this.#ready.delete(lane)
      this.#free--
      const items = this.#lanes.get(lane) as Set<T>
      const resume = (): void => void (items.size === 0 ? this.#lanes.delete(lane) : this.#ready.add(lane))
      this.#serve(items, (pauseMs) => {
        this.#free++
        if (pauseMs > 0) this.#later(pauseMs, resume)
        else resume()
      })
    }
  }
}
