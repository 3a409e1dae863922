// Benchmark adapter for js-libp2p's kad-dht, using its own put and get. Records live in memory, at
// up to 20 nodes, without versions.
import { noise } from '@chainsafe/libp2p-noise'
import { identify } from '@libp2p/identify'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import type { StartInMemory, System } from './system.ts'

export const start: StartInMemory = ({ bootstrap, isVisitor = false }) =>
  startAt('/ip4/127.0.0.1/tcp/0', bootstrap, isVisitor)

export async function startAt(
  address: string,
  bootstrap: readonly string[],
  isVisitor: boolean,
  connectionMonitor = { enabled: true }
): Promise<System & { joined(): Promise<unknown> }> {
  const node = await createLibp2p({
    addresses: { listen: [address] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
    connectionMonitor,
    connectionManager: { inboundConnectionThreshold: 1_000 },
    services: {
      identify: identify(),
      ping: ping(),
      dht: kadDHT({
        protocol: '/bench/kad/1.0.0',
        clientMode: isVisitor,
        peerInfoMapper: passthroughMapper,
        validators: { bench: async () => {} },
        selectors: { bench: () => 0 }
      })
    }
  })
  try {
    for (const address of bootstrap) await node.dial(multiaddr(address))
  } catch (error) {
    await node.stop()
    throw error
  }
  const encoder = new TextEncoder()
  return {
    addresses: node.getMultiaddrs().map(String),
    put: (key, value) => node.contentRouting.put(encoder.encode(`/bench/${key}`), value),
    get: (key) => node.contentRouting.get(encoder.encode(`/bench/${key}`)),
    // No event says that a node has joined, but a lookup waits for that.
    joined: () =>
      Array.fromAsync(node.peerRouting.getClosestPeers(node.peerId.toMultihash().bytes)),
    connections: () => node.getConnections().length,
    stop: async () => node.stop()
  }
}
