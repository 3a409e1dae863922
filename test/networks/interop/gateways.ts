// The network that the BitTorrent clients use: three Halley nodes, called gateways here. Each
// serves a tracker by IPv4 and IPv6, and runs four Mainline DHT nodes, because Transmission
// announces nothing before it knows ten.
import { type Bittorrent, startBittorrent } from '@halley/bittorrent'
import { createNode, type HalleyNode } from 'halley'
import { type Internet, ip4, ip6 } from '../../support/internet.ts'
import { addHosts, dualNameOf } from './hosts.ts'

const NODES = 3
const MAINLINE_OF_ONE = 4
const FIRST_HOST = 21
const DHT_PORT = 6881
const TRACKER_PORT = 6969

export interface Network {
  /** HOST:PORT of a Mainline node of each Halley node. */
  readonly dht: readonly string[]
  /** HOST:PORT of all Mainline nodes. */
  readonly mainline: readonly string[]
  /** HOST:PORT of their trackers, by IPv4. */
  readonly trackers: readonly string[]
  /** The same with names that have an address of each IP version. */
  readonly named: readonly string[]
  /** The operator's interface of the second node. */
  readonly admin: Bittorrent['admin']
  stop(): Promise<void>
}

export async function startNetwork(internet: Internet): Promise<Network> {
  const hosts = Array.from({ length: NODES * MAINLINE_OF_ONE }, (_, number) => FIRST_HOST + number)
  addHosts(internet, hosts)
  const nodes: HalleyNode[] = []
  const sides: Bittorrent[] = []
  for (let at = 0; at < NODES; at++)
    nodes.push(
      await createNode({ bootstrap: nodes[0]?.addresses() ?? [], listen: ['/ip4/127.0.0.1/tcp/0'] })
    )
  for (const [number, host] of hosts.entries())
    sides.push(
      await startBittorrent(nodes[number % NODES]!, {
        mainline: [`${ip4(host)}:${DHT_PORT}`],
        bootstrap: number === 0 ? [] : [`${ip4(FIRST_HOST)}:${DHT_PORT}`],
        ...(number < NODES
          ? { tracker: [`${ip4(host)}:${TRACKER_PORT}`, `[${ip6(host)}]:${TRACKER_PORT}`] }
          : {})
      })
    )
  return {
    dht: sides.slice(0, NODES).map(({ mainline }) => mainline[0]!),
    mainline: sides.flatMap(({ mainline }) => mainline),
    trackers: sides.slice(0, NODES).map(({ tracker }) => tracker!),
    named: hosts.slice(0, NODES).map((host) => `${dualNameOf(host)}:${TRACKER_PORT}`),
    admin: sides[1]!.admin,
    stop: async () => {
      await Promise.all(sides.map((side) => side.stop()))
      await Promise.all(nodes.map((node) => node.stop()))
    }
  }
}
