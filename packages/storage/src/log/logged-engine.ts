// An engine that writes to a write-ahead log first and to the LMDB database later. A commit to the log needs one disk sync. A commit to the
// database needs two, and copies several pages for each key. With the log, the database gets about a thousand commits at once.
//
//   commit → one durable write to the log → kept in memory as pending, and readable → acknowledged
//                                              ⋮ ten seconds later, or when the segment is full
//                         checkpoint: the pending changes are written to the database → their segment of the log is free again
//
// Commits without the log. Some commits go directly to the database, after all pending changes: those before there is a log, large ones,
// and those for which the disk has no room. So only the database has to deal with a full disk. The pending changes always fit, because room
// for them is reserved before they are acknowledged.
//
// Generations. The log has two segments, and the pending changes of each form a generation (pending.ts). A checkpoint writes the older one.
//
// Full log. If both segments are full, a commit waits for the checkpoint. Then writers wait as well, in a queue of limited size.
//
// Failed disk. If a write to the log or a checkpoint fails, nothing is written until `recover` succeeds. It is unknown what the disk has
// really stored, but all acknowledged changes are in the log and in memory. `recover` writes them to the database, and ends the log: it may
// contain the frame of a commit that was reported as failed. Commits then continue as in a new folder. Such a commit can reappear only if
// the process ends before the recovery.

import { dirname } from 'node:path'
import { steadyMs } from '@halley/clock'
import { Compaction, refused } from '../compaction.ts'
import type { Engine, RunExclusive } from '../engine.ts'
import { messageOf, StorageError } from '../errors.ts'
import { removeFile, renameFile, syncFolder } from '../folder/files.ts'
import { isMark, noteFormat } from '../format.ts'
import {
  LOG_FIRST_COMMIT,
  LOG_FRAME_MAX_BYTES,
  LOG_RETRY_COMMITS,
  LOG_SEGMENT_CHANGES,
  LOG_SERIES_PAUSE_MS,
  LOG_WAIT_MS
} from '../limits.ts'
import type { LmdbEngine } from '../lmdb/engine.ts'
import { addWriteSize, isDiskFull, type WriteSize } from '../lmdb/room.ts'
import type { Change } from '../port.ts'
import { createLogFile, openLogFile } from './file.ts'
import { frameLength } from './frame.ts'
import { Log } from './log.ts'
import { type Generation, mergedChunk, PendingChanges } from './pending.ts'
import { closeLog, commitBatches, logNote, recoverLog, temporaryName } from './recovery.ts'

/**
 * Puts a log in front of the database. If there is a log already, its changes are written to the database first; see `recoverLog` for the
 * errors.
 * @param file the path of the log
 * @param rename replaces `fs.renameSync` in tests
 */
