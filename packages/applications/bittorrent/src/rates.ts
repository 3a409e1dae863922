// Limits how often a client may send an expensive request: a token bucket for each address, and one
// for all addresses together.
//
// A private address may be a proxy or a NAT with many clients behind it, so it may exceed its own
// rate. It can do so only while the common bucket is more than half full, which leaves the other
// half to all other addresses.

import { LruMap, type Rate, TokenBucket } from '@halley/basics'
import { holderOf, isLocal } from '@halley/mainline'
import { MAX_ADDRESSES } from './mainline/limits.ts'

export interface Rates {
  /** Requests per second from one address. */
  readonly address: number
  /** Requests per second from all addresses together. */
  readonly all: number
  /** Size of the buckets: as many requests as in this many seconds may come at once. */
  readonly burst: number
  /**
   * The size of each address's bucket, if it is to be larger than `burst` makes it: a client
   * announces all its torrents when it starts. Default: none.
   */
  readonly start?: number
}

/** The rates that an operator may choose. */
export type RateOptions = Partial<Pick<Rates, 'address' | 'all'>>

export class RateLimit {
  readonly #address: Rate
  readonly #all: TokenBucket
  /**
   * Half of the common bucket. A private address that exceeds its rate cannot take these tokens,
   * and `start` is capped at this number.
   */
  readonly #reserve: number
  readonly #addresses = new LruMap<string, TokenBucket>(MAX_ADDRESSES)

  /** If the operator has lowered the rate of an address, `start` does not apply. */
  constructor(defaults: Rates, chosen?: RateOptions) {
    const { address, all, burst, start = 0 } = { ...defaults, ...chosen }
    this.#reserve = (all * burst) / 2
    const startSize = address < defaults.address ? 0 : Math.min(start, this.#reserve)
    this.#address = { size: Math.max(address * burst, startSize), gain: address, everyMs: 1_000 }
    this.#all = new TokenBucket({ size: all * burst, gain: all, everyMs: 1_000 })
  }

  /**
   * Counts a request.
   * @param isServed false if it will be refused anyway. It is then charged only to its address,
   *   which may be forged, and not to the common bucket
   * @returns undefined if it is allowed, otherwise whose limit is reached
   */
  take(ip: string, now: number, isServed = true): 'address' | 'all' | undefined {
    const own = this.#addresses.getOrInsertComputed(
      holderOf(ip),
      () => new TokenBucket(this.#address, now)
    )
    const common = this.#all.refill(now)
    if (own.refill(now) < 1) {
      if (!isLocal(ip) || common - 1 < this.#reserve) return 'address'
      this.#all.charge(1)
      return undefined
    }
    if (common < 1) return 'all'
    own.charge(1)
    if (isServed) this.#all.charge(1)
    return undefined
  }
}
