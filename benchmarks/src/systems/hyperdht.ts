// Benchmark adapter for hyperdht, using signed mutable values. They live in memory, at the nodes
// nearest to the public key's hash. The network's own first node is the bootstrap node.
import HyperDht from 'hyperdht'
import { createPairs, createSequence } from './signer.ts'
import { absent, type StartInMemory } from './system.ts'

export const start: StartInMemory = async ({ bootstrap, isVisitor = false }) => {
  const node = new HyperDht({
    host: '127.0.0.1',
    ephemeral: isVisitor,
    firewalled: false,
    bootstrap: bootstrap.map((address) => ({ host: '127.0.0.1', port: Number(address) }))
  })
  await node.fullyBootstrapped()
  const pairOf = createPairs()
  const sequence = createSequence()
  return {
    addresses: [String(node.address().port)],
    put: async (key, value) =>
      void (await node.mutablePut(pairOf(key), value, { seq: sequence() })),
    get: async (key) => {
      const found = await node.mutableGet(pairOf(key).publicKey, { latest: true })
      if (found === null) throw absent(key)
      return found.value
    },
    stop: () => node.destroy()
  }
}
