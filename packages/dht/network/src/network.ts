// The network over libp2p: implements the `Network` interface (port.ts) by putting these parts
// together.
//
//     cluster/   admits only nodes of the same cluster, and tells homes from visiting nodes
//     libp2p/    the host: libp2p with Halley's settings, encryption, limits on inbound
//                connections, and what the embedding program adds
//     links/     sends frames, through one long-lived stream for each pair of nodes
//     reach/     whether others can dial this node; relays for nodes that nobody can dial, and
//                between IPv4 and IPv6
//     peers/     presence: who is connected, and redials lost peers
//                directory: their addresses · idle: closes unused connections
//     overlay/   finds the nodes nearest to a key
//     datagrams/ lookups by UDP, which need no connection

import { defined } from '@halley/basics'
import { every, steadyMs } from '@halley/clock'
import {
  ALWAYS_HOME,
  type ClosestOptions,
  OwnRole,
  type RoleOptions,
  Roster
} from '@halley/membership'
import type { Neighbour } from '@halley/model'
import type { Connection, PrivateKey } from '@libp2p/interface'
import { CODE_P2P } from '@multiformats/multiaddr'
import {
  parseAddress,
  peerOf,
  requireDialable,
  requireListenable,
  webSocketOf
} from './addresses.ts'
import { AccessControl } from './cluster/access-control.ts'
import type { ClusterOptions } from './cluster/greeting.ts'
import type { AccessEvents } from './cluster/parts.ts'
import { Datagrams, isPlainTcp } from './datagrams/datagrams.ts'
import { UdpPorts } from './datagrams/ports.ts'
import { watchStreams } from './faults.ts'
import { parsePrivateKey } from './identity.ts'
import { closeInOrder } from './libp2p/closing.ts'
import { parsedPeerId } from './libp2p/dial.ts'
import { confirmWrites, onBytesOf, sendHeartbeats } from './libp2p/heartbeats.ts'
import { createHost, type Host, startHost } from './libp2p/host.ts'
import { Inbound } from './libp2p/inbound.ts'
import { reportStalls } from './libp2p/peer-events.ts'
import { ProgramServices } from './libp2p/services.ts'
import { isStalled } from './libp2p/stalls.ts'
import type { NodeLibp2p, ServiceFactories, TransportFactory } from './libp2p/types.ts'
import { noteProgramStreams } from './libp2p/unconfirmed.ts'
import { Lanes } from './links/lanes.ts'
import { type NetworkOptionName, type NetworkTuning, tuned } from './options.ts'
import { RangeBound } from './overlay/address-ranges.ts'
import { askNearestBy, routingTableOf } from './overlay/kad-dht.ts'
import { nodePosition } from './overlay/nearest.ts'
import { Overlay } from './overlay/overlay.ts'
import { Directory } from './peers/directory.ts'
import { IdleConnections } from './peers/idle.ts'
import { Lan } from './peers/lan.ts'
import { machineOf } from './peers/machine.ts'
import { Pauses } from './peers/pauses.ts'
import { Presence } from './peers/presence.ts'
import { Probe } from './peers/probe.ts'
import { Silence } from './peers/silence.ts'
import { SlowLines } from './peers/slow-lines.ts'
import type {
  ClusterClash,
  ClusterView,
  IpFamily,
  Network,
  NetworkEvents,
  NodeId,
  PeerView,
  ReachView
} from './port.ts'
import {
  BUCKET_SIZE,
  DIAL_BACK_PROTOCOL,
  HALLEY_PROTOCOL,
  LARGE_PROTOCOL,
  MOVED_PROTOCOL,
  PARTING_PROTOCOL,
  PUNCH_PROTOCOL,
  RELAY_PROTOCOL,
  STREAMS_PER_CONNECTION,
  streamLimit
} from './protocol.ts'
import { Bridges } from './reach/bridges.ts'
import { DialBack } from './reach/dial-back.ts'
import { directUpgrader } from './reach/direct-upgrades.ts'
import { Moves } from './reach/moves.ts'
import { farEndOf, withoutName } from './reach/names.ts'
import { familyOf, ipOf, isLoopbackIp } from './reach/own-networks.ts'
import { Punch } from './reach/punch.ts'
import { isDirect, Reachability } from './reach/reachability.ts'
import { Relay } from './reach/relay.ts'
import { isRelayed } from './reach/relayed-transport.ts'
import { answerToSee } from './reach/udp-socket.ts'
import { Upnp } from './reach/upnp.ts'

