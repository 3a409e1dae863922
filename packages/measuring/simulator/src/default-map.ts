// A map that creates a missing value on first use, as Python's defaultdict does.
export class DefaultMap<K, V> extends Map<K, V> {
  readonly #create: (key: K) => V

  constructor(create: (key: K) => V) {
    super()
    this.#create = create
  }

  /** The key's value, which is created if there is none. `get` creates nothing. */
  of(key: K): V {
    const known = this.get(key)
    if (known !== undefined) return known
    const created = this.#create(key)
    this.set(key, created)
    return created
  }
}
