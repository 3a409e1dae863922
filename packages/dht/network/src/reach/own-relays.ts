// The relays that this node is a client of (relay.ts), and the addresses at which others reach it
// there. reachability.ts decides for which IP versions it needs them.
import { steadyMs } from '@halley/clock'
import type { Connection, IdentifyResult } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { withPeerId } from '../addresses.ts'
import { proposeStream } from '../libp2p/dial.ts'
import type { IpFamily, NodeId } from '../port.ts'
import { RELAY_PROTOCOL } from '../protocol.ts'
import { JsonChannel } from './json-channel.ts'
import { farEndOf } from './names.ts'
import { familyOf, isPublic } from './own-networks.ts'
import { RELAY_ANSWER_MS } from './relay.ts'
import { behindRelay, isRelayed } from './relayed-transport.ts'

/** The number of relays for each IP version. With three, one may be gone and another may lie. */
const RELAYS = 3
/** How long a relay that has refused this node is left alone. */
const REFUSED_MS = 60_000

/** What a connected peer has said about itself, which shows whether and where it can relay. */
type Offer = Pick<IdentifyResult, 'protocols' | 'listenAddrs'>

interface RelaysParent {
  /** The IP versions for which this node needs relays now. */
  needed(): readonly IpFamily[]
  /** Whether the address is reached without a router. */
  isNear(address: Multiaddr | string): boolean
  onChange(): void
}

interface Route {
  readonly relay: NodeId
  readonly family: IpFamily
  /** The circuit address through which this node can be dialled. */
  readonly address: Multiaddr
}

export class OwnRelays {
  readonly #parent: RelaysParent
  readonly #refusedAt = new Map<NodeId, number>()
  #routes: Route[] = []
  /** Whether anything has changed since the peers were last asked. */
  #isDue = false
  isSeeking = false

  constructor(parent: RelaysParent) {
    this.#parent = parent
  }

  get ids(): NodeId[] {
    return [...new Set(this.#routes.map(({ relay }) => relay))]
  }

  get addresses(): Multiaddr[] {
    return this.#routes.map(({ address }) => address)
  }

  has(peer: NodeId): boolean {
    return this.#routes.some(({ relay }) => relay === peer)
  }

  /** A connection to the peer has ended. */
  lost(peer: NodeId): void {
    this.#keep(({ relay }) => relay !== peer)
  }

  dropNeedless(): void {
    const needed = this.#parent.needed()
    this.#keep(({ family }) => needed.includes(family))
  }

  forgetRefusals(): void {
    this.#refusedAt.clear()
  }

  /** Asks these peers in turn, until there are enough relays. */
  async seek(peers: ReadonlyMap<Connection, Offer>): Promise<void> {
    this.#isDue = true
    if (this.isSeeking || this.#shortOfRelays().length === 0) return
    this.isSeeking = true
    try {
      while (this.#isDue) await this.#askEach(peers)
    } finally {
      this.isSeeking = false
    }
  }

  async #askEach(peers: ReadonlyMap<Connection, Offer>): Promise<void> {
    this.#isDue = false
    for (const [relay, at] of this.#refusedAt)
      if (steadyMs() - at > REFUSED_MS) this.#refusedAt.delete(relay)
    let short = this.#shortOfRelays()
    for (const [connection, offer] of peers) {
      const routes = short.flatMap((family) => this.#routeAt(connection, offer, family) ?? [])
      if (routes.length === 0) continue
      await this.#take(connection, routes)
      short = this.#shortOfRelays()
    }
  }

  #shortOfRelays(): IpFamily[] {
    const count = (family: IpFamily): number =>
      this.#routes.filter((route) => route.family === family).length
    return this.#parent.needed().filter((family) => count(family) < RELAYS)
  }

  /** A new route through the peer, if it relays and has an address in this IP version. */
  #routeAt(
    connection: Connection,
    { protocols, listenAddrs }: Offer,
    family: IpFamily
  ): Route | undefined {
    const relay = connection.remotePeer.toString()
    const isKnown = this.#routes.some((route) => route.relay === relay && route.family === family)
    if (isKnown || this.#refusedAt.has(relay) || !protocols.includes(RELAY_PROTOCOL))
      return undefined
    const { direction, remoteAddr, remotePeer } = connection
    const resolved = (one: Multiaddr): Multiaddr | string =>
      one === remoteAddr ? farEndOf(connection) : one
    // If the connection has this IP version, the address that this node has dialled comes first.
    // Otherwise only a public address is known to work, because the relay has proved it.
    const candidates =
      familyOf(farEndOf(connection)) === family
        ? [...(direction === 'outbound' ? [remoteAddr] : []), ...listenAddrs]
        : listenAddrs.filter(isPublic)
    const addresses = candidates.filter(
      (one) => canLeadToRelay(one) && familyOf(resolved(one)) === family
    )
    // A neighbour of this node may relay as well. Others then need another address of it.
    const address = addresses.find((one) => !this.#parent.isNear(resolved(one))) ?? addresses[0]
    return address && { relay, family, address: behindRelay(withPeerId(address, remotePeer)) }
  }

  /** Asks the peer to relay for this node. If it agrees, the routes are advertised. */
  async #take(connection: Connection, routes: readonly Route[]): Promise<void> {
    const isClient = await becomeClient(connection)
    if (isClient === false) this.#refusedAt.set(connection.remotePeer.toString(), steadyMs())
    if (isClient !== true) return
    const needed = this.#parent.needed()
    this.#routes.push(...routes.filter(({ family }) => needed.includes(family)))
    this.#parent.onChange()
  }

  #keep(isKept: (route: Route) => boolean): void {
    if (this.#routes.every(isKept)) return
    this.#routes = this.#routes.filter(isKept)
    this.#parent.onChange()
  }
}

/**
 * Asks a peer to relay for this node, and resolves to whether it agrees. Undefined if it has not
 * answered. It may merely be busy, and is asked again at the next check.
 */
async function becomeClient(connection: Connection): Promise<boolean | undefined> {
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

/** libp2p recognises a connection as relayed only if the relay's address begins with a host. */
function canLeadToRelay(address: Multiaddr): boolean {
  return /^\/(ip|dns)/.test(address.toString()) && !isRelayed(address)
}
