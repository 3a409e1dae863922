// Storage limits count all groups of a node together, and reading them all for each write would be
// slow. So the node caches an upper bound of each sum: its last reading, plus what its leaders have
// admitted since. A write that fits between the bound and the limit needs no reading.
import { LruMap, type Millis } from '@halley/basics'

/** One counter for each owner that has written lately, and one for all. */
const COUNTERS = 1_024

export class UsageBounds {
  readonly #bounds = new LruMap<string, { readonly until: Millis; bytes: number }>(COUNTERS)

  /** Infinite if the sum has to be read. */
  of(counter: string, now: Millis): number {
    const bound = this.#bounds.get(counter)
    return bound === undefined || now >= bound.until ? Number.POSITIVE_INFINITY : bound.bytes
  }

  /** @param until the groups that other nodes lead grow too, so a reading expires */
  read(counter: string, bytes: number, until: Millis): void {
    this.#bounds.set(counter, { until, bytes })
  }

  /** A write that shrinks the sum lowers no bound, because it may still be discarded. */
  admitted(counter: string, growth: number): void {
    const bound = this.#bounds.get(counter)
    if (bound !== undefined && growth > 0) bound.bytes += growth
  }
}
