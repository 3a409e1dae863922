// Benchmark adapter for the client library, which talks to a gateway over a WebSocket, in a process
// of its own.
import { importPackage } from '../checkout.ts'
import { absent, type Start } from './system.ts'

type Library = typeof import('../../../packages/interfaces/client/src/index.ts')

export const start: Start = async ({ bootstrap: [url = ''], checkout }) => {
  const { createClient } = await importPackage<Library>('@halley/client', checkout)
  const client = createClient({ nodes: url })
  return {
    addresses: [],
    put: async (key, value) => void (await client.put(key, { value })),
    async get(key) {
      const { found, value } = await client.get(key)
      if (!found) throw absent(key)
      return value
    },
    stop: async () => client.close()
  }
}
