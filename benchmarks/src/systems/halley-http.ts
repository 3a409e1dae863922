// Benchmark adapter for Halley as a server: `halley start`, with a client in another process that
// uses the HTTP gateway. Values are strings, because the gateway takes JSON.
import { LAUNCHER, Program } from '../../../test/support/program.ts'
import { httpClient } from './program.ts'
import { withReadBeforeWrite } from './read-before-write.ts'
import { absent, type Start } from './system.ts'

export interface HalleyProgram extends AsyncDisposable {
  readonly pid: number
  readonly addresses: readonly string[]
  /** The gateway's URL: `http://127.0.0.1:…`. */
  readonly http: string
  /** HOST:PORT at which it serves BitTorrent clients, if it was told to. */
  readonly bittorrent?: { readonly mainline: readonly string[]; readonly tracker?: string }
}

export async function startHalley(
  data: string,
  bootstrap: readonly string[],
  options: readonly string[] = []
): Promise<HalleyProgram> {
  const joins = bootstrap.flatMap((address) => ['--bootstrap', address])
  const words = [
    LAUNCHER,
    'start',
    '--json',
    '--data',
    data,
    '--http',
    '127.0.0.1:0',
    ...joins,
    ...options
  ]
  const program = new Program(process.execPath, words, { stderr: 'inherit' })
  const started = JSON.parse(await program.says('"started"'))
  return { ...started, pid: program.child.pid, [Symbol.asyncDispose]: () => program.stop() }
}

export const start: Start = async ({ bootstrap, data }) => {
  const node = await startHalley(data, bootstrap)
  const http = httpClient(node.http)
  const client = withReadBeforeWrite<string, unknown>({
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
    put: (key, value) =>
      client.put(key, JSON.stringify({ value: Buffer.from(value).toString('latin1') })),
    get: async (key) => {
      const value = await client.get(key)
      return typeof value === 'string' ? Buffer.from(value, 'latin1') : value
    },
    putActive: (key, code) => client.put(key, JSON.stringify({ code })),
    stop: async () => {
      http.close()
      await node[Symbol.asyncDispose]()
    }
  }
}

function refusal(status: number, body: string): Error {
  const { error } = JSON.parse(body) as { error?: { code?: string } }
  return Object.assign(new Error(`HTTP ${status}: ${body}`), {
    code: error?.code ?? `HTTP_${status}`
  })
}
