// The interface of a storage engine, the layer below storage.ts: ordered maps, and commits that are
// atomic and durable, one at a time. There are three engines: LMDB, LMDB behind a write-ahead log,
// and one in memory. Limits, checksums, group commit and scans are in storage.ts, so that all
// engines share them.
import type { TextSpan } from '@halley/basics'
import { toText } from './keys.ts'
import type { Change, Entry, Room, Space } from './port.ts'

/** A key range with exclusive bounds. `undefined` means no bound on that side. */
export interface Span {
  readonly after: Uint8Array | undefined
  readonly before: Uint8Array | undefined
  /** From the last key to the first. */
  readonly reverse?: boolean | undefined
}

export function spanAsText({ after, before, reverse }: Span): TextSpan {
  return { after: after && toText(after), before: before && toText(before), reverse }
}

/** What is left of a span once it has been read up to a key. */
export function spanBeyond(span: Span, key: Uint8Array): Span {
  return span.reverse ? { ...span, before: key } : { ...span, after: key }
}

/** A point-in-time view of all entries. */
export interface Snapshot extends Pick<Engine, 'chunk'> {
  /**
   * Releases it. A snapshot that stays open makes the database grow, because its old pages are
   * kept. May be called again.
   */
  close(): void
}

/** Runs a task while no commit is in progress. */
export type RunExclusive = <T>(task: () => Promise<T>) => Promise<T>

export interface Engine {
  /** A copy of the stored bytes. */
  get(space: Space, key: Uint8Array): Uint8Array | undefined

  /**
   * Applies all changes or none. Resolves when they are durable; they can be read from then on.
   * Rejects with a StorageError DISK_FULL or WRITE_FAILED; any other error counts as WRITE_FAILED.
   *
   * The storage waits for one call before it makes the next. The engine may keep the arrays,
   * because nobody changes them.
   */
  commit(changes: readonly Change[]): Promise<void>

  /**
   * Makes commits possible again after one has failed with WRITE_FAILED. From then on the engine
   * has exactly what it has acknowledged, also after a restart. Rejects with a StorageError while
   * the disk still fails. Must not be called during a commit.
   */
  recover(): Promise<void>

  /**
   * Makes the files smaller, while reads and commits continue. Absent if there is nothing to gain.
   * @param exclusively runs a task while no commit is in progress
   * @param isClosing whether to give up, because the storage is being closed
   */
  compact?(exclusively: RunExclusive, isClosing: () => boolean): Promise<void>

  /**
   * The first entries within the span, in the order of their keys: at most `entries`, and fewer if
   * they exceed `bytes`.
   */
  chunk(space: Space, span: Span, entries: number, bytes: number): Entry[]

  /** Opens a snapshot, which later writes do not affect. */
  snapshot(): Snapshot

  /** The space that is left, if the file cannot grow. See `Storage.room` in port.ts. */
  room?(): Room | undefined
  count(space: Space): number
  close(): Promise<void>
}
