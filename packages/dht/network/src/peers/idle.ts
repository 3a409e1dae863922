// Closes idle connections, so that their number grows only with the logarithm of the network's
// size.
//
// A node with more than `keptConnections` offers to close those that it has not used for `idleMs`,
// except those to its k nearest neighbours and to two nodes at each greater distance. The peer
// agrees if it does not need the connection either. The two have then "parted": both know that the
// other is not down, and dial again when they have something to send. A connection that the
// embedding program uses, or whose peer it has tagged, is not idle.
//
//     A ── {} ──► B        A ◄── {} or { refusal } ── B        A closes the connection
import { every, onDemand, steadyMs } from '@halley/clock'
import { BUCKET_CONTACTS, BUCKET_SIZE, compareDistance, sharedPrefixBits } from '@halley/membership'
import type { Connection, Stream } from '@libp2p/interface'
import { PING_PROTOCOL } from '@libp2p/ping'
import { openStream } from '../libp2p/dial.ts'
import type { Host } from '../libp2p/host.ts'
import { byTimeline } from '../libp2p/muxer.ts'
import { storedPeer } from '../libp2p/transient-peers.ts'
import type { NetworkTuning } from '../options.ts'
import { nodePosition } from '../overlay/nearest.ts'
import type { NodeId } from '../port.ts'
import {
  HALLEY_PROTOCOL,
  isOwnProtocol,
  KAD_PROTOCOL,
  LARGE_PROTOCOL,
  PARTING_PROTOCOL
} from '../protocol.ts'
import { JsonChannel } from '../reach/json-channel.ts'
import { readSignal } from '../reach/messages.ts'

/** With more than half of `maxConnections`, a connection is idle after this long. */
const CROWDED_MS = 2_000
/**
 * A peer that has refused, or lacks the protocol, is asked again after this many times `idleMs`.
 */
const ASK_AGAIN = 8
/** An open stream of these protocols does not show that its connection is in use. */
const LASTING = [HALLEY_PROTOCOL, LARGE_PROTOCOL, KAD_PROTOCOL, PARTING_PROTOCOL]

export interface IdleParent {
  /** The connected homes. */
  homes(): readonly NodeId[]
  /** False if the node has another reason to stay connected. */
  mayPart(peer: NodeId): boolean
}

export class IdleConnections {
  readonly stop: () => void
  readonly #host: Host
  readonly #tuning: NetworkTuning
  readonly #parent: IdleParent
  /**
   * The peers that were used in the current period, and in the one before. Adding to a set for each
   * frame is cheaper than reading the clock.
   */
  #used = new Set<NodeId>()
  #usedBefore = new Set<NodeId>()
  readonly #askedAt = new WeakMap<Connection, number>()
  /** The peers with which this node has agreed to close the connection, and when. */
  readonly #agreedAt = new Map<NodeId, number>()

