// Makes a checkout of a release from the git history, with the dependencies that its lock file
// names. The commands that record what a release does need one:
//
//   node test/releases/upgrade/checkout.ts COMMIT FOLDER
import { execFile, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, realpathSync, rmSync, symlinkSync } from 'node:fs'
import { dirname, join, relative, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'

export const ROOT = join(import.meta.dirname, '../../..')

/** The commit from which a rolling upgrade is tested: 0.9.0. */
export const PREVIOUS_RELEASE = '1812450b'

/** An entry of package-lock.json. A workspace is a `link` to the folder `resolved`. */
interface Locked {
  readonly link?: true
  readonly resolved?: string
  readonly integrity?: string
}

/**
 * Most packages are in npm's cache, from this checkout. Other fetches fail after a minute instead
 * of hanging. A release's own install script is left out, because it may download a Node.
 */
const NPM_CI = ['ci', '--ignore-scripts', '--no-audit', '--prefer-offline', '--fetch-timeout=60000']

const run = promisify(execFile)

/** @throws Error that says what is missing */
export async function checkOut(name: string, folder: string, signal?: AbortSignal): Promise<void> {
  const options = { cwd: folder, signal }
  const files = join(folder, 'files.tar')
  mkdirSync(folder, { recursive: true })
  await run('git', ['archive', '--output', files, commitOf(name)], { cwd: ROOT, signal })
  await run('tar', ['xf', files], options)
  rmSync(files)
  if (!linkPackages(folder))
    await run('npm', NPM_CI, { ...options, shell: process.platform === 'win32' })
  await run(process.execPath, ['build.js', '--sources'], options)
}

/**
 * The folder of a checkout's own package, such as `halley`. Releases keep them in different places.
 */
export function packageIn(checkout: string, name: string): string {
  return realpathSync(join(checkout, 'node_modules', name))
}

export const launcherIn = (checkout: string): string =>
  join(packageIn(checkout, '@halley/cli'), 'bin/halley.js')

/** Imports a file of a checkout. */
export const importFrom = <Module>(checkout: string, path: string): Promise<Module> =>
  import(pathToFileURL(join(checkout, path)).href)

/**
 * Links the release to this checkout's packages, which is cheaper than `npm ci`. False if any
 * differs.
 */
function linkPackages(folder: string): boolean {
  const own = packagesOf(ROOT)
  const wanted = [...packagesOf(folder)]
  if (wanted.some(([path, { link, integrity }]) => !link && integrity !== own.get(path)?.integrity))
    return false
  for (const [path, { link, resolved = '' }] of wanted) {
    const target = link ? join(folder, resolved) : join(ROOT, path)
    // Packages for other systems are not installed, and a nested package comes with its parent.
    if (!existsSync(target) || existsSync(join(folder, path))) continue
    const parent = dirname(join(folder, path))
    mkdirSync(parent, { recursive: true })
    // As npm does, so that a copy of the checkout leads to its own packages.
    symlinkSync(link ? relative(parent, target) : target, join(folder, path), 'junction')
  }
  return true
}

/** What the lock file puts into node_modules, by path. */
function packagesOf(checkout: string): Map<string, Locked> {
  const { packages } = JSON.parse(readFileSync(join(checkout, 'package-lock.json'), 'utf8'))
  return new Map(
    Object.entries<Locked>(packages).filter(([path]) => path.includes('node_modules/'))
  )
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

if (import.meta.main) {
  const [commit, folder] = process.argv.slice(2)
  if (commit === undefined || folder === undefined)
    throw new Error('usage: checkout.ts COMMIT FOLDER')
  await checkOut(commit, resolve(folder))
}
