// Determines whether other nodes can dial this one. If they cannot, as behind NAT, it finds reachable nodes that relay connections to it
// (relay.ts).
//
//   1. An inbound connection proves reachability. A few peers are also asked to dial back (dial-back.ts). If there are peers in other
//      networks, only they count, because a neighbour behind the same router can always connect.
//   2. If a router has forwarded the port, the node advertises the address at which it was dialled.
//   3. An unreachable node becomes a client of a few relays, and advertises its relay addresses. It does so at once if its peers see an
//      address that is not its own, because it is then behind NAT, or if it listens only on loopback and has peers on other machines.
//
// Below, "open" means reachable, and "closed" unreachable. The test is repeated periodically, and when the machine moves to another network.
import { every, onDemand, steadyMs } from '@halley/clock'
import { defined } from '@halley/model'
import type { Connection, IdentifyResult } from '@libp2p/interface'
import { CODE_P2P, type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { webSocketOf, withPeerId } from '../addresses.ts'
import { proposeStream } from '../libp2p/dial.ts'
import type { Host } from '../libp2p/host.ts'
import type { NodeId, ReachView } from '../port.ts'
import { DIAL_BACK_PROTOCOL, PUNCH_PROTOCOL, RELAY_PROTOCOL } from '../protocol.ts'
import type { DialBack } from './dial-back.ts'
import { JsonChannel } from './json-channel.ts'
import type { DialBackRequest, Endpoint } from './messages.ts'
import { farEndOf } from './names.ts'
import { endpointOf, ipOf, isLoopbackIp, OwnNetworks } from './own-networks.ts'
import { RELAY_ANSWER_MS } from './relay.ts'
import { behindRelay, isRelayed } from './relayed-transport.ts'

/** The number of peers asked to dial back, and of relays used. With three, one may be gone and another may lie. */
const PEERS = 3
const RELAYS = 3
/** How long a dial-back result stays valid. An unreachable node asks again sooner, because its operator may be setting up port forwarding. */
const OPEN_MS = 600_000
const CLOSED_MS = 60_000
/** A node that is not known to be reachable tries again after this time. */
const RETRY_MS = 5_000

/** A direct address of TCP or WebSocket. Dial-backs say nothing about other transports. */
const TESTABLE = /^\/\w+\/[^/]+\/tcp\/\d+(\/ws)?(\/p2p\/\w+)?$/

/** The result of one peer's attempt to dial this node. */
export interface DialBackResult {
  readonly isOpen: boolean
  /** Where this node was dialled back. */
  readonly at?: string
  readonly atMs: number
}

/** What a peer reports in identify. */
export type IdentifyInfo = Pick<IdentifyResult, 'protocols' | 'listenAddrs' | 'observedAddr' | 'agentVersion'>

/**
 * Whether others can dial a node; undefined if that is not known. A dial may also fail because the peer is busy, so it is enough that half
 * of the dial-backs succeeded.
 */
export function verdictOf(results: readonly DialBackResult[]): boolean | undefined {
  if (results.length === 0) return undefined
  return results.filter(({ isOpen }) => isOpen).length * 2 >= results.length
}

interface Eligible {
  readonly peers: readonly Connection[]
  /** Whether all are on this machine. */
  readonly areLocal: boolean
  /** Whether any has the IP address of another machine, and of another network. */
  readonly spanMachines: boolean
  readonly spanNetworks: boolean
}

export class Reachability {
  readonly #host: Host
  readonly #dialBack: DialBack
  readonly #announced: readonly Multiaddr[]
  readonly #results = new Map<NodeId, DialBackResult>()
  /** The relays that this node uses, each with the circuit address through which it can be dialled there. */
  readonly #relays = new Map<NodeId, Multiaddr>()
  /** Relays that have refused this node, and when. */
  readonly #refusedAt = new Map<NodeId, number>()
  /** The peers that are connected directly. */
  readonly #peers = new Map<Connection, IdentifyInfo>()
  #cachedEligible: Eligible | undefined
  #networks = new OwnNetworks()
  /** Cache of `directAddresses`. libp2p parses all addresses, and may list the machine's interfaces, each time that it is asked. */
  #direct: readonly string[] | undefined
  #isBehindNat = false
  /** The port of the router that leads to this node (upnp.ts). */
  #forwarded: DialBackRequest | undefined
  /** Incremented whenever earlier results are invalidated. */
  #epoch = 0
  #isSeekingRelays = false
  #isAsking = false
  /** When each peer last gave no result. */
  #busyAt = new WeakMap<Connection, number>()
  readonly #retry = onDemand(RETRY_MS, () => this.#check())
  readonly #stopExpiry = every(CLOSED_MS, () => this.#check())

  /** @param announced the addresses that the operator has configured for advertising */
  constructor(host: Host, dialBack: DialBack, announced: readonly string[]) {
    this.#host = host
    this.#dialBack = dialBack
    this.#announced = announced.map((address) => multiaddr(address))
    for (const event of ['transport:listening', 'transport:close'] as const)
      host.addEventListener(event, () => (this.#direct = undefined))
  }

  /**
   * Whether others can dial this node. An operator who announces an address is believed, because the address may be that of another
   * machine.
   */
  get isOpen(): boolean | undefined {
    const verdict = this.#verdict()
    return verdict === false && this.#announced.length > 0 ? undefined : verdict
  }

  /** Undefined while it is not known. `#request` is undefined if this node has no port that peers could dial back. */
  #verdict(): boolean | undefined {
    if (this.#request() !== undefined) {
      const results = this.#eligibleResults()
      const verdict = verdictOf(results)
      // Among the nodes of one machine, a failure may only mean that it is busy. So it counts once PEERS have answered, or no peer is left to ask.
      const awaitsMoreResults = verdict === false && results.length < PEERS && this.#unasked().length > 0
      return awaitsMoreResults && this.#eligible.areLocal ? undefined : verdict
    }
    if (this.directAddresses().length === 0) return false
    // No dial-back is possible behind a proxy, or with the embedding program's own transport, so an inbound connection is the proof. It must come from
    // another network, unless the operator has announced an address: connections through a proxy seem to be local.
    const isProof = ({ direction, remoteAddr }: Connection): boolean =>
      direction === 'inbound' && (this.#announced.length > 0 || !this.#isNear(remoteAddr))
    return [...this.#peers.keys()].some(isProof) || undefined
  }

  /** Whether this node needs relays, and is useless as one. Until there is a verdict, that is assumed as in rule 3. */
  get isClosed(): boolean {
    const { isOpen } = this
    if (isOpen !== undefined) return !isOpen
    return (
      this.#isBehindNat ||
      (this.#eligible.spanMachines && this.directAddresses().map(ipOf).every(isLoopbackIp))
    )
  }

  /** Whether this node has peers on other machines, and they can dial it neither directly nor through a relay. */
  get isLocalOnly(): boolean {
    return this.#eligible.spanMachines && (this.#lacksRelay || this.#hasOnlyLoopback)
  }

  get #hasOnlyLoopback(): boolean {
    return this.addresses.map(ipOf).every(isLoopbackIp)
  }

  /** Whether this node needs a relay, and has neither that nor another transport. */
  get #lacksRelay(): boolean {
    return (
      this.#announced.length === 0 &&
      this.isClosed &&
      this.addresses.every((address) => TESTABLE.test(address))
    )
  }

  /** Whether this node is not known to have an address that others can dial, and may yet get one. */
  get awaitsAddress(): boolean {
    if (this.#relays.size > 0 || this.#announced.length > 0) return false
    if (this.isClosed) return this.#isAsking || this.#isSeekingRelays
    // A public address may be behind a firewall.
    return this.#isAsking && this.isOpen === undefined && this.#eligible.spanNetworks
  }

  /** The endpoints of peers in other networks, which can report this node's public address. */
  get observers(): Endpoint[] {
    const dialled = [...this.#peers].filter(
      ([connection, { protocols }]) =>
        connection.direction === 'outbound' &&
        !this.#isNear(farEndOf(connection)) &&
        protocols.includes(PUNCH_PROTOCOL)
    )
    const endpoints = dialled.map(([connection]) => endpointOf(farEndOf(connection)))
    return endpoints.filter(({ host }) => host !== '').slice(0, PEERS)
  }

  /** The connections to the relays of this node. */
  get relayConnections(): Connection[] {
    if (this.#relays.size === 0) return []
    return [...this.#peers.keys()].filter(({ remotePeer }) => this.#relays.has(remotePeer.toString()))
  }

  get view(): Omit<ReachView, 'relaying' | 'upnp'> {
    const { isOpen } = this
    const at = this.#eligibleResults().find((result) => result.at !== undefined)?.at
    return {
      reachable: isOpen === undefined ? 'unknown' : isOpen ? 'yes' : 'no',
      ...defined({ at }),
      relays: [...this.#relays.keys()]
    }
  }

  /** The addresses at which this node can be dialled. */
  get addresses(): string[] {
    return this.#host.getMultiaddrs().map(String)
  }

  /** The addresses to advertise, given those that this node listens on. */
  announce(addresses: readonly Multiaddr[]): Multiaddr[] {
    const forwarded = [...this.#results.values()].flatMap(({ isOpen, at }) =>
      isOpen && at !== undefined && !this.#networks.isOwn(ipOf(at) ?? '') ? [at] : []
    )
    const known = new Set(addresses.map((address) => address.decapsulateCode(CODE_P2P).toString()))
    const found = this.#announced.length > 0 ? [] : [...new Set(forwarded)]
    const self = `/p2p/${this.#host.peerId.toString()}`
    return [
      ...addresses,
      ...found.filter((at) => !known.has(at)).map((at) => multiaddr(`${at}${self}`)),
      ...[...this.#relays.values()].map((address) => address.encapsulate(self))
    ]
  }

  /** A peer of the same cluster is connected. */
  onAdmitted(connection: Connection, identified: IdentifyInfo): void {
    if (!isDirect(connection)) return
    this.#peers.set(connection, identified)
    this.#cachedEligible = undefined
    if (connection.direction === 'inbound')
      this.#results.set(connection.remotePeer.toString(), { isOpen: true, atMs: steadyMs() })
    connection.addEventListener('close', () => this.#lost(connection))
    const ip = identified.observedAddr && ipOf(identified.observedAddr)
    if (ip !== undefined && !this.#networks.isOwn(ip)) this.#isBehindNat = true
    this.#check()
  }

  /** Discards all results, because the machine has moved to another network. */
  moved(): void {
    this.#networks = new OwnNetworks()
    this.#cachedEligible = undefined
    this.#refusedAt.clear()
    this.#isBehindNat = false
    this.#forwarded = undefined
    this.#reset()
  }

  /** Records the external port that the router forwards to this node. */
  forwarded(request: DialBackRequest): void {
    if (request.port === this.#forwarded?.port) return
    this.#forwarded = request
    this.#reset()
  }

  #reset(): void {
    this.#epoch++
    this.#direct = undefined
    this.#results.clear()
    this.#busyAt = new WeakMap()
    this.#check()
  }

  stop(): void {
    this.#retry.stop()
    this.#stopExpiry()
    this.#peers.clear()
    this.#cachedEligible = undefined
  }

  #lost(connection: Connection): void {
    this.#peers.delete(connection)
    this.#cachedEligible = undefined
    const relay = connection.remotePeer.toString()
    if (this.#relays.has(relay) && !this.#isConnected(relay)) {
      this.#relays.delete(relay)
      this.#pushAddresses()
    }
    this.#check()
  }

  #isConnected(peer: NodeId): boolean {
    return [...this.#peers.keys()].some(({ remotePeer }) => remotePeer.toString() === peer)
  }

  #check(): void {
    void this.#askPeers()
    void this.#seekRelays()
    if (this.#peers.size > 0 && (this.#isAsking || this.isOpen !== true)) this.#retry.request()
  }

  async #askPeers(): Promise<void> {
    if (this.#isAsking) return
    const now = steadyMs()
    for (const [peer, { isOpen, atMs }] of this.#results)
      if (now - atMs > (isOpen ? OPEN_MS : CLOSED_MS)) this.#results.delete(peer)
    const request = this.#request()
    const toAsk = this.#toAsk()
    if (request === undefined || (toAsk.length === 0 && this.#relays.size === 0)) return
    this.#isAsking = true
    const announcedBefore = this.announce([]).join()
    const epoch = this.#epoch
    const ask = async (connection: Connection): Promise<void> => {
      const answer = await this.#dialBack.ask(connection, request)
      if (epoch === this.#epoch)
        this.#results.set(connection.remotePeer.toString(), { ...answer, atMs: steadyMs() })
    }
    // A peer that is busy or gone gives no result.
    await Promise.all(
      toAsk.map((connection) => ask(connection).catch(() => this.#busyAt.set(connection, now)))
    )
    this.#isAsking = false
    if (epoch !== this.#epoch) return this.#askPeers()
    if (this.isOpen === true) this.#relays.clear()
    if (this.announce([]).join() !== announcedBefore) this.#pushAddresses()
    if (this.isOpen === false) void this.#seekRelays()
  }

  /**
   * The peers that count: those in other networks, or neighbours if there are no others. No router stands between the nodes of one
   * machine (`areLocal`), so there one success is enough, and one failure may only mean that the machine is busy.
   */
  get #eligible(): Eligible {
    if (this.#cachedEligible !== undefined) return this.#cachedEligible
    const able = [...this.#peers].flatMap(([one, { protocols }]) =>
      protocols.includes(DIAL_BACK_PROTOCOL) ? [one] : []
    )
    const far = able.filter((one) => !this.#isNear(farEndOf(one)))
    const ips = able.map((one) => ipOf(farEndOf(one)))
    const foreign = ips
      .filter((ip) => ip !== undefined)
      .filter((ip) => !this.#networks.isOwn(ip) && !isLoopbackIp(ip))
    this.#cachedEligible = {
      peers: far.length > 0 ? far : able,
      areLocal: ips.every((ip) => this.#networks.isOwn(ip ?? '')),
      spanMachines: foreign.length > 0,
      spanNetworks: foreign.some((ip) => !this.#networks.isNear(ip))
    }
    return this.#cachedEligible
  }

  #eligibleResults(): DialBackResult[] {
    return this.#eligible.peers.flatMap(({ remotePeer }) => this.#results.get(remotePeer.toString()) ?? [])
  }

  #toAsk(): Connection[] {
    const results = this.#eligibleResults()
    const wanted = verdictOf(results) !== false && this.#eligible.areLocal ? 1 : PEERS
    // A node that others can dial, directly or at a relay, can wait. A thousand laptops would otherwise ask a busy server every few seconds.
    const pauseMs = this.#relays.size > 0 || verdictOf(results) === true ? CLOSED_MS : 0
    const isDue = (one: Connection): boolean =>
      steadyMs() - (this.#busyAt.get(one) ?? Number.NEGATIVE_INFINITY) >= pauseMs
    return this.#unasked()
      .filter(isDue)
      .slice(0, Math.max(0, wanted - results.length))
  }

  #unasked(): Connection[] {
    return this.#eligible.peers.filter(({ remotePeer }) => !this.#results.has(remotePeer.toString()))
  }

  async #seekRelays(): Promise<void> {
    if (this.#isSeekingRelays || !this.#needsRelays()) return
    this.#isSeekingRelays = true
    try {
      await this.#askForRelays()
    } finally {
      this.#isSeekingRelays = false
    }
  }

  #needsRelays(): boolean {
    return this.#announced.length === 0 && this.isClosed && this.#relays.size < RELAYS
  }

  async #askForRelays(): Promise<void> {
    const now = steadyMs()
    for (const [relay, at] of this.#refusedAt) if (now - at > CLOSED_MS) this.#refusedAt.delete(relay)
    for (const [connection, { protocols, listenAddrs }] of this.#peers) {
      const relay = connection.remotePeer.toString()
      const isKnown = this.#relays.has(relay) || this.#refusedAt.has(relay)
      if (!this.#needsRelays()) return
      if (isKnown || !protocols.includes(RELAY_PROTOCOL)) continue
      // A neighbour of this node may relay as well. Others then need another address of it.
      const dialled = connection.direction === 'outbound' ? [connection.remoteAddr] : []
      const addresses = [...dialled, ...listenAddrs].filter(canLeadToRelay)
      const address =
        addresses.find((one) => !this.#isNear(one === connection.remoteAddr ? farEndOf(connection) : one)) ??
        addresses[0]
      if (address === undefined) continue
      const isClient = await this.#becomeClient(connection)
      if (isClient) {
        this.#relays.set(relay, behindRelay(withPeerId(address, connection.remotePeer)))
        this.#pushAddresses()
      } else if (isClient === false) this.#refusedAt.set(relay, steadyMs())
    }
  }

  /** Undefined if the peer has not answered. If it is merely busy, it is asked again at the next check. */
  async #becomeClient(connection: Connection): Promise<boolean | undefined> {
    try {
      const stream = await proposeStream(connection, RELAY_PROTOCOL, RELAY_ANSWER_MS)
      const refusal = await new JsonChannel(stream, RELAY_ANSWER_MS).request({})
      await stream.close()
      if (refusal !== undefined) return false
      return connection.status === 'open' || undefined
    } catch {
      return undefined
    }
  }

  #isNear(address: Multiaddr | string): boolean {
    const ip = ipOf(address)
    return ip !== undefined && this.#networks.isNear(ip)
  }

  #pushAddresses(): void {
    this.#direct = undefined
    void this.#host.services.push.push()
  }

  /** The addresses at which this node can be dialled without a relay. */
  directAddresses(): readonly string[] {
    this.#direct ??= (this.#announced.length > 0 ? this.#announced.map(String) : this.addresses).filter(
      (address) => !isRelayed(address)
    )
    return this.#direct
  }

  /** Where peers are asked to dial this node. TCP is preferred, because nodes of all versions can dial it. */
  #request(): DialBackRequest | undefined {
    if (this.#forwarded !== undefined) return this.#forwarded
    const addresses = this.directAddresses()
    const [port] = addresses.flatMap((address) => /\/tcp\/(\d+)(?:\/p2p\/|$)/.exec(address)?.[1] ?? [])
    if (port !== undefined) return { port: Number(port), isWebSocket: false }
    const webSocket = addresses.map(webSocketOf).find((endpoint) => endpoint?.isSecure === false)
    return webSocket && { port: webSocket.port, isWebSocket: true }
  }
}

/** Whether a transport has connected the peer, with the help of neither a relay nor hole punching (punch.ts). */
export function isDirect({ direct, remoteAddr }: Connection): boolean {
  return direct && !/\/udp\/\d+\/p2p\//.test(remoteAddr.toString())
}

/** libp2p recognises a connection as relayed only if the relay's address begins with a host. */
function canLeadToRelay(address: Multiaddr): boolean {
  return /^\/(ip|dns)/.test(address.toString()) && !isRelayed(address)
}
