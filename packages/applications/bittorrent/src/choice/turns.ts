// The queue of the clients that wait for a chooser. Swarms take turns, so a swarm with a costly policy delays mostly itself. One client is served at a
// time, so that each run sees the state and the peers that the last one left.
import { type Holder, Shares } from '@halley/membership'
import { Backlog, OVERLOADED, UNHURRIED } from '../load/backlog.ts'

/** A client takes a slot, and one more for every 50 candidates that wait with it. One swarm may have two thirds. */
export const SLOTS = 32_000
const CANDIDATES_PER_SLOT = 50

export class Turns {
  readonly #slots = new Shares(SLOTS)
  readonly #backlog: Backlog
  readonly #pending = new Set<Promise<unknown>>()

  constructor(load = UNHURRIED) {
    this.#backlog = new Backlog(1, load)
  }

  /** @throws BittorrentError SWARM_BUSY */
  run<T>(swarm: string, address: Holder, candidates: number, task: () => Promise<T>): Promise<T> {
    const holders = [`peer ${swarm}`, address] as const
    if (!this.#slots.hasRoomFor(holders)) throw OVERLOADED
    const length = 1 + Math.floor(candidates / CANDIDATES_PER_SLOT)
    const releases = Array.from({ length }, () => this.#slots.take(holders))
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const leave = () => {
      for (const release of releases) release()
      this.#pending.delete(promise)
    }
    promise.then(leave, leave)
    this.#pending.add(promise)
    // Short runs take place in the node's thread, so the event loop gets a round after each.
    const start = (ended: () => void) =>
      task()
        .then(resolve, reject)
        .then(() => setImmediate(ended))
    this.#backlog.add({ group: swarm, start, refuse: reject })
    return promise
  }

  /** Resolves when the clients that wait now have been served or refused. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#pending)
  }
}
