// Helpers for the benchmarked systems that run as separate programs: a check whether one is installed, and an HTTP client for them.
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { Agent, request } from 'node:http'

export function isInstalled(program: string): boolean {
  return spawnSync(program, ['--help'], { stdio: 'ignore', timeout: 5_000 }).error === undefined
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
