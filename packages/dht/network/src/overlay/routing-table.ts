// Halley's access to kad-dht's routing table: the nodes with which lookups begin, and which this
// node names to others.
//
// Only Halley adds and removes nodes (peers/presence.ts). kad-dht would dial and ping every node
// that any response names, add visiting nodes, and keep a node that is gone until 20 others compete
// for its place. Its table holds no addresses, so they are kept here.
import { nearestTo } from '@halley/membership'
import type { PeerId } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import { parsedAddress } from '../addresses.ts'
import type { NodeId } from '../port.ts'
import type { RangeBound } from './address-ranges.ts'
import { encodePeer } from './kad-messages.ts'

/** kad-dht's table. Only `size` is public. */
export interface Buckets {
  readonly size: number
  add(peer: PeerId): Promise<void>
  remove(peer: PeerId): Promise<void>
  closestPeerTagger: unknown
  readonly kb: {
    toIterable(): Iterable<{ readonly peerId: PeerId; readonly kadId: Uint8Array }>
    verify(contact: { peerId: PeerId }): Promise<boolean>
  }
}

export class RoutingTable {
  /** Limits the nodes of one address range. */
  bound: Pick<RangeBound, 'admit' | 'release'> | undefined
  readonly #buckets: Buckets
  readonly #addresses = new Map<
    NodeId,
    { readonly addresses: readonly string[]; encoded: Uint8Array }
  >()
  #lastChange: Promise<unknown> = Promise.resolve()

  constructor(buckets: Buckets) {
    this.#buckets = buckets
    // kad-dht asks `verify` before it adds a node, so it accepts only those that `add` has
    // recorded. Without its tagger, it no longer tags the nearest peers in the peer store.
    buckets.kb.verify = async ({ peerId }) => this.has(peerId.toString())
    buckets.closestPeerTagger = undefined
  }

  has(id: NodeId): boolean {
    return this.#addresses.has(id)
  }

  /**
   * Adds a peer, or replaces its addresses. Rejects if the table has no place for it.
   * @param farEnd the address at which it has answered
   */
  add(peer: PeerId, addresses: readonly string[], farEnd: string): Promise<void> {
    return this.#inTurn(async () => {
      const id = peer.toString()
      const known = this.#addresses.get(id)
      if (known?.addresses.join(' ') === addresses.join(' ')) return
      const bytes = addresses.map((address) => parsedAddress(address).bytes)
      this.#addresses.set(id, { addresses, encoded: encodePeer(peer.toMultihash().bytes, bytes) })
      if (known !== undefined) return
      // kad-dht does not say whether it has taken the peer, but its size shows that.
      const { size } = this.#buckets
      if (this.bound?.admit(id, farEnd) !== false) await this.#buckets.add(peer)
      if (this.#buckets.size > size) return
      this.#forget(id)
      throw new Error('the routing table has no place for the peer')
    })
  }

  remove(peer: PeerId): Promise<void> {
    return this.#inTurn(async () => {
      if (this.has(peer.toString())) await this.#buckets.remove(peer)
      this.#forget(peer.toString())
    })
  }

  /** The `count` nodes nearest to a position, nearest first. */
  nearest(position: Uint8Array, count: number): NodeId[] {
    if (this.#addresses.size === 0) return []
    const contacts = nearestTo(position, this.#buckets.kb.toIterable(), ({ kadId }) => kadId, count)
    return contacts.map(({ peerId }) => peerId.toString())
  }

  addressesOf(id: NodeId): Multiaddr[] | undefined {
    return this.#addresses.get(id)?.addresses.map((address) => parsedAddress(address))
  }

  /** A node's id and addresses, encoded for the answer to a datagram (`encodePeer`). */
  encoded(id: NodeId): Uint8Array | undefined {
    return this.#addresses.get(id)?.encoded
  }

  #forget(id: NodeId): void {
    if (this.#addresses.delete(id)) this.bound?.release(id)
  }

  /**
   * Runs the changes one at a time, because kad-dht loses those that are made while it splits a
   * bucket.
   */
  #inTurn(change: () => Promise<void>): Promise<void> {
    const changed = this.#lastChange.then(change, change)
    this.#lastChange = changed
    return changed
  }
}