export async function createLoggedEngine(
  database: LmdbEngine,
  file: string,
  rename?: (from: string, to: string) => void
): Promise<Engine> {
  let base = database
  const pending = new PendingChanges(base.pageBytes)
  let log = await recoverLog(base, file)
  /** Commits without a log, counted since the last pause between two of them. */
  let commits = 0
  let committedAt = 0
  /** Settles when the file of a new log has been created. */
  let creatingLog: Promise<void> | undefined
  /** The salt of a new log whose file exists but is not in use yet. */
  let draftSalt: Uint8Array | undefined
  /** The checkpoint in progress. */
  let checkpoint: Promise<void> | undefined
  let timer: NodeJS.Timeout | undefined
  let isCommitting = false
  /** The newer generation has waited for long enough: its checkpoint begins as soon as possible. */
  let isDue = false
  /** How many snapshots are open. */
  let snapshots = 0
  /** The failure after which nothing is written until `recover` succeeds. */
  let broken: StorageError | undefined

  async function commit(changes: readonly Change[]): Promise<void> {
    isCommitting = true
    try {
      if (broken !== undefined) throw broken
      const mark = changes.findLast(isMark)
      if (mark !== undefined) return await commitMark(changes, mark)
      log ??= await beginLog()
      if (log === undefined || !(await append(log, changes))) {
        await flush()
        await base.commit(changes)
      }
    } finally {
      isCommitting = false
      if (isDue && checkpoint === undefined) beginCheckpoint()
    }
  }

  /** The format number rises before the mark is written, and falls after it is removed. So no crash leaves it too low. */
  async function commitMark(changes: readonly Change[], mark: Change): Promise<void> {
    await flush()
    if (mark.value !== null) await noteFormat(base, true)
    await base.commit(changes)
    await noteFormat(base)
  }

  /** Appends the changes to the log. Resolves to whether that was possible; if so, they are durable and readable. */
  async function append(log: Log, changes: readonly Change[]): Promise<boolean> {
    const length = frameLength(changes)
    if (length > LOG_FRAME_MAX_BYTES || changes.length > LOG_SEGMENT_CHANGES) return false
    if (!log.fits(length) || pending.newer.demand.changes + changes.length > LOG_SEGMENT_CHANGES) {
      await checkpointed()
      beginCheckpoint()
    }
    if (!(await base.reserve(pendingSizeWith(changes)))) return false
    try {
      await log.append(changes, length)
    } catch (error) {
      if (isDiskFull(error)) return false
      throw failed(error)
    }
    pending.newer.add(changes)
    timer ??= setTimeout(onTimer, LOG_WAIT_MS).unref()
    return true
  }

  /** The database space needed for all pending changes plus these. */
  function pendingSizeWith(changes: readonly Change[]): WriteSize {
    const newer = addWriteSize(pending.newer.demand, changes)
    const older = pending.older?.demand
    if (older === undefined) return newer
    return {
      pageBytes: newer.pageBytes,
      changes: newer.changes + older.changes,
      leafBytes: newer.leafBytes + older.leafBytes,
      overflowPages: newer.overflowPages + older.overflowPages
    }
  }

  /** Resolves when no checkpoint is in progress. Rejects if one has failed. */
  async function checkpointed(): Promise<void> {
    while (checkpoint !== undefined) await checkpoint
    if (broken !== undefined) throw broken
  }

  /** Writes all pending changes to the database. */
  async function flush(): Promise<void> {
    await checkpointed()
    if (pending.newer.isEmpty) return
    beginCheckpoint()
    await checkpointed()
  }

  function onTimer(): void {
    timer = undefined
    isDue = true
    // While a commit is in progress, its frame may be in this segment of the log, but its changes are not in the generation yet.
    if (!isCommitting && checkpoint === undefined) beginCheckpoint()
  }

  /** Writes the newer generation to the database. New commits go to the other segment. No other checkpoint may be in progress. */
  function beginCheckpoint(): void {
    isDue = false
    clearTimeout(timer)
    timer = undefined
    if (log === undefined || pending.newer.isEmpty || broken !== undefined) return
    const generation = pending.nextGeneration()
    log.nextSegment()
    checkpoint = writeToDatabase(generation, logNote(log.salt, log.last)).then(
      () => {
        checkpoint = undefined
        pending.dropOlder()
        if (isDue && !isCommitting) beginCheckpoint()
      },
      (error: unknown) => {
        checkpoint = undefined
        failed(error)
      }
    )
  }

  // The note goes with the last batch, so the database records the checkpoint only when all of it is written.
  async function writeToDatabase(generation: Generation, note: ReturnType<typeof logNote>): Promise<void> {
    let last: Change[] = []
    for (const batch of commitBatches(generation)) {
      if (last.length > 0) await base.commitReserved(last)
      last = batch
    }
    await base.commitReserved(last, note)
  }

  function failed(error: unknown): StorageError {
    const message = `cannot write to the log ${file}, or from it to the database: ${messageOf(error)}`
    broken ??= error instanceof StorageError ? error : new StorageError('WRITE_FAILED', message, {}, error)
    return broken
  }

  /**
   * Called at each commit while there is no log. After many commits in a short time it starts to create a log file, which takes a
   * while. When the file is there, it returns the log.
   */
  async function beginLog(): Promise<Log | undefined> {
    const now = steadyMs()
    if (now - committedAt > LOG_SERIES_PAUSE_MS) commits = 0
    committedAt = now
    commits++
    if (commits % LOG_RETRY_COMMITS === LOG_FIRST_COMMIT) creatingLog ??= makeDraft()
    if (draftSalt === undefined) return undefined
    const salt = draftSalt
    // `close` removes a log file that is not in use. From here on the database may know the log, so the file must stay.
    draftSalt = undefined
    try {
      await base.notes.set(...logNote(salt, 0))
    } catch (error) {
      if (!(error instanceof StorageError && error.code === 'DISK_FULL')) throw error
      draftSalt = salt
      return undefined
    }
    await renameFile(temporaryName(file), file, rename)
    return new Log(await openLogFile(file), salt, 0)
  }

  async function makeDraft(): Promise<void> {
    try {
      draftSalt = await createLogFile(temporaryName(file))
    } catch {
      // There is no room for a log. Commits continue without it, and another attempt follows.
      creatingLog = undefined
    }
  }

  /** Removes the log, because the database has everything. Later commits begin a new one. */
  async function endLog(): Promise<void> {
    await creatingLog
    await closeLog(base)
    const ended = log
    log = undefined
    await ended?.close()
    for (const name of [file, temporaryName(file)]) await removeFile(name)
    creatingLog = undefined
    draftSalt = undefined
    commits = 0
  }

  async function recover(): Promise<void> {
    while (checkpoint !== undefined) await checkpoint
    await base.recover()
    // The compacted file may have been renamed just before the failure; see `compact`.
    syncFolder(dirname(file))
    // Not `commitReserved`: the checkpoint that failed may have used a part of the reserved space.
    for (const batch of commitBatches(pending.copy().newer)) await base.commit(batch)
    await endLog()
    pending.clear()
    broken = undefined
  }

  function refuseDuringBackup(): void {
    if (snapshots > 0) throw refused('a backup of it is being made')
  }

  async function compact(exclusively: RunExclusive, isClosing: () => boolean): Promise<void> {
    const old = base
    const compaction = await exclusively(async () => {
      await checkpointed()
      refuseDuringBackup()
      const begun = new Compaction(old)
      base = begun.source
      return begun
    })
    try {
      await compaction.copy()
      await exclusively(async () => {
        if (isClosing()) throw new StorageError('CLOSED', 'the storage is closed')
        await flush()
        await endLog()
        const copy = await compaction.complete()
        refuseDuringBackup()
        compaction.rename(rename)
        base = copy
        try {
          // Without this, a power cut could bring the old file back, without the commits that follow.
          syncFolder(dirname(file))
          await old.close()
        } catch (error) {
          throw failed(error)
        }
      })
    } finally {
      if (base === compaction.source) {
        base = old
        await compaction.discard()
      }
    }
  }

  return {
    get(space, key) {
      const change = pending.get(space, key)
      if (change === undefined) return base.get(space, key)
      return change.value === null ? undefined : new Uint8Array(change.value)
    },
    commit,
    chunk(space, span, entries, bytes) {
      if (!pending.has(space)) return base.chunk(space, span, entries, bytes)
      return mergedChunk(pending, space, (...part) => base.chunk(space, ...part), span, entries, bytes)
    },
    snapshot() {
      const [stored, changes] = [base.snapshot(), pending.copy()]
      let isOpen = true
      snapshots++
      return {
        chunk: (space, span, entries, bytes) =>
          mergedChunk(changes, space, (...part) => stored.chunk(space, ...part), span, entries, bytes),
        close() {
          if (isOpen) snapshots--
          isOpen = false
          stored.close()
        }
      }
    },
    count(space) {
      let count = base.count(space)
      if (!pending.has(space)) return count
      for (const { key, value } of pending.within(space))
        count += Number(value !== null) - Number(base.has(space, key))
      return count
    },
    room: () => base.room?.(),
    recover,
    compact,
    async close() {
      try {
        // A closed folder has only the database.
        if (broken !== undefined) await recover()
        await flush()
        await endLog()
      } catch (error) {
        // The pending changes are in the log. They are written to the database when it is opened the next time.
        if (!(error instanceof StorageError)) throw error
      } finally {
        clearTimeout(timer)
        await log?.close()
        await base.close()
      }
    }
  }
}
