// Rate limits on the network operations that handlers start: a token bucket for each object, and
// one for each owning node (spending.ts).
//
// Unlike a budget of CPU (budget.ts), a bucket of operations is never overdrawn, because the cost
// of a call is known before it is made. So there are no debts to store, and a restart fills all
// buckets. The node that runs the object keeps its bucket: if another node becomes the coordinator,
// the object begins there with a full one.
import { LruMap, type Millis, type Rate, TokenBucket } from '@halley/basics'

/**
 * Buckets that are kept. The least recently used one is evicted, and is full when it is needed
 * again.
 */
const BUCKETS = 10_000

export class OperationBudget {
  readonly max: number
  readonly #rate: Rate
  readonly #buckets = new LruMap<string, TokenBucket>(BUCKETS)

  constructor(max: number, fillsMs: Millis) {
    this.max = max
    this.#rate = { size: max, gain: max, everyMs: fillsMs }
  }

  /** @param name whose bucket it is: the key of an object, or the id of an owning node */
  left(name: string, now: Millis): number {
    return this.#buckets.get(name)?.refill(now) ?? this.max
  }

  /** Takes this many operations, or none if fewer are left. */
  spend(name: string, count: number, now: Millis): boolean {
    const bucket = this.#buckets.get(name) ?? new TokenBucket(this.#rate, now)
    this.#buckets.set(name, bucket)
    return bucket.take(now, count)
  }
}
