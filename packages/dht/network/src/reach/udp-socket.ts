// A node's UDP socket for hole punching, at a port that the system chooses.
//
// A NAT admits packets that answer outgoing ones. So both nodes send probes ("knocks") to each
// other's public address at the same time, and the first packets that arrive show which route
// works.
//
//     see TOKEN    →   seen TOKEN HOST PORT     what is my address?
//     knock TOKEN  →   heard TOKEN              does this route work, in both directions?
//
// A request is as long as its response, so a node cannot be used for amplification attacks.
/// <reference path="./udx-native.d.ts" />
import type { EventEmitter } from 'node:events'
import type { UdxSocket, UdxStream } from 'udx-native'
import { type Endpoint, isEndpoint, isToken } from './messages.ts'

export type { UdxStream }

/** What a connection needs of a stream. */
export type ByteStream = EventEmitter &
  Pick<UdxStream, 'setKeepalive' | 'write' | 'end' | 'destroy' | 'pause' | 'resume'>

const PACKET_BYTES = 96
const ASK_MS = 250
const KNOCK_MS = 100
/**
 * One punch knocks at no more addresses than this, because the peer can forge the source of its
 * packets.
 */
const MAX_ROUTES = 8

/**
 * The answer to `see`, which arrives at the node's well-known port (datagrams/ports.ts). Undefined
 * for any other packet.
 */
export function answerToSee(packet: Uint8Array, { host, port }: Endpoint): Uint8Array | undefined {
  const [verb, token] = wordsOf(packet)
  return verb === 'see' && isToken(token) ? packetOf(`seen ${token} ${host} ${port}`) : undefined
}

function wordsOf(packet: Uint8Array): string[] {
  return packet.length === PACKET_BYTES
    ? Buffer.from(packet).toString('latin1').trim().split(' ')
    : []
}

function packetOf(text: string): Buffer {
  return Buffer.from(text.padEnd(PACKET_BYTES))
}

export class UdpSocket {
  /** Gets each packet that belongs to no stream. */
  onPacket = (bytes: Uint8Array, from: Endpoint): void => this.#onPacket(bytes, from)
  readonly #socket: UdxSocket
  readonly #createStream: (id: number) => UdxStream
  /** Handlers for expected packets, keyed by the packet's first two words. */
  readonly #awaited = new Map<string, (from: Endpoint, rest: readonly string[]) => void>()
  readonly #streams = new Set<UdxStream>()

  private constructor(socket: UdxSocket, createStream: (id: number) => UdxStream) {
    this.#socket = socket
    this.#createStream = createStream
    socket.on('message', (bytes: Uint8Array, from: Endpoint) => this.onPacket(bytes, from))
  }

  /**
   * @param host default: all addresses, of IPv4 and IPv6
   * @throws Error if the address is not this machine's, or if there is no build of the library for
   *   it
   */
  static async open(host?: string): Promise<UdpSocket> {
    const { default: Udx } = await import('udx-native')
    const udx = new Udx()
    const socket = udx.createSocket()
    socket.bind(0, host)
    return new UdpSocket(socket, (id) => udx.createStream(id))
  }

  get port(): number {
    return this.#socket.address()?.port ?? 0
  }

  /**
   * The address at which another node sees this socket. Undefined if it gave no valid answer in
   * time.
   */
  async seenBy(node: Endpoint, token: string, ms: number): Promise<Endpoint | undefined> {
    return this.#repeat(
      `seen ${token}`,
      ms,
      ASK_MS,
      () => this.#send(`see ${token}`, node),
      (_, [host, port]) => {
        const seen = { host, port: Number(port) }
        return isEndpoint(seen) ? seen : undefined
      }
    )
  }

  /**
   * Sends to all these addresses until the peer answers at one of them. Undefined if a router
   * blocks all of them.
   *
   * Each node has a token of its own, so that this node does not answer its own probes. It may have
   * the same private address as the peer.
   */
  async probe(
    addresses: readonly Endpoint[],
    { token, peerToken }: { readonly token: string; readonly peerToken: string },
    ms: number
  ): Promise<Endpoint | undefined> {
    const routes = new Map(addresses.map((address) => [`${address.host} ${address.port}`, address]))
    // The peer's NAT may use a different port towards this node than towards others.
    this.#awaited.set(`knock ${peerToken}`, (from) => {
      if (routes.size < MAX_ROUTES) routes.set(`${from.host} ${from.port}`, from)
      this.#send(`heard ${peerToken}`, from)
    })
    const knockAtAll = (): void => {
      for (const route of routes.values()) this.#send(`knock ${token}`, route)
    }
    return this.#repeat(`heard ${token}`, ms, KNOCK_MS, knockAtAll, (from) => from)
  }

  /** Stops answering a peer's probes. */
  forget(peerToken: string): void {
    this.#awaited.delete(`knock ${peerToken}`)
  }

  /** Begins a stream with a peer that does the same. */
  connect(id: number, remoteId: number, { host, port }: Endpoint): UdxStream {
    const stream = this.#createStream(id)
    this.#streams.add(stream)
    stream.on('close', () => this.#streams.delete(stream))
    // The peer may reset the stream before it has become a connection. An error without a listener
    // would end the process.
    stream.on('error', () => {})
    stream.connect(this.#socket, remoteId, port, host)
    return stream
  }

  async close(): Promise<void> {
    for (const stream of this.#streams) stream.destroy()
    await this.#socket.close()
  }

  #send(text: string, to: Endpoint): void {
    this.send(packetOf(text), to)
  }

  send(packet: Uint8Array, { host, port }: Endpoint): void {
    try {
      this.#socket.trySend(packet, port, host)
    } catch {
      // The library throws for a host name, and for an address that the socket cannot reach. That
      // is a lost packet like any other.
    }
  }

  /**
   * Calls `send` every `everyMs` until a packet arrives that begins with `answer`. Resolves to what
   * `read` makes of it, or to undefined after `ms`.
   */
  #repeat<T>(
    answer: string,
    ms: number,
    everyMs: number,
    send: () => void,
    read: (from: Endpoint, rest: readonly string[]) => T
  ): Promise<T | undefined> {
    return new Promise((resolve) => {
      const sending = setInterval(send, everyMs)
      const end = (result?: T): void => {
        clearInterval(sending)
        clearTimeout(late)
        this.#awaited.delete(answer)
        resolve(result)
      }
      const late = setTimeout(end, ms)
      this.#awaited.set(answer, (from, rest) => end(read(from, rest)))
      send()
    })
  }

  #onPacket(bytes: Uint8Array, { host, port }: Endpoint): void {
    if (!isEndpoint({ host, port })) return
    const [verb, token, ...rest] = wordsOf(bytes)
    this.#awaited.get(`${verb} ${token}`)?.({ host, port }, rest)
  }
}
