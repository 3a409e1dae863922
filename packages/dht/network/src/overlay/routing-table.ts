// The routing table: the nodes with which lookups begin, and which this node names to others.
//
// kad-dht keeps the buckets, but only Halley adds and removes nodes (peers/presence.ts). kad-dht would dial and ping every node that any
// response names, add visiting nodes, and keep a node that is gone until 20 others compete for its place.
//
// Each entry is kept encoded, ready for a response to a lookup. kad-dht would read it from the peer store every time, with a lock.

import { nearestTo } from '@halley/membership'
import type { PeerId } from '@libp2p/interface'
import { parsedAddress } from '../addresses.ts'
import type { NodeId } from '../port.ts'
import type { RangeBound } from './address-ranges.ts'
import { encodePeer } from './kad-messages.ts'
import { nodePosition } from './nearest.ts'

/** kad-dht's table. Before it adds a node it would ping it; kad-dht.ts replaces that check with `RoutingTable.wants`. */
export interface Buckets {
  add(peer: PeerId): Promise<void>
  remove(peer: PeerId): Promise<void>
  addEventListener(name: 'peer:add', listener: (event: CustomEvent<PeerId>) => void): void
}

interface Entry {
  readonly id: NodeId
  readonly position: Uint8Array
  readonly encoded: Uint8Array
}

export class RoutingTable {
  /** Limits the nodes of one address range. */
  bound: Pick<RangeBound, 'admit' | 'release'> | undefined
  readonly #buckets: Buckets
  readonly #entries = new Map<NodeId, Entry>()
  /** The nodes that are being added. */
  readonly #offered = new Map<NodeId, Entry>()

  constructor(buckets: Buckets) {
    this.#buckets = buckets
    buckets.addEventListener('peer:add', ({ detail }) => {
      const entry = this.#offered.get(detail.toString())
      if (entry !== undefined) this.#entries.set(entry.id, entry)
      // The node was removed while kad-dht added it.
      else if (!this.has(detail.toString())) void buckets.remove(detail)
    })
  }

  has(id: NodeId): boolean {
    return this.#entries.has(id)
  }

  wants(id: NodeId): boolean {
    return this.#entries.has(id) || this.#offered.has(id)
  }

  /**
   * Adds a peer, or replaces its addresses. Rejects if the table has no place for it.
   * @param farEnd the address at which it has answered
   */
  async add(peer: PeerId, addresses: readonly string[], farEnd: string): Promise<void> {
    const id = peer.toString()
    const bytes = addresses.map((address) => parsedAddress(address).bytes)
    const entry = { id, position: nodePosition(id), encoded: encodePeer(peer.toMultihash().bytes, bytes) }
    if (this.has(id)) return void this.#entries.set(id, entry)
    if (this.bound?.admit(id, farEnd) !== false) {
      this.#offered.set(id, entry)
      await this.#buckets.add(peer).finally(() => this.#offered.delete(id))
    }
    if (this.has(id)) return
    this.bound?.release(id)
    throw new Error('the routing table has no place for the peer')
  }

  async remove(peer: PeerId): Promise<void> {
    const id = peer.toString()
    this.#offered.delete(id)
    if (!this.#entries.delete(id)) return
    this.bound?.release(id)
    await this.#buckets.remove(peer)
  }

  /** The `count` nodes nearest to a position, nearest first. */
  nearest(position: Uint8Array, count: number): NodeId[] {
    return nearestTo(position, this.#entries.values(), (entry) => entry.position, count).map(({ id }) => id)
  }

  /** A node of the table as a response names it. */
  encoded(id: NodeId): Uint8Array | undefined {
    return this.#entries.get(id)?.encoded
  }
}
