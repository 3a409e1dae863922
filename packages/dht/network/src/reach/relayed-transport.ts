// The client's side of a relay (relay.ts), as a transport of libp2p. It dials addresses such as
// /ip4/203.0.113.7/tcp/4001/p2p/RELAY/p2p-circuit/p2p/PEER, and takes the connections that relays
// hand over.
import {
  type Connection,
  type DialOptions,
  type DialTarget,
  type DialTransportOptions,
  type Libp2p,
  type PeerId,
  type Startable,
  type Stream,
  type Transport,
  transportSymbol,
  type Upgrader
} from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { CODE_P2P, isMultiaddr, type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { forwardedError } from '../faults.ts'
import { isOpenAndDirect } from '../libp2p/dial.ts'
import { isLive } from '../libp2p/stalls.ts'
import type { Components } from '../libp2p/types.ts'
import { RELAY_PROTOCOL, RELAYED_PROTOCOL, streamLimit } from '../protocol.ts'
import { JsonChannel } from './json-channel.ts'
import { readHandover } from './messages.ts'
import { RELAY_ANSWER_MS } from './relay.ts'
import { StreamConnection } from './stream-connection.ts'

const NAME = 'halley-relayed'
const CIRCUIT = '/p2p-circuit'
/** An address that continues otherwise, as with /webrtc, belongs to another transport. */
const ENDS_AT_PEER = /\/p2p-circuit(\/p2p\/\w+)?$/

export function isRelayed(address: Multiaddr | string): boolean {
  return address.toString().includes(CIRCUIT)
}

/** Whether the address leads through this relay. */
export function isViaRelay(address: Multiaddr, relay: PeerId): boolean {
  return address.toString().includes(`/p2p/${relay.toString()}${CIRCUIT}`)
}

/**
 * The address of a peer behind a relay.
 * @param relay the address of the relay, with its id at the end
 */
export function behindRelay(relay: Multiaddr): Multiaddr {
  return relay.encapsulate(CIRCUIT)
}

const DIRECT = Symbol('direct')

/**
 * The options of a dial for which a relayed connection will not do. Unlike with `force`, a direct
 * one is still reused.
 */
export function directly(signal: AbortSignal): DialOptions & { readonly [DIRECT]: true } {
  return { signal, [DIRECT]: true }
}

export function mustBeDirect(options: DialOptions = {}): boolean {
  return DIRECT in options
}

/**
 * Lets a dial of a peer's addresses reuse a relayed connection. libp2p would open another
 * connection if any of the addresses is direct, as the private ones of a peer behind NAT are. A
 * dial that names no relay may know a route that the peer does not advertise, so it gets the
 * relayed connection only if it fails.
 */
export function reusingRelayed(
  host: Pick<Libp2p, 'getConnections'>,
  open: Libp2p['dial']
): Libp2p['dial'] {
  const isConnected = (peer: PeerId): boolean =>
    host.getConnections(peer).some((one) => isLive(one) && one.limits === undefined)
  return async (target, options = {}) => {
    const mayReuse = options.force !== true && !mustBeDirect(options)
    const peer = mayReuse ? addressee(target) : undefined
    if (peer === undefined) return open(target, options)
    const namesRelay = [target].flat().some((address) => ENDS_AT_PEER.test(`${address}`))
    // For an id, libp2p returns the best connection that it has.
    if (namesRelay && isConnected(peer)) return open(peer, options)
    return open(target, options).catch((error: unknown) =>
      isConnected(peer) ? open(peer, options) : Promise.reject(error)
    )
  }
}

/**
 * The peer that all addresses of a dial name. Undefined for a transport such as WebRTC, which uses
 * a relay only to set up its own connection.
 */
export function addressee(target: DialTarget): PeerId | undefined {
  const addresses = [target].flat()
  if (!addresses.every(isMultiaddr)) return undefined
  if (addresses.every((address) => isRelayed(address) && !ENDS_AT_PEER.test(`${address}`)))
    return undefined
  const ids = new Set(
    addresses.map(
      (address) => address.getComponents().findLast(({ code }) => code === CODE_P2P)?.value
    )
  )
  const [id] = ids
  return id === undefined || ids.size > 1 ? undefined : peerIdFromString(id)
}

/** @param connections the limit on relayed connections that one connection to a relay may carry */
export function relayedTransport(
  connections: number
): (components: Components) => Transport & Startable {
  return ({ peerId, registrar, upgrader, connectionManager, transportManager }) => ({
    [transportSymbol]: true,
    [Symbol.toStringTag]: NAME,
    start: () =>
      registrar.handle(
        RELAYED_PROTOCOL,
        (...from) => accept(upgrader, ...from),
        streamLimit(connections)
      ),
    stop() {},
    // A relay does not dial its clients through itself.
    dialFilter: (addresses) =>
      addresses.filter((one) => ENDS_AT_PEER.test(`${one}`) && !isViaRelay(one, peerId)),
    dial: (address, options) =>
      dial(connectionManager, address, options, connections).catch((error: unknown) => {
        // The addresses of libp2p's circuit relays look the same, and the embedding program may
        // have a transport for them.
        const other = transportManager
          .getTransports()
          .find((one) => one[Symbol.toStringTag] !== NAME && one.dialFilter([address]).length > 0)
        return other?.dial(address, options) ?? Promise.reject(error)
      }),
    listenFilter: () => [],
    createListener() {
      throw new Error('relays are found by reachability.ts, and are not listened on')
    }
  })
}

/**
 * @param maxOutboundStreams applies only at a node that does not relay, and so has no handler for
 *   the protocol
 */
async function dial(
  manager: Components['connectionManager'],
  address: Multiaddr,
  options: DialTransportOptions,
  maxOutboundStreams: number
): Promise<Connection> {
  const { signal, upgrader } = options
  const parts = address.toString().split(CIRCUIT)
  const [relay, peer] = parts.map((part) => multiaddr(part))
  const to = idIn(peer)
  // The relay is connected already if it is near in the overlay, or relays for this node too.
  const connection =
    manager.getConnections(peerIdFromString(idIn(relay))).find(isOpenAndDirect) ??
    (await manager.openConnection(relay as Multiaddr, directly(signal)))
  const stream = await connection.newStream(RELAY_PROTOCOL, {
    signal,
    maxOutboundStreams,
    negotiateFully: false
  })
  try {
    const channel = new JsonChannel(stream, RELAY_ANSWER_MS)
    const answered = channel.request({ to }).then((refusal) => {
      if (refusal !== undefined) throw new Error(`the relay refuses: ${refusal}`)
      channel.end()
    })
    // The handshake begins at once, so its first message travels with the request.
    const upgraded = upgrader.upgradeOutbound(
      new StreamConnection(stream, address, 'outbound', answered),
      options
    )
    await Promise.all([answered, upgraded])
    return await upgraded
  } catch (error) {
    stream.abort(forwardedError(error))
    throw error
  }
}

/** Takes a connection that a relay hands over. */
async function accept(upgrader: Upgrader, stream: Stream, relay: Connection): Promise<void> {
  if (!relay.direct) throw new Error('a relay is connected directly')
  const channel = new JsonChannel(stream, RELAY_ANSWER_MS)
  const from = await channel.receive(readHandover)
  await channel.send({})
  // This deliberately differs from the address at which this node would dial the peer. If both
  // dialled at once, libp2p would treat the two connections as duplicates, and close the first
  // while the peer is using it. The address begins with the relay's IP address, which is charged
  // for the connection (shares.ts).
  const source = relay.remoteAddr.toString().split('/').slice(0, 3).join('/')
  const address = multiaddr(`${source}/p2p/${relay.remotePeer.toString()}${CIRCUIT}/p2p/${from}`)
  const signal = AbortSignal.timeout(RELAY_ANSWER_MS)
  const connection = new StreamConnection(channel.end(), address, 'inbound')
  await upgrader
    .upgradeInbound(connection, { signal })
    .catch((error: Error) => connection.abort(error))
}

/** @throws Error if the address names no peer */
function idIn(address: Multiaddr | undefined): string {
  const id = address?.getComponents().find(({ code }) => code === CODE_P2P)?.value
  if (id === undefined) throw new Error(`${address} names no peer`)
  return id
}
