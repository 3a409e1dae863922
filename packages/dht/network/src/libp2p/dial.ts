// Dials a peer by its id.
import { memoize } from '@halley/model'
import type { AbortOptions, Connection, Libp2p, PeerId } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'

/** A cache of parsed peer ids. Each request of a lookup needs its peer's id several times. Few are kept, because each keeps a pooled buffer alive. */
export const parsedPeerId = memoize(64, (id: string) => peerIdFromString(id))

/**
 * Connects to a peer. libp2p tries the peer's addresses one at a time, and the first ones may be dead: internal or old addresses. Therefore
 * the dial continues after `options.signal` aborts, and the next call joins it.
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
