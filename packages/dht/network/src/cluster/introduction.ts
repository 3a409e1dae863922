// The introduction, with which two nodes begin their handshake (handshakes.ts). It carries what
// libp2p's identify protocol would, such as the node's addresses and protocols. That saves two
// streams, and two signatures with their checks.
//
//   A ── /halley/meeting/2.0.0, introduction ──► B
//   A ◄─────────────────────── introduction ──── B        the greetings follow on the same stream
//
// Identify is still used with a peer that lacks this protocol, and if the embedding program of
// either node runs protocols or listens for `peer:identify`. Such a program may need everything
// that identify reports. The handshake does not wait for identify.
import { publicKeyToProtobuf } from '@libp2p/crypto/keys'
import type { Connection, IdentifyResult, Stream } from '@libp2p/interface'
import { CODE_P2P } from '@multiformats/multiaddr'
import { peerAddresses, withinLimit } from '../addresses.ts'
import { isUnsupportedProtocol } from '../errors.ts'
import type { Host } from '../libp2p/host.ts'
import { acceptance } from '../libp2p/optimistic.ts'
import { afterAdaptiveTimeout } from '../libp2p/timeouts.ts'
import { forUnverifiedAddresses } from '../libp2p/transient-peers.ts'
import { INTRODUCTION_PROTOCOL, isOwnProtocol } from '../protocol.ts'
import { Exchange } from './exchange.ts'

/**
 * How long a node waits for the dialler to open any stream, before it identifies the dialler
 * itself. A busy one may take seconds.
 */
const WAIT_MS = 5_000
/** What identify reports for every node. */
const PROTOCOL_VERSION = 'ipfs/0.1.0'

/** The stream of an introduction, on which the handshake continues. */
export interface Introduced {
  readonly stream: Stream
  readonly exchange: Exchange
  /** What the peer has said about itself, in the form of identify's result. */
  readonly told: IdentifyResult
  /** Whether identify has to run as well. */
  readonly hasMore: boolean
}

type OnSent = (stream: Stream, exchange: Exchange) => void

export class Introductions {
  readonly #host: Host
  readonly #agent: string
  readonly #timeoutMs: number
  /**
   * For each inbound connection: resolves to its introduction, or to undefined if none is coming.
   */
  readonly #awaited = new WeakMap<Connection, PromiseWithResolvers<Introduced | undefined>>()
  /**
   * The connections on which an introduction has failed. The next attempt there waits until the
   * peer has accepted the protocol. A peer that lacks it may otherwise reset the stream before this
   * node has read the refusal.
   */
  readonly #failed = new WeakSet<Connection>()
  /** How many listeners for `peer:identify` are the node's own. Further ones are the program's. */
  #ownListeners = 0

  constructor(host: Host, agent: string, timeoutMs: number) {
    this.#host = host
    this.#agent = agent
    this.#timeoutMs = timeoutMs
    host.addEventListener('start', () => {
      this.#ownListeners = host.listenerCount('peer:identify')
    })
    // A dialler that has the protocol opens it before any other. So any other first stream shows
    // that no introduction is coming.
    host.use((stream, connection, next) => {
      if (!connection.streams.some(({ protocol }) => protocol === INTRODUCTION_PROTOCOL))
        this.#awaited.get(connection)?.resolve(undefined)
      next(stream, connection)
    })
  }

