// A map from the ids that this node counts up, such as those of its requests in flight. Like a TransitMap, it is for entries that live only
// briefly, but it allocates nothing while they come and go. A Map rebuilds its table in the old generation, which causes full collections.
//
// An id is its own hash. So keys that a peer may choose do not belong here: it could make them all collide.

interface Entry<V> {
  id: number
  value: V | undefined
  next: Entry<V> | undefined
}

export class IdMap<V> {
  /** Their number is a power of two, and at least that of the entries. */
  #buckets = bucketsOf<V>(16)
  #size = 0
  /** Deleted entries, which are used again. */
  #spare: Entry<V> | undefined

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
    const entry = this.#spare ?? { id, value, next: undefined }
    this.#spare = entry.next
    entry.id = id
    entry.value = value
    this.#link(entry)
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
    entry.value = undefined
    entry.next = this.#spare
    this.#spare = entry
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
    for (let at = 0; at < this.#buckets.length; at++)
      for (let entry = this.#buckets[at]; entry !== undefined; entry = entry.next) entries.push(entry)
    return entries
  }
}

function bucketsOf<V>(count: number): (Entry<V> | undefined)[] {
  return new Array(count).fill(undefined)
}
