// A map that creates a missing value on first use, as Python's defaultdict does.
import { getOrInsert } from '@halley/model'

export class DefaultMap<K, V> extends Map<K, V> {
  readonly #create: (key: K) => V

  constructor(create: (key: K) => V) {
    super()
    this.#create = create
  }

  /** The key's value, which is created if there is none. `get` creates nothing. */
  of(key: K): V {
    return getOrInsert<K, V>(this, key, () => this.#create(key))
  }
}
