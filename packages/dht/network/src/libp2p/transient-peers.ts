// Bounds the memory that strangers take in libp2p's peer store, which by itself keeps up to 80 KB
// for every id that ever connects.
//
// A transient peer has entered the store only through a connection or a dial. It ceases to be one
// when the embedding program gives it a tag, metadata or an address, or dials it for a protocol of
// its own. When transient peers take too much memory, the oldest that are not connected are
// deleted.
import { LruMap } from '@halley/basics'
import type { Libp2p, Peer, PeerData, PeerId, PeerStore, PeerUpdate } from '@libp2p/interface'
import { isOwnProtocol } from '../protocol.ts'
import { parsedPeerId } from './dial.ts'

const MAX_BYTES = 2 ** 25
/** Even a small entry may keep a pooled buffer of this size alive. */
const ENTRY_BYTES = 8_192
/** More peers than can be dialled or connecting at a time. */
const MAX_EXPECTED = 2_048
const DIALLED = 'last-dial-success'
const LIBP2P_METADATA = new Set(['AgentVersion', 'ProtocolVersion', DIALLED, 'last-dial-failure'])

/** For each store, the writes of `forUnverifiedAddresses` that are in flight. */
const unverifiedWrites = new WeakMap<PeerStore, Set<{ readonly peer: PeerId }>>()

/**
 * The peer store's `merge` and `patch`, for addresses that Halley has from peers. Writes through
 * these leave a peer transient. An address that is stored in any other way counts as the program's.
 */
export function forUnverifiedAddresses(peerStore: PeerStore): Pick<PeerStore, 'merge' | 'patch'> {
  const writes = unverifiedWrites.getOrInsertComputed(peerStore, () => new Set())
  const noting = (method: 'merge' | 'patch') => (peer: PeerId, data: PeerData) => {
    const write = { peer }
    writes.add(write)
    return peerStore[method](peer, data).finally(() => writes.delete(write))
  }
  return { merge: noting('merge'), patch: noting('patch') }
}

/**
 * Starts enforcing the limit. Returns a function to be called before a peer is dialled, so that its
 * new entry counts as transient.
 */
export function limitTransientPeers(host: Libp2p): (peer: PeerId) => void {
  /** The peers that are being dialled or have just connected, and may have no entry yet. */
  const expected = new LruMap<string, true>(MAX_EXPECTED)
  const expect = (peer: PeerId): void => void expected.set(peer.toString(), true)
  const isConnected = (peer: PeerId): boolean => host.getConnections(peer).length > 0
  /** The bytes of each transient peer, in the order of their last updates. */
  const sizes = new Map<string, number>()
  let total = 0
  /** Stops counting a peer as transient. */
  const release = (id: string): void => {
    total -= sizes.get(id) ?? 0
    sizes.delete(id)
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
  host.addEventListener('peer:update', ({ detail: update }) => {
    const { peer, previous } = update
    const id = peer.id.toString()
    const isUnverified = [...(unverifiedWrites.get(host.peerStore) ?? [])].some((write) =>
      write.peer.equals(peer.id)
    )
    // A new entry is transient if it comes from a dial, a connection or a peer's report. Otherwise
    // the program has made it. A transient peer is counted anew at each update, which moves it to
    // the end of `sizes`.
    const wasExpected = previous === undefined && expected.take(id) === true
    const hasArrived =
      previous === undefined && (wasExpected || isUnverified || isConnected(peer.id))
    const wasTransient = hasArrived || sizes.has(id)
    release(id)
    if (!wasTransient || isMarked(peer)) return
    // An address from neither a peer nor a dial is the program's, so the peer stays.
    if (gainsAddress(update) && !isUnverified && !recordsDial(update)) return
    sizes.set(id, sizeOf(peer))
    total += sizes.get(id)!
    // Delete the oldest peers that are not connected, until the rest fit.
    for (const oldest of sizes.keys()) {
      if (total <= MAX_BYTES || oldest === id) return
      const transientPeer = parsedPeerId(oldest)
      if (isConnected(transientPeer)) continue
      release(oldest)
      void host.peerStore.delete(transientPeer)
    }
  })
  return expect
}

export function storedPeer(peerStore: PeerStore, peer: PeerId): Promise<Peer | undefined> {
  return peerStore
    .get(peer)
    .catch((error: Error) => (error.name === 'NotFoundError' ? undefined : Promise.reject(error)))
}

export function gainsAddress({ peer, previous }: PeerUpdate): boolean {
  const before = new Set(previous?.addresses.map(({ multiaddr }) => `${multiaddr}`))
  return peer.addresses.some(({ multiaddr }) => !before.has(`${multiaddr}`))
}

/**
 * Whether the update is libp2p's record of a dial. It stores the address of a successful dial
 * together with its time.
 */
function recordsDial({ peer, previous }: PeerUpdate): boolean {
  return `${peer.metadata.get(DIALLED)}` !== `${previous?.metadata.get(DIALLED)}`
}

/** Whether the entry has a tag, or metadata other than libp2p's own. */
function isMarked({ tags, metadata }: Peer): boolean {
  return tags.size > 0 || metadata.keys().some((name) => !LIBP2P_METADATA.has(name))
}

function sizeOf({ protocols, addresses, metadata, peerRecordEnvelope }: Peer): number {
  const parts = [
    ...protocols,
    ...metadata.values(),
    ...addresses.map(({ multiaddr }) => `${multiaddr}`)
  ]
  return parts.reduce(
    (sum, { length }) => sum + length,
    ENTRY_BYTES + (peerRecordEnvelope?.length ?? 0)
  )
}
