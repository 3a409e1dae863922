// Groups items, such as connections, by the client address (the source) that holds them. When a
// shared limit is reached, connections.ts uses this to evict from the source that holds the most.
import type { Source } from '@halley/model'

export class BySource<T> {
  readonly #bySource = new Map<Source, Set<T>>()
  size = 0

  add(source: Source, item: T): void {
    this.#bySource.set(source, (this.#bySource.get(source) ?? new Set<T>()).add(item))
    this.size++
  }

  delete(source: Source, item: T): void {
    const items = this.#bySource.get(source)
    if (items?.delete(item) !== true) return
    if (items.size === 0) this.#bySource.delete(source)
    this.size--
  }

  countOf(source: Source): number {
    return this.#bySource.get(source)?.size ?? 0
  }

  /** The items of the source that has the most, oldest first. */
  largest(): ReadonlySet<T> {
    return maxBy(this.#bySource.values(), ({ size }) => size) ?? new Set()
  }
}

/** The item with the greatest measure; the first one if there is a tie. */
export function maxBy<T>(items: Iterable<T>, measure: (item: T) => number): T | undefined {
  let found: T | undefined
  for (const item of items) if (found === undefined || measure(item) > measure(found)) found = item
  return found
}
