// The client's side of a relay (relay.ts), as a transport of libp2p. It dials addresses such as
// /ip4/203.0.113.7/tcp/4001/p2p/RELAY/p2p-circuit/p2p/PEER, and takes the connections that relays hand over.
import {
  type Connection,
  type DialTransportOptions,
  type PeerId,
  type Stream,
  type Transport,
  transportSymbol,
  type Upgrader
} from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { CODE_P2P, type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { forwardedError } from '../faults.ts'
import { RELAY_PROTOCOL, RELAYED_PROTOCOL, streamLimit } from '../protocol.ts'
import { JsonChannel } from './json-channel.ts'
import { readHandover, readRefusal } from './messages.ts'
import { RELAY_ANSWER_MS } from './relay.ts'
import { StreamConnection } from './stream-connection.ts'

const CIRCUIT = '/p2p-circuit'

export function isRelayed(address: Multiaddr | string): boolean {
  return address.toString().includes(CIRCUIT)
}

/** Whether the address leads through this relay. */
export function isViaRelay(address: Multiaddr, relay: PeerId): boolean {
  return address.toString().includes(`/p2p/${relay.toString()}${CIRCUIT}`)
}

/** The address of a peer behind a relay. @param relay the address of the relay, with its id at the end */
export function behindRelay(relay: Multiaddr): Multiaddr {
  return relay.encapsulate(CIRCUIT)
}

interface Components {
  readonly peerId: PeerId
  readonly upgrader: Upgrader
  readonly connectionManager: {
    getConnections(peer: PeerId): Connection[]
    openConnection(address: Multiaddr, options: { signal: AbortSignal }): Promise<Connection>
  }
  readonly registrar: {
    handle(
      protocol: string,
      handler: (stream: Stream, connection: Connection) => Promise<void>,
      options: ReturnType<typeof streamLimit>
    ): Promise<void>
  }
}

/** @param connections the limit on relayed connections that one connection to a relay may carry */
export function relayedTransport(connections: number): (components: Components) => Transport {
  return (components) => new RelayedTransport(components, connections)
}

class RelayedTransport implements Transport {
  readonly [transportSymbol] = true
  readonly [Symbol.toStringTag] = 'halley-relayed'
  readonly #components: Components
  readonly #connections: number

  constructor(components: Components, connections: number) {
    this.#components = components
    this.#connections = connections
  }

  /** Called by libp2p when the host starts. */
  async start(): Promise<void> {
    const accept = (stream: Stream, connection: Connection): Promise<void> => this.#accept(stream, connection)
    await this.#components.registrar.handle(RELAYED_PROTOCOL, accept, streamLimit(this.#connections))
  }

  stop(): void {}

  async dial(address: Multiaddr, options: DialTransportOptions): Promise<Connection> {
    const [relay, peer] = address
      .toString()
      .split(CIRCUIT)
      .map((part) => multiaddr(part))
    const to = idIn(peer)
    const connection = await this.#reach(relay as Multiaddr, options.signal)
    const stream = await connection.newStream(RELAY_PROTOCOL, {
      signal: options.signal,
      // Only applies at a node that does not relay, and so has no handler for the protocol.
      maxOutboundStreams: this.#connections
    })
    try {
      const channel = new JsonChannel(stream, RELAY_ANSWER_MS)
      await channel.send({ to })
      const refusal = await channel.receive(readRefusal)
      if (refusal !== undefined) throw new Error(`the relay refuses: ${refusal}`)
      return await options.upgrader.upgradeOutbound(
        new StreamConnection(channel.end(), address, 'outbound'),
        options
      )
    } catch (error) {
      stream.abort(forwardedError(error))
      throw error
    }
  }

  /** The connection to the relay. There is one already, if the relay is near in the overlay or relays for this node, too. */
  async #reach(relay: Multiaddr, signal: AbortSignal): Promise<Connection> {
    const { connectionManager } = this.#components
    const open = connectionManager.getConnections(peerIdFromString(idIn(relay)))
    return (
      open.find(({ direct, status }) => direct && status === 'open') ??
      (await connectionManager.openConnection(relay, { signal }))
    )
  }

  async #accept(stream: Stream, relay: Connection): Promise<void> {
    if (!relay.direct) throw new Error('a relay is connected directly')
    const channel = new JsonChannel(stream, RELAY_ANSWER_MS)
    const from = await channel.receive(readHandover)
    await channel.send({})
    // This deliberately differs from the address at which this node would dial the peer. If both dialled at once, libp2p would treat the
    // two connections as duplicates, and close the first while the peer is using it. The address begins with the relay's IP address, which
    // is charged for the connection (shares.ts).
    const source = relay.remoteAddr.toString().split('/').slice(0, 3).join('/')
    const address = multiaddr(`${source}/p2p/${relay.remotePeer.toString()}${CIRCUIT}/p2p/${from}`)
    const signal = AbortSignal.timeout(RELAY_ANSWER_MS)
    const { upgrader } = this.#components
    const connection = new StreamConnection(channel.end(), address, 'inbound')
    await upgrader.upgradeInbound(connection, { signal }).catch((error: Error) => connection.abort(error))
  }

  createListener(): never {
    throw new Error('relays are found by reachability.ts, and are not listened on')
  }

  listenFilter(): Multiaddr[] {
    return []
  }

  /** A relay does not dial its clients through itself. */
  dialFilter(addresses: Multiaddr[]): Multiaddr[] {
    return addresses.filter((address) => isRelayed(address) && !isViaRelay(address, this.#components.peerId))
  }
}

/** @throws Error if the address names no peer */
function idIn(address: Multiaddr | undefined): string {
  const id = address?.getComponents().find(({ code }) => code === CODE_P2P)?.value
  if (id === undefined) throw new Error(`${address} names no peer`)
  return id
}
