// Writes the files of a cluster, so that only the current user can read them, and so that a full
// disk leaves nothing half written.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'
import { CliError, unwritable } from '@halley/cli-kit'

/**
 * Makes a new folder, and never replaces the secrets in an existing one. Everything is written
 * under temporary names first, and then renamed.
 * @param files the text of each file, by its path in the folder
 * @param replaced the new text of files elsewhere
 * @throws CliError NAME_TAKEN, FILE_UNWRITABLE
 */
export async function writeFolder(
  folder: string,
  files: ReadonlyMap<string, string>,
  replaced: ReadonlyMap<string, string> = new Map()
): Promise<void> {
  const suffix = randomBytes(4).toString('hex')
  const draftOf = (path: string): string => `${resolve(path)}.${suffix}`
  const paths = [folder, ...replaced.keys()]
  try {
    if (existsSync(folder) && (await readdir(folder)).length > 0)
      throw new CliError(
        'NAME_TAKEN',
        `${folder} exists already; move it away, or choose another folder`,
        {
          path: folder
        }
      )
    for (const [name, text] of files) {
      const file = join(draftOf(folder), name)
      await mkdir(dirname(file), { recursive: true, mode: 0o700 })
      await writeFile(file, text, { mode: 0o600 })
    }
    for (const [file, text] of replaced) await writeFile(draftOf(file), text, { mode: 0o600 })
    for (const path of paths) await rename(draftOf(path), path)
  } catch (error) {
    for (const draft of paths.map(draftOf).filter(existsSync)) await rm(draft, { recursive: true })
    throw error instanceof CliError ? error : unwritable(folder, error)
  }
}
