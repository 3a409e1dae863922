// Starts and stops the external programs that are measured, and sends them HTTP requests.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { Agent, request } from 'node:http'
import { createServer } from 'node:net'
import type { Readable } from 'node:stream'
import { setTimeout } from 'node:timers/promises'

export interface Program {
  readonly pid: number
  /** Sends SIGTERM, and waits for the end. */
  stop(): Promise<void>
}

/** Starts a program, and waits until it is ready. Resolves to the program and the result of `ready`. */
export async function startProgram<Ready>(
  name: string,
  args: readonly string[],
  ready: (output: Readable) => Promise<Ready>
): Promise<[Program, Ready]> {
  const child = spawn(name, args, { stdio: ['ignore', 'pipe', 'inherit'] })
  const kill = (): void => void child.kill('SIGKILL')
  process.once('exit', kill)
  const stop = async (): Promise<void> => {
    process.off('exit', kill)
    if (child.exitCode !== null || child.signalCode !== null) return
    const ended = once(child, 'exit')
    child.kill('SIGTERM')
    await ended
  }
  const served = await Promise.race([ready(child.stdout), failure(child, name)])
  // Drain the output, because a program blocks when its pipe is full.
  child.stdout.resume()
  return [{ pid: child.pid as number, stop }, served]
}

function failure(child: ChildProcess, name: string): Promise<never> {
  return new Promise((_, reject) => {
    child.once('error', reject)
    child.once('exit', (code, signal) => reject(new Error(`${name} ended early: ${code ?? signal}`)))
  })
}

/** Polls until there is an answer. */
export async function whenItAnswers(ask: () => Promise<unknown>): Promise<void> {
  for (;;) {
    const isAnswered = await ask().then(
      () => true,
      () => false
    )
    if (isAnswered) return
    await setTimeout(20)
  }
}

export function isInstalled(program: string): boolean {
  return spawnSync(program, ['--help'], { stdio: 'ignore', timeout: 5_000 }).error === undefined
}

/** A port of the loopback interface that is free now. */
export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as { port: number }
  server.close()
  await once(server, 'close')
  return port
}

export interface HttpAnswer {
  readonly status: number
  readonly context: string | undefined
  readonly body: string
}

export interface HttpClient {
  ask(
    method: 'GET' | 'PUT' | 'POST',
    path: string,
    body?: string,
    headers?: Readonly<Record<string, string>>
  ): Promise<HttpAnswer>
  close(): void
}

/** A client that keeps its connections open, one for each request in flight. */
export function httpClient(url: string): HttpClient {
  const agent = new Agent({ keepAlive: true, maxSockets: Number.POSITIVE_INFINITY })
  return {
    close: () => agent.destroy(),
    async ask(method, path, body = '', headers = {}) {
      const length = body === '' ? {} : { 'content-length': String(Buffer.byteLength(body)) }
      const asked = request(new URL(path, url), { agent, method, headers: { ...length, ...headers } }).end(
        body
      )
      const [answer] = await once(asked, 'response')
      const parts: Buffer[] = []
      for await (const part of answer) parts.push(part)
      const context = answer.headers['halley-context']
      return { status: answer.statusCode, context, body: Buffer.concat(parts).toString() }
    }
  }
}
