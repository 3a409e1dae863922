// The positions of real nodes in the key space. A node's position is the SHA-256 of the multihash
// in its peer id, as in every kad-dht of libp2p.

import { memoize } from '@halley/basics'
import { nearestTo, targetOf } from '@halley/membership'
import { peerIdFromString } from '@libp2p/peer-id'
import type { NodeId } from '../port.ts'

/**
 * Decoding a peer id takes about 10 µs, so this many positions are cached, at about 150 bytes each.
 */
const KNOWN_POSITIONS = 4096

/**
 * The position of a node: 32 bytes, which the caller must not change. If the id is not a peer id,
 * as in tests and in the network in memory, the position is the SHA-256 of its UTF-8 bytes.
 */
export const nodePosition = memoize(KNOWN_POSITIONS, (id: NodeId) => targetOf(idBytes(id)).position)

/** The `count` of `ids` nearest to a key, nearest first. */
export function nearest(ids: Iterable<NodeId>, key: string, count: number): NodeId[] {
  return nearestTo(targetOf(key).position, ids, nodePosition, count)
}

function idBytes(id: NodeId): Uint8Array {
  try {
    return peerIdFromString(id).toMultihash().bytes
  } catch {
    // The id is not a peer id.
    return Buffer.from(id, 'utf8')
  }
}
