// Bounds the memory that strangers take in libp2p's peer store, which by itself keeps up to 80 KB for every id that ever connects.
//
// A passer-by has entered the store only through a connection or a dial. It ceases to be one when the embedding program tags it, gives it
// metadata, or dials it for a protocol of its own. When passers-by take too much memory, the oldest that are not connected are deleted.
import { LruMap } from '@halley/model'
import type { Libp2p, Peer, PeerId, PeerStore } from '@libp2p/interface'
import { isOwnProtocol } from '../protocol.ts'
import { parsedPeerId } from './dial.ts'

const MAX_BYTES = 2 ** 25
/** Even a small entry may keep a pooled buffer of this size alive. */
const ENTRY_BYTES = 8_192
/** More peers than can be dialled or connecting at a time. */
const MAX_EXPECTED = 2_048
const LIBP2P_METADATA = new Set(['AgentVersion', 'ProtocolVersion', 'last-dial-success', 'last-dial-failure'])

/** Returns a function to be called before a peer is dialled. */
export function limitPassersBy(host: Libp2p): (peer: PeerId) => void {
  const expected = new LruMap<string, true>(MAX_EXPECTED)
  const expect = (peer: PeerId): void => void expected.set(peer.toString(), true)
  /** The bytes of each passer-by, in the order of their last updates. */
  const sizes = new Map<string, number>()
  let total = 0
  const release = (id: string): boolean => {
    total -= sizes.get(id) ?? 0
    return sizes.delete(id)
  }
  host.addEventListener('peer:connect', ({ detail }) => expect(detail))
  host.use((stream, connection, next) => {
    if (
      connection.direction === 'outbound' &&
      stream.direction === 'outbound' &&
      !isOwnProtocol(stream.protocol)
    )
      release(connection.remotePeer.toString())
    next(stream, connection)
  })
  host.addEventListener('peer:update', ({ detail: { peer, previous } }) => {
    const id = peer.id.toString()
    const isNew = previous === undefined && (expected.take(id) ?? host.getConnections(peer.id).length > 0)
    if (!(release(id) || isNew) || isMarked(peer)) return
    sizes.set(id, sizeOf(peer))
    total += sizes.get(id)!
    for (const oldest of sizes.keys()) {
      if (total <= MAX_BYTES || oldest === id) return
      const passerBy = parsedPeerId(oldest)
      if (host.getConnections(passerBy).length === 0 && release(oldest)) void host.peerStore.delete(passerBy)
    }
  })
  return expect
}

export function storedPeer(peerStore: PeerStore, peer: PeerId): Promise<Peer | undefined> {
  return peerStore
    .get(peer)
    .catch((error: Error) => (error.name === 'NotFoundError' ? undefined : Promise.reject(error)))
}

function isMarked({ tags, metadata }: Peer): boolean {
  return tags.size > 0 || metadata.keys().some((name) => !LIBP2P_METADATA.has(name))
}

function sizeOf({ protocols, addresses, metadata, peerRecordEnvelope }: Peer): number {
  const parts = [...protocols, ...metadata.values(), ...addresses.map(({ multiaddr }) => `${multiaddr}`)]
  return parts.reduce((sum, { length }) => sum + length, ENTRY_BYTES + (peerRecordEnvelope?.length ?? 0))
}
