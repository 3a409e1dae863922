// A cache of the addresses of the nodes that responses to Kademlia lookups have named. Most of
// these nodes are never dialled, and an update of libp2p's peer store costs more than a whole
// response. So an address enters the store only when its node is dialled.
import { LruMap } from '@halley/basics'
import type { PeerId } from '@libp2p/interface'
import { peerIdFromMultihash } from '@libp2p/peer-id'
import { CODE_IP4, CODE_IP6, type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import { PEER_ADDRESSES, peerAddressText, UDP_VARINT, withinLimit } from '../addresses.ts'
import type { NodeId } from '../port.ts'
import type { NamedPeer } from './kad-messages.ts'

/**
 * Enough for the responses of several lookups in a row. A node with one address takes about 300
 * bytes.
 */
const MAX_NODES = 2_048

/**
 * A node that a response has named. The bytes of its addresses are kept as Latin-1 text, because a
 * view would keep its whole message alive.
 */
interface Named {
  readonly id: NodeId
  /**
   * The latest come last. A response adds to them, so that a liar does not erase what the others
   * have said.
   */
  addresses: readonly string[]
  /** Its UDP address, from the latest response that had one (../datagrams/datagrams.ts). */
  udpAddress?: string | undefined
}

const latin1 = (bytes: Buffer): string => bytes.toString('latin1')

/** The bytes of /ip4/…/udp/… or /ip6/…/udp/…, with nothing after the port. */
function isUdpAddress(bytes: Buffer): boolean {
  // `at` is behind the code and the bytes of the IP address. The code of /udp and the port follow,
  // with two bytes each.
  const at = bytes[0] === CODE_IP4 ? 5 : bytes[0] === CODE_IP6 ? 17 : Number.NaN
  return bytes.length === at + 4 && bytes.readUInt16BE(at) === UDP_VARINT
}

export class NamedNodes {
  /** By the multihash of the id. */
  readonly #nodes = new LruMap<string, Named>(MAX_NODES)

  /**
   * Returns the id of the node, or undefined if it has no usable address.
   * @throws Error if the id is invalid
   */
  add(peer: NamedPeer): NodeId | undefined {
    const key = latin1(peer.id)
    const named: Named = this.#nodes.get(key) ?? { id: peerIdOf(peer.id).toString(), addresses: [] }
    const added = withinLimit(peer.addresses.filter((bytes) => !isUdpAddress(bytes)))
      .filter(
        (bytes) => !named.addresses.includes(latin1(bytes)) && peerAddressText(bytes) !== undefined
      )
      .map(latin1)
    if (added.length > 0)
      named.addresses = [...named.addresses, ...added].slice(-2 * PEER_ADDRESSES)
    if (named.addresses.length === 0) return undefined
    named.udpAddress = peer.addresses.findLast(isUdpAddress)?.toString('latin1') ?? named.udpAddress
    this.#nodes.set(key, named)
    return named.id
  }

  addressesOf(peer: PeerId): Multiaddr[] {
    return this.#of(peer)?.addresses.map((text) => multiaddr(Buffer.from(text, 'latin1'))) ?? []
  }

  udpAddressOf(peer: PeerId): string | undefined {
    const text = this.#of(peer)?.udpAddress
    return text && peerAddressText(Buffer.from(text, 'latin1'))
  }

  #of(peer: PeerId): Named | undefined {
    return this.#nodes.get(Buffer.from(peer.toMultihash().bytes).toString('latin1'))
  }
}

/**
 * The multihash of a peer id has one byte for its code, and one for its size. Its digest has at
 * most 42 bytes, because libp2p hashes a longer public key.
 * @throws Error if it is none
 */
function peerIdOf(multihash: Uint8Array): PeerId {
  const bytes = new Uint8Array(multihash)
  const [code = -1, size = -1] = bytes
  if (size !== bytes.length - 2 || size > 42) throw new RangeError('not the multihash of a peer id')
  return peerIdFromMultihash({ code, size, digest: bytes.subarray(2), bytes })
}
