// The interface (or "port") through which a node uses its database. The database consists of six
// "spaces", which are ordered maps from bytes to bytes, and makes one promise: what `write` has
// acknowledged survives `kill -9` and a power cut.
//
//   const storage = await openLmdbStorage({ folder: '/var/lib/halley', nodeId })
//   await storage.write([
//     { space: 'record', key, value: encodedRecord },
//     { space: 'hint', key: hintKey, value: null }   // null removes
//   ])                                               // both changes are durable now, or none
//   storage.read('record', key)                      // synchronous
//
// Reads are synchronous, because the database file is mapped into memory and a promise would cost
// more than the read. A read sees only what is durable: a write becomes visible when it is
// acknowledged. So a node never acts on a state that a power cut could undo.

/**
 * The maps: replicated records, their index, their timers, replica-local state, hints for nodes
 * that are down, and notes of the node itself.
 */
export const SPACES = ['record', 'index', 'timer', 'local', 'hint', 'meta'] as const

export type Space = (typeof SPACES)[number]

/** Makes one value for each space. */
export function bySpace<T>(make: (space: Space) => T): Record<Space, T> {
  return Object.fromEntries(SPACES.map((space) => [space, make(space)])) as Record<Space, T>
}

/** A key in `meta`. While it exists, records may name their code by its hash (format.ts). */
export const SHARED_CODE_MARK: Uint8Array = new TextEncoder().encode('shared-code')

/** A key in `meta`. While it exists, stored values may have tagged fields (format.ts). */
export const FIELDS_MARK: Uint8Array = new TextEncoder().encode('tagged-fields')

/**
 * One change of a batch. The value `null` removes the key. It is not an error if the key does not
 * exist.
 */
export interface Change {
  readonly space: Space
  /** The bytes, or text with one character for each (Latin-1). */
  readonly key: Uint8Array | string
  readonly value: Uint8Array | null
  /**
   * The change may use the reserve of a full disk. Its writer has to watch `Storage.room`, so that
   * the reserve lasts.
   */
  readonly usesReserve?: boolean | undefined
  /**
   * The writer knows that the key has no value yet. If it is removed within seconds, neither change
   * has to reach the database.
   */
  readonly isNew?: boolean | undefined
}

/** The space that is left for a database whose file cannot grow. */
export interface Room {
  /** Including the reserve. */
  readonly freeBytes: number
  /**
   * The space that is kept for deletions, which have to write too (lmdb/room.ts). The disk counts
   * as full if less is free.
   */
  readonly reserveBytes: number
}

export interface Entry {
  readonly key: Uint8Array
  readonly value: Uint8Array
}

export interface ScanOptions {
  /** Only keys greater than this one. Default: from the first key on. */
  readonly after?: Uint8Array | undefined
  /** Only keys smaller than this one. Default: up to the last key. */
  readonly before?: Uint8Array
  /** From the last key to the first. */
  readonly reverse?: boolean | undefined
  /** The maximum number of entries. Corrupt ones are not counted. Default: no limit. */
  readonly limit?: number
  /**
   * Called for each entry whose checksum is wrong; the scan then continues. If it is absent, such
   * an entry makes the scan throw.
   */
  readonly onCorrupt?: (corrupt: { space: Space; key: Uint8Array }) => void
}

export interface Storage {
  /**
   * The name of this database: 8 random bytes in hex, drawn when it is created. The names under
   * which the node writes versions are derived from it (see model/src/record/version.ts).
   */
  readonly actor: string

  /**
   * A copy of the value, or undefined if there is none.
   * Throws StorageError CORRUPT_VALUE if the checksum is wrong, CLOSED after `close`.
   */
  read(space: Space, key: Uint8Array): Uint8Array | undefined

  /**
   * Applies all changes or none. Of two changes to one key the later one wins. Resolves when the
   * changes are durable. Rejects with a StorageError, and then none of them was made. The exception
   * is a disk that stores the changes, reports an error, and then cannot be made to drop them:
   * after WRITE_FAILED a restart may find them. They never replace a later write.
   *
   * Concurrent calls share one sync of the disk, and are applied in the order of the calls. The
   * bytes are copied before the call returns.
   */
  write(changes: readonly Change[]): Promise<void>

  /**
   * Tries the disk again after a write has failed with WRITE_FAILED, which ends all writing.
   * Resolves when writes are accepted again: what was acknowledged is there, and what was refused
   * is not and will not be. Rejects with a StorageError while the disk still fails.
   */
  recover(): Promise<void>

  /**
   * Reclaims the disk space of deleted entries. Reads and writes continue meanwhile. Rejects with a
   * StorageError, and then nothing has changed: COMPACTION_REFUSED, DISK_FULL, WRITE_FAILED.
   */
  compact(): Promise<void>

  /**
   * The entries in the order of their keys. Writes may happen during a scan, because it reads chunk
   * by chunk. Each entry is as it was when its chunk was read. A key that exists during the whole
   * scan is seen exactly once.
   */
  scan(space: Space, options?: ScanOptions): Iterable<Entry>

  /**
   * All of the database as it is when the first bytes are read, for `saveCopy`. Writes continue
   * meanwhile. A caller that stops reading early has to call `return`, as `for…of` does.
   */
  copy(): Generator<Uint8Array, void>

  /**
   * The space that is left, if the disk has refused the last attempt to grow the database.
   * Otherwise undefined. Each write tries again.
   */
  room?(): Room | undefined

  /** How many keys the space holds. */
  count(space: Space): number

  /**
   * Refuses new writes, waits for those that have begun, and releases the folder. May be called
   * again.
   */
  close(): Promise<void>
}
