// Connects a node that has only IPv4 with one that has only IPv6, through a bridge: a node that has
// both, and relays (relay.ts).
//
//     A (IPv4) ──► B's IPv6 address                            fails
//     A ── { to: B } ──► bridge ── { from: A } ──► B (IPv6)    the bridge dials B first, if the two
//                                                              are not connected
//
// A node tries bridges only after a dial has failed, and only if the peer has an IP version in
// which this node has no connection. So B needs neither to be a client of the relay nor to have
// further addresses, and a direct route is always preferred.
import { steadyMs } from '@halley/clock'
import type { Roster } from '@halley/membership'
import { type Connection, isPeerId, type Libp2p, type PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { isMultiaddr, type Multiaddr } from '@multiformats/multiaddr'
import { peerOf, withPeerId } from '../addresses.ts'
import { messageOf } from '../errors.ts'
import { isOpenAndDirect } from '../libp2p/dial.ts'
import type { Host } from '../libp2p/host.ts'
import type { IpFamily, NodeId } from '../port.ts'
import { RELAY_PROTOCOL } from '../protocol.ts'
import { holdersOf, Shares } from '../shares.ts'
import { farEndOf } from './names.ts'
import { OwnNetworks } from './own-networks.ts'
import type { IdentifyInfo } from './reachability.ts'
import { RELAY_FULL } from './relay.ts'
import {
  addressee,
  behindRelay,
  isRelayed,
  mustBeDirect,
  reusingRelayed
} from './relayed-transport.ts'

type Dial = Libp2p['dial']

/** How many bridges one dial tries. */
const BRIDGES = 3
/**
 * How long a bridge dials on behalf of another node, which itself waits five seconds. MAX_DIALS
 * limits how many such dials run at a time.
 */
const DIAL_MS = 3_000
const MAX_DIALS = 64
/** How long a dial that found no bridge is reported. */
const CUT_OFF_MS = 600_000

export class Bridges {
  readonly #host: Host
  readonly #roster: Roster
  /** libp2p's own dial, which tries no bridge. */
  readonly #dial: Dial
  /** The direct connections to peers that relay. */
  readonly #relays = new Set<Connection>()
  readonly #dials = new Shares(MAX_DIALS)
  /** The last dial that failed because there was no bridge, or none with room. */
  #cutOff:
    | { readonly family: IpFamily; readonly isFull: boolean; readonly atMs: number }
    | undefined

  /**
   * From now on every dial of the host tries bridges, also those of the overlay and of a program's
   * services.
   */
  constructor(host: Host, roster: Roster) {
    this.#host = host
    this.#roster = roster
    const dialer = host.services.connectionManager
    this.#dial = dialer.openConnection.bind(dialer)
    dialer.openConnection = reusingRelayed(host, this.#dialOrBridge)
  }

  /** The IP version of nodes that this one cannot reach for lack of a bridge. */
  get cutOffFrom(): IpFamily | undefined {
    if (this.#cutOff === undefined) return undefined
    const { family, isFull, atMs } = this.#cutOff
    const hasRoute =
      this.#connectedFamilies().has(family) || (!isFull && this.#bridges().length > 0)
    return hasRoute || steadyMs() - atMs > CUT_OFF_MS ? undefined : family
  }

  /** A peer of the same cluster is connected. */
  onAdmitted(connection: Connection, { protocols }: IdentifyInfo): void {
    if (!isOpenAndDirect(connection) || !protocols.includes(RELAY_PROTOCOL)) return
    this.#relays.add(connection)
    connection.addEventListener('close', () => this.#relays.delete(connection))
  }

  // ── this node as a bridge ──

  /**
   * The connection on which this node relays the traffic of `asker`. It leads to the node `id`,
   * which is dialled if necessary. Undefined if this node is not a bridge, or cannot reach that
   * node directly.
   */
  async connectionTo(id: NodeId, asker: Connection): Promise<Connection | undefined> {
    if (!mayHaveBoth(this.#host.getMultiaddrs().map(String))) return undefined
    const peer = peerIdFromString(id)
    const direct = (): Connection | undefined =>
      this.#host.getConnections(peer).find(isOpenAndDirect)
    // A node with both IP versions is not dialled. The asker could have dialled it itself, so it is
    // probably down.
    if (direct() !== undefined || familiesOf(await this.#storedAddresses(peer)).size === 2)
      return direct()
    const release = this.#dials.tryTake(holdersOf(asker))
    if (release === undefined) return undefined
    const dialling = this.#dial(peer, { signal: AbortSignal.timeout(DIAL_MS) })
    return dialling.then(direct, () => undefined).finally(release)
  }

  // ── dialling through bridges ──

  /**
   * Dials a peer id, an address or a list of addresses as usual. If that fails for lack of an IP
   * version, it tries bridges.
   */
  readonly #dialOrBridge: Dial = async (target, options) => {
    try {
      return await this.#dial(target, options)
    } catch (error) {
      // The target has one of three forms: a peer id, a list of addresses, or a single address.
      if (isPeerId(target))
        return this.#dialThroughBridge(target, await this.#storedAddresses(target), options, error)
      // A test of reachability (dial-back.ts) is forced, and is meant for that very address.
      if (options?.force === true) throw error
      if (!isMultiaddr(target)) {
        const peer = addressee(target)
        if (peer === undefined || mustBeDirect(options)) throw error
        return this.#dialThroughBridge(peer, target, options, error)
      }
      const missing = this.#missingFamily([target])
      if (missing === undefined) throw error
      this.#noteFailure(missing, [target], error)
      // This is the address of a bootstrap node or a relay, which may have others.
      const peer = peerOf(target)
      if (peer === undefined || this.#connectedFamilies().size === 0) throw error
      return this.#dial(peer, options).catch(async (failure: unknown) =>
        this.#dialThroughBridge(
          peer,
          [target, ...(await this.#storedAddresses(peer))],
          options,
          failure
        )
      )
    }
  }

  /** @param failure why the peer's own addresses have failed */
  async #dialThroughBridge(
    peer: PeerId,
    addresses: readonly Multiaddr[],
    options: Parameters<Dial>[1],
    failure: unknown
  ): Promise<Connection> {
    const missing = this.#missingFamily(addresses)
    if (missing === undefined) throw failure
    this.#noteFailure(missing, addresses, failure)
    const routes = this.#routesTo(peer)
    if (routes.length === 0) throw failure
    try {
      const connection = await this.#dial(routes, options)
      this.#cutOff = undefined
      return connection
    } catch (error) {
      if (messageOf(error).endsWith(RELAY_FULL))
        this.#cutOff = { family: missing, isFull: true, atMs: steadyMs() }
      throw error
    }
  }

  /**
   * The relay addresses at which to dial a peer. Bridges are tried in random order, so that they
   * share the work. Relays outside the roster come last: their addresses are unknown, so they may
   * or may not be bridges.
   */
  #routesTo(peer: PeerId): Multiaddr[] {
    const hidden = [...this.#relays].filter((relay) => this.#addressesAt(relay) === undefined)
    return [...shuffled(this.#bridges()), ...shuffled(hidden)]
      .filter(({ remotePeer }) => !remotePeer.equals(peer))
      .slice(0, BRIDGES)
      .map(({ remoteAddr, remotePeer }) => withPeerId(remoteAddr, remotePeer))
      .map((bridge) => behindRelay(bridge).encapsulate(`/p2p/${peer}`))
  }

  /**
   * Remembers a failed dial for `cutOffFrom`, if it failed because this machine lacks the peer's IP
   * version, and not because the peer is down.
   */
  #noteFailure(missing: IpFamily, addresses: readonly Multiaddr[], failure: unknown): void {
    if (familiesOf(addresses).size > 1 || this.#bridges().length > 0) return
    const own = new OwnNetworks().addresses.map((ip) => (ip.includes(':') ? 'IPv6' : 'IPv4'))
    const hasNoRoute = !own.includes(missing) || messageOf(failure).includes('ENETUNREACH')
    const isOnline = own.some((family) => family !== missing)
    if (hasNoRoute && isOnline) this.#cutOff = { family: missing, isFull: false, atMs: steadyMs() }
  }

  #bridges(): Connection[] {
    return [...this.#relays].filter((relay) => mayHaveBoth(this.#addressesAt(relay) ?? []))
  }

  /** Undefined for a peer that is not in the roster, such as a visiting node. */
  #addressesAt({ remotePeer }: Connection): readonly string[] | undefined {
    return this.#roster.get(remotePeer.toString())?.addresses
  }

  /**
   * An IP version of these addresses in which this node has no connection. An address of the
   * machine proves no route, a connection does.
   */
  #missingFamily(addresses: readonly Multiaddr[]): IpFamily | undefined {
    const connected = this.#connectedFamilies()
    return [...familiesOf(addresses)].find((family) => !connected.has(family))
  }

  #connectedFamilies(): Set<IpFamily> {
    return familiesOf(this.#host.getConnections().map(farEndOf))
  }

  async #storedAddresses(peer: PeerId): Promise<Multiaddr[]> {
    const { peerStore } = this.#host
    return (await peerStore.has(peer)) ? (await peerStore.getInfo(peer)).multiaddrs : []
  }
}

/** The IP versions of those addresses that are neither relayed nor on loopback. */
function familiesOf(addresses: readonly (Multiaddr | string)[]): Set<IpFamily> {
  const families = new Set<IpFamily>()
  for (const address of addresses.map(String)) {
    const [, version, host = ''] = /^\/(?:ip|dns)([46])\/([^/]+)/.exec(address) ?? []
    const isLoopback = /^(127\.|::1$|localhost$)/.test(host)
    if (version !== undefined && !isLoopback && !isRelayed(address))
      families.add(`IPv${version}` as IpFamily)
  }
  return families
}

/** A name in /dns may have addresses of both versions. */
function mayHaveBoth(addresses: readonly string[]): boolean {
  return (
    familiesOf(addresses).size === 2 ||
    addresses.some((one) => one.startsWith('/dns/') && !isRelayed(one))
  )
}

function shuffled<T>(items: readonly T[]): T[] {
  const drawn = items.map((item) => ({ item, lot: Math.random() }))
  return drawn.sort((a, b) => a.lot - b.lot).map(({ item }) => item)
}
