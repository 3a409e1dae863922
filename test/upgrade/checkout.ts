// Makes a checkout of a release from the git history, with the dependencies that its lock file names.
//
//   node test/upgrade/checkout.ts COMMIT FOLDER      for the commands that record what a release does
import { execFile, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync
} from 'node:fs'
import { basename, dirname, join, relative, resolve, sep } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'

export const ROOT = join(import.meta.dirname, '../..')

/** The commit from which a rolling upgrade is tested: 0.9.0. */
export const PREVIOUS_RELEASE = '1812450b'

/** An entry of package-lock.json. A workspace is a `link` to the folder `resolved`. */
interface Locked {
  readonly link?: true
  readonly resolved?: string
  readonly integrity?: string
}

const run = promisify(execFile)

/** @throws Error that says what is missing */
export async function checkOut(name: string, folder: string, signal?: AbortSignal): Promise<void> {
  await extract(name, [], folder, signal)
  await install(folder, signal)
}

/** Makes a copy of this checkout, in which the files that match the pathspecs are those of the release. Returns those files. */
export async function graftOn(name: string, pathspecs: readonly string[], folder: string): Promise<string[]> {
  await extract(name, pathspecs, folder)
  const released = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)).replaceAll(sep, '/'))
  const list = (...words: readonly string[]) =>
    new Set(git('ls-files', '-z', '--cached', '--others', '--exclude-standard', ...words)?.split('\0'))
  for (const file of list().difference(list(...pathspecs)))
    if (existsSync(join(ROOT, file))) cpSync(join(ROOT, file), join(folder, file))
  await install(folder)
  // The manual runs these commands with npx.
  cpSync(join(ROOT, 'node_modules/.bin'), join(folder, 'node_modules/.bin'), {
    recursive: true,
    verbatimSymlinks: true,
    filter: (path) => basename(path) !== 'node'
  })
  return released
}

async function extract(
  name: string,
  pathspecs: readonly string[],
  folder: string,
  signal?: AbortSignal
): Promise<void> {
  const files = join(folder, 'files.tar')
  mkdirSync(folder, { recursive: true })
  await run('git', ['archive', '--output', files, commitOf(name), ...pathspecs], { cwd: ROOT, signal })
  await run('tar', ['xf', files], { cwd: folder, signal })
  rmSync(files)
}

async function install(folder: string, signal?: AbortSignal): Promise<void> {
  const options = { cwd: folder, signal }
  if (linkPackages(folder)) {
    await run(process.execPath, ['build.js', '--sources'], options)
    return
  }
  // Most packages are in npm's cache, from this checkout. Other fetches fail after a minute instead of hanging.
  const flags = ['--no-audit', '--no-fund', '--loglevel=error', '--prefer-offline', '--fetch-timeout=60000']
  await run('npm', ['ci', ...flags], { ...options, shell: process.platform === 'win32' })
}

/** The folder of one of a checkout's own packages, such as `halley` or `@halley/cli`. Releases keep them in different places. */
export function packageIn(checkout: string, name: string): string {
  return realpathSync(join(checkout, 'node_modules', name))
}

export const launcherIn = (checkout: string): string =>
  join(packageIn(checkout, '@halley/cli'), 'bin/halley.js')

/** Imports a file of a checkout. */
export const importFrom = <Module>(checkout: string, path: string): Promise<Module> =>
  import(pathToFileURL(join(checkout, path)).href)

/** Links the release to this checkout's packages, which is far cheaper than `npm ci`. False if any differs. */
function linkPackages(folder: string): boolean {
  const own = packagesOf(ROOT)
  const wanted = [...packagesOf(folder)]
  if (wanted.some(([path, { link, integrity }]) => !link && integrity !== own.get(path)?.integrity))
    return false
  for (const [path, { link, resolved = '' }] of wanted) {
    const target = link ? join(folder, resolved) : join(ROOT, path)
    // Packages for other systems are not installed, and a nested package comes with the one that contains it.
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
  return new Map(Object.entries<Locked>(packages).filter(([path]) => path.includes('node_modules/')))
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

if (process.argv[1] === import.meta.filename) {
  const [commit, folder] = process.argv.slice(2)
  if (commit === undefined || folder === undefined) throw new Error('usage: checkout.ts COMMIT FOLDER')
  await checkOut(commit, resolve(folder))
}
