// Reads the storage's index of copies (dht/model/src/stored/index-entry.ts). It has each copy's
// digest, ordered by the key's hash. The node reads all of it at the start to build its hash trees,
// and later asks for pages, for anti-entropy, garbage collection and exports.

import { guarded } from '@halley/clock'
import { type Counters, EVERY_N } from '@halley/local-client'
import {
  type IndexEntry,
  type IndexMark,
  indexEnd,
  indexKey,
  indexStart,
  type Key,
  readIndexEntry
} from '@halley/model'
import { type Entry, type Storage, StorageError } from '@halley/storage'
import type { Effect, Input } from '../../cores/index.ts'
import { perStorage } from './per-storage.ts'

type List = Extract<Effect, { type: 'storage.list' }>
type Page = Extract<Input, { type: 'storage.listed' }>['page']

/**
 * Entries in a batch. A batch takes a few milliseconds, and requests are served between two
 * batches.
 */
const BATCH = 1_000

/** Entries that are read for one page, at most. That takes about one slice (../slices.ts). */
const MAX_SCANNED = 1_024

/**
 * Anti-entropy needs the whole index, so a batch that could not be read is tried again after this
 * time.
 */
const RETRY_MS = 30_000

/** Feeds the cores the whole index, a batch at a time. Corrupt entries are counted and skipped. */
export function feedIndex(
  storage: Storage,
  counters: Counters,
  feed: (input: Input) => void,
  after?: Uint8Array
): void {
  const feedFrom = guarded((key: Uint8Array) => feedIndex(storage, counters, feed, key))
  const found: Entry[] = []
  const onCorrupt = (): void => {
    counters.add('corruptIndexEntries')
    indexOf(storage).isDamaged = true
  }
  try {
    for (const entry of storage.scan('index', { limit: BATCH, onCorrupt, after })) found.push(entry)
  } catch (error) {
    // The node was stopped while it read its index.
    if (error instanceof StorageError && error.code === 'CLOSED') return
    // A failure of the first batch fails the node's start.
    if (after !== undefined) setTimeout(feedFrom, RETRY_MS, after).unref()
    throw error
  }
  const last = found.length < BATCH
  if (last) indexOf(storage).isRead = true
  const entries = found
    .map(({ key, value }) => readIndexEntry(key, value))
    .filter((entry) => entry !== undefined)
  for (const { n } of entries) noteN(storage, n)
  const isWhole =
    last && !indexOf(storage).isDamaged && storage.count('index') === storage.count('record')
  feed({ type: 'storage.indexed', entries, last, isWhole })
  if (!last) setImmediate(() => feedFrom((found.at(-1) as Entry).key))
}

/** Answers `storage.list`. Corrupt entries are skipped. */
export function list(storage: Storage, { id, listing }: List): Input {
  return { type: 'storage.listed', id, page: scanPage(storage, listing) }
}

function scanPage(storage: Storage, { n, regions, after, max }: List['listing']): Page {
  const resumeAfter = after === undefined ? undefined : indexKey(n, after)
  const keys: IndexEntry[] = []
  let scansLeft = MAX_SCANNED
  for (const region of regions) {
    let start = indexStart(n, region)
    if (resumeAfter !== undefined && Buffer.compare(resumeAfter, start) > 0) start = resumeAfter
    const span = {
      after: start,
      before: indexEnd(n, region),
      limit: scansLeft,
      onCorrupt: () => {}
    }
    for (const { key, value } of storage.scan('index', span)) {
      const entry = readIndexEntry(key, value)
      if (entry === undefined) continue
      keys.push(entry)
      if (keys.length >= max || --scansLeft <= 0) return { keys, more: entry.key }
    }
  }
  return { keys }
}

/**
 * The index entry of a copy, even if its record cannot be read. The entry's key begins with the
 * object's N (its number of replicas), which is unknown without the record. So every N in use is
 * tried, or every possible one while the index is still being read.
 */
export function markOf(storage: Storage, key: Key): IndexMark | undefined {
  const { isRead, ns } = indexOf(storage)
  for (const n of isRead ? ns : EVERY_N) {
    const name = indexKey(n, key)
    const value = storage.read('index', name)
    const entry = value === undefined ? undefined : readIndexEntry(name, value)
    if (entry !== undefined) return entry
  }
  return undefined
}

/** Notes that the storage has copies with this N. */
export function noteN(storage: Storage, n: number): void {
  indexOf(storage).ns.add(n)
}

/** Each N that the copies of a storage have, and what the scan of its index has found. */
const indexOf = perStorage(() => ({ ns: new Set<number>(), isRead: false, isDamaged: false }))
