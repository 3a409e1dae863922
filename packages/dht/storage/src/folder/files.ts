// The data folder and its files: creating the folder, and renaming and removing files so that this
// survives a power cut.
import {
  accessSync,
  chmodSync,
  closeSync,
  constants,
  fsyncSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  statSync
} from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as wait } from 'node:timers/promises'
import { retry } from '@halley/clock'
import { backoffMs } from '@halley/model/retries'
import { StorageError } from '../errors.ts'

/**
 * Only the user who runs the node may read its objects. A folder that exists keeps its mode, so the
 * files are private, too.
 */
const PRIVATE_FOLDER = 0o700
export const PRIVATE_FILE = 0o600

/** For lmdb-js, whose types lack this option. */
export const PRIVATE_DATABASE = { permissionsMode: PRIVATE_FILE }

/** Creates the folder unless it exists. Throws NOT_A_FOLDER, NO_PERMISSION or DISK_FULL. */
export function prepareFolder(folder: string): void {
  try {
    mkdirSync(folder, { recursive: true, mode: PRIVATE_FOLDER })
    if (!statSync(folder).isDirectory()) throw notAFolder(folder)
    accessSync(folder, constants.R_OK | constants.W_OK | constants.X_OK)
  } catch (error) {
    throw fileError(folder, error)
  }
}

/** Converts the system's error to a StorageError, if there is a code for it. */
export function fileError(folder: string, error: unknown): unknown {
  const code = (error as NodeJS.ErrnoException).code
  if (code === 'EEXIST' || code === 'ENOTDIR') return notAFolder(folder, error)
  if (code === 'EACCES' || code === 'EPERM' || code === 'EROFS') {
    const message = `no permission to read and write ${folder} (${code})`
    return new StorageError('NO_PERMISSION', message, {}, error)
  }
  if (code === 'ENOSPC')
    return new StorageError('DISK_FULL', `no room to create ${folder}`, {}, error)
  return error
}

function notAFolder(folder: string, cause?: unknown): StorageError {
  return new StorageError('NOT_A_FOLDER', `${folder} is not a folder`, {}, cause)
}

/** `fs.renameSync`, or a replacement in tests. */
export type Rename = (from: string, to: string) => void

/** The name that a new database or log has until it is complete. */
export function draftOf(file: string): string {
  return `${file}.new`
}

/** Renames a file within its folder. Resolves when that is durable. */
export async function renameFile(
  from: string,
  to: string,
  rename: Rename = renameSync
): Promise<void> {
  await whileBlocked(() => rename(from, to))
  syncFolder(dirname(to))
}

/**
 * Creates a private file with a function that takes no file mode. The function writes in a private
 * folder, so nobody can open the file meanwhile.
 */
export async function createPrivately(
  file: string,
  create: (file: string) => Promise<unknown>
): Promise<void> {
  const hidden = join(hidingFolderOf(file), 'file')
  await removeHidden(file)
  mkdirSync(dirname(hidden), PRIVATE_FOLDER)
  try {
    await create(hidden)
    // File systems without modes, such as exFAT, may refuse this. Their folders are not private
    // either.
    if ((statSync(dirname(hidden)).mode & 0o777) === PRIVATE_FOLDER) chmodSync(hidden, PRIVATE_FILE)
    await whileBlocked(() => renameSync(hidden, file))
  } finally {
    await removeHidden(file)
  }
}

/** Removes what `createPrivately` has left if the process ended meanwhile. */
export function removeHidden(file: string): Promise<void> {
  return whileBlocked(() => rmSync(hidingFolderOf(file), { recursive: true, force: true }))
}

function hidingFolderOf(file: string): string {
  return `${file}-hidden`
}

/** Removes the file if it exists. */
export function removeFile(file: string): Promise<void> {
  return whileBlocked(() => rmSync(file, { force: true }))
}

/**
 * The errors of Windows if another program, such as a virus scanner or a backup, has the file open.
 * That is usually over in a moment.
 */
const BLOCKED = new Set(['EPERM', 'EACCES', 'EBUSY'])

/** The pauses add up to five seconds. */
const FIRST_PAUSE_MS = 10
const RETRIES = 9

function whileBlocked(attempt: () => void): Promise<void> {
  return retry(attempt, {
    sleep: wait,
    pauseAfter: (error, retries) => {
      const isBlocked = BLOCKED.has(String((error as NodeJS.ErrnoException).code))
      return isBlocked && retries < RETRIES ? backoffMs(retries, FIRST_PAUSE_MS) : 'give up'
    }
  })
}

/** Makes new names in the folder durable. Windows cannot open folders, and does this by itself. */
export function syncFolder(folder: string): void {
  if (process.platform === 'win32') return
  const descriptor = openSync(folder, 'r')
  try {
    fsyncSync(descriptor)
  } finally {
    closeSync(descriptor)
  }
}
