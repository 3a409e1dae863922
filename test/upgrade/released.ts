// Installs a released version as its users have it: its files from the git history, with its own dependencies. The result is cached in a
// temporary folder, since installing takes most of the time.
import { execFile, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, statSync } from 'node:fs'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { SHARED_CODE_CHARACTERS } from '@halley/model'
import type { Processes } from '../force/processes.ts'
import { LAUNCHER } from '../support/program.ts'

const ROOT = join(import.meta.dirname, '../..')

/**
 * The program that starts a node of the commit.
 * @param signal ends an installation, which then leaves nothing behind
 * @throws Error that says what is missing
 */
export async function releasedLauncher(name: string, signal: AbortSignal): Promise<string> {
  const commit = commitOf(name)
  const all = join(tmpdir(), `halley-released-${userInfo().username}`)
  mkdirSync(all, { recursive: true, mode: 0o700 })
  const { uid, mode } = statSync(all)
  if (process.getuid !== undefined && (uid !== process.getuid() || (mode & 0o022) !== 0))
    throw new Error(`${all} can be written by others; remove it`)
  const folder = join(all, commit)
  if (!existsSync(folder)) await install(commit, folder, signal)
  return join(folder, 'packages/cli/bin/halley.js')
}

/** Whether the launcher is of 0.3.0 or later, which have workflows and sessions. */
export function isModern(launcher: string): boolean {
  const { version } = JSON.parse(readFileSync(join(launcher, '../../../../package.json'), 'utf8'))
  return version.localeCompare('0.3.0', 'en', { numeric: true }) >= 0
}

export function hasClasses(launcher: string): boolean {
  return existsSync(join(launcher, '../../../gateway/src/routes/classes.ts'))
}

/** Does what the manual asks for before an earlier version starts on a node's folder. */
export async function prepareFolder(processes: Processes, name: string, launcher: string): Promise<void> {
  const folder = processes.folderOf(name)
  if (launcher === LAUNCHER || !existsSync(folder)) return
  const { code, err } = await processes.run('downgrade', folder)
  if (code !== 0) throw new Error(`halley downgrade failed for ${name}: ${err}`)
}

/** Pads code, so that current nodes store and send it by its hash. */
export function padded(code: string): string {
  return `${code} //`.padEnd(2 * SHARED_CODE_CHARACTERS, '.')
}

function git(...words: readonly string[]): string | undefined {
  const { status, stdout, error } = spawnSync('git', words, { cwd: ROOT, encoding: 'utf8' })
  if (error !== undefined)
    throw new Error(`git does not start (${error.message}); it is needed for the history`)
  return status === 0 ? stdout.trim() : undefined
}

function commitOf(name: string): string {
  const commit = git('rev-parse', '--verify', '--quiet', `${name}^{commit}`)
  if (commit !== undefined) return commit
  const isShallow = git('rev-parse', '--is-shallow-repository')
  const why =
    isShallow === undefined
      ? `${ROOT} is no git repository: clone it to have its history`
      : isShallow === 'true'
        ? 'this clone has only a part of the history: git fetch --unshallow'
        : 'the history has no such commit: git fetch'
  throw new Error(`there is no commit ${name} here; ${why}`)
}

const run = promisify(execFile)

/** Installs into a temporary name and then renames, so that the folder is either complete or absent. */
async function install(commit: string, folder: string, signal: AbortSignal): Promise<void> {
  process.stdout.write(`installing ${commit.slice(0, 7)} in ${folder}\n`)
  const draft = mkdtempSync(`${folder}.draft-`)
  try {
    const files = join(draft, 'files.tar')
    await run('git', ['archive', '--output', files, commit], { cwd: ROOT, signal })
    await run('tar', ['xf', files], { cwd: draft, signal })
    rmSync(files)
    // Most packages are in npm's cache, from this checkout. Other fetches fail after a minute instead of hanging.
    const words = [
      'ci',
      '--no-audit',
      '--no-fund',
      '--loglevel=error',
      '--prefer-offline',
      '--fetch-timeout=60000'
    ]
    await run('npm', words, { cwd: draft, signal, shell: process.platform === 'win32' }).catch((error) => {
      if (signal.aborted) throw error
      const said = String((error as { stderr?: string }).stderr ?? error).trim()
      throw new Error(`npm cannot install the dependencies of ${commit.slice(0, 7)}; it says:\n${said}`)
    })
    renameSync(draft, folder)
  } finally {
    rmSync(draft, { recursive: true, force: true, maxRetries: 5 })
  }
}
