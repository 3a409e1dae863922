// Checks out an earlier commit of this repository, so that its nodes can be measured beside the current ones. It shares the installed
// dependencies, so it needs no installation of its own.
import { spawnSync } from 'node:child_process'
import { mkdir, mkdtemp, readdir, readlink, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const ROOT = fileURLToPath(new URL('../..', import.meta.url))

export interface Checkout extends AsyncDisposable {
  readonly folder: string
  /** The short hash and the first line of the message. */
  readonly title: string
}

/**
 * @param commit a name that git knows. Default: the last commit or, if nothing has changed since, the one before it
 * @throws RangeError if there is no such commit
 */
export async function checkOut(
  commit = git('status', '--porcelain') === '' ? 'HEAD~1' : 'HEAD'
): Promise<Checkout> {
  const title = git('log', '-1', '--format=%h %s', '--end-of-options', commit, '--')
  const folder = await mkdtemp(join(tmpdir(), 'halley-bench-checkout-'))
  const remove = () => rm(folder, { recursive: true, force: true })
  try {
    const archive = join(folder, 'archive.tar')
    git('archive', `--output=${archive}`, title.split(' ', 1)[0] as string)
    run('tar', '-xf', archive, '-C', folder)
    await linkModules(join(ROOT, 'node_modules'), join(folder, 'node_modules'))
  } catch (error) {
    await remove()
    throw error
  }
  return { folder, title, [Symbol.asyncDispose]: remove }
}

/** Imports a package of a checkout, by default of this one. @param name of its folder in `packages` */
export function importPackage<Module>(name: string, checkout = ROOT): Promise<Module> {
  return import(pathToFileURL(join(checkout, 'packages', name, 'src/index.ts')).href)
}

// The links to the packages of this repository are relative, so their copies lead to the packages of the other commit.
async function linkModules(from: string, to: string): Promise<void> {
  await mkdir(to)
  for (const entry of await readdir(from, { withFileTypes: true })) {
    const [here, there] = [join(from, entry.name), join(to, entry.name)]
    if (entry.name.startsWith('@')) await linkModules(here, there)
    else await symlink(entry.isSymbolicLink() ? await readlink(here) : here, there)
  }
}

function git(...words: readonly string[]): string {
  return run('git', '-C', ROOT, ...words)
}

function run(program: string, ...words: readonly string[]): string {
  const { status, stdout, stderr, error } = spawnSync(program, words, { encoding: 'utf8' })
  if (error !== undefined) throw error
  if (status !== 0) throw new RangeError(stderr.trim())
  return stdout.trim()
}