  /**
   * To be called when a connection opens. Resolves to undefined if the peer does not introduce
   * itself.
   * @param onSent called when a dialler has sent its own introduction
   */
  async begin(connection: Connection, onSent?: OnSent): Promise<Introduced | undefined> {
    // Halley's protocols do not run on a connection that a circuit relay limits.
    if (connection.limits !== undefined) return undefined
    // The dialler opens the stream. The other end waits until `accept` has handled it.
    if (connection.direction === 'inbound') {
      if (!this.#awaited.has(connection)) this.#awaited.set(connection, Promise.withResolvers())
      const { promise, resolve } = this.#awaited.get(connection)!
      const cancel = afterAdaptiveTimeout(Math.min(WAIT_MS, this.#timeoutMs), () =>
        resolve(undefined)
      )
      return promise.finally(() => {
        cancel()
        this.#awaited.delete(connection)
      })
    }
    try {
      const options = {
        signal: AbortSignal.timeout(this.#timeoutMs),
        negotiateFully: this.#failed.has(connection)
      }
      const stream = await connection.newStream(INTRODUCTION_PROTOCOL, options)
      return await this.#exchange(stream, connection, onSent)
    } catch (error) {
      if (isUnsupportedProtocol(error)) return undefined
      this.#failed.add(connection)
      throw error
    }
  }

  /** Handles the stream of a dialler. */
  async accept(stream: Stream, connection: Connection): Promise<Introduced> {
    const introduced = await this.#exchange(stream, connection)
    this.#awaited.get(connection)?.resolve(introduced)
    return introduced
  }

  async #exchange(stream: Stream, connection: Connection, onSent?: OnSent): Promise<Introduced> {
    const cancel = afterAdaptiveTimeout(this.#timeoutMs, () =>
      stream.abort(new Error('the introduction took too long'))
    )
    try {
      const exchange = new Exchange(stream, 1)
      const protocols = this.#host.getProtocols()
      const addresses = withinLimit(this.#host.getMultiaddrs()).map(
        (one) => `${one.decapsulateCode(CODE_P2P)}`
      )
      const hasMore =
        !protocols.every(isOwnProtocol) ||
        this.#host.listenerCount('peer:identify') > this.#ownListeners
      const observed = connection.remoteAddr.toString()
      exchange.send({
        agent: this.#agent,
        protocols: protocols.filter(isOwnProtocol),
        hasMore,
        addresses,
        observed
      })
      onSent?.(stream, exchange)
      await acceptance(stream)
      const other = await exchange.receive(readIntroduction)
      // If identify runs as well, it stores and announces what the peer tells.
      if (hasMore || other.hasMore)
        return {
          stream,
          exchange,
          hasMore: true,
          told: { ...other.told, peerId: connection.remotePeer, connection }
        }
      return { stream, exchange, hasMore: false, told: await this.#report(other.told, connection) }
    } finally {
      cancel()
    }
  }

  /** Stores and announces what the peer has told, as identify would. */
  async #report(
    told: ReturnType<typeof readIntroduction>['told'],
    connection: Connection
  ): Promise<IdentifyResult> {
    const { services } = this.#host
    const peerStore = forUnverifiedAddresses(this.#host.peerStore)
    const { remotePeer: peerId } = connection
    const { protocols, listenAddrs: multiaddrs, agentVersion } = told
    const metadata = {
      AgentVersion: Buffer.from(agentVersion),
      ProtocolVersion: Buffer.from(PROTOCOL_VERSION)
    }
    const stored = await peerStore.merge(peerId, { metadata, protocols, multiaddrs })
    // Updates are costly, and most entries have nothing outdated to remove.
    if (stored.protocols.length > protocols.length || stored.addresses.length > multiaddrs.length)
      await peerStore.patch(peerId, { protocols, ...(multiaddrs.length > 0 && { multiaddrs }) })
    const key = peerId.publicKey && { publicKey: publicKeyToProtobuf(peerId.publicKey) }
    const detail = { ...told, ...key, protocolVersion: PROTOCOL_VERSION, peerId, connection }
    services.events.safeDispatchEvent('peer:identify', { detail })
    return detail
  }
}

/** @throws Error if it is invalid */
export function readIntroduction(text: string) {
  const { agent, protocols, hasMore, addresses, observed } = JSON.parse(text) as Record<
    string,
    unknown
  >
  if (
    typeof agent !== 'string' ||
    !isTexts(protocols) ||
    !isTexts(addresses) ||
    typeof observed !== 'string'
  )
    throw new Error('the introduction is incomplete')
  const [observedAddr] = peerAddresses([observed])
  const listenAddrs = peerAddresses(withinLimit(addresses))
  const told = {
    agentVersion: agent,
    protocols,
    listenAddrs,
    ...(observedAddr && { observedAddr })
  }
  return { told, hasMore: hasMore === true }
}

function isTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.every((item) => typeof item === 'string')
}
