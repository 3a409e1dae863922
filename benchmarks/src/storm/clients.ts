// The clients of the suite `storm`. Each request goes to a random node, is not retried, and closes
// its connection when it times out.
import { randomInt } from 'node:crypto'
import { Agent, request } from 'node:http'
import { PATIENCE_MS } from './plan.ts'
import type { Request } from './workloads.ts'

export type Outcome =
  | { readonly kind: 'answered'; readonly body: string }
  | { readonly kind: 'failed'; readonly code: string }

/** This status is a success too: the response has concurrent versions. */
const SIBLINGS = 300

export class Clients {
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: 2_000 })
  readonly #nodes: readonly URL[]

  constructor(urls: readonly string[]) {
    this.#nodes = urls.map((url) => new URL(url))
  }

  ask({ method, path, body, headers }: Request, patienceMs = PATIENCE_MS): Promise<Outcome> {
    const { promise, resolve } = Promise.withResolvers<Outcome>()
    const { hostname, port } = this.#nodes[randomInt(this.#nodes.length)]!
    const asking = request({
      agent: this.#agent,
      hostname,
      port,
      method,
      path,
      headers: body && { 'content-type': 'application/json', ...headers }
    })
    const timer = setTimeout(() => {
      resolve({ kind: 'failed', code: 'gave up' })
      asking.destroy()
    }, patienceMs)
    const fail = (error: NodeJS.ErrnoException): void =>
      resolve({ kind: 'failed', code: error.code ?? error.message })
    asking.on('error', fail)
    asking.on('response', (response) => {
      let text = ''
      response.on('error', fail)
      response.on('data', (part) => {
        text += part
      })
      response.on('end', () => resolve(outcomeOf(response.statusCode as number, text)))
    })
    asking.end(JSON.stringify(body))
    return promise.finally(() => clearTimeout(timer))
  }

  [Symbol.dispose](): void {
    this.#agent.destroy()
  }
}

function outcomeOf(status: number, body: string): Outcome {
  if (status <= SIBLINGS) return { kind: 'answered', body }
  return { kind: 'failed', code: /"code":"(\w+)"/.exec(body)?.[1] ?? String(status) }
}
