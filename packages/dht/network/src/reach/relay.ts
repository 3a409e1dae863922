// Relays: two nodes that cannot dial each other talk through a third one, with which both are
// connected.
//
//     A ── { to: B } ──► relay ── { from: A } ──► B     then the two streams carry one connection
//                                                       between A and B
//
// That connection is encrypted from A to B, and its two ends run the usual cluster handshake
// (cluster/handshakes.ts). The relay reads nothing. A sends the first message of Noise without
// waiting for the answer, and the relay passes it on with its own request.
//
// Limits. A node relays only for its clients: the unreachable nodes that have asked it to. A node
// with both IPv4 and IPv6 also relays to other nodes (bridges.ts). `connections` limits the relayed
// connections, and one peer or address gets only a share of them (shares.ts). An idle client holds
// nothing but its own connection, which libp2p/inbound.ts limits in the same way.
//
// If more bytes arrive than `bytesPerSecond`, the relay reads more slowly, so it delays frames and
// never loses them. Each connection then still gets an equal share of the bandwidth.
//
// libp2p's own relay is not used. It either ends a connection at a byte limit or has no limit
// (`applyDefaultLimit: false`), and cannot throttle all connections to one rate.

import { TokenBucket } from '@halley/basics'
import { steadyMs } from '@halley/clock'
import type { Connection, Stream, StreamMessageEvent } from '@libp2p/interface'
import { Uint8ArrayList } from 'uint8arraylist'
import { forwardedError } from '../faults.ts'
import { proposeStream } from '../libp2p/dial.ts'
import { cut, PIECE_BYTES } from '../links/link.ts'
import type { NodeId, RelayView } from '../port.ts'
import { RELAYED_PROTOCOL } from '../protocol.ts'
import { holdersOf, Shares, sourceOf } from '../shares.ts'
import { JsonChannel } from './json-channel.ts'
import { readRefusal, readRelayRequest } from './messages.ts'
import { onRoom } from './stream-connection.ts'

/** With 0 connections the node does not relay. */
type RelayLimits = Pick<RelayView, 'connections' | 'bytesPerSecond'>

/**
 * How long the relay and both nodes may take until a relayed connection begins, in milliseconds.
 */
export const RELAY_ANSWER_MS = 5_000

/**
 * The most that a dialler may send before its answer. The proposal of Noise and its first message
 * have 62 bytes.
 */
const EARLY_BYTES = 1_024

/** The refusal of a relay that carries as many connections as it may. */
export const RELAY_FULL = 'full'

/**
 * Resolves to a direct connection to a node that is no client, if this node relays to it for the
 * asker.
 */
type Bridge = (to: NodeId, asker: Connection) => Promise<Connection | undefined>

export class Relay {
  readonly #limits: RelayLimits
  readonly #canBeDialled: () => boolean
  readonly #bridge: Bridge | undefined
  readonly #budget: BandwidthLimit
  readonly #clients = new Map<NodeId, Connection>()
  /** The connections whose end is awaited. A client may ask again and again. */
  readonly #watched = new WeakSet<Connection>()
  readonly #connections: Shares
  #bytes = 0
  #refused = 0

  /** @param canBeDialled whether others can dial this node; if not, it is of no use as a relay */
  constructor(limits: RelayLimits, canBeDialled: () => boolean, bridge?: Bridge) {
    this.#limits = limits
    this.#canBeDialled = canBeDialled
    this.#bridge = bridge
    this.#connections = new Shares(limits.connections)
    this.#budget = new BandwidthLimit(limits.bytesPerSecond)
  }

  get view(): RelayView {
    return {
      ...this.#limits,
      clients: this.#clients.size,
      relayed: this.#connections.taken,
      relayedBytes: this.#bytes,
      refused: this.#refused
    }
  }

