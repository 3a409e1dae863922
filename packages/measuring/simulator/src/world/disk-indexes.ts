// The two indexes that a simulated disk keeps beside its copies, in the order in which
// packages/dht/storage keeps them: the keys by replica count (N) and position in the key space, for
// anti-entropy, and the timers by the time when they are due. A node reads both in pages. Each
// entry is encoded and decoded as on a real disk.

import {
  compareBits64,
  compareTimerEntries,
  type IndexEntry,
  type IndexMark,
  indexKey,
  indexValue,
  inRegion,
  type Key,
  positionOf,
  readIndexEntry,
  readTimerEntry,
  regionStart,
  type TimerEntry,
  timerEntryKey
} from '@halley/model'
import type { Effect, Input } from '@halley/node/cores'

type Listing = Extract<Effect, { type: 'storage.list' }>['listing']
type KeyPage = Extract<Input, { type: 'storage.listed' }>['page']

export class KeyIndex {
  readonly #entries = new Map<string, IndexEntry>()
  #sorted: IndexEntry[] | undefined

  put(key: Key, mark: IndexMark): void {
    const entry = readIndexEntry(indexKey(mark.n, key), indexValue(mark)) as IndexEntry
    this.#entries.set(`${mark.n} ${key}`, entry)
    this.#sorted = undefined
  }

  remove(key: Key, n: number): void {
    if (this.#entries.delete(`${n} ${key}`)) this.#sorted = undefined
  }

  markOf(key: Key): IndexMark | undefined {
    return this.entries().find((entry) => entry.key === key)
  }

  copy(): KeyIndex {
    const copy = new KeyIndex()
    for (const [name, entry] of this.#entries) copy.#entries.set(name, entry)
    return copy
  }

  /** All entries, in order. */
  entries(): readonly IndexEntry[] {
    this.#sorted ??= [...this.#entries.values()].sort(compareIndexEntries)
    return this.#sorted
  }

  /** Up to `max` keys with this N in these regions of the key space, after the key `after`. */
  page({ n, regions, after, max }: Listing): KeyPage {
    const entries = this.entries()
    const behind = after === undefined ? undefined : positionOf(after)
    const keys: IndexEntry[] = []
    for (const region of regions) {
      const start = { high: regionStart(region), low: 0 }
      const isBefore = ({ position }: IndexEntry) =>
        compareBits64(position, start) < 0 ||
        (behind !== undefined && compareBits64(position, behind) <= 0)
      const first = partitionPoint(entries, (entry) =>
        entry.n === n ? isBefore(entry) : entry.n < n
      )
      for (let at = first; at < entries.length; at++) {
        const entry = entries[at] as IndexEntry
        if (entry.n !== n || !inRegion(region, entry.position)) break
        keys.push(entry)
        if (keys.length >= max) return { keys, more: entry.key }
      }
    }
    return { keys }
  }
}

export function compareIndexEntries(a: IndexEntry, b: IndexEntry): number {
  return a.n - b.n || compareBits64(a.position, b.position)
}

/** Binary search for the first item that is not before the one sought. */
function partitionPoint<T>(sorted: readonly T[], isBefore: (item: T) => boolean): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (isBefore(sorted[middle] as T)) low = middle + 1
    else high = middle
  }
  return low
}

type TimerListing = Pick<Extract<Effect, { type: 'storage.timers' }>, 'after' | 'max'>

/**
 * Timers that a node is given when it starts. The page is tiny, so that the node has to ask for
 * more.
 */
const FIRST_PAGE = 2

export class TimerIndex {
  readonly #entries = new Map<string, TimerEntry>()

  put(entry: TimerEntry): void {
    this.#entries.set(nameOf(entry), readTimerEntry(timerEntryKey(entry)) as TimerEntry)
  }

  remove(entry: TimerEntry): void {
    this.#entries.delete(nameOf(entry))
  }

  /** The earliest due time after `time`, or Infinity. */
  firstAfter(time: number): number {
    return this.#entries
      .values()
      .reduce((first, { due }) => (due > time ? Math.min(first, due) : first), Infinity)
  }

  copy(): TimerIndex {
    const copy = new TimerIndex()
    for (const [name, entry] of this.#entries) copy.#entries.set(name, entry)
    return copy
  }

  page({ after, max }: TimerListing = { max: FIRST_PAGE }): Input {
    const behind = [...this.#entries.values()]
      .filter((entry) => after === undefined || compareTimerEntries(entry, after) > 0)
      .sort(compareTimerEntries)
    return { type: 'storage.upcoming', timers: behind.slice(0, max), last: behind.length <= max }
  }
}

function nameOf({ due, key }: TimerEntry): string {
  return `${due} ${key}`
}
