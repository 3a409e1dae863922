// Two networks that are connected over each kind of route, all on loopback.
import assert from 'node:assert/strict'
import { multiaddr } from '@multiformats/multiaddr'
import { until } from '../../../../test/support/wait.ts'
import type { Host } from '../src/libp2p/host.ts'
import type { Network } from '../src/port.ts'
import { UdpSocket } from '../src/reach/udp-socket.ts'
import { UdxConnection } from '../src/reach/udx-connection.ts'
import { Recorder } from './recorder.ts'
import { startNode, type Tuning } from './world.ts'

export interface End {
  readonly network: Network
  readonly host: Host
  readonly events: Recorder
}

const [TCP, WEBSOCKET] = ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0/ws']

async function startEnd(options: Tuning): Promise<End> {
  const events = new Recorder()
  // On a busy machine a dial may take long.
  const network = await startNode(events, { dialTimeoutMs: 60_000, ...options })
  return { network, host: network.libp2p as unknown as Host, events }
}

async function direct(address: string, options: Tuning = {}): Promise<[End, End]> {
  const listener = await startEnd({ ...options, listen: [address] })
  return [
    await startEnd({ ...options, listen: [], bootstrap: listener.network.addresses() }),
    listener
  ]
}

/**
 * One end reaches the relay over TCP, and the other over WebSocket. The tests send faster than its
 * rate.
 */
async function relayed(options: Tuning = {}): Promise<[End, End]> {
  const relay = await startEnd({
    ...options,
    listen: [TCP, WEBSOCKET],
    relayBytesPerSecond: 4_000_000
  })
  const behind = (isWebSocket: boolean) => {
    const bootstrap = relay.network.addresses().filter((one) => one.includes('/ws') === isWebSocket)
    return startEnd({ ...options, listen: [], bootstrap })
  }
  const [near, far] = [await behind(false), await behind(true)]
  await until(() => far.network.addresses().length > 0, 'an address at the relay')
  await near.host.dial(far.host.getMultiaddrs())
  return [near, far]
}

/**
 * The connection that punching ends with. Nodes on loopback do not punch by themselves;
 * `npm run nat` has routers.
 */
async function punched(options: Tuning = {}): Promise<[End, End]> {
  const ends = [
    await startEnd({ ...options, listen: [] }),
    await startEnd({ ...options, listen: [] })
  ] as [End, End]
  const host = '127.0.0.1'
  const sockets = await Promise.all(ends.map(() => UdpSocket.open(host)))
  const upgrades = ends.map(({ host: libp2p }, at) => {
    const [own, other] = [sockets[at], sockets[1 - at]]
    assert.ok(own && other, 'udx-native has no build for this machine')
    libp2p.addEventListener('stop', () => void own.close())
    const connection = new UdxConnection(
      own.connect(1 + at, 2 - at, { host, port: other.port }),
      multiaddr(`/ip4/${host}/udp/${other.port}/p2p/${ends[1 - at]?.host.peerId}`),
      at === 0 ? 'outbound' : 'inbound',
      libp2p.logger.forComponent('test')
    )
    const [{ upgrader }, options] = [libp2p.services, { signal: AbortSignal.timeout(60_000) }]
    return at === 0
      ? upgrader.upgradeOutbound(connection, options)
      : upgrader.upgradeInbound(connection, options)
  })
  await Promise.all(upgrades)
  return ends
}

/** By name: how to connect, and what the address of such a connection looks like. */
export const ROUTES: Record<string, readonly [(options?: Tuning) => Promise<[End, End]>, RegExp]> =
  {
    TCP: [(options) => direct(TCP, options), /\/tcp\/\d+\/p2p\/\w+$/],
    WebSocket: [(options) => direct(WEBSOCKET, options), /\/ws\/p2p\/\w+$/],
    'a relay': [relayed, /\/p2p-circuit\//],
    'a punched hole': [punched, /\/udp\//]
  }
