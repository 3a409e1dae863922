// The addresses of Halley's nodes. They enter libp2p's peer store only when their node is dialled.
//
// That store drops its oldest strangers when it is full (libp2p/transient-peers.ts), whereas a
// member of a ring may be offline for days. So these addresses do not expire. Instead the number of
// nodes is limited.

import { LruMap } from '@halley/basics'
import type { Roster } from '@halley/membership'
import type { PeerId, PeerStore } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { PEER_ADDRESSES, peerAddresses, withinLimit } from '../addresses.ts'
import { forUnverifiedAddresses, storedPeer } from '../libp2p/transient-peers.ts'
import { NamedNodes } from '../overlay/named-nodes.ts'
import type { NodeId } from '../port.ts'

/** A ring may have this many members. */
const MAX_NODES = 4096

export class Directory {
  /** The addresses that the responses of lookups have named. */
  readonly named = new NamedNodes()
  /** Has the addresses of the homes, however many other nodes come and go. */
  roster: Roster | undefined
  /** The addresses that each node has reported itself (`sighted`). */
  readonly #reported = new LruMap<NodeId, readonly string[]>(MAX_NODES)
  /** The addresses that other nodes have told of each node (`learn`). */
  readonly #learned = new LruMap<NodeId, readonly string[]>(MAX_NODES)
  /**
   * For each node: the addresses from third parties that `store` last added to the peer store. The
   * next call removes them again.
   */
  readonly #added = new LruMap<NodeId, readonly string[]>(MAX_NODES / 4)

  /**
   * Another node says that the peer can be dialled at these addresses. Addresses that are not valid
   * are ignored.
   */
  learn(peer: NodeId, addresses: readonly string[]): void {
    const added = withinLimit(peerAddresses(addresses)).map(String)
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
    return peerAddresses(this.#reported.get(peer) ?? this.roster?.get(peer)?.addresses ?? [])
  }

  has(peer: PeerId): boolean {
    return this.reportedBy(peer.toString()).length + this.#saidByOthers(peer).length > 0
  }

  /**
   * Writes a peer's addresses to the peer store. To be called before the peer is dialled.
   *
   * Only the addresses that the peer itself has reported last are marked as certified, and so are
   * tried first. libp2p orders a peer's reports by the peer's wall clock, and would prefer old
   * addresses after that clock was set back.
   *
   * Addresses from third parties replace those that the previous call has added, so that a liar
   * cannot crowd out the addresses that the program has stored.
   */
  async store(peer: PeerId, peerStore: PeerStore): Promise<void> {
    const id = peer.toString()
    const reported = this.reportedBy(id).map((multiaddr) => ({ multiaddr, isCertified: true }))
    const multiaddrs = this.#saidByOthers(peer)
    if (reported.length + multiaddrs.length === 0) return
    const stored = (await storedPeer(peerStore, peer))?.addresses ?? []
    const outdated = this.#added.take(id) ?? []
    const kept = stored.filter(
      ({ multiaddr, isCertified }) => isCertified || !outdated.includes(`${multiaddr}`)
    )
    const earlier = kept.map((one) => (reported.length > 0 ? { ...one, isCertified: false } : one))
    const patched = await forUnverifiedAddresses(peerStore).patch(peer, {
      multiaddrs,
      addresses: [...reported, ...earlier]
    })
    // Remember which addresses only third parties have supplied, for the next call.
    const others = new Set([...reported, ...kept].map(({ multiaddr }) => `${multiaddr}`))
    const added = patched.addresses
      .map(({ multiaddr }) => `${multiaddr}`)
      .filter((one) => !others.has(one))
    if (added.length > 0) this.#added.set(id, added)
  }

  #saidByOthers(peer: PeerId): Multiaddr[] {
    return [
      ...peerAddresses(this.#learned.get(peer.toString()) ?? []),
      ...this.named.addressesOf(peer)
    ]
  }
}
