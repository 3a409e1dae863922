// Opens the copies of a backup, to see what a restore would make of them.
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { CodedError } from '@halley/model'
import type { Backup } from './folder.ts'

export const TOO_FEW = 'N or more nodes are missing, and with them the objects that only they hold'

/** Why a restore would not be whole. @throws HalleyError FOLDER_IN_USE, DAMAGED, … */
export async function flawsOf({ copies, cut, needed }: Backup): Promise<string[]> {
  // Loaded only here, because other commands need no database.
  const { readSends, surveyCopies } = await import('halley/internal')
  const found = copies.length < needed ? [TOO_FEW] : []
  for await (const { flaws } of surveyCopies(copies, cut)) found.push(...flaws)
  for await (const { flaw } of readSends(copies, cut)) if (flaw !== undefined) found.push(flaw)
  return found
}

/**
 * Whether a backup has all objects of an earlier one, unchanged. The answer is no if either cannot
 * be read.
 */
export async function holdsAllOf(backup: Backup, earlier: Backup): Promise<boolean> {
  const { readCopies } = await import('halley/internal')
  const objects = readCopies(backup.copies, [], backup.cut)
  try {
    // Both backups yield their objects in the same order.
    for await (const wanted of readCopies(earlier.copies, [], earlier.cut)) {
      let { value: found } = await objects.next()
      while (found !== undefined && found.key !== wanted.key) found = (await objects.next()).value
      if (!isDeepStrictEqual(found, wanted)) return false
    }
    return true
  } catch (error) {
    if (error instanceof CodedError) return false
    throw error
  } finally {
    await objects.return(undefined)
  }
}

/**
 * The ids of the databases that were copied. A node that has lost its disk has a database with a
 * new id, even if the node's own id is the same.
 */
export async function databasesOf({ copies }: Backup): Promise<Set<string>> {
  const { openLmdbStorage } = await import('@halley/storage')
  const ids = new Set<string>()
  for (const folder of copies) {
    const storage = await openLmdbStorage({ folder })
    ids.add(storage.actor)
    await storage.close()
  }
  return ids
}

/** Changes when one of the copies is replaced or removed. */
export function fingerprintOf({ copies }: Backup): string {
  return copies
    .map((copy) => statSync(join(copy, 'halley.mdb'), { throwIfNoEntry: false })?.ino)
    .join()
}
