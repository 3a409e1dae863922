// UDP hole punching: opens a direct connection between two nodes behind NAT. They coordinate over
// their relayed connection:
//
//     A ◄── { token, id, at } ──► B      at: the public addresses of the node's UDP socket
//     A ◄── {} ──► B                     A sends this with its offer, and B echoes it
//     A ── {} ──► B                      both send probes to each other's addresses at the same
//                                        moment (udp-socket.ts)
//     A ◄── { isFound } ──► B            the stream between the two sockets then becomes an
//                                        ordinary connection
//
// Punching fails if both NATs are symmetric, using a different port for each destination. The relay
// then stays in use.
import { randomBytes, randomInt } from 'node:crypto'
import { isIP } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import type { Connection, Stream } from '@libp2p/interface'
import { multiaddr } from '@multiformats/multiaddr'
import { messageOf } from '../errors.ts'
import { proposeStream } from '../libp2p/dial.ts'
import { checkAlive } from '../libp2p/heartbeats.ts'
import type { Host } from '../libp2p/host.ts'
import { PUNCH_PROTOCOL } from '../protocol.ts'
import { holdersOf, Shares } from '../shares.ts'
import { JsonChannel } from './json-channel.ts'
import {
  type Endpoint,
  PUNCH_ADDRESSES,
  readPunchOffer,
  readPunchResult,
  readSignal
} from './messages.ts'
import { farEndOf } from './names.ts'
import { ipOf, isLoopbackIp, OwnNetworks, sourceTowards } from './own-networks.ts'
import { resumable } from './resumable-stream.ts'
import { type ByteStream, UdpSocket } from './udp-socket.ts'
import { UdxConnection } from './udx-connection.ts'

/**
 * Timeouts: for learning this node's public address, for the probes, and for the whole exchange.
 */
const ADDRESS_TIMEOUT_MS = 1_000
const PROBE_TIMEOUT_MS = 4_000
const PUNCH_TIMEOUT_MS = 20_000
/** The limit on concurrent punches that peers have begun. Each sends up to 80 packets a second. */
const MAX_PUNCHES = 64
/**
 * Addresses for documentation, which stand for the Internet when the system is asked for a route.
 * Nothing is sent to them.
 */
const ANYWHERE = ['192.0.2.1', '2001:db8::1']

export class Punch {
  readonly #host: Host
  readonly #observers: () => readonly Endpoint[]
  readonly #onUnavailable: ((cause: string) => void) | undefined
  readonly #shares = new Shares(MAX_PUNCHES)
  /** The addresses beyond loopback that the node listens on. */
  readonly #listenIps: readonly string[]
  readonly #prepared = new WeakMap<Connection, Promise<Endpoint[]>>()
  /** Opened for the first punch. */
  #socket: Promise<UdpSocket | undefined> | undefined

  /** @param observers nodes that can report this node's public address */
  constructor(
    host: Host,
    listen: readonly string[],
    observers: () => readonly Endpoint[],
    onUnavailable?: (cause: string) => void
  ) {
    this.#onUnavailable = onUnavailable
    this.#host = host
    this.#listenIps = listen
      .flatMap((address) => ipOf(address) ?? [])
      .filter((ip) => !isLoopbackIp(ip))
    this.#observers = observers
  }

