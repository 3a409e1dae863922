// Keeps a client's calls on one instance in the order in which they were made. Each call has a
// place (a `Turn`) in the queue of its instance, from the moment it is made until it has run or
// failed. That includes the time for signing it, for getting a JWT, and for all retries.
//
// The first call of a queue is sent like any request. A later one is pipelined: it follows an
// attempt of its predecessor to the same node, and names the predecessor in the header
// `Halley-After`. The instance's coordinator runs the call only if it has kept the predecessor's
// answer, so that no retry can run the predecessor again. Otherwise the call is refused, and waits
// here to be sent again. So no failure can make a call overtake another. hedging.ts does the
// sending.
import { steadyMs } from '@halley/clock'
import type { HalleyError } from './errors.ts'

/**
 * How many calls of a queue may be in flight at once, besides those with the option `wait`. If the
 * first one is refused, all of them are, and have to be sent again.
 */
const PIPELINED = 64

/** An attempt in flight that the next call may follow. */
export interface Lead {
  /** The index of its node. */
  readonly at: number
  readonly idempotencyKey: string
}

/** The calls on one instance that have neither run nor failed yet, as a doubly linked list. */
export class Queue {
  /**
   * When a call of the queue last ran. A call does not time out while those in front of it keep
   * running.
   */
  progressMs = Number.NEGATIVE_INFINITY
  /** Why attempts have failed since `progressMs`. A call that times out unsent reports this. */
  failure: HalleyError | undefined
  #first: Turn | undefined
  #last: Turn | undefined
  readonly #onEmpty: () => void

  constructor(onEmpty: () => void) {
    this.#onEmpty = onEmpty
  }

  /** @param waits the call may be answered long after it has run */
  join(waits: boolean): Turn {
    const turn: Turn = { queue: this, waits, previous: this.#last }
    if (this.#last !== undefined) this.#last.next = turn
    this.#first ??= turn
    this.#last = turn
    return turn
  }

  /**
   * Records that the call has run. All calls in front of it have then run too, and leave the queue.
   */
  ran(turn: Turn): void {
    for (let earlier = turn.previous; earlier !== undefined; earlier = turn.previous) {
      this.leave(earlier)
      // The response to the earlier call may have been lost.
      earlier.proceed?.()
    }
    this.progressMs = steadyMs()
    this.failure = undefined
  }

  /** Removes a call from the queue. Does nothing if it has left already. */
  leave(turn: Turn): void {
    const { previous, next } = turn
    if (previous === undefined && this.#first !== turn) return
    if (previous === undefined) this.#first = next
    else previous.next = next
    if (next === undefined) this.#last = previous
    else next.previous = previous
    turn.previous = turn.next = undefined
    if (this.#first === undefined) this.#onEmpty()
  }

  /** Lets the calls at the front be sent, in their order. */
  advance(): void {
    for (
      let [turn, count] = [this.#first, 0];
      turn !== undefined && count < PIPELINED;
      turn = turn.next
    ) {
      turn.proceed?.()
      if (!turn.waits) count++
    }
  }
}

/**
 * A call's place in its queue. It is unrelated to what a node calls a turn, and keeps its name
 * because the client's published types show it.
 */
export interface Turn {
  readonly queue: Queue
  /** The call has the option `wait`, so it may be answered long after it has run. */
  readonly waits: boolean
  previous: Turn | undefined
  next?: Turn | undefined
  /** The call's attempt in flight, if the next call may follow that attempt. */
  lead?: Lead | undefined
  /** Sends the call if it may be sent now. Absent while the call is being prepared. */
  proceed?: (() => void) | undefined
}
