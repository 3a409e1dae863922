// Benchmark adapter for Halley as a server: `halley start`, with a client in another process that uses the HTTP gateway. Values are
// strings, because the gateway takes JSON.
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { careful } from './careful.ts'
import { httpClient, type Program, startProgram } from './program.ts'
import { absent, type Start } from './system.ts'

export interface HalleyProgram extends Program {
  readonly addresses: readonly string[]
  /** The gateway's URL: `http://127.0.0.1:…`. */
  readonly http: string
  /** HOST:PORT at which it serves BitTorrent clients, if it was told to. */
  readonly bittorrent?: { readonly mainline: readonly string[]; readonly tracker?: string }
}

const HALLEY = fileURLToPath(new URL('../../../packages/cli/bin/halley.js', import.meta.url))

export async function startHalley(
  data: string,
  bootstrap: readonly string[],
  options: readonly string[] = []
): Promise<HalleyProgram> {
  const joins = bootstrap.flatMap((address) => ['--bootstrap', address])
  const words = [HALLEY, 'start', '--json', '--data', data, '--http', '127.0.0.1:0', ...joins, ...options]
  const [program, started] = await startProgram(process.execPath, words, async (output) => {
    for await (const line of createInterface(output)) {
      const said = JSON.parse(line) as { event?: string } & Omit<HalleyProgram, keyof Program>
      if (said.event === 'started') return said
    }
    throw new Error('halley start ended without any output')
  })
  return { ...started, ...program }
}

export const start: Start = async ({ bootstrap, data }) => {
  const node = await startHalley(data, bootstrap)
  const http = httpClient(node.http)
  const client = careful<string, unknown>({
    put: async (key, body, context) => {
      const type = { 'content-type': 'application/json' }
      const headers = context === undefined ? type : { ...type, 'halley-context': context }
      const answer = await http.ask('PUT', `/v1/objects/${key}`, body, headers)
      if (answer.status !== 200) throw refusal(answer.status, answer.body)
      return answer.context
    },
    get: async (key) => {
      const { status, body, context } = await http.ask('GET', `/v1/objects/${key}`)
      if (status === 404) throw absent(key)
      if (status !== 200) throw refusal(status, body)
      return { found: (JSON.parse(body) as { value: unknown }).value, context }
    }
  })
  return {
    addresses: node.addresses,
    pids: [node.pid],
    put: (key, value) => client.put(key, JSON.stringify({ value: Buffer.from(value).toString('latin1') })),
    get: async (key) => {
      const value = await client.get(key)
      return typeof value === 'string' ? Buffer.from(value, 'latin1') : value
    },
    putActive: (key, code) => client.put(key, JSON.stringify({ code })),
    stop: async () => {
      http.close()
      await node.stop()
    }
  }
}

function refusal(status: number, body: string): Error {
  const { error } = JSON.parse(body) as { error?: { code?: string } }
  return Object.assign(new Error(`HTTP ${status}: ${body}`), { code: error?.code ?? `HTTP_${status}` })
}