  constructor(host: Host, tuning: NetworkTuning, parent: IdleParent) {
    this.#host = host
    this.#tuning = tuning
    this.#parent = parent
    const isCrowded = () =>
      host.services.connectionManager.getConnectionsMap().size > tuning.maxConnections / 2
    // While the node is crowded, this sweeps at the shorter interval, in place of the timer below.
    const hurry = onDemand(Math.min(CROWDED_MS, tuning.idleMs), () => {
      if (!isCrowded()) return
      this.#sweep()
      hurry.request()
    })
    host.addEventListener('connection:open', ({ detail }) => {
      this.use(detail.remotePeer.toString())
      if (isCrowded()) hurry.request()
    })
    host.use((stream, connection, next) => {
      // The streams of the program count as use, and so do pings. The exception is a connection
      // without yamux, where the ping may be Halley's own heartbeat (../libp2p/heartbeats.ts).
      const isUse =
        stream.protocol === PING_PROTOCOL
          ? byTimeline.has(connection.timeline)
          : !isOwnProtocol(stream.protocol)
      if (isUse) stream.addEventListener('close', () => this.use(connection.remotePeer.toString()))
      next(stream, connection)
    })
    const stopSweeps = every(tuning.idleMs, () => (isCrowded() ? hurry.request() : this.#sweep()))
    this.stop = () => {
      stopSweeps()
      hurry.stop()
    }
  }

  /** Notes traffic with the peer, so that its connection is not idle. */
  use(peer: NodeId): void {
    this.#used.add(peer)
  }

  /** Whether the peer's connection has ended by agreement. To be called once, when it has ended. */
  hasParted(peer: NodeId): boolean {
    const agreedAt = this.#agreedAt.get(peer) ?? Number.NEGATIVE_INFINITY
    this.#agreedAt.delete(peer)
    return steadyMs() - agreedAt < this.#tuning.dialTimeoutMs
  }

  /** Handles a peer's offer. */
  async accept(stream: Stream, connection: Connection): Promise<void> {
    const channel = new JsonChannel(stream, this.#tuning.dialTimeoutMs)
    await channel.receive(readSignal)
    const isSpare =
      !(await this.#isTagged(connection)) &&
      this.#isIdle(connection) &&
      !this.#neighbours().has(connection.remotePeer.toString())
    if (isSpare) this.#agreedAt.set(connection.remotePeer.toString(), steadyMs())
    await channel.send(isSpare ? {} : { refusal: 'in use' })
    await stream.close()
  }

  /**
   * Begins a new period, and offers to close as many idle connections as exceed `keptConnections`.
   */
  #sweep(): void {
    const { idleMs } = this.#tuning
    const now = steadyMs()
    this.#usedBefore = this.#used
    this.#used = new Set()
    const connections = this.#host.getConnections()
    const excess = connections.length - this.#tuning.keptConnections
    if (excess <= 0) return
    const neighbours = this.#neighbours()
    const spare = connections.filter(
      (one) =>
        now - (this.#askedAt.get(one) ?? Number.NEGATIVE_INFINITY) >= ASK_AGAIN * idleMs &&
        !neighbours.has(one.remotePeer.toString()) &&
        this.#isIdle(one)
    )
    for (const connection of spare.slice(0, excess)) {
      this.#askedAt.set(connection, now)
      this.#offer(connection).catch((error: unknown) => connection.log('no parting - %e', error))
    }
  }

  async #offer(connection: Connection): Promise<void> {
    if (await this.#isTagged(connection)) return
    const { dialTimeoutMs } = this.#tuning
    const stream = await openStream(connection, PARTING_PROTOCOL, dialTimeoutMs)
    const refusal = await new JsonChannel(stream, dialTimeoutMs).request({})
    if (refusal !== undefined || !this.#isIdle(connection)) return stream.close()
    this.#agreedAt.set(connection.remotePeer.toString(), steadyMs())
    await connection.close()
  }

  #isIdle({ remotePeer, direct, streams }: Connection): boolean {
    const peer = remotePeer.toString()
    if (!direct || this.#used.has(peer) || this.#usedBefore.has(peer)) return false
    return streams.every(({ protocol }) => LASTING.includes(protocol)) && this.#parent.mayPart(peer)
  }

  async #isTagged({ remotePeer }: Connection): Promise<boolean> {
    return ((await storedPeer(this.#host.peerStore, remotePeer))?.tags.size ?? 0) > 0
  }

  #neighbours(): Set<NodeId> {
    return neighboursOf(nodePosition(this.#host.peerId.toString()), this.#parent.homes())
  }
}

/** The k nodes nearest to a position, and the nearest two at each greater distance. */
export function neighboursOf(own: Uint8Array, nodes: readonly NodeId[]): Set<NodeId> {
  const sorted = nodes.toSorted((a, b) => compareDistance(own, nodePosition(a), nodePosition(b)))
  const buckets = Map.groupBy(sorted, (node) => sharedPrefixBits(own, nodePosition(node)))
  const contacts = [...buckets.values()].flatMap((bucket) => bucket.slice(0, BUCKET_CONTACTS))
  return new Set([...sorted.slice(0, BUCKET_SIZE), ...contacts])
}
