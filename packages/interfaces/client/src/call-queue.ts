// Keeps a client's calls on one instance in the order in which they were made. Each call has a place in the queue of its instance, from the
// moment it is made until it has run or failed. That includes the time for signing it, for getting a JWT, and for all retries.
//
// The first call of a queue is sent like any request. A later one is pipelined: it follows an attempt of its predecessor to the same node, and
// names the predecessor in the header `Halley-After`. The instance's coordinator runs the call only if it has kept the predecessor's answer, so
// that no retry can run the predecessor again. Otherwise the call is refused, and waits here to be sent again. So no failure can make a call
// overtake another. hedging.ts does the sending.
import { steadyMs } from '@halley/clock'
import type { HalleyError } from './errors.ts'

/** Calls of a queue that are in flight at once, besides those that wait for a later reply. If the first one is refused, all are. */
const PIPELINED = 64

/** An attempt in flight that the next call may follow. */
export interface Lead {
  /** The index of its node. */
  readonly at: number
  readonly idempotencyKey: string
}

export class Queue {
  /** When a call of the queue last ran. A call does not time out while those in front of it keep running. */
  progressMs = Number.NEGATIVE_INFINITY
  /** Why calls of the queue have failed since then. */
  failure: HalleyError | undefined
  #first: Place | undefined
  #last: Place | undefined
  readonly #onEmpty: () => void

  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty
  }

  /** @param waits the call may be answered long after it has run */
  join(waits: boolean): Place {
    const place: Place = { queue: this, waits, previous: this.#last }
    if (this.#last !== undefined) this.#last.next = place
    this.#first ??= place
    this.#last = place
    return place
  }

  /** Records that the call has run. All calls in front of it have then run too, and leave the queue. */
  ran(place: Place): void {
    for (let earlier = place.previous; earlier !== undefined; earlier = place.previous) {
      this.leave(earlier)
      // The response to the earlier call may have been lost.
      earlier.proceed?.()
    }
    this.progressMs = steadyMs()
    this.failure = undefined
  }

  leave(place: Place): void {
    const { previous, next } = place
    if (previous === undefined && this.#first !== place) return
    if (previous === undefined) this.#first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
    place.previous = place.next = undefined
    if (this.#first === undefined) this.#onEmpty()
  }

  /** Lets the calls at the front be sent, in their order. */
  advance(): void {
    for (
      let [place, count] = [this.#first, 0];
      place !== undefined && count < PIPELINED;
      place = place.next
    ) {
      place.proceed?.()
      if (!place.waits) count++
    }
  }
}

export interface Place {
  readonly queue: Queue
  readonly waits: boolean
  previous: Place | undefined
  next?: Place | undefined
  lead?: Lead | undefined
  /** Sends the call if it may be sent now. Absent while the call is being prepared. */
  proceed?: (() => void) | undefined
}
