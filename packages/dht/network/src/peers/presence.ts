// Keeps track of which peers are connected and which of them speak Halley, and tells the other
// parts when that changes.
//
// A new peer counts as connected when it has reported its protocols and addresses, and belongs to
// the same cluster (cluster/access-control.ts). One that has not introduced itself
// (cluster/introduction.ts) must also answer a test read (probe.ts). A peer without addresses can
// send and receive frames, but it does not enter the roster (membership/src/overlay/roster.ts), the
// list of nodes that may store objects, because nobody could dial it. Nor does a visiting node
// (membership/src/overlay/roles.ts).
//
// A lost peer is redialled by both nodes: at once by the node with the smaller id, and a moment
// later by the other one. So a short interruption does not lead to two connections. A peer whose
// connection was closed as idle (idle.ts) has parted, and is not lost: it stays in the roster and
// the routing table until a dial fails, or for `abandonAfterMs`. So does a home that was only
// "sighted", which means that it has answered a datagram without being connected.
//
// A bootstrap address is dialled until a node answers there. It is `#untried` until its first dial
// has ended, which the node's start waits for. It is `#unanswered` until it answers or the operator
// is told. And it is `#awaited` while its node may merely be busy, in which case that node may have
// data, and a read may not yet conclude that a key is absent.
import { setTimeout as pause } from 'node:timers/promises'
import { every, steadyMs } from '@halley/clock'
import type { KnownPeer, Roster } from '@halley/membership'
import { showDuration } from '@halley/model'
import { backoffMs } from '@halley/model/retries'
import type { AbortOptions, Connection, IdentifyResult, PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { withinLimit } from '../addresses.ts'
import type { AccessControl } from '../cluster/access-control.ts'
import { isUnsupportedProtocol, messageOf } from '../errors.ts'
import { dialPeer, parsedPeerId, speaks } from '../libp2p/dial.ts'
import type { Host } from '../libp2p/host.ts'
import { isStalled, onDisconnect, onStall } from '../libp2p/stalls.ts'
import { withAdaptiveTimeout } from '../libp2p/timeouts.ts'
import type { NetworkTuning } from '../options.ts'
import type { RoutingTable } from '../overlay/routing-table.ts'
import type { NetworkEvents, NodeId } from '../port.ts'
import { HALLEY_PROTOCOL, HANDSHAKE_PROTOCOL, KAD_PROTOCOL, SWARM_PROTOCOL } from '../protocol.ts'
import { lookUp, noteFarEnd } from '../reach/names.ts'
import { directly } from '../reach/relayed-transport.ts'
import { sourceOf } from '../shares.ts'
import { Redialer } from './redialer.ts'

export interface PresenceParent {
  readonly events: NetworkEvents
  /** False if this node was started as a visiting node. */
  readonly mayStore: boolean
  /** A connection to the peer was opened, whichever protocols the peer supports. */
  onConnection(peer: NodeId): void
  /** Resolves to whether a peer that speaks Halley answers the probe. */
  probe(peer: NodeId): Promise<boolean>
  /** Whether the connection to the peer has ended by agreement. */
  hasParted(peer: NodeId): boolean
  /** A node that had parted was removed from the roster, because it may be gone by now. */
  onExpired(peer: NodeId): void
  /** A node entered the roster. */
  onNewNode(peer: NodeId): void
  /** A home is connected, or has pushed new addresses. */
  onHome(connection: Connection, addresses: readonly string[]): void
  /** A node has reported its addresses, in a datagram or on a connection. */
  onAddresses(peer: NodeId, addresses: readonly string[]): void
  /** A peer of the same cluster is connected, whichever protocols it supports. */
  onAdmitted(connection: Connection, identified: IdentifyResult): void
  /**
   * This node was alone and found another one, or it reached a bootstrap node: it should make
   * itself known in the overlay.
   */
  onJoined(): void
}

/** What a home says of itself in answer to a datagram. */
type Sighting = Pick<KnownPeer, 'addresses' | 'metAs'> & { readonly agent: string }

/** The time allowed for reaching a peer by another route. */
const REROUTE_MS = 2_000
/** A peer's agent string is truncated to this length. */
const AGENT_CHARACTERS = 128
/** How long after the start a silent bootstrap address may be that of a busy node. */
const BUSY_MS = 60_000

export class Presence {
  readonly #libp2p: Host
  readonly #access: AccessControl
  readonly #roster: Roster
  readonly #routingTable: RoutingTable
  readonly #parent: PresenceParent
  readonly #tuning: NetworkTuning
  readonly #redialer: Redialer
  /**
   * Connected, identified peers. The value is the agent string, or undefined if the peer does not
   * speak Halley.
   */
  readonly #identified = new Map<NodeId, string | undefined>()
  /** Those of them that were reported as lost, because they are paused (pauses.ts). */
  readonly #paused = new Set<NodeId>()
  /** The addresses that the peer of each connection last reported. */
  readonly #addresses = new WeakMap<Connection, readonly string[]>()
  /** The connections of plain kad-dht nodes. They take part in lookups, but not in the roster. */
  readonly #plainRouters = new WeakSet<Connection>()
  /** The agent string that each connection was identified with. */
  readonly #agents = new WeakMap<Connection, string | undefined>()
  readonly #awaitingIdentify = new Map<NodeId, Set<() => void>>()
  /**
   * Peers that are probably still there if their connection ends: it goes through a relay, or this
   * machine has moved.
   */
  readonly #expected = new Map<NodeId, 'relayed' | 'moved'>()
  readonly #stopExpiry: () => void
  /** For each peer that was found at a bootstrap address: that address. */
  readonly #bootstrapOf = new Map<NodeId, string>()
  /** The outcome of the last dial of each bootstrap address, as text for operators. */
  readonly bootstrapDials = new Map<string, string>()
  readonly #untried = new Set<string>()
  /**
   * Bootstrap addresses that have neither answered nor been reported, and since when they are
   * dialled.
   */
  readonly #unanswered = new Map<string, { readonly sinceMs: number; reason?: string }>()
  /**
   * Bootstrap addresses that have neither answered nor refused a dial, and until when they are
   * awaited.
   */
  readonly #awaited = new Map<string, number>()
  #stopped = false

  constructor(
    libp2p: Host,
    access: AccessControl,
    roster: Roster,
    routingTable: RoutingTable,
    tuning: NetworkTuning,
    parent: PresenceParent
  ) {
    this.#libp2p = libp2p
    this.#access = access
    this.#roster = roster
    this.#routingTable = routingTable
    this.#parent = parent
    this.#tuning = tuning
    this.#redialer = new Redialer(
      tuning,
      (target) => withAdaptiveTimeout(tuning.dialTimeoutMs, (signal) => this.#dial(target, signal)),
      () => this.connected().length === 0
    )
    this.#stopExpiry = every(tuning.abandonAfterMs / 4, () => this.#expireParted())
    libp2p.addEventListener('connection:open', ({ detail }) => {
      const id = detail.remotePeer.toString()
      if (detail.direct) this.#expected.delete(id)
      else void this.#expectAdmitted(detail)
      if (detail.direction === 'outbound' && this.hasParted(id)) access.allowEarlyData(detail)
      parent.onConnection(id)
      onStall(detail, (isStalled) =>
        isStalled ? this.#loseIfStalled(detail) : this.#recover(detail)
      )
      void this.#greet(detail)
    })
    libp2p.addEventListener(
      'connection:close',
      ({ detail }) => isStalled(detail) || this.#loseIfStalled(detail)
    )
    libp2p.addEventListener('peer:identify', ({ detail }) => this.#onNewAddresses(detail))
    onDisconnect(libp2p, (id) => void this.#onDisconnect(id))
  }

  /** The connected peers that speak Halley. */
  connected(): NodeId[] {
    return [...this.#identified].filter(([, agent]) => agent !== undefined).map(([id]) => id)
  }

  /**
   * The connected nodes that a lookup may begin with. Those that this node does not need count
   * only if it has no others, because a lookup would restore a connection that a swarm has closed.
   */
  seeds(): NodeId[] {
    const connected = this.connected()
    const needed = connected.filter((id) => this.#needs(id))
    return needed.length > 0 ? needed : connected
  }

  isVisitor(id: NodeId): boolean {
    return !this.#roster.has(id) && this.#access.isVisitor(peerIdFromString(id))
  }

  isPaused(id: NodeId): boolean {
    return this.#paused.has(id)
  }

  /** Reports a peer whose process is paused (pauses.ts) as disconnected, until it has `resumed`. */
  paused(id: NodeId): void {
    if (this.#stopped || this.#identified.get(id) === undefined || this.isPaused(id)) return
    this.#paused.add(id)
    this.#parent.events.onDisconnected(id)
  }

  resumed(id: NodeId): void {
    if (this.#stopped || !this.isPaused(id)) return
    this.#paused.delete(id)
    this.#parent.events.onConnected(id, this.#identified.get(id)!)
  }

  hasParted(id: NodeId): boolean {
    return this.#roster.get(id)?.hasParted === true
  }

  /**
   * Whether an answer to a datagram may count as a sighting of the node: it is neither connected
   * nor lost. A lost node has to be dialled, because a datagram does not show that it can serve.
   */
  maySight(id: NodeId): boolean {
    return (
      !this.#identified.has(id) &&
      !this.#redialer.has(id) &&
      (this.#roster.get(id)?.hasParted ?? true)
    )
  }

  /**
   * Whether an idle connection to the peer may be closed. A bootstrap node stays connected, because
   * it is the way back after a partition.
   */
  mayPart(id: NodeId): boolean {
    return this.#identified.get(id) !== undefined && !this.#bootstrapOf.has(id)
  }

  /**
   * Dials each of these addresses until a node answers there, and again whenever that node is lost.
   */
  keepDialingBootstrap(addresses: readonly string[]): void {
    for (const address of addresses) {
      this.#untried.add(address)
      this.bootstrapDials.set(address, 'no answer')
      this.#awaited.set(address, steadyMs() + BUSY_MS)
      this.#unanswered.set(address, { sinceMs: steadyMs() })
      this.#redialer.redial(address, 'bootstrap', 0)
    }
  }

  /** Reports the bootstrap addresses that have never answered, if this node is still alone. */
  reportUnanswered(addresses: readonly string[] = [...this.#unanswered.keys()]): void {
    if (this.#identified.size > 0 || this.#stopped) return
    const silence = `no answer within ${showDuration(this.#tuning.dialTimeoutMs)}`
    for (const address of addresses) {
      const reason = this.#unanswered.get(address)?.reason ?? silence
      this.#unanswered.delete(address)
      this.#parent.events.onBootstrapFailed?.(address, reason)
    }
  }

  /** Whether each bootstrap address was dialled once, with success or not. */
  get hasTriedBootstrap(): boolean {
    return this.#untried.size === 0
  }

  get hasMetBootstrap(): boolean {
    return this.#bootstrapOf.size > 0
  }

  /** Whether a node at a bootstrap address may be too busy to answer. */
  get awaitsBootstrap(): boolean {
    return this.#awaited.values().some((untilMs) => steadyMs() < untilMs)
  }

  /** Dials these peers with the same backoff as after a lost connection. */
  redial(peers: Iterable<NodeId>): void {
    for (const peer of peers) this.#redialer.redial(peer, 'peer', 0)
  }

  /** The connection to the peer is about to be closed, because this machine has moved. */
  expect(peer: NodeId): void {
    this.#expected.set(peer, 'moved')
  }

  /**
   * Redials at once after this machine has moved to another network, where unreachable peers may
   * now answer.
   */
  redialNow(): void {
    this.#redialer.redialNow()
  }

  /**
   * Resolves when the peer is connected and identified. Rejects when it cannot be dialled or
   * `signal` aborts.
   */
  async reach(peer: PeerId, options: AbortOptions): Promise<void> {
    const id = peer.toString()
    try {
      const connection = await dialPeer(this.#libp2p, peer, options)
      await this.#awaitIdentity(connection, options)
    } catch (error) {
      this.dialFailed(id)
      throw error
    }
  }

  /**
   * A home has answered a lookup at this UDP address. Returns whether it is in the roster. What a
   * connection has shown takes precedence.
   */
  sighted(id: NodeId, udpAddress: string, { agent, addresses, metAs }: Sighting): boolean {
    const before = this.#roster.get(id)
    if (this.#stopped || addresses.length === 0 || this.#access.isVisitor(parsedPeerId(id)))
      return false
    if (!this.maySight(id)) return before?.connected === true
    const hasMoved = before?.addresses.join() !== addresses.join()
    const isNew = this.#roster.sighted(id, addresses, steadyMs(), sourceOf(udpAddress))
    const known = this.#roster.get(id)
    if (known === undefined) return false
    if (isNew) {
      known.metAs = metAs
      this.#parent.onNewNode(id)
    }
    if (hasMoved) this.#parent.onAddresses(id, addresses)
    if (known.sightedAs !== agent) this.#parent.events.onSighted?.(id, agent)
    known.sightedAs = agent
    this.answersAt(id, udpAddress)
    return true
  }

  /**
   * Records where a home answers datagrams, if anywhere. The routing table names it with that
   * address.
   */
  answersAt(id: NodeId, udpAddress: string | undefined): void {
    const known = this.#roster.get(id)
    const farEnd = udpAddress ?? known?.udpAddress
    if (known === undefined || farEnd === undefined || this.#stopped) return
    known.udpAddress = udpAddress
    // If the table has no place for the node, its next answer offers it again.
    this.#routingTable
      .add(parsedPeerId(id), known.addresses.concat(udpAddress ?? []), farEnd)
      .catch(() => {})
  }

  /**
   * A peer could not be dialled. The roster decides whether it is forgotten; if so, it also leaves
   * the routing table.
   */
  dialFailed(id: NodeId): void {
    if (this.#endParting(id))
      this.#redialer.redial(id, 'peer', this.#tuning.redialFirstMs, this.#roster.get(id)?.source)
    if (this.#roster.dialFailed(id, steadyMs()))
      void this.#routingTable.remove(peerIdFromString(id))
  }

  /** The peer has become a visiting node, or has ceased to be one. */
  roleChanged(connection: Connection): void {
    const { remotePeer } = connection
    const id = remotePeer.toString()
    if (this.#access.isVisitor(remotePeer)) {
      this.#roster.remove(id)
      void this.#routingTable.remove(remotePeer)
    }
    if (this.#identified.get(id) === undefined) return
    this.#enterOverlay(connection)
    this.#parent.events.onRole?.(id, !this.#access.isVisitor(remotePeer))
  }

  stop(): void {
    this.#stopped = true
    this.#redialer.stop()
    this.#stopExpiry()
  }

  /**
   * Asks a new peer for its protocols, and whether it belongs to the cluster, then adds it to the
   * routing table of the overlay. Each step is retried, whereas libp2p would try it only once. A
   * peer on a busy machine may miss that attempt, and would stay unknown for as long as it is
   * connected.
   */
  async #greet(connection: Connection): Promise<void> {
    const { remotePeer } = connection
    const ips = lookUp(connection.remoteAddr.toString(), this.#parent.events)
    // Learn the peer's protocols and addresses: from its introduction, or else from identify.
    const introduced = await this.#retry(connection, () => this.#access.introduce(connection))
    let tries = 0
    const needsIdentify = introduced?.hasMore ?? true
    const identifying = needsIdentify
      ? this.#retry(connection, () => this.#identify(connection, ++tries))
      : undefined
    const identified = introduced?.told ?? (await identifying)
    if (identified === undefined) return
    noteFarEnd(connection, await ips, identified)
    const { protocols, agentVersion = '' } = identified
    const listenAddrs = withinLimit(identified.listenAddrs)
    // Run the cluster handshake.
    if (
      !(await this.#retry(connection, () =>
        this.#access.admits(connection, protocols, agentVersion)
      ))
    ) {
      // Stop advertising a peer that now belongs to another cluster.
      await this.#routingTable.remove(remotePeer)
      return
    }
    this.#parent.onAdmitted(connection, { ...identified, listenAddrs })
    const agent = agentVersion.slice(0, AGENT_CHARACTERS)
    // Identify has yet to store the peer's addresses, and to tell the program's topologies.
    if (needsIdentify) await identifying
    // A peer that only claims Halley's protocol, without an introduction, has to answer the probe.
    const isNode =
      protocols.includes(HALLEY_PROTOCOL) &&
      (introduced !== undefined ||
        (await this.#retry(connection, () => this.#requireProbe(connection))))
    if (protocols.includes(KAD_PROTOCOL) && !protocols.includes(HALLEY_PROTOCOL))
      this.#plainRouters.add(connection)
    this.#onIdentified(connection, isNode === true ? agent : undefined)
    await this.#addToRoutingTable(connection)
  }

  /**
   * Runs identify. If that fails twice and the peer lacks Halley's handshake, it is served as a
   * plain libp2p peer that names no protocols. So is any peer behind a circuit relay that limits
   * the connection, because Halley's protocols do not run there.
   */
  async #identify(connection: Connection, tries: number): Promise<IdentifyResult> {
    const isLimited = connection.limits !== undefined
    try {
      const identified = await this.#libp2p.services.identify.identify(connection)
      if (!isLimited) return identified
    } catch (error) {
      const mayBeNode = !isLimited && !isUnsupportedProtocol(error)
      if (mayBeNode && tries === 1) throw error
      if (mayBeNode && (await speaks(connection, HANDSHAKE_PROTOCOL, this.#tuning.dialTimeoutMs)))
        throw error
    }
    return { peerId: connection.remotePeer, connection, protocols: [], listenAddrs: [] }
  }

  /** Resolves if the peer takes part, and rejects if it has not shown that yet. */
  async #requireProbe(connection: Connection): Promise<true> {
    const id = connection.remotePeer.toString()
    if (
      this.#roster.has(id) ||
      this.#identified.get(id) !== undefined ||
      (await this.#parent.probe(id))
    )
      return true
    // Until it answers it counts as a non-Halley peer, so that lookups do not wait for it.
    if (!this.#identified.has(id)) this.#onIdentified(connection, undefined)
    throw new Error('the peer has not answered the probe')
  }

  /** Tries until it works or the connection is gone, with the same backoff as between dials. */
  async #retry<T>(connection: Connection, attempt: () => Promise<T>): Promise<T | undefined> {
    const { redialFirstMs, redialMaxMs } = this.#tuning
    for (let retries = 0; connection.status === 'open' && !this.#stopped; retries++) {
      try {
        return await attempt()
      } catch {
        await pause(backoffMs(retries, redialFirstMs, redialMaxMs), undefined, { ref: false })
      }
    }
    return undefined
  }

  /**
   * Handles a peer's completed identification.
   * @param agent the node's agent string; undefined if the peer is not a Halley node
   */
  #onIdentified(connection: Connection, agent: string | undefined): void {
    // The connection may have closed before the answer was handled. `#onLost` has run then, and
    // does not run again.
    if (this.#stopped || connection.status !== 'open') return
    const id = connection.remotePeer.toString()
    this.#agents.set(connection, agent)
    this.resumed(id)
    const before = this.#identified.get(id)
    this.#identified.set(id, agent ?? before)
    for (const resolve of this.#awaitingIdentify.get(id) ?? []) resolve()
    this.#awaitingIdentify.delete(id)
    if (agent === undefined) return
    this.#access.enrol(connection)
    const wasAlone = this.#roster.size === 0
    this.#enterRoster(connection)
    this.#redialer.found(id)
    this.#endParting(id)
    // A different agent under the same id: the peer's process was replaced before we noticed that
    // the old connection was dead.
    if (before !== undefined && before !== agent) this.#parent.events.onDisconnected(id)
    if (before !== agent) this.#parent.events.onConnected(id, agent)
    if (this.#access.isVisitor(connection.remotePeer)) this.#parent.events.onRole?.(id, false)
    if (wasAlone && this.#roster.size > 0) this.#parent.onJoined()
  }

  /**
   * A peer has pushed new addresses. It may have found its first relay, and can be dialled from now
   * on.
   */
  #onNewAddresses({ connection, peerId, listenAddrs, protocols }: IdentifyResult): void {
    if (listenAddrs.length > 0)
      this.#addresses.set(connection, withinLimit(listenAddrs).map(String))
    const id = peerId.toString()
    if (protocols.includes(HALLEY_PROTOCOL))
      this.#parent.onAddresses(id, this.#addresses.get(connection) ?? [])
    // A node that gets its first address enters the roster, and so becomes a home. Any other peer
    // of the routing table gets its addresses there updated.
    if (this.#identified.get(id) !== undefined && this.#enterOverlay(connection))
      this.#parent.events.onRole?.(id, true)
    else if (this.#routingTable.has(id) || this.#plainRouters.has(connection))
      void this.#addToRoutingTable(connection)
  }

  /** Returns whether the node is new in the roster. It is then added to the routing table too. */
  #enterOverlay(connection: Connection): boolean {
    const isNew = this.#enterRoster(connection)
    if (isNew) void this.#addToRoutingTable(connection)
    return isNew
  }

  async #addToRoutingTable(connection: Connection): Promise<void> {
    const { remotePeer } = connection
    await this.#retry(connection, async () => {
      const addresses = this.#addresses.get(connection) ?? []
      const known = this.#roster.get(remotePeer.toString())
      const isRouter = known !== undefined || this.#plainRouters.has(connection)
      if (addresses.length > 0 && isRouter)
        await this.#routingTable.add(
          remotePeer,
          addresses.concat(known?.udpAddress ?? []),
          connection.remoteAddr.toString()
        )
    })
  }

  /** Returns whether the node is new in the roster. */
  #enterRoster(connection: Connection): boolean {
    const id = connection.remotePeer.toString()
    const addresses = this.#addresses.get(connection) ?? []
    const source = sourceOf(connection.remoteAddr)
    const isHome = addresses.length > 0 && !this.#access.isVisitor(connection.remotePeer)
    if (!isHome) return false
    const isNew = this.#roster.reached(id, addresses, steadyMs(), source)
    this.#parent.onHome(connection, addresses)
    if (!isNew) return false
    this.#roster.get(id)!.metAs = this.#access.metAs(connection)
    this.#parent.onNewNode(id)
    return true
  }

  /**
   * Keeps a relayed peer in `#expected` unless it is refused. Otherwise it would be redialled and
   * refused again, forever.
   */
  async #expectAdmitted(relayed: Connection): Promise<void> {
    const id = relayed.remotePeer.toString()
    this.#expected.set(id, 'relayed')
    if ((await this.#access.decisionOn(relayed)) === false) this.#expected.delete(id)
  }

  /**
   * Treats the peer as disconnected if all its remaining connections are stalled
   * (libp2p/stalls.ts). libp2p reports no disconnection while any is left.
   */
  #loseIfStalled({ remotePeer }: Connection): void {
    const left = this.#libp2p.getConnections(remotePeer)
    if (left.length > 0 && left.every(isStalled)) void this.#onDisconnect(remotePeer.toString())
  }

  /** A stalled connection has answered again, so its peer counts as connected. */
  #recover(connection: Connection): void {
    if (!this.#agents.has(connection)) return
    if (!connection.direct) void this.#expectAdmitted(connection)
    this.#parent.onConnection(connection.remotePeer.toString())
    this.#onIdentified(connection, this.#agents.get(connection))
    void this.#addToRoutingTable(connection)
  }

  /**
   * The peer has no working connection left. If only the route to it is gone, as when a relay
   * fails, the peer counts as connected while another route is dialled.
   */
  async #onDisconnect(id: NodeId): Promise<void> {
    // No other route is tried unless the peer is in `#expected`, and is a node that this one needs.
    const isPlain = this.#identified.has(id) && this.#identified.get(id) === undefined
    const expected = this.#expected.get(id)
    this.#expected.delete(id)
    const isNeedless = expected === 'relayed' && !this.#needs(id)
    if (expected === undefined || isNeedless || isPlain || this.#stopped) return this.#onLost(id)
    const peer = peerIdFromString(id)
    const source = this.#roster.get(id)?.source
    const isGone = (): boolean => this.#libp2p.getConnections(peer).every(isStalled)
    this.#redialer.redial(
      id,
      'peer',
      this.#roster.self < id ? 0 : this.#tuning.redialFirstMs,
      source
    )
    await pause(REROUTE_MS, undefined, { ref: false })
    // On a busy machine the redial may take longer than REROUTE_MS. This call joins it, and so
    // waits for its result.
    const signal = AbortSignal.timeout(this.#tuning.dialTimeoutMs)
    if (isGone() && !this.#stopped) await this.#libp2p.dial(peer, { signal }).catch(() => {})
    if (isGone()) this.#onLost(id)
  }

  /**
   * Whether this node restores a lost connection to the peer. Usually it does: programs such as
   * those with gossipsub rely on that when a relay fails. The exception is a visiting node that has
   * joined a swarm. It does not restore connections to other visiting nodes, because the swarm
   * could otherwise never close one.
   */
  #needs(id: NodeId): boolean {
    if (this.#parent.mayStore || this.#roster.has(id) || this.#bootstrapOf.has(id)) return true
    return !this.#libp2p.getProtocols().includes(SWARM_PROTOCOL)
  }

  /** Reports the peer as disconnected or as parted, and redials it if necessary. */
  #onLost(id: NodeId): void {
    const agent = this.#identified.get(id)
    const wasReported = this.#paused.delete(id)
    this.#identified.delete(id)
    if (this.#stopped) return
    this.#roster.lost(id, steadyMs())
    if (this.#parent.hasParted(id)) return this.#onParted(id)
    // A peer that this node does not need is reported as parted. If it were reported as
    // disconnected, the failure detector would ping it, which would open another connection.
    if (agent !== undefined && !wasReported) {
      if (this.#needs(id)) this.#parent.events.onDisconnected(id)
      else this.#onParted(id)
    }
    const bootstrap = this.#bootstrapOf.get(id)
    const delayMs = this.#roster.self < id ? 0 : this.#tuning.redialFirstMs
    if (bootstrap !== undefined) this.#redialer.redial(bootstrap, 'bootstrap', delayMs)
    // Near the limit libp2p closes connections on purpose. Redialling these peers would only make
    // it close others.
    const isNearLimit = this.#identified.size > this.#tuning.maxConnections * 0.8
    const known = this.#roster.get(id)
    // A peer outside the roster, such as a plain kad-dht node, is not redialled. It leaves the
    // routing table, because lookups would keep waiting for it.
    if (known === undefined) void this.#routingTable.remove(peerIdFromString(id))
    else if (!isNearLimit) this.#redialer.redial(id, 'peer', delayMs, known.source)
  }

  #onParted(id: NodeId): void {
    this.#parent.events.onParted?.(id)
    const known = this.#roster.get(id)
    if (known !== undefined) known.hasParted = true
  }

  #expireParted(): void {
    for (const { id, hasParted, lastSeenMs } of this.#roster.all()) {
      if (!hasParted || steadyMs() - lastSeenMs < this.#tuning.abandonAfterMs) continue
      this.#roster.remove(id)
      this.#parent.onExpired(id)
    }
  }

  /** Ends a node's state of having parted. Returns whether it was in that state. */
  #endParting(id: NodeId): boolean {
    const hadParted = this.hasParted(id)
    if (hadParted) this.#roster.get(id)!.hasParted = false
    return hadParted
  }

  /**
   * Dials a peer id or a bootstrap address. Rejects if that fails, and the redialer tries again
   * later.
   */
  async #dial(target: string, signal: AbortSignal): Promise<void> {
    if (!target.startsWith('/')) return this.reach(peerIdFromString(target), { signal })
    const connection = await this.#dialBootstrap(target, signal)
    const id = connection.remotePeer.toString()
    for (const [former, address] of this.#bootstrapOf)
      if (address === target) this.#bootstrapOf.delete(former)
    this.#bootstrapOf.set(id, target)
    this.#access.noteBootstrapPeer(target, id)
    await this.#awaitIdentity(connection, { signal }).finally(() => {
      // The address stays awaited only after a timeout, because its node may then be busy.
      if (this.#identified.has(id) || !signal.aborted) this.#awaited.delete(target)
    })
    if (this.#identified.get(id) !== undefined) this.#parent.onJoined()
  }

  /**
   * Reports an address that keeps failing. The nodes of a new network may start in any order, so
   * the first failures are normal.
   */
  async #dialBootstrap(address: string, signal: AbortSignal): Promise<Connection> {
    const { dialTimeoutMs } = this.#tuning
    const beganMs = steadyMs()
    try {
      const connection = await this.#libp2p.dial(multiaddr(address), directly(signal))
      this.#unanswered.delete(address)
      this.bootstrapDials.set(address, 'a node has answered there, but is not connected')
      return connection
    } catch (error) {
      // A busy node ends a handshake that has taken too long, so only a quick failure is a refusal.
      if (steadyMs() - beganMs < dialTimeoutMs / 2) this.#awaited.delete(address)
      this.bootstrapDials.set(address, signal.aborted ? 'no answer' : messageOf(error))
      const failing = this.#unanswered.get(address)
      if (failing !== undefined && !signal.aborted) failing.reason = messageOf(error)
      if (
        failing !== undefined &&
        (signal.aborted || steadyMs() - failing.sinceMs >= dialTimeoutMs)
      )
        this.reportUnanswered([address])
      throw error
    } finally {
      this.#untried.delete(address)
    }
  }

  async #awaitIdentity(connection: Connection, options: AbortOptions): Promise<void> {
    const id = connection.remotePeer.toString()
    if (this.#identified.has(id)) return
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const waiting = this.#awaitingIdentify.getOrInsertComputed(id, () => new Set()).add(resolve)
    const gone = () => reject(new Error('the connection closed before the peer told its protocols'))
    const late = () => reject(options.signal?.reason)
    connection.addEventListener('close', gone)
    options.signal?.addEventListener('abort', late)
    try {
      await promise
    } finally {
      connection.removeEventListener('close', gone)
      options.signal?.removeEventListener('abort', late)
      waiting.delete(resolve)
      if (waiting.size === 0) this.#awaitingIdentify.delete(id)
    }
  }
}
