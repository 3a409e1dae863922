// An LRU map: when it is full, the least recently used entry is evicted.
//
// The order is a linked list, so using an entry allocates nothing. Moving it to the end of a Map
// would rebuild the Map's table again and again, and the old tables would keep their values in
// memory (transit-map.ts).
//
// The package `lru-cache` is about as fast, but allocates for its maximum at once: 217 KB for
// 10,000 entries, where an empty LruMap takes 0.3 KB. A node has about a hundred of these maps,
// most of them nearly empty, and the lab runs thousands of nodes in one process.

interface Entry<K, V> {
  readonly key: K
  value: V | undefined
  older: Entry<K, V> | undefined
  newer: Entry<K, V> | undefined
}

export class LruMap<K, V> {
  readonly #entries = new Map<K, Entry<K, V>>()
  readonly #max: number
  #oldest: Entry<K, V> | undefined
  #newest: Entry<K, V> | undefined

  constructor(max: number) {
    this.#max = max
  }

  get size(): number {
    return this.#entries.size
  }

  get(key: K): V | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    this.#touch(entry)
    return entry.value
  }

  /** As `Map#getOrInsertComputed`. */
  getOrInsertComputed(key: K, compute: (key: K) => V): V {
    if (this.#entries.has(key)) return this.get(key) as V
    const value = compute(key)
    this.set(key, value)
    return value
  }

  /** Like `get`, but does not count as a use. */
  peek(key: K): V | undefined {
    return this.#entries.get(key)?.value
  }

  /** Returns the key of the entry that was removed to make room, if there was one. */
  set(key: K, value: V): K | undefined {
    const known = this.#entries.get(key)
    if (known !== undefined) {
      known.value = value
      this.#touch(known)
      return undefined
    }
    const entry: Entry<K, V> = { key, value, older: undefined, newer: undefined }
    this.#entries.set(key, entry)
    this.#append(entry)
    return this.#entries.size <= this.#max ? undefined : this.shift()?.[0]
  }

  delete(key: K): void {
    this.take(key)
  }

  /** Removes an entry and returns its value. */
  take(key: K): V | undefined {
    const entry = this.#entries.get(key)
    if (entry === undefined) return undefined
    const { value } = entry
    this.#entries.delete(key)
    this.#unlink(entry)
    entry.value = undefined
    return value
  }

  /** Removes and returns the least recently used entry. */
  shift(): [K, V] | undefined {
    const oldest = this.#oldest
    return oldest && [oldest.key, this.take(oldest.key) as V]
  }

  /** The least recently used first. */
  values(): Iterable<V> {
    const values: V[] = []
    for (let entry = this.#oldest; entry !== undefined; entry = entry.newer)
      values.push(entry.value as V)
    return values
  }

  /** In no particular order. */
  keys(): Iterable<K> {
    return this.#entries.keys()
  }

  #touch(entry: Entry<K, V>): void {
    if (entry === this.#newest) return
    this.#unlink(entry)
    this.#append(entry)
  }

  #append(entry: Entry<K, V>): void {
    entry.older = this.#newest
    if (this.#newest === undefined) this.#oldest = entry
    else this.#newest.newer = entry
    this.#newest = entry
  }

  #unlink(entry: Entry<K, V>): void {
    const { older, newer } = entry
    if (older === undefined) this.#oldest = newer
    else older.newer = newer
    if (newer === undefined) this.#newest = older
    else newer.older = older
    entry.older = entry.newer = undefined
  }
}
