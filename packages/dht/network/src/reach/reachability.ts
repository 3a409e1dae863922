// Determines for each IP version whether other nodes can dial this one, and so which addresses it
// advertises.
//
//   1. An inbound connection proves reachability in its version. A few peers are also asked to dial
//      back (dial-back.ts). If there are peers in other networks, only they count, because a
//      neighbour behind the same router can always connect.
//   2. The node advertises the public address at which it was dialled back: its own, or that of a
//      router which forwards the port.
//   3. Where it is unreachable, it advertises addresses at relays (own-relays.ts). It does so at
//      once if its peers see an address that is not its own, because it is then behind NAT, or if
//      it listens only on loopback and has peers on other machines.
//   4. A test needs a connection in its version. So a node that listens in a version in which it
//      has no peer dials one.
//
// Below, "open" means reachable, and "closed" unreachable. An address is "proved" once a peer has
// dialled this node there. The test is repeated periodically, and when the machine moves to another
// network.

import { defined } from '@halley/basics'
import { every, onDemand, steadyMs } from '@halley/clock'
import type { Connection, IdentifyResult } from '@libp2p/interface'
import { CODE_P2P, type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { webSocketOf, withinLimit, withPeerId } from '../addresses.ts'
import type { Host } from '../libp2p/host.ts'
import { onStall } from '../libp2p/stalls.ts'
import type { IpFamily, NodeId, ReachView } from '../port.ts'
import { DIAL_BACK_PROTOCOL, PUNCH_PROTOCOL } from '../protocol.ts'
import type { DialBack } from './dial-back.ts'
import type { DialBackRequest, Endpoint } from './messages.ts'
import { farEndOf } from './names.ts'
import {
  endpointOf,
  FAMILIES,
  familyOf,
  ipOf,
  isLoopbackIp,
  isPublic,
  OwnNetworks
} from './own-networks.ts'
import { OwnRelays } from './own-relays.ts'
import { isRelayed } from './relayed-transport.ts'

/**
 * The number of peers asked to dial back in each IP version. With three, one may be gone and
 * another may lie.
 */
const PEERS = 3
/**
 * How long a dial-back result stays valid. An unreachable node asks again sooner, because its
 * operator may be setting up port forwarding.
 */
const OPEN_MS = 600_000
const CLOSED_MS = 60_000
/** A node that is not known to be reachable tries again after this time. */
const RETRY_MS = 5_000

/** A direct address of TCP or WebSocket. Dial-backs say nothing about other transports. */
const TESTABLE = /^\/\w+\/[^/]+\/tcp\/\d+(\/ws)?(\/p2p\/\w+)?$/
const PLAIN_TCP = /^\/ip[46]\/[^/]+\/tcp\/\d+(\/p2p\/\w+)?$/

/** The result of one peer's attempt to dial this node. */
export interface DialBackResult {
  readonly isOpen: boolean
  /**
   * Where this node was dialled back, and whether it answered there. Absent if the peer has only
   * connected by itself.
   */
  readonly at?: string
  readonly isProved?: boolean
  readonly atMs: number
}

/** What a peer reports in identify. */
export type IdentifyInfo = Pick<
  IdentifyResult,
  'protocols' | 'listenAddrs' | 'observedAddr' | 'agentVersion'
>

/**
 * Whether others can dial a node; undefined if that is not known. A dial may also fail because the
 * peer is busy, so it is enough that half of the dial-backs succeeded.
 */
export function verdictOf(results: readonly DialBackResult[]): boolean | undefined {
  if (results.length === 0) return undefined
  return results.filter(({ isOpen }) => isOpen).length * 2 >= results.length
}

type Reachable = ReachView['reachable']

interface Surroundings {
  /** The addresses that the transports listen on, with each wildcard expanded. */
  readonly listening: () => readonly Multiaddr[]
  readonly isVisitor: () => boolean
}

/**
 * The peers whose dial-backs count (see `#eligible`), and where all peers that can dial back are.
 */
interface Eligible {
  /** Has no entry for an IP version without peers. */
  readonly peers: ReadonlyMap<IpFamily, readonly Connection[]>
  /** Whether all are on this machine. */
  readonly areLocal: boolean
  /** Whether any is on another machine, and whether any is in another network. */
  readonly spanMachines: boolean
  readonly spanNetworks: boolean
}

export class Reachability {
  readonly #host: Host
  readonly #dialBack: DialBack
  readonly #announced: readonly Multiaddr[]
  readonly #surroundings: Surroundings
  readonly #results = {
    IPv4: new Map<NodeId, DialBackResult>(),
    IPv6: new Map<NodeId, DialBackResult>()
  }
  /**
   * The addresses of rule 2. They outlast the results, so that they are not withdrawn while a test
   * is repeated.
   */
  readonly #proved = new Map<IpFamily, readonly string[]>()
  readonly #relays = new OwnRelays({
    needed: () => this.#needingRelays(),
    isNear: (address) => this.#isNear(address),
    onChange: () => this.#pushAddresses()
  })
  /** The peers that are connected directly. */
  readonly #peers = new Map<Connection, IdentifyInfo>()
  /**
   * The public addresses that each peer has named with a dial-back. It may not have proved them
   * yet.
   */
  readonly #untested = new WeakMap<Connection, readonly string[]>()
  /** The addresses that each peer has advertised last. */
  readonly #reported = new WeakMap<Connection, Multiaddr[]>()
  #cachedEligible: Eligible | undefined
  #networks = new OwnNetworks()
  /**
   * Caches of `directAddresses` and `#listening`. libp2p parses all addresses, and may list the
   * machine's interfaces, each time that it is asked.
   */
  #direct: readonly string[] | undefined
  #cachedListening: readonly string[] | undefined
  readonly #behindNat = new Set<IpFamily>()
  /** The port of the router that leads to this node (upnp.ts). */
  #forwarded: DialBackRequest | undefined
  /** Incremented whenever earlier results are invalidated. */
  #epoch = 0
  #isAsking = false
  #isDialling = false
  /** The advertised addresses that the peers were last told, as one text. */
  #pushed: string | undefined
  /**
   * When each peer last failed to answer a request to dial back, and when it was last dialled by
   * rule 4.
   */
  #busyAt = new WeakMap<Connection, number>()
  #dialledAt = new WeakMap<Connection, number>()
  readonly #retry = onDemand(RETRY_MS, () => this.#check())
  readonly #stopExpiry = every(CLOSED_MS, () => this.#check())

  /** @param announced the addresses that the operator has configured for advertising */
  constructor(
    host: Host,
    dialBack: DialBack,
    announced: readonly string[],
    surroundings: Surroundings = { listening: () => [], isVisitor: () => false }
  ) {
    this.#host = host
    this.#dialBack = dialBack
    this.#announced = announced.map((address) => multiaddr(address))
    this.#surroundings = surroundings
    for (const event of ['transport:listening', 'transport:close'] as const)
      host.addEventListener(event, () => this.#forgetAddresses())
    // A relay may prove an address after it has connected.
    host.addEventListener('peer:identify', ({ detail: { connection, listenAddrs } }) => {
      if (listenAddrs.length === 0) return
      this.#reported.set(connection, withinLimit(listenAddrs))
      const known = this.#peers.get(connection)
      if (known !== undefined) this.#add(connection, known)
    })
  }

  /**
   * Whether others can dial this node in any IP version. An operator who announces an address is
   * believed, because the address may be that of another machine.
   */
  get isOpen(): boolean | undefined {
    return this.#believed(this.#verdict())
  }

  /** Turns "unreachable" into "unknown" if the operator has announced an address. */
  #believed(verdict: boolean | undefined): boolean | undefined {
    return verdict === false && this.#announced.length > 0 ? undefined : verdict
  }

  /**
   * Whether the tests show that others can dial this node, in any IP version. Undefined while that
   * is not known. `#request` is undefined if this node has no port that peers could dial back.
   */
  #verdict(): boolean | undefined {
    if (this.#request('IPv4') !== undefined) {
      const verdicts = [...this.#eligible.peers.keys()].map((family) => this.#verdictIn(family))
      if (verdicts.includes(true)) return true
      return verdicts.length === 0 || verdicts.includes(undefined) ? undefined : false
    }
    if (this.directAddresses().length === 0) return false
    // No dial-back is possible behind a proxy, or with the embedding program's own transport, so an
    // inbound connection is the proof. It must come from another network, unless the operator has
    // announced an address: connections through a proxy seem to be local.
    const isProof = ({ direction, remoteAddr }: Connection): boolean =>
      direction === 'inbound' && (this.#announced.length > 0 || !this.#isNear(remoteAddr))
    return [...this.#peers.keys()].some(isProof) || undefined
  }

  #verdictIn(family: IpFamily): boolean | undefined {
    const results = this.#resultsIn(family)
    const verdict = verdictOf(results)
    // Among the nodes of one machine, a failure may only mean that it is busy. So it counts once
    // PEERS have answered, or no peer is left to ask.
    const awaitsMoreResults =
      verdict === false && results.length < PEERS && this.#unasked(family).length > 0
    return awaitsMoreResults && this.#eligible.areLocal ? undefined : verdict
  }

  /**
   * Whether this node needs relays in both IP versions, and is useless as one. Until there is a
   * verdict, that is assumed as in rule 3.
   */
  get isClosed(): boolean {
    const { isOpen } = this
    if (isOpen !== undefined) return !isOpen
    return this.#behindNat.size > 0 || (this.#eligible.spanMachines && this.#listensOnlyOnLoopback)
  }

  /** Whether this node is closed, and not even a neighbour has dialled it. */
  get isUndialled(): boolean {
    return (
      this.isClosed &&
      !this.#host.getConnections().some((one) => one.direction === 'inbound' && isDirect(one))
    )
  }

  get #listensOnlyOnLoopback(): boolean {
    return [...this.directAddresses(), ...this.#listening].map(ipOf).every(isLoopbackIp)
  }

  /**
   * The IP versions in which this node needs relays. A home that is open in one version needs no
   * relay for a version in which it does not listen: a bridge looks it up and dials it
   * (bridges.ts). A visiting node does need one, because no lookup finds it.
   */
  #needingRelays(): readonly IpFamily[] {
    if (this.#announced.length > 0) return []
    if (this.isClosed) return FAMILIES
    if (this.isOpen === undefined) return []
    return FAMILIES.filter((family) => {
      const verdict = this.#verdictIn(family)
      if (verdict === true) return false
      const isClosed = verdict === false || this.#behindNat.has(family)
      return this.#surroundings.isVisitor() || (isClosed && this.#listensIn(family))
    })
  }

  /**
   * Whether this node has peers on other machines, and they can dial it neither directly nor
   * through a relay.
   */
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

  /**
   * Whether this node is not known to have an address that others can dial, and may yet get one.
   */
  get awaitsAddress(): boolean {
    if (this.#relays.ids.length > 0 || this.#announced.length > 0) return false
    if (this.#relays.isSeeking) return true
    if (this.isClosed) return this.#isAsking
    // Even a public address may be behind a firewall, so it has to wait for its test.
    const isSettled = (family: IpFamily): boolean =>
      this.#proved.has(family) || this.#verdictIn(family) === false
    const isTesting = this.#isAsking && ![...this.#eligible.peers.keys()].every(isSettled)
    return (isTesting || this.#isDialling) && this.#eligible.spanNetworks
  }

  /**
   * The endpoints of peers in other networks, which can report this node's public address: a few in
   * each IP version.
   */
  get observers(): Endpoint[] {
    const dialled = [...this.#peers].filter(
      ([connection, { protocols }]) =>
        connection.direction === 'outbound' &&
        !this.#isNear(farEndOf(connection)) &&
        protocols.includes(PUNCH_PROTOCOL)
    )
    return FAMILIES.flatMap((family) => {
      const addresses = dialled.flatMap(([connection]) =>
        familyOf(farEndOf(connection)) === family
          ? farEndOf(connection)
          : (this.#publicAt(connection, family) ?? [])
      )
      const endpoints = [...new Set(addresses)].map(endpointOf)
      return endpoints.filter(({ host }) => host !== '').slice(0, PEERS)
    })
  }

  /** The connections to the relays of this node. */
  get relayConnections(): Connection[] {
    const { ids } = this.#relays
    if (ids.length === 0) return []
    return [...this.#peers.keys()].filter(({ remotePeer }) => ids.includes(remotePeer.toString()))
  }

  /** Whether others may need this node's connection to the peer in order to reach it. */
  dependsOn(peer: NodeId): boolean {
    return this.isClosed || this.#relays.has(peer)
  }

  /** What the node's status shows. `at` is a proved address, or else one that was tried. */
  get view(): Omit<ReachView, 'relaying' | 'upnp'> {
    const results = FAMILIES.flatMap((family) => this.#resultsIn(family))
    const at = (
      results.find(({ isProved }) => isProved) ?? results.find(({ at }) => at !== undefined)
    )?.at
    const shown = (family: IpFamily): Reachable =>
      reachable(this.#believed(this.#verdictIn(family)))
    return {
      reachable: reachable(this.isOpen),
      byIpVersion: { IPv4: shown('IPv4'), IPv6: shown('IPv6') },
      ...defined({ at }),
      relays: this.#relays.ids
    }
  }

  /**
   * The addresses at which this node can be dialled. Besides the advertised ones, these are the
   * public ones that await their test. The first node of a network could otherwise not tell where
   * to join it.
   */
  get addresses(): string[] {
    // An untested address is listed while no peer is on another machine. After that it needs a peer
    // with a public address in its version, who can test it, and no failed test.
    const mayBeOpen = (family: IpFamily): boolean =>
      !this.#eligible.spanMachines ||
      (this.#hasPublicPeer(family) && this.#verdictIn(family) !== false)
    const untested = this.#publicListening.filter((address) => mayBeOpen(familyOf(address)))
    const self = `/p2p/${this.#host.peerId.toString()}`
    return [
      ...new Set([...this.#host.getMultiaddrs().map(String), ...untested.map((one) => one + self)])
    ]
  }

  /** The TCP address of each IP version at which peers are invited to test this node, by rule 4. */
  get invitations(): string[] {
    const addresses = this.#publicListening.filter((address) => PLAIN_TCP.test(address))
    return FAMILIES.flatMap((family) => addresses.find((one) => familyOf(one) === family) ?? [])
  }

  /**
   * The addresses to advertise, given those that libp2p would: the private ones, and those that
   * `listen` or `announce` names.
   */
  announce(addresses: readonly Multiaddr[]): Multiaddr[] {
    if (this.#announced.length > 0) return [...addresses]
    const relayed = this.#relays.addresses
    // A public address that has failed its test is withdrawn once there are relays. Peers would
    // dial it first, and wait for its timeout.
    const isDisproved = (address: Multiaddr): boolean =>
      relayed.length > 0 &&
      isPublic(address) &&
      TESTABLE.test(address.toString()) &&
      this.#verdictIn(familyOf(address)) === false
    const kept = addresses.filter((address) => !isDisproved(address))
    const known = new Set(kept.map((address) => address.decapsulateCode(CODE_P2P).toString()))
    const found = new Set([...this.#proved.values()].flat().flatMap((at) => this.#provedBy(at)))
    const self = `/p2p/${this.#host.peerId.toString()}`
    return [
      ...kept,
      ...[...found.difference(known)].map((at) => multiaddr(`${at}${self}`)),
      ...relayed.map((address) => address.encapsulate(self))
    ]
  }

  /**
   * The addresses to advertise after a dial-back has succeeded at `at`. If that IP address is this
   * machine's own, no router is in the way, so the node's other ports there count too.
   */
  #provedBy(at: string): string[] {
    const ip = ipOf(at) ?? ''
    return this.#networks.isOwn(ip) ? this.#publicListening.filter((own) => ipOf(own) === ip) : [at]
  }

  /** A peer of the same cluster is connected. */
  onAdmitted(connection: Connection, identified: IdentifyInfo): void {
    if (!isDirect(connection)) return
    this.#pushed ??= this.#host.getMultiaddrs().join()
    if (connection.direction === 'inbound')
      this.#results[familyOf(farEndOf(connection))].set(connection.remotePeer.toString(), {
        isOpen: true,
        atMs: steadyMs()
      })
    connection.addEventListener('close', () => this.#lost(connection))
    onStall(connection, (isStalled) =>
      isStalled ? this.#lost(connection) : this.#add(connection, identified)
    )
    // If the peer sees an address that this machine does not have, there is a NAT between them.
    const ip = identified.observedAddr && ipOf(identified.observedAddr)
    if (ip !== undefined && !this.#networks.isOwn(ip))
      this.#behindNat.add(familyOf(farEndOf(connection)))
    this.#add(connection, identified)
  }

  #add(connection: Connection, identified: IdentifyInfo): void {
    const listenAddrs = this.#reported.get(connection) ?? identified.listenAddrs
    this.#peers.set(connection, { ...identified, listenAddrs })
    this.#cachedEligible = undefined
    this.#check()
  }

  /** Discards all results, because the machine has moved to another network. */
  moved(): void {
    const before = this.#networks
    this.#networks = new OwnNetworks()
    // A server keeps its address when only a container has started.
    const stays = (at: string): boolean =>
      [before, this.#networks].every((one) => one.isOwn(ipOf(at) ?? ''))
    for (const [family, proved] of this.#proved)
      if (!proved.every(stays)) this.#proved.delete(family)
    this.#cachedEligible = undefined
    this.#relays.forgetRefusals()
    this.#behindNat.clear()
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
    this.#forgetAddresses()
    for (const family of FAMILIES) this.#results[family].clear()
    this.#busyAt = new WeakMap()
    this.#dialledAt = new WeakMap()
    this.#check()
  }

  stop(): void {
    this.#retry.stop()
    this.#stopExpiry()
    this.#peers.clear()
    this.#cachedEligible = undefined
  }

  #lost(connection: Connection): void {
    if (!this.#peers.delete(connection)) return
    this.#cachedEligible = undefined
    // If another connection to that relay is left, this node becomes its client again there.
    this.#relays.lost(connection.remotePeer.toString())
    this.#check()
  }

  /**
   * Asks for dial-backs and seeks relays as needed. It runs again soon unless the node is known to
   * be open.
   */
  #check(): void {
    void this.#askPeers()
    this.#act()
    if (this.#peers.size > 0 && (this.#isAsking || this.isOpen !== true)) this.#retry.request()
  }

  /** Applies rules 3 and 4. */
  #act(): void {
    if (this.isOpen === true) this.#relays.dropNeedless()
    void this.#relays.seek(this.#peers)
    void this.#dialInOtherVersion()
  }

  /**
   * Runs one round of dial-backs. Another follows at once if the results were invalidated
   * meanwhile, or if a peer has connected in a new IP version.
   */
  async #askPeers(): Promise<void> {
    if (this.#isAsking) return
    const now = steadyMs()
    const toAsk =
      this.#request('IPv4') === undefined ? [] : FAMILIES.flatMap((family) => this.#toAsk(family))
    if (toAsk.length === 0) return this.#dropExpired()
    this.#isAsking = true
    const epoch = this.#epoch
    const versions = this.#eligible.peers
    // A peer that is busy or gone gives no result.
    await Promise.all(toAsk.map((one) => this.#ask(one).catch(() => this.#busyAt.set(one, now))))
    this.#isAsking = false
    this.#dropExpired()
    this.#conclude()
    const hasNewVersion = [...this.#eligible.peers.keys()].some((family) => !versions.has(family))
    if (epoch !== this.#epoch || hasNewVersion) return this.#askPeers()
  }

  /**
   * An expired result counts until its test has been repeated. Otherwise the node would drop its
   * relays and take them again each time.
   */
  #dropExpired(): void {
    for (const results of Object.values(this.#results))
      for (const [peer, result] of results) if (!isFresh(result)) results.delete(peer)
  }

  async #ask(connection: Connection): Promise<void> {
    const epoch = this.#epoch
    const family = familyOf(farEndOf(connection))
    const { at, isOpen, also = [] } = await this.#dialBack.ask(connection, this.#request(family)!)
    if (epoch !== this.#epoch) return
    this.#untested.set(connection, also)
    const results = this.#results[family]
    const peer = connection.remotePeer.toString()
    const known = results.get(peer)
    // A failed dial-back does not undo a recent inbound connection of this peer, which may have
    // come in at another port.
    const hasConnected = known?.isOpen === true && isFresh(known)
    results.set(peer, { at, isOpen: isOpen || hasConnected, isProved: isOpen, atMs: steadyMs() })
    this.#conclude()
  }

  /** Applies rule 2, and then the others. */
  #conclude(): void {
    for (const family of FAMILIES) {
      const proved = this.#resultsIn(family).flatMap(({ at, isProved }) => (isProved ? at! : []))
      if (proved.length > 0) this.#proved.set(family, proved.sort())
      else if (this.#verdictIn(family) === false) this.#proved.delete(family)
    }
    this.#act()
    this.#pushAddresses()
  }

  /** Rule 4. The connection is admitted like any other, and so leads to a test. */
  async #dialInOtherVersion(): Promise<void> {
    const family = FAMILIES.find((one) => !this.#eligible.peers.has(one) && this.#listensIn(one))
    if (family === undefined || this.#isDialling || this.#announced.length > 0) return
    const isDue = (one: Connection): boolean =>
      steadyMs() - (this.#dialledAt.get(one) ?? Number.NEGATIVE_INFINITY) >= OPEN_MS
    const peers = [...this.#peers.keys()].filter((one) => this.#publicAt(one, family) !== undefined)
    // At most PEERS are dialled within OPEN_MS. A machine without a route in that version would
    // otherwise try all its peers.
    const isSpent = peers.filter((one) => !isDue(one)).length >= PEERS
    const connection = peers.find(isDue)
    if (connection === undefined || isSpent) return
    this.#dialledAt.set(connection, steadyMs())
    this.#isDialling = true
    const address = withPeerId(multiaddr(this.#publicAt(connection, family)), connection.remotePeer)
    const [dial] = await Promise.allSettled([this.#host.dial(address, { force: true })])
    this.#isDialling = false
    if (dial.status === 'rejected') return this.#dialInOtherVersion()
  }

  /** A public TCP address of the peer in this IP version. */
  #publicAt(connection: Connection, family: IpFamily): string | undefined {
    const listed = this.#peers.get(connection)?.listenAddrs.map(String) ?? []
    return [...listed, ...(this.#untested.get(connection) ?? [])].find(
      (one) => PLAIN_TCP.test(one) && familyOf(one) === family && isPublic(one)
    )
  }

  /**
   * The peers that count: those in other networks, or neighbours if there are no others. No router
   * stands between the nodes of one machine (`areLocal`), so there one success is enough, and one
   * failure may only mean that the machine is busy.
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
      peers: Map.groupBy(far.length > 0 ? far : able, (one) => familyOf(farEndOf(one))),
      areLocal: ips.every((ip) => this.#networks.isOwn(ip ?? '')),
      spanMachines: foreign.length > 0,
      spanNetworks: foreign.some((ip) => !this.#networks.isNear(ip))
    }
    return this.#cachedEligible
  }

  #peersIn(family: IpFamily): readonly Connection[] {
    return this.#eligible.peers.get(family) ?? []
  }

  #hasPublicPeer(family: IpFamily): boolean {
    return this.#peersIn(family).some((one) => isPublic(farEndOf(one)))
  }

  #resultOf(connection: Connection, family: IpFamily): DialBackResult | undefined {
    return this.#results[family].get(connection.remotePeer.toString())
  }

  #resultsIn(family: IpFamily): DialBackResult[] {
    return this.#peersIn(family).flatMap((one) => this.#resultOf(one, family) ?? [])
  }

  /**
   * The peers to ask for a dial-back now: as many as it takes to have enough fresh results. If none
   * is needed, one is still asked as long as this node has not learned its public address.
   */
  #toAsk(family: IpFamily): Connection[] {
    const results = this.#resultsIn(family).filter(isFresh)
    const wanted = verdictOf(results) !== false && this.#eligible.areLocal ? 1 : PEERS
    // If others can dial this node, directly or at a relay, a peer that has not answered is left
    // alone for CLOSED_MS. A thousand laptops would otherwise ask a busy server every few seconds.
    const hasAddress =
      verdictOf(results) === true && (this.#proved.has(family) || !this.#hasPublicPeer(family))
    const pauseMs = this.#relays.ids.length > 0 || hasAddress ? CLOSED_MS : 0
    const isDue = (one: Connection): boolean =>
      steadyMs() - (this.#busyAt.get(one) ?? Number.NEGATIVE_INFINITY) >= pauseMs
    const unasked = this.#unasked(family)
      .filter(isDue)
      .slice(0, Math.max(0, wanted - results.length))
    const mayLearnAddress =
      this.#announced.length === 0 && results.every(({ at }) => at === undefined)
    if (unasked.length > 0 || !mayLearnAddress) return unasked
    // An inbound connection does not show at which address it has arrived.
    const askable = this.#peersIn(family).filter((one) => isPublic(farEndOf(one)) && isDue(one))
    const busyAt = (one: Connection): number => this.#busyAt.get(one) ?? 0
    return askable.sort((a, b) => busyAt(a) - busyAt(b)).slice(0, 1)
  }

  #unasked(family: IpFamily): Connection[] {
    return this.#peersIn(family).filter((one) => !isFresh(this.#resultOf(one, family)))
  }

  #isNear(address: Multiaddr | string): boolean {
    const ip = ipOf(address)
    return ip !== undefined && this.#networks.isNear(ip)
  }

  /** Tells the peers if the advertised addresses have changed. */
  #pushAddresses(): void {
    const advertised = this.#host.getMultiaddrs().join()
    if (advertised === this.#pushed) return
    this.#pushed = advertised
    this.#forgetAddresses()
    void this.#host.services.push.push()
  }

  #forgetAddresses(): void {
    this.#direct = undefined
    this.#cachedListening = undefined
  }

  /** The advertised addresses at which this node can be dialled without a relay. */
  directAddresses(): readonly string[] {
    this.#direct ??= (this.#announced.length > 0 ? this.#announced : this.#host.getMultiaddrs())
      .map(String)
      .filter((address) => !isRelayed(address))
    return this.#direct
  }

  /**
   * The IP addresses and ports on which this node listens. Empty if the operator has announced
   * addresses, which take their place.
   */
  get #listening(): readonly string[] {
    this.#cachedListening ??= (this.#announced.length > 0 ? [] : this.#surroundings.listening())
      .map((address) => address.decapsulateCode(CODE_P2P).toString())
      .filter((address) => ipOf(address) !== undefined && !isRelayed(address))
    return this.#cachedListening
  }

  get #publicListening(): string[] {
    return this.#listening.filter(isPublic)
  }

  #listensIn(family: IpFamily): boolean {
    return this.#listening.some((one) => familyOf(one) === family && !isLoopbackIp(ipOf(one)))
  }

  /**
   * The port at which peers of this IP version are asked to dial this node. If it listens at none
   * in that version, any other port is named, and the test then fails. TCP is preferred, because
   * every node can dial it.
   */
  #request(family: IpFamily): DialBackRequest | undefined {
    if (this.#forwarded !== undefined && family === 'IPv4') return this.#forwarded
    const beyondLoopback = this.#listening.filter((one) => !isLoopbackIp(ipOf(one)))
    const ofVersion = beyondLoopback.filter((one) => familyOf(one) === family)
    return (
      requestFor(ofVersion) ??
      requestFor([...beyondLoopback, ...this.directAddresses()]) ??
      this.#forwarded
    )
  }
}

function isFresh(result: DialBackResult | undefined): boolean {
  return result !== undefined && steadyMs() - result.atMs <= (result.isOpen ? OPEN_MS : CLOSED_MS)
}

function requestFor(addresses: readonly string[]): DialBackRequest | undefined {
  const [port] = addresses.flatMap(
    (address) => /\/tcp\/(\d+)(?:\/p2p\/|$)/.exec(address)?.[1] ?? []
  )
  if (port !== undefined) return { port: Number(port), isWebSocket: false }
  const webSocket = addresses.map(webSocketOf).find((endpoint) => endpoint?.isSecure === false)
  return webSocket && { port: webSocket.port, isWebSocket: true }
}

function reachable(isOpen: boolean | undefined): Reachable {
  if (isOpen === undefined) return 'unknown'
  return isOpen ? 'yes' : 'no'
}

/**
 * Whether a transport has connected the peer, with the help of neither a relay nor hole punching
 * (punch.ts).
 */
export function isDirect({ direct, remoteAddr }: Connection): boolean {
  return direct && !/\/udp\/\d+\/p2p\//.test(remoteAddr.toString())
}
