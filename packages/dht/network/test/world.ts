// Libp2p nodes on loopback for tests: the first one is the bootstrap node of all others.
import type { TestContext } from 'node:test'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { createIdentity, parsePrivateKey } from '../src/identity.ts'
import { sendHeartbeats } from '../src/libp2p/heartbeats.ts'
import { createHost, type Host, type HostSettings } from '../src/libp2p/host.ts'
import { createLibp2pNetwork, type Libp2pNetworkOptions } from '../src/network.ts'
import { tuned } from '../src/options.ts'
import { routingTableOf } from '../src/overlay/kad-dht.ts'
import type { Network, NetworkEvents } from '../src/port.ts'
import { startEcho } from './child.ts'
import type { World } from './conformance.ts'

export type Tuning = Partial<Omit<Libp2pNetworkOptions, 'events'>>

const started: Network[] = []

/**
 * For the `after` of a test file: stops every node that it started, also those that a failed test
 * left running.
 */
export async function stopAll(): Promise<void> {
  await Promise.all(started.splice(0).map((network) => network.stop()))
}

export async function startNode(
  events: NetworkEvents,
  options: Tuning = {}
): ReturnType<typeof createLibp2pNetwork> {
  const { privateKey } = await createIdentity()
  const network = await createLibp2pNetwork({
    privateKey,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    bootstrap: [],
    ...options,
    events
  })
  started.push(network)
  return network
}

/** A libp2p host with Halley's settings and nothing above it. It is not started. */
export async function plainHost(settings: Partial<HostSettings> = {}): Promise<Host> {
  const host = await createHost({
    privateKey: parsePrivateKey((await createIdentity()).privateKey),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    ports: [],
    announce: [],
    agent: 'halley',
    bootstrap: [],
    mdns: false,
    tuning: tuned({}),
    ...settings
  })
  sendHeartbeats(host, settings.tuning ?? tuned({}))
  return host
}

/** A plain host that runs until the end of the test. */
export async function startHost(
  t: TestContext,
  settings: Partial<HostSettings> = {}
): Promise<Host> {
  const host = await plainHost(settings)
  t.after(() => host.stop())
  await host.start()
  return host
}

/** Adds a peer to the routing table of a plain host. */
export function addTo(host: Host, peer: Host): Promise<void> {
  const addresses = peer.getMultiaddrs().map(String)
  return routingTableOf(host.services.dht).add(peer.peerId, addresses, addresses[0]!)
}

export function addressOf(network: Network): Multiaddr {
  return multiaddr(network.addresses()[0])
}

export async function libp2pWorld(options: Tuning = {}): Promise<World> {
  const networks: Network[] = []
  const children: { kill(): void }[] = []
  const bootstrap = () => networks[0]?.addresses() ?? []
  return {
    async start(recorder, limits = {}) {
      const network = await startNode(recorder, { bootstrap: bootstrap(), ...options, ...limits })
      networks.push(network)
      return network
    },
    async startEcho() {
      const child = await startEcho(bootstrap())
      children.push(child)
      return child
    },
    nobody: (await createIdentity()).id,
    async close() {
      for (const child of children) child.kill()
      await Promise.all(networks.map((network) => network.stop()))
    }
  }
}
