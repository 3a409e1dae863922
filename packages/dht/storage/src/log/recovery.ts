// Crash recovery: opens the write-ahead log of a data folder, and replays the frames (commits) that
// the database lacks.
//
// The database stores a note about its log: the log's random id (its salt), the number of the last
// frame that the database has, and whether the log is open or closed. Two rules make sure that the
// folder can be opened no matter when the process crashed:
//
//   - Beginning a log: the file is created as `halley.log.new`, the database notes its salt, and
//     then the file is renamed to `halley.log`.
//   - Ending a log: all frames are written to the database, the database notes that the log is
//     closed, and then the file is removed. A refused frame that reached the disk anyway is
//     discarded with the log.
//
// A log with a salt other than the one in the note comes from another database. It is refused.
import { existsSync } from 'node:fs'
import { REMEDY, StorageError } from '../errors.ts'
import { draftOf, removeFile, renameFile } from '../folder/files.ts'
import { CHECKPOINT_BYTES, CHECKPOINT_CHANGES } from '../limits.ts'
import type { LmdbEngine, Note } from '../lmdb/engine.ts'
import type { Change } from '../port.ts'
import { openLogFile, readSalt, readSegments } from './file.ts'
import { readChanges } from './frame.ts'
import { framesAfter, Log } from './log.ts'
import { Generation } from './pending.ts'

const NOTE = 'log'

/** The database's note about its log. */
interface LogNote {
  readonly salt: string
  readonly applied: number
  readonly isOpen: boolean
}

export function logNote(
  salt: Uint8Array,
  applied: number,
  state: 'open' | 'closed' = 'open'
): Note {
  return [NOTE, `${Buffer.from(salt).toString('hex')} ${applied} ${state}`]
}

/**
 * Writes to the database what only the log has. Returns the log, ready for new frames, or undefined
 * if there is none.
 * @throws StorageError DAMAGED, FOREIGN_LOG, DISK_FULL, WRITE_FAILED; or an error of the system
 */
export async function recoverLog(base: LmdbEngine, file: string): Promise<Log | undefined> {
  const note = readNote(base)
  // The crash may have come after the database noted a new log, and before that was renamed.
  if (note?.isOpen && !existsSync(file) && saltOf(draftOf(file)) === note.salt)
    await renameFile(draftOf(file), file)
  await removeFile(draftOf(file))
  if (!existsSync(file)) {
    if (note?.isOpen)
      throw damaged(file, 'is missing, and it may have changes that the database lacks')
    return undefined
  }
  const salt = saltOf(file)
  if (note?.isOpen && salt === undefined) throw damaged(file, 'has a damaged head')
  if (note === undefined || salt !== note.salt) {
    const message = `the log ${file} belongs to another database; put that database back, or remove the log`
    throw new StorageError('FOREIGN_LOG', message, { log: file })
  }
  if (!note.isOpen) {
    await removeFile(file)
    return undefined
  }
  const bytes = Buffer.from(note.salt, 'hex')
  const last = await replay(base, file, bytes, note.applied)
  return new Log(await openLogFile(file), bytes, last)
}

/**
 * Notes that the log is closed. The database must have all of its frames.
 * @throws StorageError DISK_FULL, WRITE_FAILED
 */
export async function closeLog(base: LmdbEngine): Promise<void> {
  const note = readNote(base)
  if (note?.isOpen)
    await base.notes.set(...logNote(Buffer.from(note.salt, 'hex'), note.applied, 'closed'))
}

/**
 * Writes the frames after `applied` to the database. This is idempotent, so the process may crash
 * at any time.
 * @returns the highest number that a frame has had
 */
async function replay(
  base: LmdbEngine,
  file: string,
  salt: Uint8Array,
  applied: number
): Promise<number> {
  const segments = readSegments(file)
  if (segments === undefined) throw damaged(file, 'has the wrong length')
  const pending = new Generation(base.pageBytes)
  const frames = framesAfter(segments, salt, applied)
  if (frames.length === 0) return applied
  for (const [index, { sequence, content }] of frames.entries()) {
    const expected = applied + 1 + index
    if (sequence !== expected)
      throw damaged(
        file,
        `is incomplete: frame ${expected} is missing, and frame ${sequence} is there`
      )
    const changes = readChanges(content)
    if (changes === undefined) throw damaged(file, `has a malformed frame ${sequence}`)
    pending.add(changes)
  }
  // The crash may have torn one more frame, so that frame's number is skipped.
  const last = applied + frames.length + 1
  for (const piece of commitBatches(pending.ordered())) await base.commit(piece)
  await base.notes.set(...logNote(salt, last))
  return last
}

/** The changes in batches, each for one commit to the database. */
export function* commitBatches(changes: Iterable<Change>): Generator<Change[]> {
  let piece: Change[] = []
  let bytes = 0
  for (const change of changes) {
    piece.push(change)
    bytes += change.key.length + (change.value?.length ?? 0)
    if (piece.length < CHECKPOINT_CHANGES && bytes < CHECKPOINT_BYTES) continue
    yield piece
    piece = []
    bytes = 0
  }
  if (piece.length > 0) yield piece
}

function readNote(base: LmdbEngine): LogNote | undefined {
  const [salt, applied, state] = base.notes.get(NOTE)?.split(' ') ?? []
  return salt === undefined
    ? undefined
    : { salt, applied: Number(applied), isOpen: state === 'open' }
}

function saltOf(file: string): string | undefined {
  return existsSync(file) ? readSalt(file)?.toString('hex') : undefined
}

function damaged(file: string, what: string): StorageError {
  return new StorageError('DAMAGED', `the log ${file} ${what}; ${REMEDY}`)
}
