// Detects whether a database file is the original or a copy, such as a restored backup, which may
// be out of date. The database holds a stamp of the file that it lives in: its creation time or
// inode number, which the file system gives each new file, and which `cp`, `rsync` and `tar` cannot
// carry over. Renaming the file or its folder keeps the stamp.
//
// An old file that is written over this one in place has a matching stamp. witness.ts recognises
// that.
import { statSync } from 'node:fs'
import type { LmdbEngine } from '../lmdb/engine.ts'

/** The name of the database's note that holds the stamp (`Notes` in ../lmdb/engine.ts). */
const NOTE = 'file'
/** A stamp that matches no file. */
const BACKUP = 'none'

/**
 * Whether the database was last used in another file. One without a stamp, from an older version,
 * counts as the original.
 */
export function isCopied(engine: LmdbEngine, file: string): boolean {
  const stamp = engine.notes.get(NOTE)
  return stamp !== undefined && !stampsOf(file).includes(stamp)
}

/** Makes this file the original. */
export async function stampFile(engine: LmdbEngine, file: string): Promise<void> {
  const [born, inode] = stampsOf(file)
  // Linux reuses inode numbers, and some of its file systems renumber them at each mount, so the
  // time of birth is better there. Without one, Node reports 0 or the time of the last change.
  // On other systems a copy may inherit the time of birth, so the inode number is used.
  const { birthtimeNs, ctimeNs } = statSync(file, { bigint: true })
  const hasBirth = process.platform === 'linux' && birthtimeNs !== 0n && birthtimeNs !== ctimeNs
  const stamp = hasBirth ? born : inode
  const known = engine.notes.get(NOTE)
  if (known !== stamp && known !== born) await engine.notes.set(NOTE, stamp)
}

/** Makes the database a copy, whatever file it is in. */
export function stampAsBackup(engine: LmdbEngine): Promise<void> {
  return engine.notes.set(NOTE, BACKUP)
}

export function isBackup(engine: LmdbEngine): boolean {
  return engine.notes.get(NOTE) === BACKUP
}

function stampsOf(file: string): [born: string, inode: string] {
  const { birthtimeNs, ino } = statSync(file, { bigint: true })
  return [`born ${birthtimeNs}`, `inode ${ino}`]
}
