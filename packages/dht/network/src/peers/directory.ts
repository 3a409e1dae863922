// The addresses of Halley's nodes. They enter libp2p's peer store only when their node is dialled.
//
// That store belongs to the embedding program too, and forgets an address after an hour by the wall clock. These addresses do not expire,
// because a member of a ring may be offline for days. Instead the number of nodes is limited.
import type { Roster } from '@halley/membership'
import { LruMap } from '@halley/model'
import type { PeerId, PeerStore } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { PEER_ADDRESSES, parseKnown, usable } from '../addresses.ts'
import { storedPeer } from '../libp2p/passers-by.ts'
import { NamedNodes } from '../overlay/named-nodes.ts'
import type { NodeId } from '../port.ts'

/** A ring may have this many members. */
const MAX_NODES = 4096

export class Directory {
  readonly named = new NamedNodes()
  /** Has the addresses of the homes, however many other nodes come and go. */
  roster: Roster | undefined
  readonly #reported = new LruMap<NodeId, readonly string[]>(MAX_NODES)
  readonly #learned = new LruMap<NodeId, readonly string[]>(MAX_NODES)

  /** Another node says that the peer can be dialled at these addresses. Addresses that are not valid are ignored. */
  learn(peer: NodeId, addresses: readonly string[]): void {
    const added = usable(parseKnown(addresses)).map(String)
    const all = new Set([...added, ...(this.#learned.get(peer) ?? [])])
    this.#learned.set(peer, [...all].slice(0, 2 * PEER_ADDRESSES))
  }

  /** The peer itself has reported these addresses. They replace the known ones. */
  sighted(peer: NodeId, addresses: readonly string[]): void {
    if (addresses.length === 0) return
    this.#reported.set(peer, addresses)
    if (this.#learned.peek(peer) !== undefined) this.#learned.set(peer, addresses)
  }

  reportedBy(peer: NodeId): Multiaddr[] {
    return parseKnown(this.#reported.get(peer) ?? this.roster?.get(peer)?.addresses ?? [])
  }

  /**
   * To be called before a peer is dialled. Only its latest report counts as certified, and so is tried first. libp2p orders reports by the
   * peer's wall clock, and would prefer old addresses after that clock was set back.
   */
  async store(peer: PeerId, peerStore: PeerStore): Promise<void> {
    const reported = this.reportedBy(peer.toString()).map((multiaddr) => ({ multiaddr, isCertified: true }))
    const multiaddrs = [
      ...parseKnown(this.#learned.get(peer.toString()) ?? []),
      ...this.named.addressesOf(peer)
    ]
    if (reported.length + multiaddrs.length === 0) return
    const stored = (await storedPeer(peerStore, peer))?.addresses ?? []
    const earlier = stored.map((one) => (reported.length > 0 ? { ...one, isCertified: false } : one))
    await peerStore.patch(peer, { multiaddrs, addresses: [...reported, ...earlier] })
  }
}
