// An engine that writes to a write-ahead log first and to the LMDB database later. A commit to the
// log needs one disk sync. A commit to the database needs two, and copies several pages for each
// key. With the log, the database gets about a thousand commits at once.
//
//   commit → one durable write to the log → kept in memory as pending, and readable → acknowledged
//      ⋮ ten seconds later, or when the segment is full
//   checkpoint → the pending changes are written to the database → their segment is free again
//
// Commits without the log. Some commits go directly to the database, after all pending changes:
// those before there is a log, large ones, and those for which the disk has no room. So only the
// database has to deal with a full disk. The pending changes always fit, because room for them is
// reserved before they are acknowledged.
//
// Generations. The log has two segments, and the pending changes of each form a generation
// (pending.ts). A checkpoint writes the older one.
//
// Full log. If both segments are full, a commit waits for the checkpoint. Then writers wait as
// well, in a queue of limited size.
//
// Failed append. The disk may have the frame all the same, and a restart would replay it over later
// commits. So the log ends before the commit is answered: the database gets the pending changes,
// and notes that the log is closed. That takes no write to the log, and its room is reserved. If
// the disk was only full, the commit then goes to the database.
//
// Failed disk. After any other failure of an append, and if a checkpoint or the end of a log fails,
// nothing is written until `recover` succeeds. All acknowledged changes are in the log and in
// memory. `recover` writes them to the database, and ends the log. Commits then continue as in a
// new folder.

import { dirname } from 'node:path'
import { steadyMs } from '@halley/clock'
import { Compaction, refused } from '../compaction.ts'
import type { Engine, RunExclusive, Snapshot, Span } from '../engine.ts'
import { messageOf, StorageError } from '../errors.ts'
import { draftOf, type Rename, removeFile, renameFile, syncFolder } from '../folder/files.ts'
import { isMark, noteFormat } from '../format.ts'
import { toBytes } from '../keys.ts'
import {
  LOG_FIRST_COMMIT,
  LOG_FRAME_MAX_BYTES,
  LOG_RETRY_COMMITS,
  LOG_SEGMENT_CHANGES,
  LOG_SERIES_PAUSE_MS,
  LOG_WAIT_MS
} from '../limits.ts'
import type { LmdbEngine, Note } from '../lmdb/engine.ts'
import { addWriteSize, isDiskFull, type WriteSize } from '../lmdb/room.ts'
import type { Change, Space } from '../port.ts'
import { createLogFile, openLogFile } from './file.ts'
import { frameLength } from './frame.ts'
import { Log } from './log.ts'
import { type Generation, mergedChunk, PendingChanges } from './pending.ts'
import { closeLog, commitBatches, logNote, recoverLog } from './recovery.ts'

/**
 * Puts a log in front of the database. If there is a log already, its changes are written to the
 * database first; see `recoverLog` for the errors.
 * @param file the path of the log
 */
export async function createLoggedEngine(
  database: LmdbEngine,
  file: string,
  rename?: Rename
): Promise<Engine> {
  return new LoggedEngine(database, file, await recoverLog(database, file), rename)
}

class LoggedEngine implements Engine {
  readonly #file: string
  readonly #rename: Rename | undefined
  readonly #pending: PendingChanges
  /** The database. A compaction replaces it. */
  #base: LmdbEngine
  #log: Log | undefined
  /** Commits without a log, counted since the last pause between two of them. */
  #commits = 0
  #committedAt = 0
  /** Settles when the file of a new log has been created. */
  #creatingLog: Promise<void> | undefined
  /** The salt of a new log whose file exists but is not in use yet. */
  #draftSalt: Uint8Array | undefined
  /** The checkpoint in progress. */
  #checkpoint: Promise<void> | undefined
  #timer: NodeJS.Timeout | undefined
  #isCommitting = false
  /** The newer generation has waited for long enough: its checkpoint begins as soon as possible. */
  #isDue = false
  /** How many snapshots are open. */
  #snapshots = 0
  /** The failure after which nothing is written until `recover` succeeds. */
  #broken: StorageError | undefined

  constructor(database: LmdbEngine, file: string, log: Log | undefined, rename?: Rename) {
    this.#base = database
    this.#file = file
    this.#log = log
    this.#rename = rename
    this.#pending = new PendingChanges(database.pageBytes)
  }

