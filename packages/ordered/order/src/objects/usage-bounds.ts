// Storage limits count all groups of a node together, and reading them all for each write would be
// slow. So the node caches an upper bound of each sum: its last reading, plus what its leaders have
// admitted since. A write that fits between the bound and the limit needs no reading.
import { LruMap, type Millis } from '@halley/basics'

/**
 * How many bounds are cached: one for all objects, and one for each node whose objects have grown
 * lately.
 */
const COUNTERS = 1_024

export class UsageBounds {
  readonly #bounds = new LruMap<string, { readonly until: Millis; bytes: number }>(COUNTERS)

  /**
   * The upper bound of a counter's sum. Infinity if none is cached, so that the sum has to be read.
   */
  of(counter: string, now: Millis): number {
    const bound = this.#bounds.get(counter)
    return bound === undefined || now >= bound.until ? Number.POSITIVE_INFINITY : bound.bytes
  }

  /**
   * Records a reading of the sum.
   * @param until when the reading expires. It has to, since groups that other nodes lead grow too
   */
  read(counter: string, bytes: number, until: Millis): void {
    this.#bounds.set(counter, { until, bytes })
  }

  /** Adds a write's growth to the bound. Shrinking lowers no bound: the write may be discarded. */
  admitted(counter: string, growth: number): void {
    const bound = this.#bounds.get(counter)
    if (bound !== undefined && growth > 0) bound.bytes += growth
  }
}
