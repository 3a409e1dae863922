// The queue of the clients that wait for a chooser (chooser.ts), which selects their peers. Swarms
// take turns, so a swarm for which the tracker object is slow delays mostly its own clients. One
// client is served at a time, so that each run of the chooser sees the state and the peers that the
// previous run left.
import { type Holder, Shares } from '@halley/membership'
import { Backlog, FRESH_MS, type Load, OVERLOADED, UNHURRIED } from '../load/backlog.ts'

/**
 * The capacity of the queue. A client takes one slot, and one more for every 50 candidates that
 * wait in memory with it. One swarm may have two thirds of the slots.
 */
export const SLOTS = 32_000
const CANDIDATES_PER_SLOT = 50

export class Turns {
  readonly #slots = new Shares(SLOTS)
  readonly #backlog: Backlog
  readonly #pending = new Set<Promise<unknown>>()
  readonly #load: Load
  /** When the current run began, if there is one. */
  #runningSince: number | undefined
  /** The stalls of all earlier runs. */
  #stalledMs = 0

  constructor(load = UNHURRIED) {
    this.#load = load
    this.#backlog = new Backlog(1, {
      now: () => load.now() - this.#stalledMs - this.#stallMs,
      include: (waitMs) => load.include(waitMs),
      refused: () => load.refused()
    })
  }

  /**
   * For how long the current run has stalled. No chooser computes for as long as FRESH_MS, so any
   * further time is a stall: the sandbox is starting, or the process gets no CPU. A stall does not
   * count towards the wait of the other clients. Otherwise a gateway with only two clients could
   * refuse one as overload.
   */
  get #stallMs(): number {
    if (this.#runningSince === undefined) return 0
    return Math.max(0, this.#load.now() - this.#runningSince - FRESH_MS)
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
    const start = async (ended: () => void) => {
      this.#runningSince = this.#load.now()
      await task().then(resolve, reject)
      // Short runs take place in the node's thread, so the event loop gets a round after each.
      setImmediate(() => {
        this.#stalledMs += this.#stallMs
        this.#runningSince = undefined
        ended()
      })
    }
    this.#backlog.add({ group: swarm, start, refuse: reject })
    return promise
  }

  /** Resolves when the clients that wait now have been served or refused. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#pending)
  }
}
