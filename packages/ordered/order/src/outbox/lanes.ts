// Fair scheduling for the outbox: FIFO queues, called lanes, that share a limited number of slots.
// A task holds a slot while it works on a lane. A lane is served by one task at a time, so its
// items keep their order, and a lane that pauses holds up no other.
//
// Each lane has a tenant, such as the object that sent its webhook, and the tenants take turns. A
// tenant gets a slot only while it holds fewer than are free. Of 32 slots, one slow tenant thus
// takes at most 16, a second one 8, and so on, which leaves slots for the others.
import { CountMap, type Millis } from '@halley/basics'

/**
 * Works on the first items of a lane, and deletes those that it is done with. It calls `done` once,
 * with how long the lane is to pause before it is served again.
 */
export type Serve<T> = (items: Set<T>, done: (pauseMs: Millis) => void) => void

export class Lanes<T> {
  readonly #serve: Serve<T>
  readonly #later: (ms: Millis, task: () => void) => void
  readonly #lanes = new Map<string, Set<T>>()
  /** The lanes that wait for a slot, by tenant. */
  readonly #ready = new Map<string, Set<string>>()
  /** The number of slots that each tenant holds. */
  readonly #held = new CountMap<string>()
  readonly #slots: number

  constructor(slots: number, later: (ms: Millis, task: () => void) => void, serve: Serve<T>) {
    this.#slots = slots
    this.#later = later
    this.#serve = serve
  }

  /** Whether `run` has something to do. */
  get isDue(): boolean {
    return this.#next() !== undefined
  }

  add(lane: string, item: T, tenant = lane): void {
    if (this.#lanes.get(lane)?.add(item) !== undefined) return
    this.#lanes.set(lane, new Set([item]))
    this.#wait(tenant, lane)
  }

  /** Fills each free slot at most once. */
  run(): void {
    for (let left = this.#free; left > 0; left--) {
      const next = this.#next()
      if (next === undefined) return
      const [tenant, lanes] = next
      const lane = lanes.values().next().value as string
      lanes.delete(lane)
      // The tenant goes to the back of the queue.
      this.#ready.delete(tenant)
      if (lanes.size > 0) this.#ready.set(tenant, lanes)
      this.#held.add(tenant, 1)
      const items = this.#lanes.get(lane) as Set<T>
      const resume = (): void =>
        void (items.size === 0 ? this.#lanes.delete(lane) : this.#wait(tenant, lane))
      this.#serve(items, (pauseMs) => {
        this.#held.add(tenant, -1)
        if (pauseMs > 0) this.#later(pauseMs, resume)
        else resume()
      })
    }
  }

  #next(): [tenant: string, lanes: Set<string>] | undefined {
    if (this.#free === 0) return undefined
    for (const next of this.#ready) if (this.#held.of(next[0]) < this.#free) return next
    return undefined
  }

  #wait(tenant: string, lane: string): void {
    this.#ready.getOrInsertComputed(tenant, () => new Set()).add(lane)
  }

  get #free(): number {
    return this.#slots - this.#held.total
  }
}
