// Starts the applications of `examples` for tests, with the command that their pages name.
import { writeFileSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { temporaryFolder } from './folder.ts'
import { freePort, LAUNCHER, type Program, Programs } from './program.ts'

export interface Served {
  readonly program: Program
  /** The options with which other machines join this one. */
  readonly bootstrap: readonly string[]
}

/** Starts an application at an address. Resolves when it serves. @param name its folder in `examples`, or the path of a program */
export async function startServed(
  programs: Pick<Programs, 'start'>,
  name: string,
  listen: string,
  ...args: readonly string[]
): Promise<Served> {
  const file = isAbsolute(name)
    ? name
    : fileURLToPath(new URL(`../../examples/${name}/serve.ts`, import.meta.url))
  const program = programs.start(process.execPath, [file, '--listen', listen, ...args], { stderr: 'inherit' })
  const line = await program.says('--bootstrap')
  return { program, bootstrap: line.slice(line.indexOf('--bootstrap')).split(' ') }
}

/** Starts an application on a single machine, until the test ends. Returns its URL. */
export async function serveAlone(t: TestContext, name: string, ...args: readonly string[]): Promise<string> {
  const listen = `127.0.0.1:${await freePort()}`
  const programs = new Programs()
  t.after(() => programs.stop('SIGTERM'))
  await startServed(programs, name, listen, '--copies', '1', ...args)
  return `http://${listen}`
}

/** Starts `halley serve` on a single machine with a file of users, until the test ends. `http` is the node's own interface. */
export async function serveGuarded(t: TestContext, name: string, lines: string, ...args: readonly string[]) {
  const programs = new Programs()
  t.after(() => programs.stop('SIGTERM'))
  const folder = temporaryFolder(t)
  const users = join(folder, 'users')
  writeFileSync(users, lines)
  const node = [
    '--data',
    join(folder, 'data'),
    '--http',
    '127.0.0.1:0',
    '--n',
    '1',
    '--workers',
    '1',
    '--json'
  ]
  const words = ['serve', name, '--address', '127.0.0.1:0', '--users', users, ...args, ...node]
  const program = programs.start(process.execPath, [LAUNCHER, ...words])
  const { application, http } = JSON.parse(await program.says('"started"'))
  return { url: (application as string).slice(0, -1), http: http as string, users, program }
}
