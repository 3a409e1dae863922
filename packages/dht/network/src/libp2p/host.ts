// Configures and starts the libp2p instance (the host) that Halley runs on: its modules, and every
// setting that differs from libp2p's defaults.
//
// There are no built-in bootstrap nodes or relays. The host dials only the addresses that the
// operator names and those of the nodes that it meets there, and uses mDNS only if the operator
// asks for it.
import { bootstrap } from '@libp2p/bootstrap'
import type { Identify, IdentifyPush } from '@libp2p/identify'
import type {
  Address,
  ConnectionGater,
  Libp2p,
  Logger,
  PeerInfo,
  PrivateKey,
  StreamHandler
} from '@libp2p/interface'
import type { KadDHT } from '@libp2p/kad-dht'
import { type Ping, ping } from '@libp2p/ping'
import { tcp } from '@libp2p/tcp'
import { isPrivate, loopbackAddressLast, publicAddressesFirst } from '@libp2p/utils'
import type { Multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { isStorable } from '../addresses.ts'
import { messageOf, NetworkError } from '../errors.ts'
import { limitBytes } from '../faults.ts'
import type { NetworkTuning } from '../options.ts'
import { KAD_STREAMS, overlayDht } from '../overlay/kad-dht.ts'
import { Directory } from '../peers/directory.ts'
import { STREAMS_PER_CONNECTION, streamLimit } from '../protocol.ts'
import { familyOf, ipOf, isPublic } from '../reach/own-networks.ts'
import { isRelayed, relayedTransport } from '../reach/relayed-transport.ts'
import { signingOnce } from './ciphers.ts'
import { withHandler, withParts } from './components.ts'
import { encrypter, NOISE_PROTOCOL } from './encrypter.ts'
import { identifyServices } from './identify.ts'
import { guardedMdns, withLastAddresses } from './interface-readers.ts'
import { withLastPorts } from './last-ports.ts'
import { findMovedPeers } from './moved-peers.ts'
import { muxer, WINDOW_BYTES } from './muxer.ts'
import { proposing, withOptimisticStreams } from './optimistic.ts'
import { adaptRegistrar, type RegistrarHooks } from './registrar.ts'
import { replaceServiceStreams } from './service-streams.ts'
import { ProgramServices } from './services.ts'
import { avoidingStalled } from './stalls.ts'
import { MOST_GROWTH, withDialTimeout } from './timeouts.ts'
import { limitTransientPeers } from './transient-peers.ts'
import { withBuiltIn } from './transports.ts'
import type { Components, TransportFactory } from './types.ts'
import { webSockets } from './websocket.ts'

export type Host = Libp2p<{
  dht: KadDHT
  identify: Identify
  push: IdentifyPush
  ping: Ping
  upgrader: Components['upgrader']
  transportManager: Components['transportManager']
  connectionManager: Components['connectionManager']
  events: Components['events']
}>

export interface HostSettings {
  readonly privateKey: PrivateKey
  readonly listen: readonly string[]
  /**
   * The ports of the previous run, which are tried first and then replaced by the current ones. See
   * `withLastPorts`.
   */
  readonly ports: number[]
  readonly announce: readonly string[]
  /** Transforms the addresses that are advertised to peers. */
  readonly announced?: (addresses: Multiaddr[]) => Multiaddr[]
  /** Whether this node is a visiting node now. Default: never. */
  readonly isVisitor?: () => boolean
  /** Whether peers cannot dial this node now. Default: never. */
  readonly isUnreachable?: () => boolean
  readonly gater?: ConnectionGater
  readonly agent: string
  /** The bootstrap addresses that end in a peer id. */
  readonly bootstrap: readonly string[]
  readonly mdns: boolean
  /** Is called for each answer that mDNS hears. */
  readonly onLanPeer?: (peer: PeerInfo) => void
  /** The transports that the embedding program adds. */
  readonly transports?: readonly TransportFactory[]
  readonly services?: ProgramServices
  readonly directory?: Directory
  readonly hooks?: RegistrarHooks
  readonly tuning: NetworkTuning
}

/** A dial has enough time to try this many addresses of a peer. */
const ADDRESSES = 8

/** Identify pushes that are requested within this time are sent as one. */
const PUSH_MS = 50

/**
 * The allowance for a connection's streams that are not relayed. It may also carry one relayed
 * stream for each connection that the node may have.
 */
const OTHER_STREAMS = 2 * KAD_STREAMS
/**
 * The limit on concurrent dials. libp2p's default is 100. The redialer alone may have 256 that
 * hang, at addresses that a hostile peer has named.
 */
const PARALLEL_DIALS = 512
/** How much a peer may send on a stream of pings while it does not read the echoes. */
const UNREAD_PING_BYTES = 2 ** 18
/**
 * A connection has room for the 1,024 channels of swarms (channels.ts), and for the other streams.
 */
const MIN_STREAMS = 1_024 + OTHER_STREAMS

/**
 * A logger that does nothing. libp2p's own logger creates six functions for each stream, even if
 * the variable DEBUG lets it print nothing.
 */
const SILENT: Logger = Object.assign(() => {}, {
  error() {},
  trace() {},
  enabled: false,
  newScope: () => SILENT
})

/**
 * The order in which a peer's addresses are dialled. Addresses from the peer itself come first,
 * because anybody can claim others.
 */
function compareAddresses(first: Address, second: Address): -1 | 0 | 1 {
  if (first.isCertified !== second.isCertified) return first.isCertified ? -1 : 1
  const [a, b] = [first.multiaddr, second.multiaddr]
  if (rankOf(a) !== rankOf(b)) return rankOf(a) < rankOf(b) ? -1 : 1
  return loopbackAddressLast(a, b) || publicAddressesFirst(a, b)
}

/**
 * An address's place in the order of dials:
 *
 *   0  public IPv6
 *   1  at an IPv4 relay
 *   2  public IPv4
 *   3  at an IPv6 relay
 *   4  private, which may not answer
 *
 * A node has relays only in an IP version in which it is unreachable. So a public address comes
 * before the relays of the other version. A public IPv4 address comes after the IPv4 relays,
 * because it may be behind a firewall.
 */
function rankOf(address: Multiaddr): number {
  const isIPv6 = familyOf(address) === 'IPv6'
  if (isRelayed(address)) return isIPv6 ? 3 : 1
  if (isPublic(address)) return isIPv6 ? 0 : 2
  return 4
}

/** Creates a host without starting it. */
export async function createHost(settings: HostSettings): Promise<Host> {
  const { tuning, hooks, services = new ProgramServices(), directory = new Directory() } = settings
  const streams = Math.max(MIN_STREAMS, tuning.maxConnections + OTHER_STREAMS)
  const few = streamLimit(STREAMS_PER_CONNECTION)
  const yamux = muxer({
    ...streamLimit(streams),
    maxEarlyStreams: streams,
    enableKeepAlive: false,
    streamOptions: { maxStreamWindowSize: WINDOW_BYTES }
  })
  const discovery = []
  // With `timeout: 0` libp2p learns the addresses of the bootstrap nodes at once, and not after a
  // second.
  if (settings.bootstrap.length > 0)
    discovery.push(bootstrap({ list: [...settings.bootstrap], timeout: 0 }))
  if (settings.mdns) discovery.push(await guardedMdns(settings.onLanPeer))
  const host = await createLibp2p({
    start: false,
    privateKey: settings.privateKey,
    ...(!process.env.DEBUG && { logger: { forComponent: () => SILENT } }),
    addresses: {
      listen: [...settings.listen],
      announce: [...settings.announce],
      ...(settings.announced === undefined ? {} : { announceFilter: settings.announced })
    },
    connectionGater: {
      ...settings.gater,
      // libp2p asks this before it reads the addresses of a peer.
      // It denies nothing, but is the moment to give libp2p the addresses that the directory
      // (../peers/directory.ts) has.
      async denyDialPeer(peer): Promise<boolean> {
        expectTransientPeer(peer)
        await directory.store(peer, host.peerStore)
        return false
      },
      // mDNS and the program's services store what they hear.
      filterMultiaddrForPeer: (_peer, address) => isStorable(address)
    },
    // What a program has stored does not expire. transient-peers.ts bounds the rest, and
    // moved-peers.ts renews old addresses.
    peerStore: { maxAddressAge: Number.POSITIVE_INFINITY, maxPeerAge: Number.POSITIVE_INFINITY },
    // libp2p dials with the first transport that accepts an address, and only Halley's own
    // understands its relays.
    transports: [
      relayedTransport(tuning.maxConnections),
      ...withBuiltIn(settings.transports ?? [], [tcp(), webSockets(tuning)]).map((one) =>
        withLastPorts(withLastAddresses(one), settings.listen, settings.ports)
      )
    ].map((one) => withDialTimeout(one, tuning.dialTimeoutMs)),
    connectionProtector: () => proposing(NOISE_PROTOCOL),
    connectionEncrypters: [
      (all) => encrypter(withParts(all, { privateKey: signingOnce(all.privateKey) }))
    ],
    streamMuxers: [() => withOptimisticStreams(yamux())],
    peerDiscovery: discovery,
    connectionManager: {
      maxConnections: tuning.maxConnections,
      inboundConnectionThreshold: tuning.maxInboundPerSecond,
      // inbound.ts enforces `maxHalfOpen`. libp2p's limit is higher, because inbound.ts sees only
      // the connections that libp2p lets through.
      maxIncomingPendingConnections: 2 * tuning.maxHalfOpen,
      maxParallelDials: PARALLEL_DIALS,
      maxDialQueueLength: 2 * PARALLEL_DIALS,
      addressDialTimeout: tuning.dialTimeoutMs * MOST_GROWTH,
      dialTimeout: tuning.dialTimeoutMs * ADDRESSES,
      addressSorter: compareAddresses,
      // inbound.ts enforces `handshakeTimeoutMs`.
      inboundUpgradeTimeout: tuning.handshakeTimeoutMs * MOST_GROWTH
    },
    // heartbeats.ts replaces this, and the keep-alive of yamux.
    connectionMonitor: { enabled: false },
    services: services.after({
      registrar: (components: Components) => hooks && adaptRegistrar(components, hooks),
      ...identifyServices(
        // `Presence` sends the identify request, and repeats it until there is an answer.
        { ...few, runOnConnectionOpen: false, timeout: tuning.dialTimeoutMs },
        // By default a second push is dropped while the first is in flight.
        { ...few, runOnSelfUpdate: false, debounce: PUSH_MS },
        settings.isVisitor ?? (() => false),
        settings.isUnreachable ?? (() => false)
      ),
      // Other libp2p programs ping in their heartbeats and in kad-dht. If one found the only stream
      // in use, its node would close the connection.
      ping: withHandler(ping(few), limited),
      // Exposes libp2p's upgrader, which turns a hole-punched stream into a connection
      // (reach/punch.ts).
      upgrader: ({ upgrader }: Components) => upgrader,
      // Every dial goes through the connection manager, whichever module asks for it
      // (reach/bridges.ts).
      connectionManager: ({ connectionManager }: Components) => connectionManager,
      transportManager: ({ transportManager }: Components) => transportManager,
      // An introduction is reported like the result of identify (cluster/introduction.ts).
      events: ({ events }: Components) => events,
      dht: overlayDht(tuning, directory)
    }),
    // The default would tell anybody the versions of libp2p and Node.
    nodeInfo: { userAgent: settings.agent }
  })
  const expectTransientPeer = limitTransientPeers(host)
  const dialer = host.services.connectionManager
  dialer.openConnection = avoidingStalled(host, dialer.openConnection.bind(dialer))
  replaceServiceStreams(host, (host as unknown as { components: Components }).components.registrar)
  findMovedPeers(host, (peer) => directory.has(peer))
  confirmNamedAddresses(host, settings.listen)
  pushChanges(host)
  cancelAddressUpdate(host)
  return host
}

/** Starts listening. @throws NetworkError PORT_IN_USE, LISTEN_FAILED */
export async function startHost(host: Host, listen: readonly string[]): Promise<void> {
  try {
    await host.start()
  } catch (error) {
    await host.stop()
    const message = messageOf(error)
    const taken = /EADDRINUSE[^\n]*?(\S+:\d+)/.exec(message)?.[1]
    if (taken !== undefined) {
      const hint = 'stop the other process or choose another port (0 lets the system choose)'
      throw new NetworkError(
        'PORT_IN_USE',
        `${taken} is already in use: ${hint}`,
        { address: taken },
        error
      )
    }
    const refusal = /(?:Error|E[A-Z]+): ([^\n]+)/.exec(message)?.[1] ?? message
    const address = listen.join(', ')
    throw new NetworkError(
      'LISTEN_FAILED',
      `cannot listen on ${address}: ${refusal}`,
      { address },
      error
    )
  }
}

/**
 * libp2p advertises a public address only once AutoNAT has confirmed it, which Halley does not run.
 * So a public address that `listen` names is confirmed here. The addresses of a wildcard such as
 * 0.0.0.0 wait for their test (reach/reachability.ts), because peers in a private network would
 * dial them first, and a firewall may drop such dials.
 */
function confirmNamedAddresses(host: Host, listen: readonly string[]): void {
  const { components } = host as unknown as { components: Components }
  const named = new Set(listen.map(ipOf))
  host.addEventListener('transport:listening', ({ detail: listener }) => {
    for (const address of listener.getAddrs()) {
      const ip = ipOf(address)
      if (ip !== undefined && named.has(ip) && !isPrivate(address))
        components.addressManager.confirmObservedAddr(address, { type: 'transport' })
    }
  })
}

/**
 * Tells the peers of new handlers and addresses. libp2p would also push to all of them a second
 * after the start, when nothing has changed.
 */
function pushChanges(host: Host): void {
  const describe = (): string => [...host.getProtocols(), ...host.getMultiaddrs()].join()
  let told: string | undefined
  const push = (): void => {
    if (host.status !== 'started' || told === describe()) return
    told = describe()
    void host.services.push.push()
  }
  for (const event of ['start', 'self:peer:update'] as const) host.addEventListener(event, push)
}

/**
 * libp2p updates its own addresses a second after a listener has closed. That private timer would
 * keep the process alive after a stop.
 */
function cancelAddressUpdate(host: Host): void {
  const { components } = host as unknown as {
    components: { addressManager: { _updatePeerStoreAddresses: { stop(): void } } }
  }
  host.addEventListener('stop', () => components.addressManager._updatePeerStoreAddresses.stop())
}

/**
 * Limits libp2p's ping handler to UNREAD_PING_BYTES. By itself it echoes all that it gets, and
 * buffers that without limit for a peer that does not read.
 */
function limited(echo: StreamHandler): StreamHandler {
  return (stream, connection) => {
    limitBytes(stream, UNREAD_PING_BYTES, () => stream.writableNeedsDrain)
    return echo(stream, connection)
  }
}
