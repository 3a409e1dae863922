// A cache of the addresses of the nodes that responses to Kademlia lookups have named. Most of these nodes are never dialled, and an update of libp2p's peer
// store costs more than a whole response. So an address enters the store only when its node is dialled.
import { LruMap } from '@halley/model'
import type { PeerId, PeerStore } from '@libp2p/interface'
import { peerIdFromMultihash } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { isUsable, PEER_ADDRESSES, withinLimit } from '../addresses.ts'
import type { NodeId } from '../port.ts'
import type { NamedPeer } from './kad-messages.ts'

/** Enough for the responses of several lookups in a row. A node with one address takes about 300 bytes. */
const MAX_NODES = 2_048

/** Bytes are kept as Latin-1 text, because a view would keep its whole message alive. */
interface Named {
  readonly id: NodeId
  /** The latest come last. A response adds to them, so that a liar does not erase what the others have said. */
  addresses: readonly string[]
}

export class NamedNodes {
  /** By the multihash of the id. */
  readonly #nodes = new LruMap<string, Named>(MAX_NODES)

  /** Returns the id of the node, or undefined if it has no usable address. @throws Error if the id is invalid */
  add(peer: NamedPeer): NodeId | undefined {
    const key = peer.id.toString('latin1')
    const named = this.#nodes.get(key) ?? { id: peerIdOf(peer.id).toString(), addresses: [] }
    const added = withinLimit(peer.addresses).flatMap((bytes) => {
      const text = bytes.toString('latin1')
      return named.addresses.includes(text) || !isUsableAddress(bytes) ? [] : text
    })
    named.addresses = [...named.addresses, ...added].slice(-2 * PEER_ADDRESSES)
    if (named.addresses.length === 0) return undefined
    this.#nodes.set(key, named)
    return named.id
  }

  /** To be called before a peer is dialled. */
  async store(peer: PeerId, peerStore: PeerStore): Promise<void> {
    const named = this.#nodes.get(Buffer.from(peer.toMultihash().bytes).toString('latin1'))
    const multiaddrs = named?.addresses.map((text) => multiaddr(Buffer.from(text, 'latin1')))
    if (multiaddrs !== undefined) await peerStore.merge(peer, { multiaddrs })
  }
}

/** The multihash of a peer id has one byte for its code, and one for its size. @throws Error if it is none */
export function peerIdOf(multihash: Uint8Array): PeerId {
  const bytes = new Uint8Array(multihash)
  const [code = -1, size = -1] = bytes
  if (size !== bytes.length - 2 || size > 42) throw new RangeError('not the multihash of a peer id')
  return peerIdFromMultihash({ code, size, digest: bytes.subarray(2), bytes })
}

/** A node may also have addresses of transports that this version of libp2p cannot parse. */
export function isUsableAddress(bytes: Uint8Array): boolean {
  try {
    return isUsable(multiaddr(bytes))
  } catch {
    return false
  }
}
