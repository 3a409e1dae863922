// Finds a peer whose addresses have changed. libp2p searches for a peer only if it has no addresses
// of it, and Halley never lets addresses expire (host.ts). So if a dial by id fails, and the
// addresses are older than libp2p's usual limit, the peer is looked up and dialled again.

import { LruMap } from '@halley/basics'
import { wallMs } from '@halley/clock'
import { isPeerId, type Libp2p, type PeerId } from '@libp2p/interface'
import { gainsAddress, storedPeer } from './transient-peers.ts'
import type { Components } from './types.ts'

/** How long libp2p by default trusts an address. */
const TRUSTED_MS = 3_600_000
const LOOKUP_MS = 30_000
/**
 * The limit on concurrent lookups. The dials of a lookup may fail too, and begin further lookups.
 */
const LOOKUPS_AT_ONCE = 8
const MAX_PEERS = 4_096

/** @param isNode whether Halley keeps the peer's addresses current by itself */
export function findMovedPeers(
  host: Libp2p<Pick<Components, 'connectionManager'>>,
  isNode: (peer: PeerId) => boolean
): void {
  /**
   * Until when a peer is not looked up. The wall clock also counts the time for which the machine
   * has slept.
   */
  const trustedUntil = new LruMap<string, number>(MAX_PEERS)
  const trust = (peer: PeerId, ms: number): void =>
    void trustedUntil.set(peer.toString(), wallMs() + ms)
  host.addEventListener(
    'peer:update',
    ({ detail }) => gainsAddress(detail) && trust(detail.peer.id, TRUSTED_MS)
  )
  let lookups = 0

  /** Looks the peer up if its addresses are old. Resolves to whether it was found. */
  async function isFoundAgain(peer: PeerId, caller: AbortSignal | undefined): Promise<boolean> {
    if (isNode(peer) || wallMs() < (trustedUntil.peek(peer.toString()) ?? 0)) return false
    // Without addresses, libp2p has made the lookup itself.
    if (!(await storedPeer(host.peerStore, peer))?.addresses.length || lookups === LOOKUPS_AT_ONCE)
      return false
    trust(peer, LOOKUP_MS)
    lookups++
    const signal = AbortSignal.any([AbortSignal.timeout(LOOKUP_MS), ...(caller ? [caller] : [])])
    const [lookup] = await Promise.allSettled([
      host.peerRouting.findPeer(peer, { useCache: false, signal })
    ])
    lookups--
    return lookup.status === 'fulfilled'
  }

  const dialer = host.services.connectionManager
  const dial = dialer.openConnection.bind(dialer)
  dialer.openConnection = (target, options) =>
    dial(target, options).catch(async (error: unknown) => {
      if (!isPeerId(target) || !(await isFoundAgain(target, options?.signal))) throw error
      return dial(target, options)
    })
}
