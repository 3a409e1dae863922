// Lets one backup at a time write to a folder. It locks the subfolder `halley-backup.part` in the
// way that a node locks its data folder. Such a lock ends with its process, even after `kill -9`.
import { existsSync, mkdirSync, renameSync, rmSync, statSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { CliError } from '@halley/cli-kit'
import { steadyMs } from '@halley/clock'
import { draftOf, workOf } from './folder.ts'

/**
 * The longest wait for the lock. It is long, because a script may start one command for each node
 * at once, and each command then waits until the others have made their copies.
 */
const WAIT_MS = 6 * 3_600_000
const RETRY_MS = 200

/**
 * Waits for the lock, and resolves to a function that releases it.
 * @param onWait called once if another backup has the lock
 * @throws CliError FOLDER_IN_USE
 */
export async function lockFolder(
  folder: string,
  onWait: () => void,
  waitMs = WAIT_MS,
  now = steadyMs
) {
  const until = now() + waitMs
  for (let attempt = 0; ; attempt++) {
    const release = await tryLock(workOf(folder))
    if (release !== undefined) return () => unlock(folder, release)
    if (now() >= until)
      throw new CliError(
        'FOLDER_IN_USE',
        `another backup is writing to ${folder}; nothing was changed`
      )
    if (attempt === 0) onWait()
    // Two commands that try at the same moment may both be refused, so the pause is random.
    await setTimeout(RETRY_MS * (0.5 + Math.random()))
  }
}

/** Returns the function that releases the lock, or undefined if the caller has to try again. */
async function tryLock(work: string): Promise<(() => Promise<void>) | undefined> {
  const { claimFolder } = await import('@halley/storage')
  mkdirSync(work, { recursive: true, mode: 0o700 })
  const inode = () => statSync(work, { throwIfNoEntry: false })?.ino
  const before = inode()
  // The previous holder removes the folder when it unlocks, perhaps just now. A lock on a removed
  // folder keeps nobody out, so it does not count.
  const isRemoved = () => before === undefined || inode() !== before
  try {
    const release = await claimFolder(work)
    if (!isRemoved()) return release
    await release()
  } catch (error) {
    if ((error as CliError).code !== 'FOLDER_IN_USE' && !isRemoved()) throw error
  }
  return undefined
}

/**
 * Removes the lock's folder, unless it has a draft to resume. It is renamed under the lock, so that
 * the next backup makes its own.
 */
async function unlock(folder: string, release: () => Promise<void>): Promise<void> {
  if (existsSync(draftOf(folder))) return release()
  const removed = `${workOf(folder)}.${process.pid}`
  // Windows renames no folder with open files.
  if (process.platform === 'win32') await release()
  renameSync(workOf(folder), removed)
  await release()
  rmSync(removed, { recursive: true, force: true })
}
