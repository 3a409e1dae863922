// Fair sharing of a node's resources among client addresses. There is no fixed cap per address,
// because a proxy or a benchmark legitimately uses most of a node from one address. An address is
// throttled only when the resource runs short.

import { CountMap, LruMap } from '@halley/basics'
import type { Failure } from '../requests/failure.ts'

/**
 * Who is charged for a client: its IPv4 address, or its IPv6 /64, because one machine can use any
 * address of its /64.
 */
export type Source = string

/**
 * The program that embeds the node. Its requests have no address, and it may use all of a resource.
 */
const OWN_PROGRAM: Source = ''

/** @param address in its normal form, as in `Caller.address` */
export function sourceOf(address: string = OWN_PROGRAM): Source {
  if (!address.includes(':')) return address
  const [before = [], after = []] = address
    .split('::')
    .map((half) => half.split(':').filter(Boolean))
  const zeros = Array.from({ length: 8 - before.length - after.length }, () => '0')
  return `${[...before, ...zeros, ...after].slice(0, 4).join(':')}::/64`
}

/** What a visitor is charged for the work of a handler, in milliseconds of CPU. */
export function priceOfWork({
  instructions,
  steps
}: Record<'instructions' | 'steps', number>): number {
  return (instructions * 8 + steps * 2) / 1e6
}

/**
 * A shared resource. A source is admitted while it holds less than four times what is still free.
 * So a single source can use 80 %, and busy sources tend towards equal shares as they release and
 * acquire.
 */
export class Quota {
  readonly allowed: number
  readonly #held = new CountMap<Source>()

  constructor(allowed: number) {
    this.allowed = allowed
  }

  /** What each source holds. */
  get held(): ReadonlyMap<Source, number> {
    return this.#held.counts
  }

  get isExceeded(): boolean {
    return this.#held.total > this.allowed
  }

  admits(source: Source): boolean {
    const held = source === OWN_PROGRAM ? 0 : this.#held.of(source)
    return held < 4 * (this.allowed - this.#held.total)
  }

  /** A negative amount releases. */
  add(source: Source, amount: number): void {
    this.#held.add(source, amount)
  }
}

/**
 * Who is charged for the storage that a page's request adds: the user who has signed in, or else
 * the source.
 */
export type Visitor = string

/** A limit of storage, and what is used of it before a write. */
export interface StorageUse {
  readonly used: number
  readonly allowed: number
}

/** The visitors whose shares are remembered. */
const VISITORS = 16_384

/**
 * Keeps one visitor from filling the storage. It counts the net bytes that each has added since the
 * node started. As in a Quota, those may reach four times what is still free.
 */
export class StorageShares {
  readonly #added = new LruMap<Visitor, number>(VISITORS)

  /** Whether the visitor may add `bytes`. @param free the free bytes before the write */
  admits(visitor: Visitor, bytes: number, free: number): boolean {
    return bytes <= 0 || (this.#added.get(visitor) ?? 0) + bytes <= 4 * (free - bytes)
  }

  /**
   * The failure if the write exceeds the visitor's share. A write that exceeds the storage limit
   * itself is left to the check of that limit.
   */
  refusal(visitor: Visitor, bytes: number, { used, allowed }: StorageUse): Failure | undefined {
    // What the visitor has added may have expired since, or others may have deleted it.
    if ((this.#added.get(visitor) ?? 0) > used) this.#added.set(visitor, used)
    if (used + bytes > allowed || this.admits(visitor, bytes, allowed - used)) return undefined
    const message = `the storage is nearly full, and ${visitor} has used up its share; others can still write. Shrinking and deleting are always possible`
    return {
      code: 'STORAGE_EXCEEDED',
      message,
      details: { used: used + bytes, allowed, share: 'visitor' }
    }
  }

  /** A negative number releases. */
  add(visitor: Visitor, bytes: number): void {
    if (bytes !== 0) this.#added.set(visitor, Math.max(0, (this.#added.get(visitor) ?? 0) + bytes))
  }
}

/**
 * The name of the diagnostics channel on which a node publishes a MethodRun for each method that it
 * runs for its own clients.
 */
export const METHOD_RUNS = 'halley:method-run'

export interface MethodRun {
  readonly node: string
  /** The address of the client. */
  readonly address: string
  /** `CLASS/ID/METHOD`, or `CLASS/FUNCTION` for a query function. */
  readonly path: string
  readonly isWatch: boolean
  /** The price of the run in milliseconds of CPU. */
  readonly ms: number
}
