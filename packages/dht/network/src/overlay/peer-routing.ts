// What libp2p's `peerRouting` gets from the overlay.
import { setTimeout as sleep } from 'node:timers/promises'
import type { PeerRouting } from '@libp2p/interface'

const PAUSE_MS = 500

/**
 * Delays the end of a search that has found nobody. libp2p's random walk, by which services look for relays and other peers, starts the
 * next search at once. With nobody to ask, a search involves no I/O, so the walk would block the event loop for ever.
 */
export function withPauses(routing: PeerRouting): PeerRouting {
  return {
    findPeer: (id, options) => routing.findPeer(id, options),
    async *getClosestPeers(key, options) {
      let found = false
      for await (const peer of routing.getClosestPeers(key, options)) {
        found = true
        yield peer
      }
      if (!found) await sleep(PAUSE_MS, undefined, { signal: options?.signal })
    }
  }
}
