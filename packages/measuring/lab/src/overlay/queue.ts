// The event queue of the overlay simulation, ordered by time. Ties are broken by insertion order, so that runs are deterministic. It is a
// 4-ary heap in typed arrays, because a run has tens of millions of events.

/** An event is a kind below 32 and a number below 2^26. */
const ARGUMENT_BITS = 26
const MAX_ARGUMENT = 2 ** ARGUMENT_BITS - 1

export class Queue {
  #times = new Float64Array(1024)
  #orders = new Float64Array(1024)
  #events = new Int32Array(1024)
  #size = 0
  #added = 0
  /** The time of the event that `next` has just taken. */
  now = 0
  kind = 0
  argument = 0

  get size(): number {
    return this.#size
  }

  add(time: number, kind: number, argument = 0): void {
    if (argument > MAX_ARGUMENT) throw new RangeError('the simulation has too many nodes or requests at once')
    if (this.#size === this.#times.length) this.#grow()
    const times = this.#times
    const orders = this.#orders
    const events = this.#events
    const order = this.#added++
    let at = this.#size++
    while (at > 0) {
      const parent = (at - 1) >>> 2
      // On a tie, the earlier insertion comes first.
      if ((times[parent] as number) <= time) break
      times[at] = times[parent] as number
      orders[at] = orders[parent] as number
      events[at] = events[parent] as number
      at = parent
    }
    times[at] = time
    orders[at] = order
    events[at] = (kind << ARGUMENT_BITS) | argument
  }

  /** Pops the earliest event into `now`, `kind` and `argument`. Returns false if the queue is empty. */
  next(): boolean {
    if (this.#size === 0) return false
    const times = this.#times
    const orders = this.#orders
    const events = this.#events
    const first = events[0] as number
    this.now = times[0] as number
    this.kind = first >>> ARGUMENT_BITS
    this.argument = first & MAX_ARGUMENT
    const size = --this.#size
    const time = times[size] as number
    const order = orders[size] as number
    const event = events[size] as number
    let at = 0
    for (;;) {
      const child = 4 * at + 1
      if (child >= size) break
      let min = child
      for (let other = child + 1, end = Math.min(child + 4, size); other < end; other++) {
        const difference = (times[other] as number) - (times[min] as number)
        if (difference < 0 || (difference === 0 && (orders[other] as number) < (orders[min] as number)))
          min = other
      }
      const difference = time - (times[min] as number)
      if (difference < 0 || (difference === 0 && order < (orders[min] as number))) break
      times[at] = times[min] as number
      orders[at] = orders[min] as number
      events[at] = events[min] as number
      at = min
    }
    times[at] = time
    orders[at] = order
    events[at] = event
    return true
  }

  #grow(): void {
    const size = 2 * this.#times.length
    const [times, orders, events] = [this.#times, this.#orders, this.#events]
    this.#times = new Float64Array(size)
    this.#times.set(times)
    this.#orders = new Float64Array(size)
    this.#orders.set(orders)
    this.#events = new Int32Array(size)
    this.#events.set(events)
  }
}
