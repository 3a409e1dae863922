// Detects a database whose files were overwritten in place with an older copy, as by
// `cp -a copy/. data/`. Such files keep their stamp (stamp.ts), and their times cannot be told from
// those after a `chown`. But copying a file over another does not change the names in the folder.
//
// So the folder has an empty file, the witness, whose name counts the writes. The database stores
// the same count, and the witness is renamed after that is durable. After a crash, the witness's
// count may be lower than the database's. It is higher only if the database was replaced by an
// older one.
//
//   halley.witness-17-1766781473     the count, and when the file was created
//
// A tool that removes unknown files, such as `rsync --delete --inplace`, brings back the old
// witness. It has to create that file, so the creation time in the name no longer matches the
// file's. A time of 0 means that the system records none.
import { readdirSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { steadyMs } from '@halley/clock'
import { StorageError } from '../errors.ts'
import { BATCH_MAX_BYTES, BATCH_MAX_CHANGES, checkBatch } from '../limits.ts'
import type { Change, Storage } from '../port.ts'
import { PRIVATE_FILE, removeFile } from './files.ts'

const KEY = 'witness'
const NAME = /^halley\.witness-(\d+)-(\d+)$/

/**
 * Writes within this time share one count. A backup and the crash that leads to its restore are
 * never closer together than this.
 */
const INTERVAL_MS = 10

/** Room in a batch for the count. */
const COUNT_BYTES = 32

export interface WitnessOptions {
  readonly folder: string
  /**
   * Called before the storage is returned. If the process ends before this resolves, the next start
   * calls it again.
   * @param isOlder the database lacks writes that were made in this folder. Otherwise it is a copy
   *   that may be current.
   */
  readonly whenCopied: (isOlder: boolean) => Promise<void>
  /** Called when the witness can no longer be written. The storage keeps working. */
  readonly onFailure: (error: Error) => void
}

/**
 * Checks the database against the witness of its folder. Returns the storage that keeps the witness
 * up to date.
 */
export async function witnessed(storage: Storage, options: WitnessOptions): Promise<Storage> {
  const { folder, whenCopied, onFailure } = options
  const found = readdirSync(folder).flatMap((name) => {
    const [, count, born] = NAME.exec(name) ?? []
    return born === undefined ? [] : [{ path: join(folder, name), count: Number(count), born }]
  })
  let count = witnessCount(storage)
  const isOlder = found.some((witness) => witness.count > count)
  // A witness was created again if its creation time differs from the one in its name.
  const isCopy = found.some(
    ({ path, born }) => born !== '0' && ![born, '0'].includes(birthOf(path, folder))
  )
  if (isOlder || isCopy) await whenCopied(isOlder)
  /** The witness file that is renamed. Undefined if the next write has to create one. */
  let current = isOlder || isCopy ? undefined : found.pop()
  for (const { path } of found) await removeFile(path)

  const prefix = join(folder, 'halley.witness-')
  let countedAt = Number.NEGATIVE_INFINITY
  let isFailing = false
  // Renames the witness to the new count, once the database has stored that.
  const advance = (to: number): void => {
    try {
      current ??= create(folder)
      const path = `${prefix}${to}-${current.born}`
      renameSync(current.path, path)
      current = { ...current, path }
      isFailing = false
    } catch (error) {
      // Somebody may have removed it.
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') current = undefined
      if (!isFailing) onFailure(error as Error)
      isFailing = true
    }
  }
  const writeWithCount = async (changes: readonly Change[]): Promise<void> => {
    if (!hasRoomForCount(changes)) return storage.write(changes)
    countedAt = steadyMs()
    const next = ++count
    // A batch may use the reserve of a full disk only if all its changes may.
    const value = Buffer.from(String(next))
    await storage.write(changes.concat({ space: 'meta', key: KEY, value, usesReserve: true }))
    advance(next)
  }
  return {
    ...storage,
    write: (changes) =>
      steadyMs() - countedAt < INTERVAL_MS ? storage.write(changes) : writeWithCount(changes)
  }
}

/**
 * Whether the count can be added to a batch. It is not added to a batch of only removals, which a
 * full disk would then refuse.
 */
function hasRoomForCount(changes: readonly Change[]): boolean {
  return (
    changes.some(({ value }) => value !== null) &&
    changes.length < BATCH_MAX_CHANGES &&
    checkBatch(changes) + COUNT_BYTES <= BATCH_MAX_BYTES
  )
}

/** The count in the database. A damaged one is 0: it cannot show that the database is current. */
function witnessCount(storage: Storage): number {
  try {
    return Number(Buffer.from(storage.read('meta', Buffer.from(KEY)) ?? []).toString())
  } catch (error) {
    if (error instanceof StorageError && error.code === 'CORRUPT_VALUE') return 0
    throw error
  }
}

function create(folder: string): { path: string; count: number; born: string } {
  const path = join(folder, 'halley.witness-0-0')
  writeFileSync(path, '', { mode: PRIVATE_FILE })
  return { path, count: 0, born: birthOf(path, folder) }
}

/**
 * The file's creation time, or '0' where that is unreliable (stamp.ts). A new file's two times are
 * equal anyway, so the folder's times show whether the system records creation times.
 */
function birthOf(file: string, folder: string): string {
  const { birthtimeNs, ctimeNs } = statSync(folder, { bigint: true })
  const isRecorded = process.platform === 'linux' && birthtimeNs !== ctimeNs
  return isRecorded ? String(statSync(file, { bigint: true }).birthtimeNs) : '0'
}
