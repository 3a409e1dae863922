// Creates the data folder if it is missing, private to its user, and refuses one that cannot be
// used.
import { existsSync, mkdirSync, type Stats, statSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { HalleyError } from '@halley/local-client'

/**
 * Creates the missing folders one by one. Node's recursive mkdir never returns on file systems that
 * report a missing parent for every new entry, as /proc does.
 *
 * @param stat statSync, or a double with which tests imitate other systems
 * @throws HalleyError NOT_A_FOLDER, FOLDER_UNUSABLE
 */
export function prepareDataFolder(data: string, stat: Stat = statSync): void {
  if (data.trim() === '') throw new HalleyError('FOLDER_UNUSABLE', 'the data folder has no name')
  const missing: string[] = []
  for (let folder = resolve(data); ; folder = dirname(folder)) {
    const found = statOf(folder, data, stat)
    if (found?.isDirectory()) break
    if (found !== undefined)
      throw new HalleyError('NOT_A_FOLDER', `${folder} is not a folder; the data folder is one`)
    // A missing drive on Windows.
    if (folder === dirname(folder))
      throw new HalleyError(
        'FOLDER_UNUSABLE',
        `cannot create the data folder ${data}: there is no ${folder}`
      )
    missing.unshift(folder)
  }
  for (const folder of missing) create(folder, folder === resolve(data) ? 0o700 : 0o777)
}

/** Whether there is a data folder, and it has this file. */
export function hasFile(data: string | undefined, name: string): boolean {
  return data !== undefined && existsSync(join(data, name))
}

type Stat = (
  folder: string,
  options: { throwIfNoEntry: false }
) => Pick<Stats, 'isDirectory'> | undefined

function statOf(folder: string, data: string, stat: Stat): ReturnType<Stat> {
  try {
    return stat(folder, { throwIfNoEntry: false })
  } catch (error) {
    const message = `cannot use the data folder ${data}: ${(error as Error).message}`
    throw new HalleyError('FOLDER_UNUSABLE', message, {}, error)
  }
}

function create(folder: string, mode: number): void {
  try {
    mkdirSync(folder, mode)
  } catch (error) {
    // Another process has just created it.
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return
    const message = `cannot create the data folder ${folder}: ${(error as Error).message}`
    throw new HalleyError('FOLDER_UNUSABLE', message, {}, error)
  }
}