const AGENT = 'halley'
/** `Network.revision` (port.ts) changes at least this often. */
const REVISION_MS = 60_000
/**
 * How long a peer has to answer the probe (a test read, peers/probe.ts) before it is asked again,
 * in milliseconds.
 */
const PROBE_MS = 2_000
/**
 * How long a node that restarts waits for its first lookup, in milliseconds. A silent peer delays
 * the lookup for seconds. The node dials the peers of its previous run anyway, and they may need it
 * for a majority.
 */
const REJOIN_MS = 500

/** The options that are numbers are in the table of `options.ts`. */
export interface Libp2pNetworkOptions extends Partial<Record<NetworkOptionName, number>> {
  /** A libp2p Ed25519 private key in protobuf bytes; see `identity.ts`. */
  readonly privateKey: Uint8Array
  /**
   * Multiaddrs to listen on, for example `/ip4/0.0.0.0/tcp/4001`; port 0 lets the system choose.
   */
  readonly listen: readonly string[]
  /**
   * The ports that `onListening` reported in the previous run. They are tried first where `listen`
   * has port 0.
   */
  readonly lastPorts?: readonly number[]
  /**
   * Addresses of nodes in the network. With `/p2p/…` at the end, only that node may answer there.
   * They are dialled until they answer.
   */
  readonly bootstrap: readonly string[]
  /** Nodes known in the previous run, with their addresses. They are dialled like lost peers. */
  readonly met?: ReadonlyMap<NodeId, readonly string[]>
  /**
   * The addresses to advertise, if they differ from those listened on, as behind a port mapping.
   */
  readonly announce?: readonly string[]
  /** The agent string that this node reports. Default: `halley`. */
  readonly agent?: string
  /** Whether to ask the router to forward the port of the first IPv4 address in `listen` (UPnP). */
  readonly upnp?: boolean
  /** Whether to find nodes on the local network by multicast. */
  readonly mdns?: boolean
  /** Transports besides the built-in ones. */
  readonly transports?: readonly TransportFactory[]
  /**
   * Services besides the built-in ones. If one throws while it stops, `stop` closes everything and
   * then rejects.
   */
  readonly services?: ServiceFactories
  /** The cluster of the node. Default: one that all networks without this option share. */
  readonly cluster?: ClusterOptions
  /** Default: the node is a home, and lets every newcomer be one. */
  readonly role?: RoleOptions
  readonly events: NetworkEvents
}

/**
 * Starts a network. If there are nodes to join, this waits up to `joinTimeoutMs` until one has
 * answered and the neighbours are known. If none answers, this node starts alone and keeps trying.
 * @throws NetworkError IDENTITY_INVALID, BAD_MULTIADDR, BAD_OPTION, PORT_IN_USE, LISTEN_FAILED,
 *   SERVICE_FAILED
 */
