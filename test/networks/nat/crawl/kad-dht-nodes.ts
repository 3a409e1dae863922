// Runs nodes of js-libp2p's kad-dht for machines.ts, which describes the commands.
import { createInterface } from 'node:readline'
import { noise } from '@chainsafe/libp2p-noise'
import { identify } from '@libp2p/identify'
import type { Libp2p, PeerId } from '@libp2p/interface'
import { kadDHT, passthroughMapper } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { identityOf } from '../../../../packages/measuring/lab/src/local/identities.ts'

const HOUR = 3_600_000
const nodes = new Map<number, Libp2p>()

const commands = {
  async start(name: number, ip: string, port: number) {
    const addresses = [`/ip4/${ip}/tcp/${port}`]
    const node = await createLibp2p({
      privateKey: (await identityOf(1, name)).privateKey,
      // Without AutoNAT, libp2p advertises a public address only if it is announced.
      addresses: { listen: addresses, announce: addresses },
      transports: [tcp()],
      connectionEncrypters: [noise()],
      streamMuxers: [yamux()],
      // The nodes of a machine all dial from one address. Pings and refreshes of so many would
      // overload their process.
      connectionManager: { inboundConnectionThreshold: 100 },
      connectionMonitor: { enabled: false },
      services: {
        identify: identify(),
        ping: ping(),
        dht: kadDHT({
          clientMode: false,
          peerInfoMapper: passthroughMapper,
          initialQuerySelfInterval: HOUR
        })
      }
    })
    nodes.set(name, node)
    return String(node.getMultiaddrs()[0])
  },
  stop: (name: number) => nodes.get(name)!.stop(),
  async meet(name: number, addresses: string[]) {
    for (const address of addresses) await nodes.get(name)!.dial(multiaddr(address))
  },
  tell(name: number) {
    const { peerId, services } = nodes.get(name)!
    const { routingTable } = services.dht as {
      routingTable: { kb: { toIterable(): Iterable<{ peerId: PeerId }> } }
    }
    return [
      String(peerId),
      Array.from(routingTable.kb.toIterable(), (entry) => String(entry.peerId))
    ]
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...args] = JSON.parse(line)
  console.log(JSON.stringify((await Reflect.get(commands, command)(...args)) ?? null))
}
