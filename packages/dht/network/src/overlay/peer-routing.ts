// Adapts the overlay's searches for libp2p's `peerRouting`, in two ways: the addresses that they
// find are stored as unverified, and a search that has found nobody ends only after a pause.
import { setTimeout as sleep } from 'node:timers/promises'
import type { PeerInfo, PeerRouting, PeerStore } from '@libp2p/interface'
import { forUnverifiedAddresses } from '../libp2p/transient-peers.ts'

/**
 * The pause after a search that has found nobody. libp2p's random walk, by which services look for
 * relays and other peers, starts the next search at once. With nobody to ask, a search involves no
 * I/O, so the walk would block the event loop for ever.
 */
const PAUSE_MS = 500

export function adaptRouting(routing: PeerRouting, peerStore: PeerStore): PeerRouting {
  // The addresses are stored as unverified before libp2p stores them. Otherwise they would look
  // like addresses that the embedding program has added, which are never evicted
  // (libp2p/transient-peers.ts).
  const stored = async (peer: PeerInfo): Promise<PeerInfo> => {
    await forUnverifiedAddresses(peerStore).merge(peer.id, { multiaddrs: peer.multiaddrs })
    return peer
  }
  return {
    findPeer: (id, options) => routing.findPeer(id, options).then(stored),
    async *getClosestPeers(key, options) {
      let found = false
      for await (const peer of routing.getClosestPeers(key, options)) {
        found = true
        yield stored(peer)
      }
      if (!found) await sleep(PAUSE_MS, undefined, { signal: options?.signal })
    }
  }
}
