// Dials a peer by its id, and opens streams to it.
import { memoize } from '@halley/basics'
import type { AbortOptions, Connection, Libp2p, PeerId, Stream } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { isUnsupportedProtocol } from '../errors.ts'
import { isLive } from './stalls.ts'
import { withAdaptiveTimeout } from './timeouts.ts'

/**
 * A cache of parsed peer ids. Each request of a lookup needs its peer's id several times. Few are
 * kept, because each keeps a pooled buffer alive.
 */
export const parsedPeerId = memoize(64, (id: string) => peerIdFromString(id))

/**
 * Connects to a peer. libp2p tries the peer's addresses one at a time, and the first ones may be
 * dead: internal or old addresses. Therefore the dial continues after `options.signal` aborts, and
 * the next call joins it.
 */
export function dialPeer(
  libp2p: Pick<Libp2p, 'dial'>,
  peer: PeerId,
  { signal }: AbortOptions
): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(signal?.reason)
    if (signal?.aborted) giveUp()
    signal?.addEventListener('abort', giveUp)
    libp2p
      .dial(peer)
      .then(resolve, reject)
      .finally(() => signal?.removeEventListener('abort', giveUp))
  })
}

/** Opens a stream. Rejects if the peer has not accepted it within `ms`. */
export function openStream(connection: Connection, protocol: string, ms: number): Promise<Stream> {
  return withAdaptiveTimeout(ms, (signal) => connection.newStream(protocol, { signal }))
}

/**
 * Opens a stream without waiting for the peer to accept it, which saves a round trip. Its reader
 * has to wait instead (optimistic.ts).
 */
export function proposeStream(
  connection: Connection,
  protocol: string,
  ms: number
): Promise<Stream> {
  return withAdaptiveTimeout(ms, (signal) =>
    connection.newStream(protocol, { signal, negotiateFully: false })
  )
}

/**
 * Asks the peer whether it has a handler for the protocol. Rejects if it has not answered within
 * `ms`.
 */
export async function speaks(
  connection: Connection,
  protocol: string,
  ms: number
): Promise<boolean> {
  try {
    const stream = await openStream(connection, protocol, ms)
    stream.abort(new Error('the stream was only a question'))
    return true
  } catch (error) {
    if (isUnsupportedProtocol(error)) return false
    throw error
  }
}

/** Whether a connection is open, not stalled, and does not lead through a relay. */
export function isOpenAndDirect(connection: Connection): boolean {
  return connection.direct && isLive(connection)
}
