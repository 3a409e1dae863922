// A Halley network whose nodes are gateways of the Mainline DHT, and a swarm whose peers find each
// other through them.
//
//   peer (bittorrent-dht) ── simulated internet ──► gateway ──► node
//   node ── simulated links ──► the swarm's object at three nodes
//
// The gateways are what `halley start --bittorrent … --bittorrent-proximity` starts.
import { readFile } from 'node:fs/promises'
import {
  HalleyItems,
  joinGatewayList,
  type Mainline,
  SwarmKeeper,
  startMainline
} from '@halley/bittorrent'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import { Peer, PORT } from './client.ts'
import { Internet } from './internet.ts'
import type { World } from './world.ts'

const INFO_HASH = Buffer.alloc(20, 'trackerless')
const CODE = new URL(
  '../../packages/applications/bittorrent/src/swarm/swarm.aso.js',
  import.meta.url
)
/** Time between the starts of two peers. */
const ARRIVAL_MS = 50

export interface Outcome {
  /** The distinct peers that each peer was offered. */
  readonly offers: number[][]
  /**
   * The fewest gateways that any peer has announced itself at, and the fewest that one has asked.
   */
  readonly announcedAt: number
  readonly asked: number
}

export async function runSwarm(world: World, seed: string): Promise<Outcome> {
  const latencyMs = (from: string, to: string) =>
    world.betweenGateways(Number(from.slice(1)), Number(to.slice(1))) / 2
  const nodes = world.gateways.length
  const network = await createTestNetwork({ nodes, seed, latencyMs, story: false })
  const internet = new Internet((from, to) => roundTripMs(world, hostOf(from), hostOf(to)) / 2)
  const gateways = await startGateways(network, internet, seed)
  try {
    await introduce(network, gateways)
    return await runPeers(world, internet, gateways[0]!.addresses[0]!)
  } finally {
    await Promise.all(gateways.map((gateway) => gateway.stop()))
    await network.close()
  }
}

/**
 * Each peer joins through one gateway and announces itself. When all have done so, each looks the
 * swarm up.
 */
async function runPeers(world: World, internet: Internet, gateway: string): Promise<Outcome> {
  const inTurn = <T>(act: (peer: number) => Promise<T>) =>
    Promise.all(
      world.peers.map((_, peer) => internet.wait(peer * ARRIVAL_MS).then(() => act(peer)))
    )
  const peers = await inTurn((peer) => Peer.join(internet, ipOf('peer', peer), gateway))
  try {
    const announced = await inTurn((peer) => peers[peer]!.announce(INFO_HASH))
    const lookups = await inTurn((peer) => peers[peer]!.lookUp(INFO_HASH))
    return {
      offers: lookups.map(({ ips }) => ips.map((ip) => hostOf(ip).index).sort((a, b) => a - b)),
      announcedAt: Math.min(...announced.map((nodes = 0) => nodes)),
      asked: Math.min(...lookups.map(({ nodes = 0 }) => nodes))
    }
  } finally {
    await Promise.all(peers.map((peer) => peer.close()))
  }
}

async function startGateways(
  network: TestNetwork,
  internet: Internet,
  seed: string
): Promise<Mainline[]> {
  const code = await readFile(CODE, 'utf8')
  return Promise.all(
    network.nodes.map((node, gateway) =>
      startMainline({
        swarms: new SwarmKeeper(node, { code, now: () => network.time }),
        items: new HalleyItems(node),
        listen: [`${ipOf('gateway', gateway)}:${PORT}`],
        proximity: { now: internet.now, secret: () => seed },
        transport: internet
      })
    )
  )
}

/**
 * Lets the gateways find each other through their network. They stop watching the list then, since
 * a watch keeps the simulation busy.
 */
async function introduce(network: TestNetwork, gateways: readonly Mainline[]): Promise<void> {
  const now = () => network.time
  const lists = network.nodes.map((node, at) => joinGatewayList(node, gateways[at]!, { now }))
  try {
    await network.until(() =>
      gateways.every((gateway) => gateway.otherGateways() === gateways.length - 1)
    )
  } finally {
    await Promise.all(lists.map((list) => list.stop()))
  }
}

function roundTripMs(world: World, a: Host, b: Host): number {
  if (a.kind === 'peer')
    return (b.kind === 'peer' ? world.between : world.toGateway)(a.index, b.index)
  return b.kind === 'peer'
    ? world.toGateway(b.index, a.index)
    : world.betweenGateways(a.index, b.index)
}

interface Host {
  readonly kind: 'gateway' | 'peer'
  readonly index: number
}

/** Gateways are in 10.0.0.0/16, and peers in 10.1.0.0/16. */
function ipOf(kind: Host['kind'], index: number): string {
  return `10.${kind === 'peer' ? 1 : 0}.${index >> 8}.${index & 255}`
}

function hostOf(ip: string): Host {
  const [, kind, high, low] = ip.split('.').map(Number)
  return { kind: kind === 1 ? 'peer' : 'gateway', index: high! * 256 + low! }
}
