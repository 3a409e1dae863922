// Tests whether a node is reachable by asking a peer to dial it back, like libp2p's AutoNAT.
//
//     node ── { port: 4001 } ──► peer    the peer dials the request's source address, at this port
//     node ◄── { at, isOpen } ── peer    `also` adds the peer's own public addresses, because it
//                                        advertises only those that are proved
//
// With `isWebSocket`, the peer dials a WebSocket. A peer behind a proxy sees only the proxy's
// address, so the test fails and the node uses relays.
//
// A peer dials only the requester's own address, and only once at a time per node, so it cannot be
// aimed at a third machine. The dial ends as soon as the other end has proved its peer id. That
// proof is needed because a router may forward the port to another machine.
import type { Connection, ConnectionGater, Libp2p, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { openStream } from '../libp2p/dial.ts'
import type { NodeId } from '../port.ts'
import { DIAL_BACK_PROTOCOL } from '../protocol.ts'
import { holdersOf, Shares } from '../shares.ts'
import { JsonChannel } from './json-channel.ts'
import {
  type DialBackRequest,
  type DialledBack,
  readDialBackAnswer,
  readDialBackRequest
} from './messages.ts'
import { certainFarEndOf } from './names.ts'

/** The dial timeout. A router usually drops unwanted connections silently. */
const DIAL_MS = 4_000
/** How long the dial is still expected after the peer's answer has arrived. */
const OVERTAKEN_MS = 200
/** The limit on concurrent dials. */
const MAX_DIALS = 16

export class DialBack {
  /** The addresses that are being dialled, and whether the node has answered there. */
  readonly #dials = new Map<string, boolean>()
  readonly #dialling = new Set<NodeId>()
  readonly #shares = new Shares(MAX_DIALS)

  /** The peers whose dial this node expects, each with the connection on which it has asked. */
  readonly #expected = new Map<NodeId, Connection>()

  /**
   * Ends a dial-back on both sides as soon as the peer ids are proved. If it became a connection,
   * libp2p would put streams on it just before it ends. A hook that returns true ends the
   * connection. The first runs at the node that has asked, and the second at the peer that dials.
   */
  readonly gater: ConnectionGater = {
    denyInboundEncryptedConnection: (peer) => {
      const asked = this.#expected.get(peer.toString())
      return this.#expected.delete(peer.toString()) && asked?.status === 'open'
    },
    denyOutboundEncryptedConnection: (_peer, { remoteAddr }) => {
      const address = remoteAddr.toString()
      const isOurs = this.#dials.has(address)
      if (isOurs) this.#dials.set(address, true)
      return isOurs
    }
  }

  /** Asks a peer to dial this node at a port. @throws Error if the peer does not answer */
  async ask(connection: Connection, { port, isWebSocket }: DialBackRequest): Promise<DialledBack> {
    const stream = await openStream(connection, DIAL_BACK_PROTOCOL, 2 * DIAL_MS)
    const peer = connection.remotePeer.toString()
    this.#expected.set(peer, connection)
    try {
      const channel = new JsonChannel(stream, 2 * DIAL_MS)
      await channel.send({ port, isWebSocket })
      const answer = await channel.receive((fields) => readDialBackAnswer(fields, port))
      if (answer === undefined) throw new Error('the peer refuses to dial back')
      return isWebSocket ? { ...answer, at: `${answer.at}/ws` } : answer
    } finally {
      // The answer may overtake the end of the handshake.
      setTimeout(() => this.#expected.delete(peer), OVERTAKEN_MS).unref()
      stream.close().catch((error: Error) => stream.abort(error))
    }
  }

  /**
   * Answers a peer.
   * @param own the public addresses of this node, which the peer may try in turn
   */
  async accept(
    libp2p: Libp2p,
    stream: Stream,
    connection: Connection,
    own: readonly string[] = []
  ): Promise<void> {
    const channel = new JsonChannel(stream, 2 * DIAL_MS)
    const request = await channel.receive(readDialBackRequest)
    const answer =
      provedBy(connection, request) ?? (await this.#dialBack(libp2p, connection, request))
    await channel.send(
      answer ? { ...answer, ...(own.length > 0 && { also: own }) } : { refusal: 'not at present' }
    )
    await stream.close()
  }

  /** Undefined if this node does not dial. */
  async #dialBack(
    libp2p: Libp2p,
    connection: Connection,
    { port, isWebSocket }: DialBackRequest
  ): Promise<DialledBack | undefined> {
    const peer = connection.remotePeer.toString()
    // Only an IP address is dialled. A DNS name is not looked up again, because whoever controls it
    // could then point it at any host.
    const host = /^\/ip[46]\/[^/]+\/(?=tcp\/)/.exec(connection.remoteAddr.toString())?.[0]
    const isServed = host !== undefined && connection.direct && !this.#dialling.has(peer)
    const release = isServed ? this.#shares.tryTake(holdersOf(connection)) : undefined
    if (release === undefined) return undefined
    this.#dialling.add(peer)
    const at = `${host}tcp/${port}`
    const isOpen = await this.#dial(libp2p, `${at}${isWebSocket ? '/ws' : ''}/p2p/${peer}`)
    this.#dialling.delete(peer)
    release()
    return { at, isOpen }
  }

  /** Never rejects. */
  async #dial(libp2p: Libp2p, address: string): Promise<boolean> {
    this.#dials.set(address, false)
    try {
      await libp2p.dial(multiaddr(address), { force: true, signal: AbortSignal.timeout(DIAL_MS) })
    } catch {
      // Nobody answers, or the gater has ended the dial.
    }
    const isOpen = this.#dials.get(address) === true
    this.#dials.delete(address)
    return isOpen
  }
}

/**
 * The answer to a request that needs no dial, or else undefined. If this node has dialled the
 * requester by its DNS name, at the requested port, that connection already proves that the port is
 * open. The first node of a network may have only such connections.
 */
function provedBy(
  connection: Connection,
  { port, isWebSocket }: DialBackRequest
): DialledBack | undefined {
  const [at, rest] =
    /^(\/ip[46]\/[^/]+\/tcp\/\d+)(\/ws)?\/p2p\/\w+$/
      .exec(certainFarEndOf(connection) ?? '')
      ?.slice(1) ?? []
  const isRequested = at?.endsWith(`/${port}`) && (rest === '/ws') === (isWebSocket === true)
  return isRequested ? { at: at!, isOpen: true } : undefined
}
