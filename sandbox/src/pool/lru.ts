// A cache that drops its least recently used entries when their sizes exceed a cap.

export class LruCache<K, V> {
  readonly #entries = new Map<K, V>()
  readonly #max: number
  readonly #sizeOf: (value: V) => number
  readonly #onEvict: ((value: V) => void) | undefined
  #size = 0

  /** @param onEvict called with each evicted value */
  constructor(max: number, sizeOf: (value: V) => number, onEvict?: (value: V) => void) {
    this.#max = max
    this.#sizeOf = sizeOf
    this.#onEvict = onEvict
  }

  has(key: K): boolean {
    return this.#entries.has(key)
  }

  get(key: K): V | undefined {
    const value = this.#entries.get(key)
    if (value === undefined || this.#newest === key) return value
    this.#entries.delete(key)
    this.#entries.set(key, value)
    this.#newest = key
    return value
  }

  // The most recently used key. Repeated lookups of it skip reordering the map.
  #newest: K | undefined

  /** The entry itself stays even if it alone exceeds the cap. */
  set(key: K, value: V): void {
    this.#delete(key)
    this.#entries.set(key, value)
    this.#newest = key
    this.#size += this.#sizeOf(value)
    for (const [oldest, old] of this.#entries) {
      if (this.#size <= this.#max || oldest === key) return
      this.#delete(oldest)
      this.#onEvict?.(old)
    }
  }

  #delete(key: K): void {
    const value = this.#entries.get(key)
    if (value === undefined) return
    this.#entries.delete(key)
    this.#size -= this.#sizeOf(value)
  }
}
