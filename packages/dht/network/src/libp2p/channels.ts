// Channels: the byte streams between the peers of a swarm (`topics.join`, packages/node/topics).
// This file has their interface, which the test network also implements, and its implementation on
// libp2p. To the rest of this package they are streams of the embedding program: they survive a
// silent connection (stalls.ts), need the cluster's secret, and their last bytes are delivered when
// the node stops (closing.ts).
import { setTimeout as pause } from 'node:timers/promises'
import type { Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { hangUp } from '../faults.ts'
import { SWARM_PROTOCOL, streamLimit } from '../protocol.ts'
import { isOpenAndDirect, parsedPeerId } from './dial.ts'
import { checkAlive } from './heartbeats.ts'
import { acceptance } from './optimistic.ts'
import { carriesProgram, isLive, isStalled, onStall } from './stalls.ts'
import { storedPeer } from './transient-peers.ts'
import { hasUnconfirmedWrites } from './unconfirmed.ts'

/**
 * An ordered stream of bytes to an authenticated peer. No method throws: a failure shows as the end
 * of the stream.
 */
export interface Channel {
  readonly peer: string
  /** False if it leads through a relay. */
  readonly isDirect: boolean
  /** Whether the peer has stopped answering, and may yet continue. */
  readonly isSilent: boolean
  /** To be called once. `onEnd` follows when the peer has closed the channel, or when it is cut. */
  read(onBytes: (bytes: Uint8Array) => void, onEnd: () => void): void
  /** The bytes may be overwritten once they have arrived. */
  send(bytes: Uint8Array): void
  /** Resolves when there is room for more bytes, or the channel is cut. */
  drained(): Promise<void>
  /** Ends this direction, after what was sent. */
  close(): void
  abort(): void
}

export interface ChannelListener {
  onChannel(channel: Channel): void
  /** A connection to some peer has opened, or a channel has fallen silent. */
  onChange(): void
}

export interface Channels {
  listen(listener: ChannelListener): Promise<void>
  /** Uses a direct connection if there is one. @throws Error if the peer cannot be reached */
  open(peer: string, addresses: readonly Multiaddr[], signal: AbortSignal): Promise<Channel>
  hasDirect(peer: string): boolean
}

/** The most channels on one connection. Each socket of a swarm is one channel. */
export const STREAMS = 1_024
/** How long a connection stays after its last channel, in case another follows. */
const LINGER_MS = 5_000
/**
 * A connection with channels is pinged every PING_MS, and counts as silent after SILENT_MS. A peer
 * that crashes sends no reset on a hole-punched connection, and the node's own heartbeats would
 * take half a minute to notice.
 */
const PING_MS = 5_000
const SILENT_MS = 10_000

/** @param isHome whether the node itself has use for a connection to the peer */
export function libp2pChannels(host: Libp2p, isHome: (peer: string) => boolean): Channels {
  /**
   * The peers that were dialled only for a channel, each with the timer that ends its connections.
   */
  const dialled = new Map<string, NodeJS.Timeout>()
  const direct = (peer: PeerId): Connection | undefined =>
    host.getConnections(peer).find(isOpenAndDirect)

  function closeLater(peer: PeerId, isRepeat = false): void {
    clearTimeout(dialled.get(`${peer}`))
    dialled.set(`${peer}`, setTimeout(() => void closeIfUnused(peer, isRepeat), LINGER_MS).unref())
  }

  // Closes the connections to a peer that was dialled only for a channel, unless they are in use.
  // Nothing else closes connections between visiting nodes. So each peer that was ever tried would
  // keep a connection, and a slot at a relay.
  async function closeIfUnused(peer: PeerId, isRepeat: boolean): Promise<void> {
    const isTagged = ((await storedPeer(host.peerStore, peer))?.tags.size ?? 0) > 0
    const connections = host.getConnections(peer)
    if (connections.some(carriesProgram)) return closeLater(peer)
    dialled.delete(`${peer}`)
    if (isTagged || isHome(`${peer}`) || connections.length === 0) return
    for (const one of connections) one.close().catch((error: Error) => hangUp(one, error.message))
    // The check is repeated once, because a hole punch or a ping in flight may open another
    // connection. A peer that connects again after that needs this node, and stays connected.
    if (!isRepeat) closeLater(peer, true)
  }

  async function connect(peer: PeerId, addresses: readonly Multiaddr[], signal: AbortSignal) {
    const isNew = !host.getConnections(peer).some(({ status }) => status === 'open')
    try {
      return await host.dial(addresses.length > 0 ? [...addresses] : peer, { signal })
    } finally {
      // A dial that was aborted may have connected all the same.
      if (isNew) closeLater(peer)
    }
  }

  const watched = new WeakSet<Connection>()

  /**
   * Pings the connection for as long as it has channels, and until their last bytes are confirmed.
   * It cannot be closed before that.
   */
  async function watch(connection: Connection): Promise<void> {
    watched.add(connection)
    for (;;) {
      await pause(PING_MS, undefined, { ref: false })
      const hasChannel = connection.streams.some(({ protocol }) => protocol === SWARM_PROTOCOL)
      if (connection.status !== 'open' || !(hasChannel || hasUnconfirmedWrites(connection))) break
      if (isLive(connection)) await checkAlive(connection, SILENT_MS)
    }
    watched.delete(connection)
  }

  function watchedChannel(stream: Stream, connection: Connection): Channel {
    if (!watched.has(connection)) void watch(connection)
    return channelOf(stream, {
      peer: connection.remotePeer.toString(),
      isDirect: connection.direct,
      get isSilent() {
        return isStalled(connection)
      }
    })
  }

  return {
    async listen({ onChannel, onChange }) {
      const follow = (connection: Connection): void => onStall(connection, onChange)
      host.getConnections().forEach(follow)
      host.addEventListener('connection:open', ({ detail }) => {
        follow(detail)
        // The first channel of this connection has yet to arrive.
        dialled.get(`${detail.remotePeer}`)?.refresh()
        onChange()
      })
      await host.handle(
        SWARM_PROTOCOL,
        (...from) => onChannel(watchedChannel(...from)),
        streamLimit(STREAMS)
      )
    },
    async open(id, addresses, signal) {
      const peer = parsedPeerId(id)
      const connection = direct(peer) ?? (await connect(peer, addresses, signal))
      return watchedChannel(
        await connection.newStream(SWARM_PROTOCOL, { signal, negotiateFully: false }),
        connection
      )
    },
    hasDirect: (id) => direct(parsedPeerId(id)) !== undefined
  }
}

/** Wraps a stream as a `Channel`. reach/direct.ts uses this too. */
export function channelOf(
  stream: Stream,
  route: Pick<Channel, 'peer' | 'isDirect' | 'isSilent'>
): Channel {
  const abort = (): void => stream.abort(new Error('the channel is given up'))
  const readAll = async (onBytes: (bytes: Uint8Array) => void): Promise<void> => {
    await acceptance(stream)
    for await (const chunk of stream)
      for (const part of chunk instanceof Uint8Array ? [chunk] : chunk) onBytes(part)
  }
  return {
    peer: route.peer,
    isDirect: route.isDirect,
    get isSilent() {
      return route.isSilent
    },
    read: (onBytes, onEnd) => void readAll(onBytes).catch(abort).finally(onEnd),
    send(bytes) {
      try {
        stream.send(bytes)
      } catch {
        // The stream has ended, which its reader reports after the bytes that have arrived.
      }
    },
    async drained() {
      while (stream.writableNeedsDrain && stream.writeStatus === 'writable')
        await stream.onDrain().catch(abort)
    },
    close: () => void stream.close().catch(abort),
    abort
  }
}
