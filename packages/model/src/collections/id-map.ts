// A map from the ids that this node counts up, such as those of its requests in flight. Like a TransitMap, it is for entries that live only
// briefly, but it never rebuilds its table while they come and go. A Map does that in the old generation, which causes full collections.
//
// An id is its own hash. So keys that a peer may choose do not belong here: it could make them all collide.

interface Entry<V> {
  readonly id: number
  value: V | undefined
  next: Entry<V> | undefined
}

export class IdMap<V> {
  /** Their number is a power of two, and at least that of the entries. */
  #buckets = bucketsOf<V>(16)
  #size = 0

  get size(): number {
    return this.#size
  }

  has(id: number): boolean {
    return this.#find(id) !== undefined
  }

  get(id: number): V | undefined {
    return this.#find(id)?.value
  }

  set(id: number, value: V): void {
    const known = this.#find(id)
    if (known !== undefined) {
      known.value = value
      return
    }
    if (++this.#size > this.#buckets.length) {
      const entries = this.#entries()
      this.#buckets = bucketsOf(2 * this.#buckets.length)
      for (const entry of entries) this.#link(entry)
    }
    this.#link({ id, value, next: undefined })
  }

  /** Returns whether there was such an id. */
  delete(id: number): boolean {
    const at = this.#bucketOf(id)
    let before: Entry<V> | undefined
    let entry = this.#buckets[at]
    for (; entry !== undefined && entry.id !== id; entry = entry.next) before = entry
    if (entry === undefined) return false
    if (before === undefined) this.#buckets[at] = entry.next
    else before.next = entry.next
    // A dead entry in the old generation would keep these alive.
    entry.value = entry.next = undefined
    this.#size--
    return true
  }

  clear(): void {
    this.#buckets.fill(undefined)
    this.#size = 0
  }

  /** A copy, in the order of the ids. */
  values(): V[] {
    return this.#entries()
      .sort((a, b) => a.id - b.id)
      .map(({ value }) => value as V)
  }

  #bucketOf(id: number): number {
    return id & (this.#buckets.length - 1)
  }

  #find(id: number): Entry<V> | undefined {
    let entry = this.#buckets[this.#bucketOf(id)]
    while (entry !== undefined && entry.id !== id) entry = entry.next
    return entry
  }

  #link(entry: Entry<V>): void {
    const at = this.#bucketOf(entry.id)
    entry.next = this.#buckets[at]
    this.#buckets[at] = entry
  }

  #entries(): Entry<V>[] {
    const entries: Entry<V>[] = []
    for (const first of this.#buckets)
      for (let entry = first; entry !== undefined; entry = entry.next) entries.push(entry)
    return entries
  }
}

function bucketsOf<V>(count: number): (Entry<V> | undefined)[] {
  return new Array(count).fill(undefined)
}
