// Starts the example applications for tests, with the commands that their READMEs give.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'
import { createInterface } from 'node:readline'
import type { TestContext } from 'node:test'

export interface Served {
  readonly process: ChildProcess
  /** The options with which other machines join this one. */
  readonly bootstrap: readonly string[]
}

/** Starts an application at an address. Resolves when it serves. */
export async function startServed(name: string, listen: string, ...args: readonly string[]): Promise<Served> {
  const file = new URL(`${name}/serve.ts`, import.meta.url).pathname
  const stdio = ['ignore', 'pipe', 'inherit'] as const
  const server = spawn(process.execPath, [file, '--listen', listen, ...args], { stdio: [...stdio] })
  for await (const line of createInterface(server.stdout!)) {
    const at = line.indexOf('--bootstrap')
    if (at >= 0) return { process: server, bootstrap: line.slice(at).split(' ') }
  }
  throw new Error(`${name} did not start`)
}

/** Starts an application on a single machine, until the test ends. Returns its URL. */
export async function serveAlone(t: TestContext, name: string, ...args: readonly string[]): Promise<string> {
  const free = createServer().listen(0, '127.0.0.1')
  await once(free, 'listening')
  const { port } = free.address() as { port: number }
  await new Promise((resolve) => free.close(resolve))
  const { process: server } = await startServed(name, `127.0.0.1:${port}`, '--copies', '1', ...args)
  t.after(async () => {
    server.kill()
    if (server.exitCode === null) await once(server, 'exit')
  })
  return `http://127.0.0.1:${port}`
}