  /**
   * Asks for this node's public address during the cluster handshake of a new relayed connection.
   * That saves the first punch a round trip.
   */
  async prepare(relayed: Connection): Promise<void> {
    if (relayed.limits !== undefined || this.#observers().length === 0) return
    const socket = await this.#socketFor(relayed)
    if (socket !== undefined) this.#prepared.set(relayed, this.#addresses(socket))
  }

  /** Handles a punch that the peer has begun. */
  async accept(stream: Stream, connection: Connection): Promise<void> {
    const socket = await this.#socketFor(connection)
    const release = socket && this.#shares.tryTake(holdersOf(connection))
    if (socket === undefined || release === undefined) throw new Error('this node cannot punch now')
    await this.#punch(socket, stream, connection, { isInitiator: false }).finally(release)
  }

  async stop(): Promise<void> {
    const socket = this.#socket
    this.#socket = Promise.resolve(undefined)
    await (await socket)?.close()
  }

  /** Tries to replace a relayed connection. Resolves to whether there is a direct one. */
  async through(relayed: Connection): Promise<boolean> {
    const socket = await this.#socketFor(relayed)
    if (socket === undefined) return false
    try {
      const stream = await proposeStream(relayed, PUNCH_PROTOCOL, PUNCH_TIMEOUT_MS)
      return await this.#punch(socket, stream, relayed, { isInitiator: true })
    } catch {
      // The peer is busy, or the relayed connection is gone.
      return false
    }
  }

  /**
   * The UDP socket for a punch, or undefined if there is none. A node that listens only on
   * loopback, or not at all, punches too. But it opens no socket for a connection within its
   * machine.
   */
  async #socketFor(connection: Connection): Promise<UdpSocket | undefined> {
    if (this.#listenIps.length === 0 && isLoopbackIp(ipOf(farEndOf(connection)))) return undefined
    this.#socket ??= UdpSocket.open(onlyAddressOf(this.#listenIps)).catch((error: unknown) => {
      // The node runs without hole punching, and others reach it through relays.
      this.#onUnavailable?.(messageOf(error))
      return undefined
    })
    return this.#socket
  }

  /**
   * Runs the exchange at the top of this file. Resolves to whether there is a direct connection
   * now.
   * @param isInitiator whether this node is A
   */
  async #punch(
    socket: UdpSocket,
    stream: Stream,
    relayed: Connection,
    { isInitiator }: { isInitiator: boolean }
  ): Promise<boolean> {
    const channel = new JsonChannel(stream, PUNCH_TIMEOUT_MS)
    const id = randomInt(1, 2 ** 32)
    const token = randomBytes(8).toString('hex')
    let peerToken = ''
    let direct: ByteStream | undefined
    let isConnected = false
    try {
      // Only A measures the round trip. It waits half of that after its last signal.
      const roundTrip = isInitiator ? roundTripOf(relayed) : undefined
      const at = await (this.#prepared.get(relayed) ?? this.#addresses(socket))
      // By the time of another try, the NAT may have forgotten these.
      this.#prepared.delete(relayed)
      await channel.send({ token, id, at, resumes: true })
      if (isInitiator) await channel.send({})
      const other = await channel.receive(readPunchOffer)
      peerToken = other.token
      await channel.receive(readSignal)
      const roundTripMs = await roundTrip
      // Both begin when the initiator's last signal arrives, so that each NAT sees an outgoing
      // packet before the first incoming one.
      await channel.send({})
      if (roundTripMs === undefined) await channel.receive(readSignal)
      else await pause(roundTripMs / 2)
      const endpoint = await socket.probe(other.at, { token, peerToken }, PROBE_TIMEOUT_MS)
      // The stream must exist before the peer sends data.
      direct = endpoint && resumable(socket, id, other.id, endpoint)
      await channel.send({ isFound: direct !== undefined })
      const isFound = await channel.receive(readPunchResult)
      if (endpoint === undefined || direct === undefined || !isFound) return false
      const { host, port } = endpoint
      const address = multiaddr(`/ip${isIP(host)}/${host}/udp/${port}/p2p/${relayed.remotePeer}`)
      const log = this.#host.logger.forComponent('halley:punch')
      const connection = new UdxConnection(
        direct,
        address,
        isInitiator ? 'outbound' : 'inbound',
        log
      )
      const signal = AbortSignal.timeout(PUNCH_TIMEOUT_MS)
      const { upgrader } = this.#host.services
      if (isInitiator) await upgrader.upgradeOutbound(connection, { signal })
      else await upgrader.upgradeInbound(connection, { signal })
      isConnected = true
      return true
    } finally {
      if (!isConnected) direct?.destroy()
      socket.forget(peerToken)
      stream.close().catch((error: Error) => stream.abort(error))
    }
  }

  /**
   * The socket's public and local addresses. An offer has room for only a few, so the best one of
   * each kind comes before the others.
   */
  async #addresses(socket: UdpSocket): Promise<Endpoint[]> {
    const bound = onlyAddressOf(this.#listenIps)
    const ask = async (node: Endpoint): Promise<Endpoint | undefined> => {
      if (bound !== undefined && isIP(bound) !== isIP(node.host)) return undefined
      const answer = socket.seenBy(node, randomBytes(8).toString('hex'), ADDRESS_TIMEOUT_MS)
      // A machine without that IP version would hold up each punch until the timeout.
      return bound !== undefined || (await sourceTowards(node.host)) !== undefined
        ? answer
        : undefined
    }
    const seen = (await Promise.all(this.#observers().map(ask))).filter((one) => one !== undefined)
    // The best public address of each IP version is the first that an observer has seen.
    const firstSeen = [4, 6].flatMap(
      (version) => seen.find(({ host }) => isIP(host) === version) ?? []
    )
    // A firewall admits answers only to the address that the machine sends from, and with IPv6 it
    // often has several.
    const sources = (await Promise.all(ANYWHERE.map(sourceTowards))).filter(
      (ip) => ip !== undefined
    )
    const local = (ips: readonly string[]): Endpoint[] =>
      ips.map((host) => ({ host, port: socket.port }))
    const all = [
      ...firstSeen,
      ...local(bound ? [bound] : sources),
      ...seen,
      ...local(new OwnNetworks().addresses)
    ]
    return [...new Map(all.map((one) => [`${one.host} ${one.port}`, one])).values()].slice(
      0,
      PUNCH_ADDRESSES
    )
  }
}

/**
 * The address to which `listen` confines the socket. A wildcard, or addresses of both IP versions,
 * leave it open to all.
 */
function onlyAddressOf(listenIps: readonly string[]): string | undefined {
  const hasWildcard = listenIps.some((ip) => ip === '0.0.0.0' || ip === '::')
  return hasWildcard || new Set(listenIps.map(isIP)).size > 1 ? undefined : listenIps[0]
}

async function roundTripOf(connection: Connection): Promise<number> {
  const from = steadyMs()
  await checkAlive(connection, PUNCH_TIMEOUT_MS)
  return steadyMs() - from
}
