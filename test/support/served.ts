// Starts the applications of `halley serve` for tests and benchmarks.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { temporaryFolder } from './folder.ts'
import { LAUNCHER, type Program, Programs } from './program.ts'

export interface Served {
  readonly program: Program
  /** The application's URL, without a path. */
  readonly url: string
  /** The URL of the node's own interface. */
  readonly http: string
  /** The options with which other machines join this one. */
  readonly bootstrap: readonly string[]
}

/**
 * Starts an application, and resolves when it serves. Without `--data`, its data ends with the
 * program.
 */
export async function startServed(
  programs: Pick<Programs, 'start'>,
  name: string,
  address: string,
  ...args: readonly string[]
): Promise<Served> {
  const data = mkdtempSync(join(tmpdir(), 'halley-served-'))
  const node = ['--data', data, '--http', '127.0.0.1:0', '--json']
  const words = ['serve', name, '--address', address, ...node, ...args]
  const program = programs.start(process.execPath, [LAUNCHER, ...words])
  void program.ended.then(() => rmSync(data, { recursive: true, force: true }))
  const { application, http, addresses } = JSON.parse(await program.says('"started"'))
  const bootstrap = (addresses as string[]).flatMap((one) => ['--bootstrap', one])
  return { program, url: (application as string).slice(0, -1), http, bootstrap }
}

/** Starts an application on a single machine, until the test ends. Returns its URL. */
export async function serveAlone(
  t: TestContext,
  name: string,
  ...args: readonly string[]
): Promise<string> {
  return (await startAlone(t, name, args)).url
}

/** Starts an application on a single machine with a file of users, until the test ends. */
export async function serveGuarded(
  t: TestContext,
  name: string,
  lines: string,
  ...args: readonly string[]
) {
  const users = join(temporaryFolder(t), 'users')
  writeFileSync(users, lines)
  return { ...(await startAlone(t, name, ['--users', users, ...args])), users }
}

function startAlone(t: TestContext, name: string, args: readonly string[]): Promise<Served> {
  const programs = new Programs()
  t.after(() => programs.stop('SIGTERM'))
  return startServed(programs, name, '127.0.0.1:0', '--n', '1', '--workers', '1', ...args)
}
