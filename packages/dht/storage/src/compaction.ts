// Compaction: reclaims the disk space of deleted entries. LMDB reuses free pages, but never shrinks
// its file. So the file is replaced by a copy without them: before the database is opened
// (`compactFile`), or while it is in use (`Compaction`).
//
//   1. LMDB copies the database. Commits continue, and the keys that they change are recorded.
//   2. The copy gets the current values of these keys, repeatedly, until few are left.
//   3. Commits wait. The write-ahead log is checkpointed into the old database, and closed. The
//      copy gets the last values, and is renamed to replace the old file.
//
// LMDB trusts its files, and a damaged page crashes the process. So all pages of the original are
// checked before it is copied, and all pages of the copy before it is opened. That check reads the
// files without LMDB. The copy replaces the original only if a test commit to it has succeeded, and
// it has as many entries as the original.
//
// The process may crash at any time. Before the rename the old file has everything, and after it
// the copy has. A copy that was never renamed is removed at the next start.

import { existsSync, renameSync, statfsSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { messageOf, StorageError } from './errors.ts'
import {
  draftOf,
  PRIVATE_FILE,
  type Rename,
  removeFile,
  removeHidden,
  renameFile
} from './folder/files.ts'
import { isCopied, stampFile } from './folder/stamp.ts'
import { noteFormat } from './format.ts'
import { toText } from './keys.ts'
import { COMPACTION_KEYS, COMPACTION_SPARE_BYTES, MAP_BYTES } from './limits.ts'
import { checkDatabaseFile } from './lmdb/check.ts'
import { type LmdbEngine, openLmdbEngine } from './lmdb/engine.ts'
import { closeLog, commitBatches } from './log/recovery.ts'
import { type Change, SPACES } from './port.ts'

/** At most this many changed keys are left for step 3, in which commits wait. */
const FINAL_KEYS = 1_000
/** If the copy does not catch up in this many rounds, it never will. */
const ROUNDS = 20

/** Sorting so many keys takes about 10 ms. */
const SORTED_KEYS = 20_000

/** Room for LMDB's table of 126 readers. */
const LOCK_BYTES = 16 * 1024

const BUSY = 'clients write too much at present; try it again at a quieter time'

/** Removes the files that a crash during a compaction has left. */
export async function removeDraft(file: string): Promise<void> {
  for (const name of [draftOf(file), `${draftOf(file)}-lock`]) await removeFile(name)
  await removeHidden(draftOf(file))
}

/**
 * Compacts a database that is not open. The write-ahead log stays valid, because the copy keeps the
 * database's note about that log (log/recovery.ts). If copying fails, the file is unchanged.
 */
export async function compactFile(file: string, open: () => Promise<LmdbEngine>): Promise<void> {
  const engine = await open()
  try {
    const copy = await checkedCopy(engine)
    try {
      // The copy replaces the original, so the next start must not mistake it for a restored backup
      // (folder/stamp.ts).
      if (!isCopied(engine, file)) await stampFile(copy, draftOf(file))
      compareCounts(engine, copy)
    } finally {
      await copy.close()
    }
    await removeFile(`${draftOf(file)}-lock`)
  } catch (error) {
    await removeDraft(file)
    const message = `cannot compact ${file}: ${messageOf(error)}; make room, or start without --compact`
    throw new StorageError('OPEN_FAILED', message, {}, error)
  } finally {
    await engine.close()
  }
  await removeFile(`${file}-lock`)
  await renameFile(draftOf(file), file)
}

/** Makes the copy (the draft), checks it, and opens it. */
async function checkedCopy(original: LmdbEngine): Promise<LmdbEngine> {
  const { file } = original
  const draft = draftOf(file)
  const snapshot = original.snapshot()
  await checkDatabaseFile(file, true).finally(() => snapshot.close())
  await original.copyTo(draft)
  await checkDatabaseFile(draft, true).catch((error: unknown) => {
    throw new Error('the copy is damaged, and the database is as it was; check the disk', {
      cause: error
    })
  })
  // LMDB maps its lock file into memory. If a full disk has no room for a page of it, the process
  // ends with SIGBUS.
  writeFileSync(`${draft}-lock`, new Uint8Array(LOCK_BYTES), { mode: PRIVATE_FILE })
  const copy = await openLmdbEngine(draft, MAP_BYTES, { name: file })
  try {
    // Nothing reads this note. It shows that the copy can take a commit.
    await copy.notes.set('compacted', 'yes')
    return copy
  } catch (error) {
    await copy.close()
    throw error
  }
}

function compareCounts(original: LmdbEngine, copy: LmdbEngine): void {
  for (const space of SPACES) {
    const [expected, found] = [original.count(space), copy.count(space)]
    if (found !== expected)
      throw refused(`its copy has ${found} entries in '${space}' instead of ${expected}`)
  }
}

/**
 * Compacts a database that is in use. log/logged-engine.ts calls `copy`, `complete` and `rename` in
 * this order, and `discard` if one of them fails.
 */
export class Compaction {
  /**
   * A wrapper of the old database that records which keys change. The caller must use it instead of
   * the old one.
   */
  readonly source: LmdbEngine
  readonly #file: string
  /** The keys that changed during the copy, each prefixed with the number of its table (space). */
  #changed = new Set<string>()
  #copy: LmdbEngine | undefined

  /** No commit may be in progress. @throws StorageError COMPACTION_REFUSED */
  constructor(old: LmdbEngine) {
    const { file } = old
    if (process.platform === 'win32')
      throw refused(
        'Windows cannot replace a file that is in use; start the node with --compact instead'
      )
    const { bavail, bsize } = statfsSync(dirname(file))
    const [free, needed] = [bavail * bsize, old.usedBytes() + COMPACTION_SPARE_BYTES]
    if (free < needed)
      throw refused(
        `it needs ${megabytes(needed)} MB of the disk for a while, and ${megabytes(free)} MB are free`
      )
    this.#file = file
    // The keys are recorded only after the commit. Otherwise the copy could get the old value, and
    // miss the new one.
    this.source = {
      ...old,
      commit: (changes) => old.commit(changes).finally(() => this.#note(changes)),
      commitReserved: (changes, note) =>
        old.commitReserved(changes, note).finally(() => this.#note(changes))
    }
  }

  #note(changes: readonly Change[]): void {
    for (const { space, key } of changes) {
      if (this.#changed.size > COMPACTION_KEYS) return
      this.#changed.add(`${SPACES.indexOf(space)}${toText(key)}`)
    }
  }

  /**
   * Steps 1 and 2 of the list at the top of this file.
   * @throws StorageError COMPACTION_REFUSED, DISK_FULL, WRITE_FAILED
   */
  async copy(): Promise<void> {
    await removeDraft(this.#file)
    try {
      this.#copy = await checkedCopy(this.source)
    } catch (error) {
      const message = `cannot copy ${this.#file} to compact it: ${messageOf(error)}`
      throw new StorageError('COMPACTION_REFUSED', message, {}, error)
    }
    for (let round = 0; this.#changed.size > FINAL_KEYS; round++) {
      if (round === ROUNDS) throw refused(BUSY)
      await this.#catchUp(this.#copy)
    }
  }

  /** Copies the last changed keys. No commit may be in progress, and the log must have ended. */
  async complete(): Promise<LmdbEngine> {
    const copy = this.#copy as LmdbEngine
    await this.#catchUp(copy)
    compareCounts(this.source, copy)
    await closeLog(copy)
    await noteFormat(copy)
    await stampFile(copy, draftOf(this.#file))
    return copy
  }

  async #catchUp(copy: LmdbEngine): Promise<void> {
    if (this.#changed.size > COMPACTION_KEYS) throw refused(BUSY)
    const changed = this.#changed
    this.#changed = new Set()
    // The iterator is lazy, so only one batch of values is in memory at a time.
    const changes = sortedInRuns(changed).map((name): Change => {
      const space = SPACES[Number(name[0])]!
      const key = Buffer.from(name.slice(1), 'latin1')
      return { space, key, value: this.source.get(space, key) ?? null }
    })
    for (const batch of commitBatches(changes)) await copy.commit(batch)
  }

  /** Renames the complete copy over the old file. That is durable when the folder is synced. */
  rename(rename: Rename = renameSync): void {
    const draft = draftOf(this.#file)
    try {
      rename(`${draft}-lock`, `${this.#file}-lock`)
      rename(draft, this.#file)
    } catch (error) {
      // A rename may fail and take effect all the same. Commits to the old file would then be lost.
      if (existsSync(draft)) throw refused(`its copy cannot be renamed: ${messageOf(error)}`)
    }
  }

  /** Removes a copy that was not renamed. */
  async discard(): Promise<void> {
    await this.#copy?.close()
    await removeDraft(this.#file)
  }
}

/**
 * Yields the names sorted in runs of SORTED_KEYS. Neighbouring keys share pages, so sorted writes
 * touch fewer of them. Sorting all names at once would block the event loop.
 */
function* sortedInRuns(names: Iterable<string>): Generator<string> {
  const run: string[] = []
  for (const name of names) if (run.push(name) === SORTED_KEYS) yield* run.splice(0).sort()
  yield* run.sort()
}

export function refused(why: string): StorageError {
  return new StorageError('COMPACTION_REFUSED', `the database cannot be compacted now: ${why}`)
}

function megabytes(bytes: number): string {
  return Math.ceil(bytes / 1e6).toLocaleString('en-US')
}
