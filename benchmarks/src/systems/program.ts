// Helpers for the benchmarked systems that run as separate programs: their installation, and an
// HTTP client for them.
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { Agent, request } from 'node:http'
import { join } from 'node:path'
import { Program } from '../../../test/support/program.ts'

export function isInstalled(program: string): boolean {
  return spawnSync(program, ['--help'], { stdio: 'ignore', timeout: 5_000 }).error === undefined
}

/**
 * Installs packages that are no dependencies of Halley. Needs the npm registry, unless they are in
 * the folder already.
 */
export async function installPackages(
  folder: string,
  ...packages: readonly string[]
): Promise<void> {
  if (existsSync(join(folder, 'package-lock.json'))) return
  const words = ['install', '--prefix', folder, '--ignore-scripts', '--no-audit', ...packages]
  await new Program('npm', words, { stdin: 'ignore' }).succeeds()
}

export type HttpClient = ReturnType<typeof httpClient>

/** A client that keeps its connections open, one for each request in flight. */
export function httpClient(url: string) {
  const agent = new Agent({ keepAlive: true, maxSockets: Number.POSITIVE_INFINITY })
  return {
    close: () => agent.destroy(),
    [Symbol.dispose]: () => agent.destroy(),
    async ask(
      method: 'GET' | 'PUT' | 'POST' | 'DELETE',
      path: string,
      body = '',
      headers: Record<string, string> = {}
    ) {
      const length = body === '' ? {} : { 'content-length': String(Buffer.byteLength(body)) }
      const asked = request(new URL(path, url), {
        agent,
        method,
        headers: { ...length, ...headers }
      }).end(body)
      const [answer] = await once(asked, 'response')
      const parts: Buffer[] = []
      for await (const part of answer) parts.push(part)
      const context: string | undefined = answer.headers['halley-context']
      return { status: answer.statusCode as number, context, body: Buffer.concat(parts).toString() }
    }
  }
}
