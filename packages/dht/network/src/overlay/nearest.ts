// Kademlia's arithmetic: the positions of keys and nodes in a space of 256 bits, and the distances between them.
//
// The position of a key is the SHA-256 of its UTF-8 bytes. The position of a node is the SHA-256 of the multihash in its peer id, as in
// every kad-dht of libp2p. The distance of two positions is their XOR, read as a number: the more leading bits they share, the nearer they
// are.
import { hash } from 'node:crypto'
import { peerIdFromString } from '@libp2p/peer-id'
import type { NodeId } from '../port.ts'

/** Decoding a peer id takes about 10 µs, so this many positions are cached, at about 150 bytes each. */
const KNOWN_POSITIONS = 4096
const positions = new Map<NodeId, Uint8Array>()

/** The position of a key: 32 bytes. */
export function keyPosition(key: string): Uint8Array {
  return sha256(Buffer.from(key, 'utf8'))
}

/**
 * The position of a node: 32 bytes, which the caller must not change. If the id is not a peer id, as in tests and in the network in memory,
 * the position is the SHA-256 of its UTF-8 bytes.
 */
export function nodePosition(id: NodeId): Uint8Array {
  const known = positions.get(id)
  if (known !== undefined) return known
  const position = sha256(idBytes(id))
  if (positions.size >= KNOWN_POSITIONS) positions.delete(positions.keys().next().value!)
  positions.set(id, position)
  return position
}

/** Negative if `a` is nearer to `target` than `b`, positive if it is farther, 0 if both are the same position. */
export function compareDistance(target: Uint8Array, a: Uint8Array, b: Uint8Array): number {
  for (let index = 0; index < target.length; index++) {
    if (a[index] !== b[index]) return (a[index]! ^ target[index]!) - (b[index]! ^ target[index]!)
  }
  return 0
}

/** How many leading bits two positions share: 0 to 256. */
export function sharedPrefixBits(a: Uint8Array, b: Uint8Array): number {
  for (let index = 0; index < a.length; index++) {
    const difference = a[index]! ^ b[index]!
    if (difference !== 0) return index * 8 + Math.clz32(difference) - 24
  }
  return a.length * 8
}

/** The `count` of `ids` nearest to a key, nearest first. */
export function nearest(ids: Iterable<NodeId>, key: string, count: number): NodeId[] {
  return nearestTo(keyPosition(key), ids, (id) => nodePosition(id), count)
}

/**
 * The `count` items nearest to a position, nearest first. Each item is inserted into a short sorted list, because `count` is small, while
 * there may be thousands of items.
 */
export function nearestTo<T>(
  target: Uint8Array,
  items: Iterable<T>,
  positionOf: (item: T) => Uint8Array,
  count: number
): T[] {
  const found: T[] = []
  if (count <= 0) return found
  for (const item of items) {
    const position = positionOf(item)
    let at = found.length
    while (at > 0 && compareDistance(target, position, positionOf(found[at - 1]!)) < 0) at--
    if (at === count) continue
    found.splice(at, 0, item)
    if (found.length > count) found.pop()
  }
  return found
}

function idBytes(id: NodeId): Uint8Array {
  try {
    return peerIdFromString(id).toMultihash().bytes
  } catch {
    // It is not a peer id.
    return Buffer.from(id, 'utf8')
  }
}

function sha256(bytes: Uint8Array): Uint8Array {
  return hash('sha256', bytes, 'buffer')
}
