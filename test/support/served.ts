// Starts the applications of `examples` for tests, with the command that their pages name.
import { isAbsolute } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { freePort, type Program, Programs } from './program.ts'

export interface Served {
  readonly program: Program
  /** The options with which other machines join this one. */
  readonly bootstrap: readonly string[]
}

/** Starts an application at an address. Resolves when it serves. @param name its folder in `examples`, or the path of a program */
export async function startServed(
  programs: Programs,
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
