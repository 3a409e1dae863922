// The hash trees (hash-tree.ts) over this node's durable copies: one tree for each N in use. N is
// an object's number of replicas. In anti-entropy, the replicas compare their trees to find where
// their copies differ.
//
// A copy counts once it is durable. The replica reports each store twice: when it is issued
// (`storing`), and when it is written (`stored`).
//
// After a start, the trees are filled by a scan of the index while requests are already being
// served. A key that is written meanwhile could be counted twice or not at all, depending on
// whether the scan has reached it. So the first store of a key during the scan decides: if the scan
// has not reached the key yet, the old copy is counted at once. In either case the scan skips that
// key.

import type { Millis } from '@halley/basics'
import {
  type Bits64,
  bytesByOwner,
  compareBits64,
  digestOf,
  endOfLife,
  firstExpiry,
  type IndexEntry,
  type IndexMark,
  isEmptyRecord,
  type Key,
  needsMerge,
  type ObjectRecord,
  type OwnerBytes,
  positionOf,
  REGION_BITS,
  regionOf,
  whySiblingsStay
} from '@halley/model'
import { HashTree } from './hash-tree.ts'
import type { StoredBytes } from './stored-bytes.ts'

/**
 * A copy's row in the index: its position, its digest, and the bytes that it takes for each owner
 * (`held`).
 */
export interface IndexRow {
  readonly n: number
  readonly position: Bits64
  readonly digest: Bits64
  readonly held: readonly OwnerBytes[]
}

/** The row of a copy that is indexed under `n`. An empty record has none. */
export function indexRowOf(
  key: Key,
  record: ObjectRecord,
  local: Uint8Array | null,
  n: number
): IndexRow | undefined {
  if (isEmptyRecord(record)) return undefined
  return {
    n,
    position: positionOf(key),
    digest: digestOf(key, record),
    held: bytesByOwner(record, local)
  }
}

/**
 * The index entry of a copy. Besides the row it says when the object was deleted or expires
 * (`goneAt`), when it can shrink (`shrinkAt`), and whether concurrent versions wait for onMerge
 * (`apart`) or have nothing that merges them (`unmerged`).
 */
export function indexMark(
  { n, digest, held }: IndexRow,
  record: ObjectRecord,
  epoch: number
): IndexMark {
  const goneAt = secondsOf(endOfLife(record))
  const shrinkAt = secondsOf(firstExpiry(record))
  const mark = { n, digest, epoch, goneAt, held, ...(shrinkAt !== goneAt && { shrinkAt }) }
  if (needsMerge(record, BEFORE_ANY_EXPIRY)) return { ...mark, apart: true }
  return whySiblingsStay(record, BEFORE_ANY_EXPIRY) === undefined
    ? mark
    : { ...mark, unmerged: true }
}

/** A time as the index has it: in whole seconds, and 0 for never. */
function secondsOf(time: Millis | undefined): number {
  return time === undefined ? 0 : Math.max(1, Math.ceil(time / 1_000))
}

/** A time at which no version has expired yet, so that `apart` does not depend on the clock. */
export const BEFORE_ANY_EXPIRY = Number.NEGATIVE_INFINITY

export class Trees {
  /** Bytes of all copies that are counted. */
  readonly storage: StoredBytes
  readonly #trees = new Map<number, HashTree>()
  /**
   * Present while the index is read: the last row that was read, and the keys that were written
   * meanwhile.
   */
  #scan: { last?: IndexRow; readonly written: Set<Key> } | undefined = { written: new Set() }
  #isWhole = false

  constructor(storage: StoredBytes) {
    this.storage = storage
  }

  /** Whether all copies of the database are counted. */
  get ready(): boolean {
    return this.#scan === undefined
  }

  /** Each N in use, the smallest first. */
  get nValues(): number[] {
    return [...this.#trees.keys()].sort((a, b) => a - b)
  }

  /** The tree of the copies with N = `n`. */
  tree(n: number): HashTree {
    return this.#trees.getOrInsertComputed(n, () => new HashTree())
  }

  /**
   * False if this node is sure to have no durable copy of the key, because it has none in the key's
   * smallest region.
   */
  mayHold(key: Key): boolean {
    if (!this.ready) return true
    const region = regionOf(positionOf(key).high >>> (32 - REGION_BITS), REGION_BITS)
    for (const tree of this.#trees.values()) if (tree.sum(region).count > 0) return true
    return false
  }

  /** Like `!mayHold`, but false if damage to the index may hide a copy. */
  isSureToLack(key: Key): boolean {
    return this.#isWhole && !this.mayHold(key)
  }

  /**
   * The next entries of the scan, in the order of the index. `last`: there are no more.
   * @param isWhole the scan has missed no copy
   */
  restore(entries: readonly IndexEntry[], last: boolean, isWhole = false): void {
    this.#isWhole = isWhole
    if (this.#scan === undefined) return
    for (const entry of entries) {
      if (!this.#scan.written.has(entry.key)) this.#count(entry)
      this.#scan.last = entry
    }
    if (last) this.#scan = undefined
  }

  /** A store of the key has been issued. The disk still has `row`. */
  storing(key: Key, row: IndexRow | undefined): void {
    const scan = this.#scan
    if (scan === undefined || scan.written.has(key)) return
    scan.written.add(key)
    if (row !== undefined && !isScanned(row, scan.last)) this.#count(row)
  }

  /** The store is durable: `after` replaces `before`. */
  stored(before: IndexRow | undefined, after: IndexRow | undefined): void {
    if (before !== undefined) {
      this.tree(before.n).remove(before.position, before.digest)
      this.storage.remove(before.held)
    }
    if (after !== undefined) this.#count(after)
  }

  #count({ n, position, digest, held }: IndexRow): void {
    this.tree(n).add(position, digest)
    this.storage.add(held)
  }
}

function isScanned(row: IndexRow, last: IndexRow | undefined): boolean {
  if (last === undefined) return false
  return row.n !== last.n ? row.n < last.n : compareBits64(row.position, last.position) <= 0
}
