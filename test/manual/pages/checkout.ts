// A copy of the checkout, in which a test can follow a page. It consists of links, and is removed
// after the test.
import { mkdir, mkdtemp, readdir, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { type Ended, type Program, Programs } from '../../support/program.ts'
import { ROOT } from './blocks.ts'

export interface Checkout {
  readonly folder: string
  /** Runs a command as a terminal would, until it ends. */
  run(command: string): Promise<Ended>
  /**
   * Starts a command that keeps running until the test ends. Resolves with the first match of
   * `sign` in its output.
   */
  runOn(command: string, sign: RegExp): Promise<RegExpExecArray>
  /** Starts a command, which the test may stop before it is over. */
  start(command: string): Program
}

/**
 * Folders that are copied as real folders with links inside, so that a test can add files to them.
 */
const OPEN = ['examples']
const LEFT_OUT = new Set(['.git', 'halley-data', 'secret', ...OPEN])

/** Why pages cannot be followed on this machine, or false if they can. */
export const NO_SHELL = process.platform === 'win32' && 'the pages are for a POSIX shell'

/** Runs an installed command as npx does, but without the second that npx takes to start. */
const NPX = `#!/bin/sh
folder=$PWD
until [ -x "$folder/node_modules/.bin/$1" ]; do
  [ "$folder" = / ] && { echo "npx: no $1 is installed" >&2; exit 127; }
  folder=$(dirname "$folder")
done
export PATH="$folder/node_modules/.bin:$PATH"
exec "$@"
`

/**
 * Makes the copy.
 * @param env environment variables for all commands. They are read anew for each command
 */
export async function openCheckout(
  t: TestContext,
  env: Readonly<Record<string, string>>
): Promise<Checkout> {
  const folder = await mkdtemp(join(tmpdir(), 'halley-pages-'))
  for (const name of await readdir(ROOT))
    if (!LEFT_OUT.has(name)) await symlink(join(ROOT, name), join(folder, name))
  for (const open of OPEN) {
    await mkdir(join(folder, open))
    for (const name of await readdir(join(ROOT, open)))
      await symlink(join(ROOT, open, name), join(folder, open, name))
  }
  await mkdir(join(folder, 'bin'))
  await writeFile(join(folder, 'bin/npx'), NPX, { mode: 0o755 })
  const programs = new Programs()
  // With this variable, an inner test runner would report to the outer one.
  const { NODE_TEST_CONTEXT: _, ...outer } = process.env
  const start = (command: string) =>
    programs.start('bash', ['-c', command], {
      cwd: folder,
      env: { ...outer, PATH: `${folder}/bin:${outer.PATH}`, ...env },
      stdin: 'ignore'
    })
  t.after(async () => {
    await programs.stop('SIGTERM')
    await rm(folder, { recursive: true, force: true })
  })
  return {
    folder,
    start,
    run: (command) => start(command).result(),
    runOn: (command, sign) => start(command).matches(sign)
  }
}
