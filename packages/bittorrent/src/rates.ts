// Limits how often a client may send an expensive request: a token bucket for each address, and one for all addresses together.
//
// A local address may be a proxy or a NAT with many clients behind it, so it may exceed its own rate. It can do so only while the common
// bucket is more than half full, which leaves the other half to the others.
import { LruMap } from '@halley/model'
import { holderOf, isLocal } from './addresses.ts'
import { ADDRESSES_MOST } from './mainline/limits.ts'

export interface Rates {
  /** Requests per second from one address. */
  readonly address: number
  /** Requests per second from all addresses together. */
  readonly all: number
  /** Size of the buckets: as many requests as in this many seconds may come at once. */
  readonly burst: number
}

/** The rates that an operator may choose. */
export type RateOptions = Partial<Pick<Rates, 'address' | 'all'>>

interface Bucket {
  left: number
  at: number
}

export class RateLimit {
  readonly #rates: Rates
  readonly #all: Bucket
  readonly #addresses = new LruMap<string, Bucket>(ADDRESSES_MOST)

  constructor(rates: Rates, now: number) {
    this.#rates = rates
    this.#all = { left: rates.all * rates.burst, at: now }
  }

  /**
   * Counts a request.
   * @param isServed false if it will be refused anyway. It is then charged only to its address, which may be forged, and not to the common
   * bucket
   * @returns undefined if it is allowed, otherwise whose limit is reached
   */
  take(ip: string, now: number, isServed = true): 'address' | 'all' | undefined {
    const { address, all, burst } = this.#rates
    const holder = holderOf(ip)
    let bucket = this.#addresses.get(holder)
    if (bucket === undefined) {
      bucket = { left: address * burst, at: now }
      this.#addresses.set(holder, bucket)
    }
    fill(bucket, address, burst, now)
    fill(this.#all, all, burst, now)
    if (bucket.left < 1) {
      if (!isLocal(ip) || this.#all.left - 1 < (all * burst) / 2) return 'address'
      this.#all.left--
      return undefined
    }
    if (this.#all.left < 1) return 'all'
    bucket.left--
    if (isServed) this.#all.left--
    return undefined
  }
}

function fill(bucket: Bucket, rate: number, burst: number, now: number): void {
  bucket.left = Math.min(rate * burst, bucket.left + (rate * Math.max(0, now - bucket.at)) / 1_000)
  bucket.at = now
}