export async function createLibp2pNetwork(
  options: Libp2pNetworkOptions
): Promise<Network & { readonly libp2p: NodeLibp2p; readonly lan: Lan }> {
  const tuning = tuned(options)
  const privateKey = parsePrivateKey(options.privateKey)
  const listen = options.listen.map((address) => parseAddress(address).toString())
  const announce = (options.announce ?? []).map((address) => parseAddress(address).toString())
  const bootstrap = options.bootstrap.map(parseAddress)
  const pinned = bootstrap.filter((address) => peerOf(address) !== undefined).map(String)
  const ports = listen.map((_, at) => options.lastPorts?.[at] ?? 0)
  const dialBack = new DialBack()
  const inbound = new Inbound(tuning)
  const services = new ProgramServices(options.services)
  const directory = new Directory()
  const lan = new Lan(steadyMs)
  // The host needs callbacks into `reachability` and `network`, which both need the host. So the
  // callbacks name variables that are set further down.
  let reachability: Reachability | undefined
  const host = await createHost({
    privateKey,
    listen,
    ports,
    announce,
    announced: (addresses) => reachability?.announce(addresses) ?? addresses,
    isVisitor: (): boolean => network.isVisitor,
    isUnreachable: () => reachability?.isUndialled === true,
    gater: {
      ...dialBack.gater,
      ...inbound.gater,
      // libp2p asks this as soon as a transport has connected.
      denyOutboundConnection: (): boolean => {
        network.hasReachedAddress = true
        return false
      }
    },
    agent: options.agent ?? AGENT,
    bootstrap: pinned,
    mdns: options.mdns === true,
    onLanPeer: (peer) => lan.hear(peer),
    transports: options.transports ?? [],
    services,
    directory,
    hooks: {
      mayUse: (connection): Promise<boolean> => network.admitsToProgram(connection),
      onFailure: (failure) => options.events.onHandlerFailed?.(failure)
    },
    tuning
  })
  const transports = host.services.transportManager.getTransports()
  for (const address of listen) requireListenable(parseAddress(address), transports)
  requireDialable(announce.map(parseAddress), transports)
  const dialable = requireDialable(bootstrap, transports)
  reachability = new Reachability(host, dialBack, announce, {
    listening: () => host.services.transportManager.getAddrs(),
    isVisitor: () => network.isVisitor
  })
  const network = new Libp2pNetwork(host, tuning, options, {
    dialBack,
    reachability,
    inbound,
    services,
    directory,
    privateKey,
    listen
  })
  reportStalls(host)
  await network.acceptStreams()
  try {
    await services.during(() => startHost(host, listen))
  } catch (error) {
    // A service that has not started may fail to stop, too. The first error is the cause.
    await Promise.allSettled([network.stop()])
    throw error
  }
  options.events.onListening?.(ports)
  await network.openPorts(listen, ports, options.upnp === true)
  const others = dialable.filter((address) => !host.peerId.equals(peerOf(address))).map(String)
  await network.join(others, options.met ?? new Map(), options.mdns === true)
  return Object.assign(network, { lan })
}

/** The parts that the host was created with. */
interface HostParts {
  readonly dialBack: DialBack
  readonly reachability: Reachability
  readonly inbound: Inbound
  readonly services: ProgramServices
  readonly directory: Directory
  readonly privateKey: PrivateKey
  readonly listen: readonly string[]
}

class Libp2pNetwork implements Network {
  readonly self: NodeId
  /** Whether any address has accepted a transport connection from this node. */
  hasReachedAddress = false
  /** Undefined in a ring, which makes no lookups of keys. */
  readonly #datagrams: Datagrams | undefined
  readonly #udp: UdpPorts
  readonly #host: Host
  readonly #services: ProgramServices
  readonly #tuning: NetworkTuning
  readonly #events: NetworkEvents
  /**
   * Access control runs the handshake of each connection. The roster has the homes that this node
   * knows.
   */
  readonly #access: AccessControl
  readonly #roster: Roster
  readonly #role: OwnRole
  readonly #directory: Directory
  readonly #links: Lanes
  readonly #silence: Silence
  readonly #pauses: Pauses
  readonly #presence: Presence
  readonly #idle: IdleConnections
  readonly #overlay: Overlay
  /**
   * `#dialBack` has peers test whether this node can be dialled. `#moves` detects connections that
   * died silently. `#punch` opens direct ones through NAT.
   */
  readonly #dialBack: DialBack
  readonly #reachability: Reachability
  readonly #relay: Relay
  readonly #bridges: Bridges
  readonly #moves: Moves
  readonly #punch: Punch
  /**
   * The address of each connection that this node has dialled directly. `peers` is called too often
   * to parse it each time.
   */
  readonly #dialledAt = new WeakMap<Connection, string>()
  #upnp: Upnp | undefined
  #stopped: Promise<void> | undefined
  /** Ends the wait of `join`, and so lets the start complete. */
  #firstJoin: (() => void) | undefined
  /** Whether this node knew other nodes in its previous run. */
  #hasMetOthers = false
  /** Counts the changes of peers and addresses, for `revision` (port.ts). */
  #changes = 0
  readonly #watchers: (() => void)[] = []
  readonly #stopRevisions = every(REVISION_MS, () => this.#changed())
  #lastUnmet = 0

