// A map ordered by its keys, as in a database. It holds the data of the in-memory storage, the
// log's changes that are not in the database yet, and the simulator's disks. Keys of bytes are
// given as Latin-1 text.

/** The keys between two bounds, which are excluded. */
export interface TextSpan {
  readonly after?: string | undefined
  readonly before?: string | undefined
  readonly reverse?: boolean | undefined
}

export class SortedMap<V> {
  readonly #values = new Map<string, V>()
  /** The keys in order, without those in `#added`. Undefined until the order is needed. */
  #sorted: string[] | undefined
  #added: string[] = []
  /** Keys that were deleted, and are still in one of these two lists. */
  readonly #deleted = new Set<string>()
  /** The comparisons that scans have spent since the keys were last sorted. */
  #searched = 0

  get size(): number {
    return this.#values.size
  }

  get(key: string): V | undefined {
    return this.#values.get(key)
  }

  set(key: string, value: V): void {
    if (this.#sorted !== undefined && !this.#values.has(key) && !this.#deleted.delete(key))
      this.#added.push(key)
    this.#values.set(key, value)
  }

  delete(key: string): void {
    if (!this.#values.delete(key) || this.#sorted === undefined) return
    if (this.#deleted.add(key).size <= this.#values.size) return
    // Sorting again is cheaper now, and a map that is not scanned any more must not keep its old
    // keys.
    this.#sorted = undefined
    this.#added = []
    this.#deleted.clear()
  }

  /** Another map with the same values. */
  copy(): SortedMap<V> {
    const copied = new SortedMap<V>()
    for (const [key, value] of this.#values) copied.set(key, value)
    return copied
  }

  /**
   * The first `max` keys within the span, in order. Scans alternate with writes, and most scans
   * want few keys. So a scan searches the unsorted keys (`#added`) one by one. Those keys are
   * merged into the sorted list only when these searches have cost as much as sorting.
   */
  keys({ after: low, before: high, reverse }: TextSpan, max = Number.POSITIVE_INFINITY): string[] {
    if (this.#sorted === undefined) [this.#sorted, this.#added] = [[], [...this.#values.keys()]]
    if (this.#searched > SORTING_COST * this.#values.size) this.#sort(this.#sorted)
    const sorted = this.#sorted
    const from = low === undefined ? 0 : firstAbove(sorted, low, true)
    const to = high === undefined ? sorted.length : firstAbove(sorted, high, false)
    // Deleted keys are filtered out at the end, so the slice has that many more.
    const count = max + this.#deleted.size
    let found = reverse
      ? sorted.slice(Math.max(from, to - count), to)
      : sorted.slice(from, Math.min(to, from + count))
    const inOrder = found.length
    this.#searched += this.#added.length
    for (const key of this.#added)
      if ((low === undefined || key > low) && (high === undefined || key < high)) found.push(key)
    if (found.length > inOrder) this.#searched += SORTING_COST * found.sort().length
    if (this.#deleted.size > 0) {
      this.#searched += found.length
      found = found.filter((key) => !this.#deleted.has(key))
    }
    if (reverse) found.reverse()
    return found.length > max ? found.slice(0, max) : found
  }

  #sort(sorted: readonly string[]): void {
    // Sorting is fast if most keys are in order already.
    const keys = sorted.concat(this.#added).filter((key) => !this.#deleted.has(key))
    this.#sorted = keys.sort()
    this.#added = []
    this.#deleted.clear()
    this.#searched = 0
  }
}

/** Sorting a key costs about as much as this many comparisons with the bounds of a span. */
const SORTING_COST = 16

/** The index of the first text that is greater than `text`; or, if not strict, greater or equal. */
export function firstAbove(sorted: readonly string[], text: string, isStrict: boolean): number {
  let low = 0
  let high = sorted.length
  while (low < high) {
    const middle = (low + high) >>> 1
    const found = sorted[middle]!
    if (found > text || (!isStrict && found === text)) high = middle
    else low = middle + 1
  }
  return low
}
