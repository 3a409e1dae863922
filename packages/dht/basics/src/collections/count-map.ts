// A number for each key, such as the requests in flight from each client, and their total. A key
// whose number is 0 takes no memory.
export class CountMap<K> {
  readonly #counts = new Map<K, number>()
  total = 0

  /** The keys whose numbers are not 0. */
  get counts(): ReadonlyMap<K, number> {
    return this.#counts
  }

  of(key: K): number {
    return this.#counts.get(key) ?? 0
  }

  /** A negative amount subtracts. */
  add(key: K, amount: number): void {
    const count = this.of(key) + amount
    this.total += amount
    if (count === 0) this.#counts.delete(key)
    else this.#counts.set(key, count)
  }
}
