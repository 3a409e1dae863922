// The queue of a simulation's events, ordered by time. Ties are broken by insertion order, so that
// runs are deterministic. It is a 4-ary heap in typed arrays, because a run of the lab's overlay
// model has tens of millions of events.

export class Queue<Event> {
  #times = new Float64Array(1024)
  #orders = new Float64Array(1024)
  /** Indexes into `#events`. */
  #slots = new Int32Array(1024)
  readonly #events: (Event | undefined)[] = []
  readonly #freeSlots: number[] = []
  #size = 0
  #added = 0
  /** The time of the event that `next` has just taken. */
  now = 0

  get size(): number {
    return this.#size
  }

  /** The time of the earliest event, or undefined if there is none. */
  get firstAt(): number | undefined {
    return this.#size === 0 ? undefined : this.#times[0]
  }

  add(time: number, event: Event): void {
    if (this.#size === this.#times.length) this.#grow()
    const times = this.#times
    const orders = this.#orders
    const slots = this.#slots
    const slot = this.#freeSlots.pop() ?? this.#events.length
    this.#events[slot] = event
    const order = this.#added++
    let at = this.#size++
    // Sift up: later parents move down until the new event's place is found.
    while (at > 0) {
      const parent = (at - 1) >>> 2
      // On a tie, the earlier insertion comes first.
      if ((times[parent] as number) <= time) break
      times[at] = times[parent] as number
      orders[at] = orders[parent] as number
      slots[at] = slots[parent] as number
      at = parent
    }
    times[at] = time
    orders[at] = order
    slots[at] = slot
  }

  /** Takes the earliest event, and moves `now` to its time. */
  next(): Event | undefined {
    if (this.#size === 0) return undefined
    const times = this.#times
    const orders = this.#orders
    const slots = this.#slots
    const first = slots[0] as number
    const event = this.#events[first]
    this.#events[first] = undefined
    this.#freeSlots.push(first)
    this.now = times[0] as number
    // Sift down: the last entry takes the root's place, and sinks below each earlier child. `min`
    // is the earliest of up to four children.
    const size = --this.#size
    const time = times[size] as number
    const order = orders[size] as number
    const slot = slots[size] as number
    let at = 0
    for (;;) {
      const child = 4 * at + 1
      if (child >= size) break
      let min = child
      for (let other = child + 1, end = Math.min(child + 4, size); other < end; other++) {
        const difference = (times[other] as number) - (times[min] as number)
        if (
          difference < 0 ||
          (difference === 0 && (orders[other] as number) < (orders[min] as number))
        )
          min = other
      }
      const difference = time - (times[min] as number)
      if (difference < 0 || (difference === 0 && order < (orders[min] as number))) break
      times[at] = times[min] as number
      orders[at] = orders[min] as number
      slots[at] = slots[min] as number
      at = min
    }
    times[at] = time
    orders[at] = order
    slots[at] = slot
    return event
  }

  #grow(): void {
    const [times, orders, slots] = [this.#times, this.#orders, this.#slots]
    this.#times = new Float64Array(2 * times.length)
    this.#orders = new Float64Array(2 * orders.length)
    this.#slots = new Int32Array(2 * slots.length)
    this.#times.set(times)
    this.#orders.set(orders)
    this.#slots.set(slots)
  }
}
