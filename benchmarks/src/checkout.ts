// Checks out an earlier commit of this repository, so that its nodes can be measured beside the
// current ones.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import {
  checkOut as checkOutInto,
  launcherIn,
  packageIn
} from '../../test/releases/upgrade/checkout.ts'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

export interface Checkout extends AsyncDisposable {
  readonly folder: string
  /** The short hash and the first line of the message. */
  readonly title: string
}

/**
 * Checks a commit out into a temporary folder.
 * @param commit a name that git knows. Default: the last commit or, if nothing has changed since,
 *   the one before it
 * @throws RangeError if there is no such commit
 */
export async function checkOut(
  commit = git('status', '--porcelain') === '' ? 'HEAD~1' : 'HEAD'
): Promise<Checkout> {
  const title = git('log', '-1', '--format=%h %s', '--end-of-options', commit, '--')
  const { path: folder, remove } = await mkdtempDisposable(join(tmpdir(), 'halley-bench-checkout-'))
  try {
    await checkOutInto(commit, folder)
  } catch (error) {
    await remove()
    throw error
  }
  return { folder, title, [Symbol.asyncDispose]: remove }
}

/**
 * The program of a version, which is a commit or the folder of a checkout.
 * @param folder where a commit is checked out
 */
export async function launcherOf(version: string, folder: string): Promise<string> {
  if (existsSync(resolve(version, 'node_modules'))) return launcherIn(version)
  await checkOutInto(version, folder)
  return launcherIn(folder)
}

/** Imports a package of a checkout, by default of this one. */
export function importPackage<Module>(name: string, checkout = ROOT): Promise<Module> {
  return import(pathToFileURL(join(packageIn(checkout, name), 'src/index.ts')).href)
}

function git(...words: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync('git', words, { cwd: ROOT, encoding: 'utf8' })
  if (error !== undefined) throw error
  if (status !== 0) throw new RangeError(stderr.trim())
  return stdout.trim()
}
