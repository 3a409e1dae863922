// Benchmark adapter for OpenDHT: `dhtnode`, with a client in another process that uses its REST
// proxy. A put adds a value to the key. A get ends when all nodes near the key have answered.
import { createHash } from 'node:crypto'
import { freePorts, Program } from '../../../test/support/program.ts'
import { eventually } from '../../../test/support/wait.ts'
import { httpClient } from './program.ts'
import { absent, type Start } from './system.ts'

/** Nodes of other networks are ignored. */
const NETWORK = '7707'

export const start: Start = async ({ bootstrap }) => {
  // One number for UDP and the proxy's TCP. It lies below the ephemeral ports, which the UDP
  // sockets of other DHTs may hold.
  const port = String(await freePorts(1))
  const joins = bootstrap.flatMap((address) => ['-b', `127.0.0.1:${address}`])
  const words = [
    '-s',
    '--no-rate-limit',
    '-n',
    NETWORK,
    '-p',
    port,
    '--proxyserver',
    port,
    ...joins
  ]
  const http = httpClient(`http://127.0.0.1:${port}`)
  const program = new Program('dhtnode', words, { stdin: 'ignore', stderr: 'inherit' })
  await eventually(() => http.ask('GET', '/'))
  const pathOf = (key: string): string => `/${createHash('sha1').update(key).digest('hex')}`
  return {
    addresses: [port],
    pids: [program.child.pid as number],
    put: async (key, value) => {
      const body = JSON.stringify({ data: Buffer.from(value).toString('base64') })
      const { status } = await http.ask('POST', pathOf(key), body)
      if (status !== 200)
        throw Object.assign(new Error(`HTTP ${status}`), { code: `HTTP_${status}` })
    },
    get: async (key) => {
      const [line = ''] = (await http.ask('GET', pathOf(key))).body.split('\n')
      if (line === '') throw absent(key)
      return Buffer.from((JSON.parse(line) as { data: string }).data, 'base64')
    },
    stop: async () => {
      http.close()
      await program.stop()
    }
  }
}
