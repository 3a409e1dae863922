// The limits of the storage, and why each has its value. LMDB's own limits are checked here too,
// because LMDB refuses a key only after it has applied part of the batch. The LOG_ limits concern
// the write-ahead log (log/logged-engine.ts).

import assert from 'node:assert/strict'
import { KEY_BYTES, LARGE_RECORD_BYTES, STORED_VALUE_BYTES } from '@halley/model'
import { StorageError } from './errors.ts'
import type { Change } from './port.ts'

const KIB = 1024
const MIB = 1024 * KIB

/**
 * The size of a page in a new database, which keeps it permanently. LMDB would take the page size
 * of the system, for example 16 KiB on Apple Silicon. With the same size everywhere, a data folder
 * can be moved between machines.
 */
export const PAGE_BYTES = 4 * KIB

/** The address space for a database at the beginning. It grows when necessary. */
export const MAP_BYTES = 64 * MIB

/** The longest key that LMDB takes: two keys must fit on a page of 4 KiB. */
const ENGINE_KEY_MAX_BYTES = 1_978

/**
 * The longest stored key: a key of a user, and up to 512 bytes that the node adds (the id of a
 * node, a region, a time).
 */
export const KEY_MAX_BYTES = KEY_BYTES + 512

/**
 * The largest value. It fits into a network frame, so that a node can send whatever it has stored.
 */
export const VALUE_MAX_BYTES = STORED_VALUE_BYTES

/**
 * The largest batch: three of the largest values with their keys. Its pages are in memory until the
 * commit.
 */
export const BATCH_MAX_BYTES = 28 * MIB
export const BATCH_MAX_CHANGES = 10_000

/**
 * How many bytes may wait for the disk. A disk with 50 MB/s needs a little more than a second for
 * them. Further writes are refused.
 */
export const QUEUE_MAX_BYTES = 64 * MIB

/**
 * How many bytes share one sync: enough to make the cost of the sync small, and few enough that no
 * write waits for long.
 */
export const GROUP_MAX_BYTES = 8 * MIB

/** The size of the checksum that is stored in front of each value. */
export const SEAL_BYTES = 4

/**
 * Each frame of the log (the changes of one commit) begins at a new block. So an incomplete write
 * can only damage its own frame.
 */
export const LOG_BLOCK_BYTES = 4 * KIB

/**
 * The size of each of the two segments of the log. While one is written to the database, the other
 * takes new changes. A put takes about 500 bytes with its index, so 5,000 puts take 2.5 MB. The
 * same changes are kept in memory, for both segments.
 */
export const LOG_SEGMENT_BYTES = 4 * MIB

/**
 * The maximum number of changes in a segment; a put makes two. Room for them is reserved on the
 * disk, up to a page for each: 80 MB for two segments, if the database has that many pages.
 */
export const LOG_SEGMENT_CHANGES = BATCH_MAX_CHANGES

/**
 * A larger commit goes directly to the database. The log would save one sync, but the commit would
 * be written twice.
 */
export const LOG_FRAME_MAX_BYTES = 1 * MIB

/**
 * How long a change stays only in the log before it is written to the database, in milliseconds,
 * unless the segment fills up earlier. The more changes a checkpoint has, the more of them share
 * the inner pages of the B-tree.
 */
export const LOG_WAIT_MS = 10_000

/**
 * A write to the log is made synchronously, blocking the event loop, if it has at most
 * LOG_BLOCKING_BYTES and such writes have lately averaged less than LOG_BLOCKING_MS. Under load,
 * commits are larger, and the event loop has other work while they are written.
 */
export const LOG_BLOCKING_BYTES = 2 * LOG_BLOCK_BYTES
export const LOG_BLOCKING_MS = 0.5

/**
 * The log is created at the 16th commit in a row without a pause of a second. A node that seldom
 * writes needs no log.
 */
export const LOG_FIRST_COMMIT = 16
export const LOG_SERIES_PAUSE_MS = 1_000

/**
 * If the disk has no room for a log, the next attempt to make one follows after this many commits.
 */
export const LOG_RETRY_COMMITS = 1_000

/**
 * How much of the log is written to the database in one commit. That takes about a millisecond of
 * the event loop, and new frames of the log do not wait long for the disk. On a disk with 4,000
 * writes a second, p99 latency was 10 ms; with 1,000 changes it was 40 ms.
 */
export const CHECKPOINT_CHANGES = 250
export const CHECKPOINT_BYTES = 512 * KIB

/**
 * This many keys may change while a database is copied to compact it. They take up to 100 MB of
 * memory.
 */
export const COMPACTION_KEYS = 500_000

/**
 * The disk space that must be free beside the copy. The old database grows while it is copied,
 * because LMDB cannot reuse its pages then.
 */
export const COMPACTION_SPARE_BYTES = 128 * MIB

/** How much a scan reads at once. A single value may be larger. */
export const SCAN_CHUNK_BYTES = 1 * MIB
export const SCAN_CHUNK_ENTRIES = 1_000

assert.ok(KEY_MAX_BYTES <= ENGINE_KEY_MAX_BYTES, 'LMDB takes every allowed key')
assert.ok(LARGE_RECORD_BYTES <= VALUE_MAX_BYTES, 'every record fits')
assert.ok(VALUE_MAX_BYTES + KEY_MAX_BYTES <= BATCH_MAX_BYTES, 'every value fits into a batch')
assert.ok(
  LOG_FRAME_MAX_BYTES + LOG_BLOCK_BYTES <= LOG_SEGMENT_BYTES,
  'every frame fits into a segment'
)
assert.ok(BATCH_MAX_BYTES <= QUEUE_MAX_BYTES, 'every batch can wait')

/**
 * Checks a batch against the limits, and returns its size in bytes. Throws a StorageError that
 * names the limit.
 */
export function checkBatch(changes: readonly Change[]): number {
  if (changes.length > BATCH_MAX_CHANGES)
    throw tooLarge('changes', changes.length, BATCH_MAX_CHANGES)
  let bytes = 0
  for (const { key, value } of changes) {
    checkKey(key)
    const length = value?.length ?? 0
    if (length > VALUE_MAX_BYTES) {
      const message = `a value has ${length} bytes; at most ${VALUE_MAX_BYTES} are allowed`
      throw new StorageError('VALUE_TOO_LARGE', message, { length, max: VALUE_MAX_BYTES })
    }
    bytes += key.length + length
  }
  if (bytes > BATCH_MAX_BYTES) throw tooLarge('bytes', bytes, BATCH_MAX_BYTES)
  return bytes
}

/** Throws KEY_EMPTY or KEY_TOO_LONG. */
export function checkKey(key: Change['key']): void {
  if (key.length === 0) throw new StorageError('KEY_EMPTY', 'a key needs at least one byte')
  if (key.length <= KEY_MAX_BYTES) return
  const message = `a key has ${key.length} bytes; at most ${KEY_MAX_BYTES} are allowed`
  throw new StorageError('KEY_TOO_LONG', message, { length: key.length, max: KEY_MAX_BYTES })
}

function tooLarge(what: string, length: number, max: number): StorageError {
  const message = `a batch has ${length} ${what}; at most ${max} are allowed`
  return new StorageError('BATCH_TOO_LARGE', message, { length, max })
}
