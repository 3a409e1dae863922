// A small map that all gateways share, stored as one plain value. It holds the policy, the list of
// gateways, or the list of the ledger's logs. The latest write of each name wins, so concurrent
// versions merge without losing changes of different names.
//
// The gateways merge the versions themselves, and do not leave that to an object. An object's
// handlers run on a budget, and denying a torrent has to work during a flood.
import { eachOf } from '@halley/clock'
import { isPlainObject, TRACKER_PREFIX } from '@halley/model'
import type { GetResult, HalleyNode, Value } from 'halley'
import { whileBusy } from './busy.ts'
import { hasCode } from './errors.ts'

/** A value with the time of its write. Null marks a removed name. */
type Stamped = readonly [at: number, value: Value]

/**
 * How long a removal is remembered: the network's grace time, after which no old version returns.
 */
const REMOVED_MS = 7 * 86_400_000

export class SharedMap {
  readonly key: string
  readonly #node: Pick<HalleyNode, 'get' | 'put'>
  readonly #now: () => number
  readonly #entries = new Map<string, Stamped>()
  readonly #writes = new Serial()

  /** @param now milliseconds since 1970 */
  constructor(node: Pick<HalleyNode, 'get' | 'put'>, name: string, now: () => number) {
    this.key = TRACKER_PREFIX + name
    this.#node = node
    this.#now = now
  }

  get(name: string): Value | undefined {
    return this.#entries.get(name)?.[1] ?? undefined
  }

  *entries(): Generator<{ name: string; at: number; value: Value }> {
    for (const [name, [at, value]] of this.#entries) if (value !== null) yield { name, at, value }
  }

  /** The value that `merge` takes. */
  get stored(): Record<string, Stamped> {
    return Object.fromEntries(this.#entries)
  }

  /**
   * Merges a stored value. Merging never drops an entry, so a stale or empty read changes nothing.
   */
  merge(stored: unknown): void {
    if (!isPlainObject(stored)) return
    for (const [name, entry] of Object.entries(stored)) {
      if (!Array.isArray(entry) || typeof entry[0] !== 'number') continue
      const [at, value = null] = entry as [number, Value?]
      const [heldAt = Number.NEGATIVE_INFINITY, held] = this.#entries.get(name) ?? []
      // At equal times the greater JSON wins, so that all gateways choose alike.
      if (at > heldAt || (at === heldAt && JSON.stringify(value) > JSON.stringify(held)))
        this.#entries.set(name, [at, value])
    }
  }

  /** @returns the context of the read */
  async read(): Promise<string> {
    const result = await whileBusy(() => this.#node.get(this.key))
    for (const value of valuesOf(result)) this.merge(value)
    return result.context
  }

  /** Resolves when the changes are durable. Null removes a name. */
  write(changes: Readonly<Record<string, Value>>): Promise<void> {
    return this.#put(changes, (heldAt = 0) => Math.max(this.#now(), heldAt + 1))
  }

  /**
   * Gives a name its first value. It loses to every write, and to earlier proposals, even those
   * that this node has not seen.
   */
  propose(name: string, value: Value): Promise<void> {
    // A proposal is stamped with the negated time. So it loses to any write, and to a proposal with
    // a smaller clock reading.
    return this.#put({ [name]: value }, (heldAt) =>
      heldAt === undefined ? -this.#now() : undefined
    )
  }

  /**
   * Reads the map, applies the changes, and writes it back. `stampOf` gets the time of a name's
   * present value, and returns the time for the change, or undefined to skip it.
   */
  #put(
    changes: Readonly<Record<string, Value>>,
    stampOf: (heldAt: number | undefined) => number | undefined
  ): Promise<void> {
    return this.#writes.run(async () => {
      const context = await this.read()
      for (const [name, [at, value]] of this.#entries)
        if (value === null && at < this.#now() - REMOVED_MS) this.#entries.delete(name)
      const value = this.stored
      for (const [name, changed] of Object.entries(changes)) {
        const at = stampOf(this.#entries.get(name)?.[0])
        if (at !== undefined) value[name] = [at, changed]
      }
      await whileBusy(() => this.#node.put(this.key, { value: value as unknown as Value, context }))
      this.merge(value)
    })
  }
}

/** The values of all concurrent versions. */
export function valuesOf(read: GetResult | undefined): (Value | undefined)[] {
  return read?.found ? (read.siblings?.map((sibling) => sibling.value) ?? [read.value]) : []
}

/** Reads this node's copy of a key, which needs no quorum. Undefined if it has none. */
export async function ownCopy(
  node: Pick<HalleyNode, 'get'>,
  key: string
): Promise<GetResult | undefined> {
  try {
    return await node.get(key, { ownCopy: true })
  } catch (error) {
    if (hasCode(error, 'OWN_COPY_UNAVAILABLE')) return undefined
    throw error
  }
}

/** Runs tasks one after the other. Concurrent puts of one key would pile up as siblings. */
export class Serial {
  #last: Promise<unknown> = Promise.resolve()

  run<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(task, task)
    this.#last = result
    return result
  }
}

/** Calls `act` for each item, a few at a time, and again if the node is busy. */
export function inParallel<T>(
  items: Iterable<T>,
  act: (item: T) => Promise<unknown>
): Promise<void> {
  // All calls end before the first failure is passed on, so that a retry does not overlap with
  // them.
  return eachOf(items, { atOnce: 4, onFailure: 'continue' }, (item) => whileBusy(() => act(item)))
}
