// Admission control for the requests of one protocol: decides when a request starts, and when a new
// client is turned away because the gateway is overloaded.
//
// A request that lies unread in the kernel's queue can be neither answered nor refused, and only an
// upper bound of its wait is known (`KernelQueue`). While that bound is high, the gateway is
// "behind". It then reads requests, but holds them back instead of starting them. If the load comes
// from a fixed pool of clients that each wait for an answer, they stop sending, and the queue
// empties. If the queue does not empty, clients arrive faster than the gateway can serve them.
//
// An overloaded gateway limits its requests in flight to a window, and spends next to nothing on
// the other clients.
import type { KernelQueue } from '@halley/clock'
import { holderOf } from '@halley/mainline'
import { type Holder, Shares } from '@halley/membership'
import { swarmName } from '../swarms.ts'

/** Requests are held back if the kernel's queue has not been empty for this long. */
export const BEHIND_MS = 100
/** The longest hold. A queue that is still not empty then shows overload. */
export const HOLD_MS = 500
/**
 * A queue that has not been empty for this long counts as a flood and not as a burst, however few
 * requests were read.
 */
export const BURST_MS = 3_000
/** Requests in flight under overload. That is enough for 5,000 a second if each takes 50 ms. */
export const WINDOW = 256
/**
 * The window once a hold has failed to empty the queue. With fewer requests in flight, no client is
 * turned away. A slow machine would take seconds to fill `WINDOW`.
 */
export const MIN_WINDOW = 32

interface Overload {
  readonly isOverloaded: boolean
  /** Whether work waits for the CPU, in the kernel or in a queue. */
  readonly hasBacklog: boolean
  now(): number
  refused(): void
}

type Queue = Pick<KernelQueue, 'waitMs' | 'mayBeBurst'>

export class Intake {
  readonly #queue: Queue
  readonly #load: Overload
  readonly #inFlight = new Shares(WINDOW)
  #hold: Promise<void> | undefined

  constructor(queue: Queue, load: Overload) {
    this.#queue = queue
    this.#load = load
  }

  get isBehind(): boolean {
    return this.#queue.waitMs >= BEHIND_MS
  }

  /**
   * Whether a client has to be turned away.
   * @param holders its address and swarm, as far as they are known
   */
  isFull(holders: readonly Holder[]): boolean {
    if (this.#inFlight.taken < MIN_WINDOW) return false
    const isFlooded = this.#queue.waitMs >= BEHIND_MS + HOLD_MS
    // A burst is limited in time too, because a slow gateway would take many seconds to read as
    // many requests as a burst may have.
    const isBurst = this.#queue.mayBeBurst && this.#queue.waitMs < BURST_MS
    if (!this.#load.isOverloaded) return isFlooded && !isBurst
    return isFlooded || !this.#inFlight.hasRoomFor(holders)
  }

  /** Like `isFull`, and counts the refusal. */
  refuses(holders: readonly Holder[]): boolean {
    if (!this.isFull(holders)) return false
    // The refusal counts as overload only if work waits for the CPU. A slow network fills the
    // window too, and must not prolong the overload.
    if (this.#load.hasBacklog) this.#load.refused()
    return true
  }

  /** Runs a request, at once if the gateway is not behind. */
  run<T>(holders: readonly Holder[], serve: () => T | Promise<T>): T | Promise<T> {
    if (this.isBehind) this.#hold ??= this.#caughtUp()
    const result = this.#hold === undefined ? serve() : this.#hold.then(serve)
    if (result instanceof Promise) {
      const leave = this.#inFlight.take(holders)
      result.then(leave, leave)
    }
    return result
  }

  /** Resolves when the gateway is no longer behind, or after HOLD_MS. */
  #caughtUp(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    const until = this.#load.now() + HOLD_MS
    const check = (): void => {
      if (this.isBehind && this.#load.now() < until) return void setImmediate(check)
      this.#hold = undefined
      resolve()
    }
    setImmediate(check)
    return promise
  }
}

/** For a server whose sockets nothing watches. It neither holds nor refuses. */
export const UNWATCHED = new Intake(
  { waitMs: 0, mayBeBurst: true },
  { isOverloaded: false, hasBacklog: false, now: () => 0, refused() {} }
)

/** Who is charged for a request, so that neither one address nor one swarm fills the window. */
export function holdersOf(ip: string, infoHash: Uint8Array): Holder[] {
  return [holderOf(ip), `peer ${swarmName(infoHash, 4)}`]
}