  constructor(
    host: Host,
    tuning: NetworkTuning,
    { events, cluster, role = ALWAYS_HOME, agent = AGENT }: Libp2pNetworkOptions,
    { dialBack, reachability, inbound, services, directory, privateKey, listen }: HostParts
  ) {
    this.self = host.peerId.toString()
    this.#host = host
    this.#services = services
    this.#tuning = tuning
    this.#events = events
    this.#roster = new Roster({
      self: this.self,
      forgetAfterMs: tuning.forgetAfterMs,
      positionOf: nodePosition,
      machineOf,
      onEvicted: ({ id }) => this.#overlay.onEvicted(id),
      onChanged: () => this.#changed()
    })
    watchStreams(host, (fault) => {
      if (this.#stopped === undefined) events.onFault?.(fault)
    })
    noteProgramStreams(host, confirmWrites)
    const { dht } = host.services
    // Without a required secret, the routing table limits the nodes of each address range.
    // Nodes that have proved the secret are trusted, however many of them share an address range.
    const isOpen = (cluster?.secrets ?? []).length === 0 || cluster?.secretOptional === true
    const bound = isOpen ? new RangeBound(this.self, () => reachability.addresses) : undefined
    if (bound !== undefined) routingTableOf(dht).bound = bound
    this.#role = new OwnRole(
      role,
      (peer) => this.#roster.has(peer),
      () => this.#roleChanged(events)
    )
    this.#roster.hasSelf = role.stores
    this.#directory = directory
    directory.roster = this.#roster
    this.#dialBack = dialBack
    this.#reachability = reachability
    const limits = {
      connections: tuning.relayConnections,
      bytesPerSecond: tuning.relayBytesPerSecond
    }
    this.#bridges = new Bridges(host, this.#roster)
    this.#relay = new Relay(
      limits,
      () => !reachability.isClosed,
      (to, asker) => this.#bridges.connectionTo(to, asker)
    )
    const accessEvents: AccessEvents = {
      onMismatch: (clash) => {
        // A start does not wait any longer for nodes that have refused this one.
        if (clash.clash !== 'quorum' && clash.clash !== 'grace') this.#firstJoin?.()
        events.onMismatch?.(clash)
      },
      onExcluded: (...why) => events.onExcluded?.(...why),
      onRole: (connection) => this.#presence.roleChanged(connection)
    }
    this.#access = new AccessControl(host, tuning, accessEvents, this.#role, agent, cluster)
    inbound.watch(host, this.#access)
    const probe =
      cluster?.probe && new Probe(cluster.probe, (to, frame) => this.#links.send(to, frame))
    const pauses: Pauses = new Pauses({
      addressesOf: (peer) => this.#roster.get(peer)?.addresses ?? [],
      onPaused: (peer) => {
        // A peer counts as paused only if none of its connections works.
        if (!host.getConnections(parsedPeerId(peer)).every((one) => pauses.has(one))) return
        this.#changed()
        this.#presence.paused(peer)
      },
      onResumed: (peer) => {
        this.#changed()
        this.#presence.resumed(peer)
      }
    })
    this.#pauses = pauses
    sendHeartbeats(host, tuning, pauses.timer)
    // Closes the connections to a peer that is sent frames, and answers nothing.
    this.#silence = new Silence(host, tuning.dialTimeoutMs, pauses)
    host.addEventListener('connection:open', ({ detail: connection }) => {
      const peer = connection.remotePeer.toString()
      const delayed = (): void => events.onDelayed?.(peer)
      if (!connection.direct) {
        onBytesOf(connection, delayed)
        void this.#punch.prepare(connection)
      } else if (this.#presence.hasParted(peer)) {
        // The peer's idle connection was closed, and a request now waits for this new one. On a
        // long route, the handshake takes longer than the request's timeout. So each arrival of
        // bytes is reported as a delay, for up to `dialTimeoutMs`.
        delayed()
        setTimeout(onBytesOf(connection, delayed), tuning.dialTimeoutMs).unref()
      }
      if (connection.direction === 'outbound' && isDirect(connection))
        this.#dialledAt.set(connection, connection.remoteAddr.decapsulateCode(CODE_P2P).toString())
    })
    for (const event of ['peer:identify', 'peer:disconnect', 'self:peer:update'] as const)
      host.addEventListener(event, () => this.#changed())
    this.#idle = new IdleConnections(host, tuning, {
      homes: () => this.#presence.connected().filter((peer) => this.#roster.has(peer)),
      // Members of a ring keep idle connections, because they watch each other. So does an
      // unreachable node, which peers could redial only by a relay.
      mayPart: (peer) =>
        cluster?.placement === 'xor' &&
        this.#presence.mayPart(peer) &&
        !reachability.dependsOn(peer)
    })
    const slowLines: SlowLines = new SlowLines(host, {
      send: (peer, frame) => this.#links.send(peer, frame),
      onSlow: (peer) => {
        this.#silence.heard(peer)
        events.onDelayed?.(peer)
      }
    })
    this.#links = new Lanes({
      libp2p: host,
      tuning,
      events: {
        onFrame: (from, frame) => {
          if (slowLines.takes(from, frame)) return
          this.#silence.received(from)
          this.#idle.use(from)
          if (probe?.takes(from, frame) !== true) events.onFrame(from, frame)
        },
        onUndeliverable: (peer, frames, reason) => events.onUndeliverable(peer, frames, reason),
        onProgress: (peer) => {
          // On a slow link, a ping waits behind the pieces of a large frame.
          this.#silence.heard(peer)
          this.#idle.use(peer)
          events.onProgress?.(peer)
        }
      },
      onDialFailed: (peer) => this.#presence.dialFailed(peer),
      admitted: (connection) => this.#access.untilAdmitted(connection),
      allowsEarlyData: (connection) => this.#access.allowsEarlyData(connection)
    })
    this.#punch = new Punch(
      host,
      listen,
      () => reachability.observers,
      (cause) => events.onPunchUnavailable?.(cause)
    )
    const upgradeToDirect = directUpgrader(host, this.#links, this.#punch)
    this.#presence = new Presence(host, this.#access, this.#roster, routingTableOf(dht), tuning, {
      events,
      mayStore: this.#role.mayStore,
      onConnection: (peer) => this.#links.endBackoff(peer),
      probe: async (peer) => probe === undefined || probe.ask(peer, PROBE_MS),
      onAdmitted: (connection, identified) => {
        reachability.onAdmitted(connection, identified)
        this.#bridges.onAdmitted(connection, identified)
        const speaksHalley = identified.protocols.includes(HALLEY_PROTOCOL)
        if (speaksHalley) {
          slowLines.onAdmitted(connection)
          upgradeToDirect(connection, identified)
          this.#links.onAdmitted(connection)
        }
        this.#moves.onAdmitted(connection, speaksHalley)
      },
      hasParted: (peer) => this.#idle.hasParted(peer),
      onExpired: (peer) => this.#overlay.onEvicted(peer),
      onNewNode: (peer) => this.#overlay.core.onNewNode(peer),
      onHome: (...home) => this.#datagrams?.onHome(...home),
      onAddresses: (...told) => this.#directory.sighted(...told),
      onJoined: () => {
        void this.#overlay.join().then(() => this.#firstJoin?.())
        if (this.#hasMetOthers) setTimeout(() => this.#firstJoin?.(), REJOIN_MS).unref()
      }
    })
    const onMove = (): void => {
      reachability.moved()
      void this.#upnp?.open()
      this.#links.endBackoffs()
      this.#presence.redialNow()
    }
    this.#moves = new Moves(
      host,
      onMove,
      (peer) => this.#presence.expect(peer),
      () => reachability.relayConnections
    )
    const shared = { roster: this.#roster, table: routingTableOf(dht), presence: this.#presence }
    this.#udp = new UdpPorts({
      answer: (packet, from) =>
        answerToSee(packet, from) ?? this.#datagrams?.answer(packet, from.host),
      onTaken: (...port) => events.onUdpPortTaken?.(...port),
      onFault: (error) => host.logger.forComponent('halley:datagrams').error('%e', error)
    })
    if (cluster?.placement === 'xor')
      this.#datagrams = new Datagrams({
        ...shared,
        host,
        named: directory.named,
        cluster,
        privateKey: privateKey.raw,
        smallNetwork: tuning.smallNetwork,
        onGrown: () => this.#udp.openLoopback(),
        credentials: () => this.#access.credentials,
        asHome: () => {
          // Only a visiting node or a newcomer claims a `role`.
          const claim = this.#role.claimFor(this.self)
          return claim.role
            ? undefined
            : { agent, metAs: cluster.isEmpty() ? 'empty' : claim.isLate && 'late' }
        }
      })
    this.#overlay = new Overlay({
      ...shared,
      datagrams: this.#datagrams,
      stores: role.stores,
      // Lookups change `unmet`.
      onProgress: () => this.#wakeWatchers(),
      rangeOf: (peer) =>
        bound?.rangeOf(
          host.getConnections(parsedPeerId(peer)).map(farEndOf)[0] ??
            this.#roster.get(peer)?.udpAddress ??
            ''
        ),
      ask: (peer, ...request) => {
        this.#idle.use(peer)
        return askNearestBy(dht)(peer, ...request)
      },
      tuning
    })
  }

  get libp2p(): NodeLibp2p {
    return this.#host
  }

  get revision(): number {
    const { unmet } = this
    if (unmet !== this.#lastUnmet) this.#changes++
    this.#lastUnmet = unmet
    return this.#changes
  }

  watch(watcher: () => void): void {
    this.#watchers.push(watcher)
  }

  #changed(): void {
    this.#changes++
    this.#wakeWatchers()
  }

  #wakeWatchers(): void {
    for (const watcher of this.#watchers) watcher()
  }

  get isVisitor(): boolean {
    return this.#role.isVisitor
  }

  admitsToProgram(connection: Connection): Promise<boolean> {
    return this.#access.admitsToProgram(connection)
  }

  explore(): void {
    this.#overlay.core.lookAround()
  }

  #roleChanged(events: NetworkEvents): void {
    const { isVisitor } = this.#role
    this.#roster.hasSelf = !isVisitor
    this.#access.declareRole()
    events.onRole?.(this.self, !isVisitor)
    if (isVisitor) return
    // A home offers Kademlia, which a visiting node may have left out (libp2p/identify.ts).
    void this.#host.services.push.push()
    void this.#overlay.join()
  }

  setStoring(stores: boolean): void {
    this.#role.set(!stores)
  }

  /** Registers the handlers of Halley's protocols. To be called before the host starts. */
  async acceptStreams(): Promise<void> {
    await this.#access.guard()
    const host = this.#host
    const few = streamLimit(STREAMS_PER_CONNECTION)
    await host.handle(
      [HALLEY_PROTOCOL, LARGE_PROTOCOL],
      (...from) => this.#links.accept(...from),
      few
    )
    await host.handle(
      DIAL_BACK_PROTOCOL,
      (...from) => this.#dialBack.accept(host, ...from, this.#reachability.invitations),
      few
    )
    await host.handle(MOVED_PROTOCOL, (...from) => this.#moves.accept(...from), few)
    await host.handle(PARTING_PROTOCOL, (...from) => this.#idle.accept(...from), few)
    await host.handle(PUNCH_PROTOCOL, (...from) => this.#punch.accept(...from), few)
    // The limit is not `relayConnections`, because it also applies to the streams by which this
    // node reaches peers through another relay.
    const many = streamLimit(this.#tuning.maxConnections)
    if (this.#tuning.relayConnections > 0)
      await host.handle(RELAY_PROTOCOL, (...from) => this.#relay.accept(...from), many)
  }

  /**
   * Opens a UDP port with the same number as a TCP port:
   * - for lookups, beside each plain TCP port;
   * - for hole punching, beside the first port of each IP version that is not on loopback. Peers
   *   ask there for their public addresses. With `upnp`, the router is asked to forward that of
   *   IPv4.
   */
  async openPorts(
    listen: readonly string[],
    ports: readonly number[],
    upnp: boolean
  ): Promise<void> {
    const served = new Set<IpFamily>()
    for (const [at, address] of listen.entries()) {
      const resolved = await withoutName(address, this.#events)
      const [host, family] = [ipOf(resolved), familyOf(resolved)]
      const port = ports[at]
      if (host === undefined || !port) continue
      const isForNat = !served.has(family) && !isLoopbackIp(host) && !isRelayed(address)
      if (isForNat) served.add(family)
      if (isForNat || (this.#datagrams !== undefined && isPlainTcp(address)))
        await this.#udp.add({ host, port })
      if (!isForNat || !upnp || family === 'IPv6') continue
      const isWebSocket = webSocketOf(address) !== undefined
      this.#upnp = new Upnp(port, (outer) =>
        this.#reachability.forwarded({ port: outer, isWebSocket })
      )
      void this.#upnp.open()
    }
  }

  /**
   * Dials the bootstrap addresses, and the nodes that this one had `met` in its previous run.
   * Resolves when the first lookup has ended, or when waiting longer is of no use.
   */
  async join(
    bootstrap: readonly string[],
    met: ReadonlyMap<NodeId, readonly string[]>,
    mdns: boolean
  ): Promise<void> {
    if (mdns) this.#dialDiscovered()
    const lost = [...met].filter(([peer]) => peer !== this.self)
    this.#hasMetOthers = lost.length > 0
    const isFirst = bootstrap.length === 0 && lost.length === 0
    // A node that has nobody to join generates the cluster's id at once. Any other waits for the id
    // of its peers.
    this.#access.expectId(isFirst && !mdns ? undefined : () => this.#presence.hasTriedBootstrap)
    if (isFirst) return
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#firstJoin = resolve
    const { joinTimeoutMs, dialTimeoutMs } = this.#tuning
    const late = setTimeout(() => {
      // With a shorter wait, the first dials may still be in progress.
      if (joinTimeoutMs >= dialTimeoutMs) this.#presence.reportUnanswered()
      resolve()
    }, joinTimeoutMs)
    // The nodes of the previous run may be gone. So the start waits longer only if one is there, or
    // if the operator has named others.
    const isAlone = (): boolean =>
      !this.hasReachedAddress && this.#host.getConnections().length === 0
    const alone = setTimeout(() => bootstrap.length === 0 && isAlone() && resolve(), REJOIN_MS)
    this.#presence.keepDialingBootstrap(bootstrap)
    for (const [peer, addresses] of lost) this.#directory.learn(peer, addresses)
    this.#presence.redial(lost.map(([peer]) => peer))
    await promise
    clearTimeout(late)
    clearTimeout(alone)
  }

  addresses(): string[] {
    return this.#reachability.addresses
  }

  send(to: NodeId, frame: Uint8Array, rest?: Uint8Array): boolean {
    if (to !== this.self) {
      this.#silence.sent(to)
      this.#idle.use(to)
      return this.#links.send(to, frame, rest)
    }
    const whole = rest === undefined ? frame : Buffer.concat([frame, rest])
    setImmediate(() => this.#links.onFrame(to, whole))
    return true
  }

  closest(key: string, count: number, options?: ClosestOptions): NodeId[] | Promise<NodeId[]> {
    return this.#overlay.closest(key, count, options)
  }

  withSilent(key: string, list: readonly NodeId[]): NodeId[] {
    return this.#overlay.core.withSilent(key, list)
  }

  learn(peer: NodeId, addresses: readonly string[]): void {
    if (peer === this.self) return
    this.#directory.learn(peer, addresses)
    this.#links.endBackoff(peer)
  }

  peers(): PeerView[] {
    const rtts = new Map<NodeId, number>()
    const dialled = new Map<NodeId, string>()
    const direct = new Set<NodeId>()
    for (const connection of this.#host.getConnections()) {
      if (isStalled(connection)) continue
      const { remotePeer, rtt } = connection
      const id = remotePeer.toString()
      if (connection.direct) direct.add(id)
      const address = this.#dialledAt.get(connection)
      if (address !== undefined) dialled.set(id, address)
      // libp2p measures by the wall clock, so a value may be nonsense if that clock was set in the
      // meantime.
      if (rtt !== undefined && rtt >= 0 && rtt <= this.#tuning.dialTimeoutMs) rtts.set(id, rtt)
    }
    const view = (id: NodeId, known: readonly string[], connected: boolean): PeerView => {
      const first = dialled.get(id)
      const addresses = [...new Set(first === undefined ? known : [first, ...known])]
      const idle = this.#presence.hasParted(id)
      const relayed = connected && !direct.has(id)
      const optional = defined({
        idle: idle || undefined,
        relayed: relayed || undefined,
        rttMs: rtts.get(id)
      })
      return {
        id,
        addresses,
        connected: (connected && !this.#presence.isPaused(id)) || idle,
        ...optional
      }
    }
    const inRoster = [...this.#roster.all()].map((peer) =>
      view(peer.id, peer.addresses, peer.connected)
    )
    const others = this.#presence.connected().filter((id) => !this.#roster.has(id))
    const roleOf = (id: NodeId) => this.#presence.isVisitor(id) && { visitor: true as const }
    return [...inRoster, ...others.map((id) => ({ ...view(id, [], true), ...roleOf(id) }))]
  }

  cluster(): ClusterView {
    return this.#access.view()
  }

  refusedPeers(): ClusterClash[] {
    return this.#access.refusedPeers()
  }

  get bootstrapDials(): ReadonlyMap<string, string> {
    return this.#presence.bootstrapDials
  }

  get cutOffFrom(): ReachView['cutOffFrom'] {
    return this.#bridges.cutOffFrom
  }

  get awaitsAddress(): boolean {
    return this.#reachability.awaitsAddress || this.unmet === Number.POSITIVE_INFINITY
  }

  get isLocalOnly(): boolean {
    return this.#reachability.isLocalOnly
  }

  get closedUdpPort(): number | undefined {
    return this.#reachability.isClosed ? undefined : this.#datagrams?.closedPort
  }

  get takenUdpPorts(): number[] {
    return this.#udp.taken
  }

  reach(): ReachView {
    const optional = defined({ upnp: this.#upnp?.state, cutOffFrom: this.cutOffFrom })
    return { ...this.#reachability.view, relaying: this.#relay.view, ...optional }
  }

  neighbours(): Neighbour[] {
    return [...this.#roster.homes()].map(({ id, position }) => {
      const {
        // The default is for this node itself, which has no entry in the roster.
        machine = machineOf(this.#reachability.directAddresses()),
        metAs,
        isOnlySighted
      } = this.#roster.get(id) ?? {}
      return { id, position, machine, metAs, isOnlySighted }
    })
  }

  /**
   * How many neighbours the join has heard of, but not reached: a full bucket if it could not ask,
   * and infinite while no bootstrap node has answered.
   */
  get unmet(): number {
    // If all nodes met so far are empty, the data may be in a network behind a bootstrap address
    // that has not answered yet.
    const awaitsNetwork =
      this.#presence.awaitsBootstrap &&
      [...this.#roster.all()].every(({ metAs }) => metAs === 'empty')
    if (!awaitsNetwork) return this.#overlay.core.unmet
    return this.#presence.hasMetBootstrap ? BUCKET_SIZE : Number.POSITIVE_INFINITY
  }

  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async #stop(): Promise<void> {
    this.#stopRevisions()
    this.#access.stop()
    this.#reachability.stop()
    this.#moves.stop()
    this.#overlay.stop()
    this.#presence.stop()
    this.#silence.stop()
    this.#idle.stop()
    this.#datagrams?.stop()
    await Promise.all([this.#links.stop(), this.#udp.close()])
    await closeInOrder(this.#host, this.#pauses)
    await this.#upnp?.close()
    await this.#punch.stop()
    await this.#services.during(() => this.#host.stop())
  }

  /**
   * Dials nodes that announce themselves on the local network, until enough nodes are connected.
   */
  #dialDiscovered(): void {
    this.#host.addEventListener('peer:discovery', ({ detail }) => {
      // libp2p reports each node only once, so the redialer continues until it answers.
      if (this.#presence.connected().length < BUCKET_SIZE)
        this.#presence.redial([detail.id.toString()])
    })
  }
}
