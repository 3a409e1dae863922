// Mutants are planted in a copy of the checkout, so that no crash can leave one in the working
// tree.
//
// Run as a program, this file is the copy's janitor. When the mutator (main.ts) ends, even by
// `kill -9`, the janitor kills the running tests, which a mutant may have sent into an endless
// loop, and removes the copy.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { hash } from 'node:crypto'
import { once } from 'node:events'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { endGroup } from '../runner/group.ts'

export interface Copy {
  readonly folder: string
  /** Tells the janitor which process group to end if the mutator dies. Without `child`: none. */
  guard(child?: ChildProcess): void
  remove(): Promise<void>
}

/**
 * Copies the files of the current folder. The copy of a checkout always has the same path, which is
 * the key of Node's compile cache.
 */
export function copyCheckout(files: readonly string[]): Copy {
  const folder = join(
    realpathSync(tmpdir()),
    `halley-mutants-${hash('sha256', process.cwd()).slice(0, 8)}`
  )
  if (existsSync(folder))
    throw new Error(`This checkout is already being mutated. If not, remove ${folder}`)
  mkdirSync(folder)
  const janitor = spawn(process.execPath, [import.meta.filename, folder], {
    detached: true,
    stdio: ['pipe', 'ignore', 'inherit']
  })
  const exited = once(janitor, 'exit')
  for (const path of [...files, 'dist', 'node_modules/.bin'])
    if (existsSync(path))
      cpSync(path, join(folder, path), { recursive: true, verbatimSymlinks: true })
  if (existsSync('node_modules')) linkPackages('node_modules', folder)
  // Some tests ask git for the files of the checkout.
  execFileSync('git', ['init', '--quiet', folder])
  return {
    folder,
    guard: (child) => void janitor.stdin.write(`${child?.pid ?? ''}\n`),
    async remove() {
      janitor.stdin.end()
      await exited
    }
  }
}

/**
 * Fills the copy's `node_modules` with links. Those of other projects' packages lead to the
 * original. Those of the checkout's own packages are relative, so in the copy they lead to the
 * copied sources.
 */
function linkPackages(path: string, copy: string): void {
  mkdirSync(join(copy, path), { recursive: true })
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    const own = join(path, entry.name)
    if (entry.name.startsWith('@') && entry.isDirectory()) linkPackages(own, copy)
    else if (!['.bin', '.cache'].includes(entry.name))
      symlinkSync(entry.isSymbolicLink() ? readlinkSync(own) : resolve(own), join(copy, own))
  }
}

if (process.argv[1] === import.meta.filename) {
  let running = ''
  for await (const line of createInterface({ input: process.stdin })) running = line
  if (running !== '') endGroup({ pid: Number(running) })
  rmSync(process.argv[2]!, { recursive: true, force: true, maxRetries: 5 })
}