  async commit(changes: readonly Change[]): Promise<void> {
    this.#isCommitting = true
    try {
      if (this.#broken !== undefined) throw this.#broken
      if (changes.some(isMark)) return await this.#commitMark(changes)
      this.#log ??= await this.#beginLog()
      if (this.#log === undefined || !(await this.#append(this.#log, changes))) {
        await this.#flush()
        await this.#base.commit(changes)
      }
    } finally {
      this.#isCommitting = false
      if (this.#isDue && this.#checkpoint === undefined) this.#beginCheckpoint()
    }
  }

  /**
   * Commits a change of a format mark (../format.ts). The format number rises before the mark is
   * written, and falls after it is removed, so no crash leaves it too low.
   */
  async #commitMark(changes: readonly Change[]): Promise<void> {
    await this.#flush()
    await noteFormat(this.#base, changes)
    await this.#base.commit(changes)
    await noteFormat(this.#base)
  }

  /**
   * Appends the changes to the log. Resolves to whether that was possible; if so, they are durable
   * and readable.
   */
  async #append(log: Log, changes: readonly Change[]): Promise<boolean> {
    const length = frameLength(changes)
    if (length > LOG_FRAME_MAX_BYTES || changes.length > LOG_SEGMENT_CHANGES) return false
    if (
      // The segment is full. The other one is free once its checkpoint has ended.
      !log.fits(length) ||
      this.#pending.newer.demand.changes + changes.length > LOG_SEGMENT_CHANGES
    ) {
      await this.#checkpointed()
      this.#beginCheckpoint()
    }
    if (!(await this.#base.reserve(this.#pendingSizeWith(changes)))) return false
    try {
      await log.append(changes, length)
    } catch (error) {
      await this.#flush()
      await this.#endLog()
      if (isDiskFull(error)) return false
      throw this.#failed(error)
    }
    this.#pending.newer.add(changes)
    this.#timer ??= setTimeout(() => this.#onTimer(), LOG_WAIT_MS).unref()
    return true
  }

  /** The database space needed for all pending changes plus these. */
  #pendingSizeWith(changes: readonly Change[]): WriteSize {
    const newer = addWriteSize(this.#pending.newer.demand, changes)
    const older = this.#pending.older?.demand
    if (older === undefined) return newer
    return {
      pageBytes: newer.pageBytes,
      changes: newer.changes + older.changes,
      leafBytes: newer.leafBytes + older.leafBytes,
      overflowPages: newer.overflowPages + older.overflowPages
    }
  }

  /** Resolves when no checkpoint is in progress. Rejects if one has failed. */
  async #checkpointed(): Promise<void> {
    while (this.#checkpoint !== undefined) await this.#checkpoint
    if (this.#broken !== undefined) throw this.#broken
  }

  /** Writes all pending changes to the database. */
  async #flush(): Promise<void> {
    await this.#checkpointed()
    if (this.#pending.newer.isEmpty) return
    this.#beginCheckpoint()
    await this.#checkpointed()
  }

  #onTimer(): void {
    this.#timer = undefined
    this.#isDue = true
    // While a commit is in progress, its frame may be in this segment of the log, but its changes
    // are not in the generation yet.
    if (!this.#isCommitting && this.#checkpoint === undefined) this.#beginCheckpoint()
  }

  /**
   * Writes the newer generation to the database. New commits go to the other segment. No other
   * checkpoint may be in progress.
   */
  #beginCheckpoint(): void {
    this.#isDue = false
    clearTimeout(this.#timer)
    this.#timer = undefined
    if (this.#log === undefined || this.#pending.newer.isEmpty || this.#broken !== undefined) return
    const generation = this.#pending.nextGeneration()
    this.#log.nextSegment()
    this.#checkpoint = this.#writeToDatabase(
      generation,
      logNote(this.#log.salt, this.#log.last)
    ).then(
      () => {
        this.#checkpoint = undefined
        this.#pending.dropOlder()
        if (this.#isDue && !this.#isCommitting) this.#beginCheckpoint()
      },
      (error: unknown) => {
        this.#checkpoint = undefined
        this.#failed(error)
      }
    )
  }

  // The note of the last applied frame (recovery.ts) goes with the last batch, so the database
  // records the checkpoint only when all of it is written.
  async #writeToDatabase(generation: Generation, note: Note): Promise<void> {
    let last: Change[] = []
    for (const batch of commitBatches(generation.ordered())) {
      if (last.length > 0) await this.#base.commitReserved(last)
      last = batch
    }
    await this.#base.commitReserved(last, note)
  }

  /** Stops all writing until `recover` succeeds. Returns the error that commits get meanwhile. */
  #failed(error: unknown): StorageError {
    const message = `cannot write to the log ${this.#file}, or from it to the database: ${messageOf(error)}`
    // The code is always WRITE_FAILED. After DISK_FULL, the node would not call `recover`.
    const isWriteFailed = error instanceof StorageError && error.code === 'WRITE_FAILED'
    this.#broken ??= isWriteFailed ? error : new StorageError('WRITE_FAILED', message, {}, error)
    return this.#broken
  }

  /**
   * Called at each commit while there is no log. After many commits in a short time it starts to
   * create a log file, which takes a while. When the file is there, it returns the log.
   */
  async #beginLog(): Promise<Log | undefined> {
    const now = steadyMs()
    if (now - this.#committedAt > LOG_SERIES_PAUSE_MS) this.#commits = 0
    this.#committedAt = now
    this.#commits++
    if (this.#commits % LOG_RETRY_COMMITS === LOG_FIRST_COMMIT)
      this.#creatingLog ??= this.#makeDraft()
    if (this.#draftSalt === undefined) return undefined
    const salt = this.#draftSalt
    // `close` removes a log file that is not in use. From here on the database may know the log, so
    // the file must stay.
    this.#draftSalt = undefined
    try {
      await this.#base.notes.set(...logNote(salt, 0))
    } catch (error) {
      if (!(error instanceof StorageError && error.code === 'DISK_FULL')) throw error
      this.#draftSalt = salt
      return undefined
    }
    await renameFile(draftOf(this.#file), this.#file, this.#rename)
    return new Log(await openLogFile(this.#file), salt, 0)
  }

  /** Creates the file of a new log under its draft name, `halley.log.new` (recovery.ts). */
  async #makeDraft(): Promise<void> {
    try {
      this.#draftSalt = await createLogFile(draftOf(this.#file))
    } catch {
      // There is no room for a log. Commits continue without it, and another attempt follows.
      this.#creatingLog = undefined
    }
  }

  /** Removes the log, because the database has everything. Later commits begin a new one. */
  async #endLog(): Promise<void> {
    await this.#creatingLog
    try {
      await closeLog(this.#base)
      const ended = this.#log
      this.#log = undefined
      await ended?.close()
      for (const name of [this.#file, draftOf(this.#file)]) await removeFile(name)
    } catch (error) {
      // It is unknown whether a restart would replay this log, so no commit may follow.
      throw this.#failed(error)
    }
    this.#creatingLog = undefined
    this.#draftSalt = undefined
    this.#commits = 0
  }

  async recover(): Promise<void> {
    while (this.#checkpoint !== undefined) await this.#checkpoint
    await this.#base.recover()
    // The compacted file may have been renamed just before the failure; see `compact`.
    syncFolder(dirname(this.#file))
    // This uses `commit` instead of `commitReserved`, because the checkpoint that failed may have
    // used a part of the reserved space.
    const all = this.#pending.copy().newer.ordered()
    for (const batch of commitBatches(all)) await this.#base.commit(batch)
    await this.#endLog()
    this.#pending.clear()
    this.#broken = undefined
  }

  #refuseDuringBackup(): void {
    if (this.#snapshots > 0) throw refused('a backup of it is being made')
  }

  /** Runs the three steps of ../compaction.ts. If one fails, the old database stays in use. */
  async compact(exclusively: RunExclusive, isClosing: () => boolean): Promise<void> {
    const old = this.#base
    const compaction = await exclusively(async () => {
      await this.#checkpointed()
      this.#refuseDuringBackup()
      const begun = new Compaction(old)
      this.#base = begun.source
      return begun
    })
    try {
      await compaction.copy()
      await exclusively(async () => {
        if (isClosing()) throw new StorageError('CLOSED', 'the storage is closed')
        await this.#flush()
        await this.#endLog()
        const copy = await compaction.complete()
        this.#refuseDuringBackup()
        compaction.rename(this.#rename)
        this.#base = copy
        try {
          // Without this, a power cut could bring the old file back, without the commits that
          // follow.
          syncFolder(dirname(this.#file))
        } catch (error) {
          throw this.#failed(error)
        } finally {
          await old.close()
        }
      })
    } finally {
      if (this.#base === compaction.source) {
        this.#base = old
        await compaction.discard()
      }
    }
  }

  get(space: Space, key: Uint8Array): Uint8Array | undefined {
    const change = this.#pending.get(space, key)
    if (change === undefined) return this.#base.get(space, key)
    return change.value === null ? undefined : new Uint8Array(change.value)
  }

  chunk(space: Space, span: Span, entries: number, bytes: number) {
    if (!this.#pending.has(space)) return this.#base.chunk(space, span, entries, bytes)
    return mergedChunk(this.#pending, this.#base, space, span, entries, bytes)
  }

  snapshot(): Snapshot {
    const [stored, changes] = [this.#base.snapshot(), this.#pending.copy()]
    let isOpen = true
    this.#snapshots++
    return {
      chunk: (...asked) => mergedChunk(changes, stored, ...asked),
      close: () => {
        if (isOpen) this.#snapshots--
        isOpen = false
        stored.close()
      }
    }
  }

  count(space: Space): number {
    let count = this.#base.count(space)
    if (!this.#pending.has(space)) return count
    for (const { key, value } of this.#pending.within(space))
      count += Number(value !== null) - Number(this.#base.has(space, toBytes(key)))
    return count
  }

  room() {
    return this.#base.room?.()
  }

  async close(): Promise<void> {
    try {
      // After a clean close, the folder has only the database, and no log.
      if (this.#broken !== undefined) await this.recover()
      await this.#flush()
      await this.#endLog()
    } catch (error) {
      // The pending changes are in the log. They are written to the database when it is opened the
      // next time.
      if (!(error instanceof StorageError)) throw error
    } finally {
      clearTimeout(this.#timer)
      await this.#log?.close()
      await this.#base.close()
    }
  }
}
