// Benchmark adapter for Halley as a library: requests are made in the process of one of the nodes.
// The nodes can run another checkout's code.
import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { Value } from 'halley'
import { importPackage } from '../checkout.ts'
import { withReadBeforeWrite } from './read-before-write.ts'
import { absent, type StartInMemory } from './system.ts'

type Gateway = typeof import('../../../packages/interfaces/gateway/src/index.ts')

export const start: StartInMemory = async ({ bootstrap, data, quorum, checkout, isVisitor }) => {
  const { createNode } = await importPackage<typeof import('halley')>('halley', checkout)
  const node = await createNode({
    ...(data && { data }),
    ...(isVisitor && { visitor: true }),
    bootstrap,
    ...quorum
  })
  const client = withReadBeforeWrite<{ value: Uint8Array } | { code: string }, Value | undefined>({
    put: async (key, what, context) =>
      (await node.put(key, context === undefined ? what : { ...what, context })).context,
    get: async (key) => {
      const result = await node.get(key)
      if (!result.found) throw absent(key)
      // Overlapping puts conflict until the next one, and any of their values will do.
      return { found: (result.siblings?.at(-1) ?? result).value, context: result.context }
    }
  })
  let dials = 0
  node.libp2p.addEventListener('connection:open', ({ detail }) => {
    if (detail.direction === 'outbound') dials++
  })
  const servers = new AsyncDisposableStack()
  return {
    addresses: node.addresses(),
    put: (key, value) => client.put(key, { value }),
    get: (key) => client.get(key),
    putActive: (key, code) => client.put(key, { code }),
    connections: () => node.libp2p.getConnections().length,
    dials: () => dials,
    async serve() {
      const { startGateway } = await importPackage<Gateway>('@halley/gateway', checkout)
      const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
      servers.defer(() => gateway.stop())
      return gateway.url
    },
    async serveNothing() {
      const server = createServer((_, response) => response.end(NOTHING)).listen(0, '127.0.0.1')
      await once(server, 'listening')
      servers.defer(() => server.close().closeAllConnections())
      return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    },
    async stop() {
      await servers.disposeAsync()
      await node.stop()
    }
  }
}

/** The response to a get of a 128-byte value, without the version. */
const NOTHING = JSON.stringify({ value: { $bytes: Buffer.alloc(128).toString('base64') } })
