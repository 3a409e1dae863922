// Detects the outage of a whole region of the key space (../outages.ts). If all nodes of a large
// region go, its new homes are too far away to have had them as neighbours. They notice instead
// that one of their Kademlia buckets is empty against all odds.
//
// A far bucket may merely have lost its few contacts. That does no harm, because nobody then asks
// this node for its keys.

import type { Millis } from '@halley/basics'
import { type Key, positionOf } from '@halley/model'
import type { Word } from '../inheritance.ts'
import type { OutageContext } from './context.ts'
import type { Neighbourhood } from './neighbourhood.ts'

/**
 * A Kademlia bucket is "deserted" if it is empty although this many nodes are nearer. Ids are
 * random, so the odds of that being chance are 2^-32.
 */
const CROWD = 32

export class DesertedBuckets {
  readonly #context: OutageContext
  readonly #neighbourhood: Neighbourhood
  readonly #givenUpAt: () => Millis
  /** Since when each bucket has been deserted, by the wall clock. */
  #since = new Map<number, Millis>()

  /**
   * @param givenUpAt when an operator last declared the missing nodes lost. Buckets that were
   *   deserted by then no longer count
   */
  constructor(context: OutageContext, neighbourhood: Neighbourhood, givenUpAt: () => Millis) {
    this.#context = context
    this.#neighbourhood = neighbourhood
    this.#givenUpAt = givenUpAt
  }

  /** The neighbourhood has changed. @param own the first 32 bits of this node's position */
  update(own: Word): void {
    // `present` is sorted nearest first, and a farther bucket has a lower number. So each bucket
    // below `edgeOfCrowd` has more than CROWD nearer nodes, and is deserted if it has none itself.
    const beyondCrowd = this.#neighbourhood.present
      .slice(CROWD)
      .map(({ word }) => bucketOf(own, word))
    const filled = new Set(beyondCrowd)
    const edgeOfCrowd = beyondCrowd[0] ?? 0
    const before = this.#since
    this.#since = new Map()
    for (let bucket = 0; bucket < edgeOfCrowd; bucket++)
      if (!filled.has(bucket)) this.#since.set(bucket, before.get(bucket) ?? this.#context.wall())
  }

  /**
   * When each bucket was deserted. With a key, only its own bucket counts, and only if this node is
   * one of its homes.
   */
  desertedAt(key?: Key): Millis[] {
    const times: Millis[] = []
    for (const [bucket, at] of this.#since) {
      if (at <= this.#givenUpAt()) continue
      if (key === undefined || this.#standsIn(bucket, key)) times.push(at)
    }
    return times
  }

  #standsIn(bucket: number, key: Key): boolean {
    const own = this.#neighbourhood.words.peek(this.#context.self)
    if (own === undefined) return false
    return bucketOf(own, positionOf(key).high) === bucket && this.#neighbourhood.isHomeOf(key, own)
  }
}

/** The number of leading bits that the two share. Bucket 0 is the farthest. */
function bucketOf(own: Word, other: Word): number {
  return Math.clz32(own ^ other)
}
