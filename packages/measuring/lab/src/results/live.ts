// Protects the results of a live network, which cannot be measured again, against being
// overwritten. folder.ts calls it. ../objects/journal.ts saves the observations themselves.
import { existsSync } from 'node:fs'
import { cp, mkdir, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { LabError } from '../errors.ts'
import { fileNameOf, OBSERVATIONS } from '../objects/journal.ts'
import { MANIFEST, RESULT_FILES } from './manifest.ts'
import type { Finished } from './runs.ts'

/**
 * Locks the folder, because two commands in it would both continue the same run. The lock ends with
 * the process at the latest.
 * @returns a function that releases the folder
 */
export async function claim(folder: string): Promise<() => Promise<void>> {
  const { claimFolder } = await import('@halley/storage')
  const lock = join(folder, OBSERVATIONS, '.lock')
  await mkdir(lock, { recursive: true })
  return claimFolder(lock).catch((error) => {
    if (error.code !== 'FOLDER_IN_USE') throw error
    const message = `another command is measuring into ${folder}; name a new folder with --out`
    throw new LabError('RESULTS_TAKEN', message, { folder }, error)
  })
}

/**
 * Moves the results of an interrupted command into a subfolder, so that the next ones do not
 * overwrite them.
 * @param interrupted the date in their manifest
 * @returns a note for the user
 */
export async function setAside(folder: string, interrupted: string): Promise<string> {
  const aside = join('interrupted', fileNameOf(interrupted))
  const present = (names: readonly string[]) =>
    names.filter((name) => existsSync(join(folder, name)))
  await mkdir(join(folder, aside), { recursive: true })
  // These are copied, because the next experiment may be reading them.
  for (const name of present(['experiment.yaml', 'data']))
    await cp(join(folder, name), join(folder, aside, name), { recursive: true })
  // The manifest moves last, so the next command completes a move that was cut off.
  for (const name of present([...RESULT_FILES, MANIFEST]))
    await rename(join(folder, name), join(folder, aside, name))
  return `The results of the command that was interrupted at ${interrupted} have moved to ${aside}.`
}

/**
 * A note for the user if some runs on real nodes were found in the folder, and not measured now.
 */
export function earlierRuns(found: readonly Finished[], runs: number): string[] {
  const [first] = found.map(({ began }) => began).sort()
  if (first === undefined) return []
  return [
    `Not measured now: ${found.length} of ${runs} runs are from an earlier measurement, which began at ${first}. ` +
      'To measure again, name another folder with --out, or pass --replace.'
  ]
}