  /** Answers a node that wants to become a client, or to reach one. */
  async accept(stream: Stream, connection: Connection): Promise<void> {
    const channel = new JsonChannel(stream, RELAY_ANSWER_MS)
    const to = await channel.receive(readRelayRequest)
    const refusal =
      to === undefined ? this.#admit(connection) : await this.#connect(channel, connection, to)
    if (refusal !== undefined) this.#refused++
    // `#connect` has answered already, and the relayed connection is over.
    if (to !== undefined && refusal === undefined) return
    await channel.send(refusal === undefined ? {} : { refusal })
    await stream.closeRead()
    await stream.close()
  }

  /** Returns the reason if the peer cannot become a client. */
  #admit(connection: Connection): string | undefined {
    const id = connection.remotePeer.toString()
    if (!connection.direct || !this.#canBeDialled()) return 'this node cannot be dialled itself'
    if (connection.status !== 'open') return 'the connection is closed'
    this.#clients.set(id, connection)
    if (this.#watched.has(connection)) return undefined
    this.#watched.add(connection)
    connection.addEventListener('close', () => {
      if (this.#clients.get(id) === connection) this.#clients.delete(id)
    })
    return undefined
  }

  /**
   * Relays one connection to a client. Resolves when it is over, or to the reason why it does not
   * begin.
   */
  async #connect(channel: JsonChannel, from: Connection, to: NodeId): Promise<string | undefined> {
    const client = this.#clients.get(to) ?? (await this.#bridge?.(to, from))
    if (client === undefined) return 'that node is no client of this relay'
    // The client's address is charged too. Otherwise one machine could fill the relay by having
    // honest nodes dial it.
    const release = this.#connections.tryTake([...holdersOf(from), sourceOf(client.remoteAddr)])
    if (release === undefined) return RELAY_FULL
    let onward: Stream | undefined
    try {
      onward = await handOver(client, from.remotePeer.toString(), channel)
      if (onward === undefined) return 'that node does not take the connection'
      await channel.send({})
      const inward = channel.end()
      await Promise.all([this.#forward(inward, onward), this.#forward(onward, inward)])
      return undefined
    } catch (error) {
      onward?.abort(forwardedError(error))
      throw error
    } finally {
      release()
    }
  }

  /**
   * Copies one direction of a relayed connection, and pauses `from` while `to` is full or the
   * bandwidth is used up. Resolves when `from` is closed.
   */
  #forward(from: Stream, to: Stream): Promise<void> {
    const end = (error?: unknown): void => {
      if (error === undefined) to.close().catch((failure: Error) => to.abort(failure))
      else to.abort(forwardedError(error))
    }
    // Listeners and timers have no caller that would catch an error.
    const guarded = (step: () => void): void => {
      try {
        step()
      } catch (error) {
        end(error)
      }
    }
    const pace = this.#budget.pacer()
    let isOverdrawn = false
    const resumeIfPossible = (): void => {
      if (from.readStatus === 'paused' && !to.writableNeedsDrain && !isOverdrawn)
        guarded(() => from.resume())
    }
    const wait = (ms: number): void => {
      isOverdrawn = true
      setTimeout(() => {
        isOverdrawn = false
        resumeIfPossible()
      }, ms).unref()
    }
    onRoom(to, resumeIfPossible)
    from.addEventListener('message', ({ data }) =>
      guarded(() => {
        if (to.writeStatus !== 'writable') return
        // Data is forwarded in pieces. A resumed stream delivers its whole window at once, and the
        // throttle would follow that with seconds of silence.
        const rest = new Uint8ArrayList(data)
        while (rest.byteLength > 0 && from.readStatus !== 'paused') {
          const piece = cut(rest, PIECE_BYTES)
          this.#bytes += piece.byteLength
          const directions = 2 * this.#connections.taken
          const waitMs = pace(piece.byteLength, directions, steadyMs())
          const isFull = !to.send(piece)
          if ((isFull || waitMs > 0) && from.readStatus === 'readable') from.pause()
          if (waitMs > 0 && !isOverdrawn) wait(waitMs)
        }
        if (rest.byteLength > 0) from.unshift(rest)
      })
    )
    // Unlike `remoteCloseWrite`, `end` comes after the bytes that a paused stream still holds. It
    // also comes for a broken stream, hence the check.
    from.addEventListener('end', () => from.status === 'open' && end())
    return new Promise((resolve) => {
      const closed = (error?: Error): void => {
        // After an orderly close, the bytes that the throttle holds back are still passed on.
        if (error === undefined && from.readBufferLength > 0)
          from.addEventListener('end', () => end())
        else end(error)
        // The other peer could otherwise hold the slot forever, by never closing its side.
        setTimeout(() => to.abort(new Error('the other end is gone')), RELAY_ANSWER_MS).unref()
        resolve()
      }
      // A stream may have closed during the handover, before these listeners were added.
      if (from.remoteWriteStatus === 'closed')
        closed(new Error('the peer has left during the handover'))
      else from.addEventListener('close', ({ error }) => closed(error))
    })
  }
}

/**
 * Opens a stream to a client for a connection of the peer `from`. Undefined if the client refuses
 * it, or does not answer.
 * @param request that peer's channel, whose further bytes are passed on meanwhile
 */
async function handOver(
  client: Connection,
  from: NodeId,
  request: JsonChannel
): Promise<Stream | undefined> {
  let stream: Stream | undefined
  try {
    stream = await proposeStream(client, RELAYED_PROTOCOL, RELAY_ANSWER_MS)
    const channel = new JsonChannel(stream, RELAY_ANSWER_MS)
    await channel.send({ from })
    const stopPassing = passEarlyBytes(request.end(), stream)
    const refusal = await channel.receive(readRefusal).finally(stopPassing)
    if (refusal !== undefined) throw new Error(refusal)
    return channel.end()
  } catch (error) {
    stream?.abort(error as Error)
    return undefined
  }
}

/**
 * Passes on the bytes that a dialler sends before the relay's answer. They are not throttled, and
 * so are limited to EARLY_BYTES. Returns a function that stops passing them on.
 */
function passEarlyBytes(from: Stream, to: Stream): () => void {
  let bytes = 0
  const pass = ({ data }: StreamMessageEvent): void => {
    bytes += data.byteLength
    try {
      if (bytes > EARLY_BYTES) throw new Error('the dialler has not waited for its answer')
      to.send(data)
    } catch (error) {
      to.abort(forwardedError(error))
    }
  }
  from.addEventListener('message', pass)
  return () => from.removeEventListener('message', pass)
}

/**
 * A token bucket of bytes per second. A sender that overdraws it waits until the overdraft is
 * repaid.
 */
export class BandwidthLimit {
  readonly #bytesPerSecond: number
  readonly #bucket: TokenBucket

  constructor(bytesPerSecond: number) {
    this.#bytesPerSecond = bytesPerSecond
    this.#bucket = new TokenBucket({ size: bytesPerSecond, gain: bytesPerSecond, everyMs: 1_000 })
  }

  /**
   * Creates a `spend` function for one of several senders. A sender that stays within its equal
   * share does not wait for the overdraft of others. To measure that, its bytes are multiplied by
   * the number of senders, and charged to a bucket of its own.
   */
  pacer(): (bytes: number, senders: number, nowMs: number) => number {
    const own = new BandwidthLimit(this.#bytesPerSecond)
    return (bytes, senders, nowMs) => {
      const waitMs = this.spend(bytes, nowMs)
      return waitMs === 0 ? 0 : Math.min(waitMs, own.spend(bytes * senders, nowMs))
    }
  }

  /** Returns how many milliseconds to wait before the next bytes are read. */
  spend(bytes: number, nowMs: number): number {
    this.#bucket.refill(nowMs)
    const overdraft = Math.max(0, -this.#bucket.charge(bytes))
    return (overdraft / this.#bytesPerSecond) * 1_000
  }
}
