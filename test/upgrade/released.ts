// How the releases differ. A release is known by the launcher in its checkout (checkout.ts).
import { existsSync, readFileSync } from 'node:fs'
import { join, sep } from 'node:path'
import { SHARED_CODE_CHARACTERS } from '@halley/model'
import type { Processes } from '../force/processes.ts'
import { packageIn } from './checkout.ts'

export const checkoutOf = (launcher: string): string =>
  launcher.slice(0, launcher.lastIndexOf(`${sep}packages${sep}`))

function isAtLeast(launcher: string, wanted: string): boolean {
  const { version } = JSON.parse(readFileSync(join(checkoutOf(launcher), 'package.json'), 'utf8'))
  return version.localeCompare(wanted, 'en', { numeric: true }) >= 0
}

/** Whether current nodes accept the launcher's nodes as peers. These also have workflows and sessions. */
export const isModern = (launcher: string): boolean => isAtLeast(launcher, '0.3.0')

/** Whether the launcher opens a current node's folder without `halley downgrade`. */
export const hasCurrentFormat = (launcher: string): boolean => isAtLeast(launcher, '0.4.0')

export function hasClasses(launcher: string): boolean {
  return existsSync(join(packageIn(checkoutOf(launcher), '@halley/gateway'), 'src/routes/classes.ts'))
}

/** Does what the manual asks for before a version starts on a node's folder. */
export async function prepareFolder(processes: Processes, name: string, launcher: string): Promise<void> {
  const folder = processes.folderOf(name)
  if (hasCurrentFormat(launcher) || !existsSync(folder)) return
  const { code, err } = await processes.run('downgrade', folder)
  if (code !== 0) throw new Error(`halley downgrade failed for ${name}: ${err}`)
}

/** Pads code, so that current nodes store and send it by its hash. */
export function padded(code: string): string {
  return `${code} //`.padEnd(2 * SHARED_CODE_CHARACTERS, '.')
}
