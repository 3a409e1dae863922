// Kademlia's arithmetic. Keys and nodes have positions in a space of 256 bits. The distance of two
// positions is their XOR, read as a number: the more leading bits they share, the nearer they are.
import { hash } from 'node:crypto'

/**
 * Kademlia's k: the size of a bucket in the routing table, and the number of nodes in an answer.
 */
export const BUCKET_SIZE = 20

/** What a lookup seeks: the bytes that it sends, and their position. */
export interface Target {
  readonly bytes: Uint8Array
  readonly position: Uint8Array
}

/**
 * The position of some bytes is their SHA-256, as in every kad-dht of libp2p. A key's bytes are its
 * UTF-8.
 */
export function targetOf(key: string | Uint8Array): Target {
  const bytes = typeof key === 'string' ? Buffer.from(key, 'utf8') : key
  // Node returns a digest as text three times faster than as bytes, for which it allocates memory
  // outside V8's heap.
  const digest = hash('sha256', bytes, 'binary')
  const position = new Uint8Array(digest.length)
  for (let at = 0; at < digest.length; at++) position[at] = digest.charCodeAt(at)
  return { bytes, position }
}

/** The first 48 bits of the distance, which a number holds exactly. */
export function roughDistance(a: Uint8Array, b: Uint8Array): number {
  let distance = 0
  for (let index = 0; index < 6; index++) distance = distance * 256 + (a[index]! ^ b[index]!)
  return distance
}

/**
 * Negative if `a` is nearer to `target` than `b`, positive if it is farther, 0 if both are the same
 * position.
 */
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
    // `clz32` counts the leading zeros of 32 bits, of which a byte leaves the first 24 empty.
    if (difference !== 0) return index * 8 + Math.clz32(difference) - 24
  }
  return a.length * 8
}

/**
 * The `count` items nearest to a position, nearest first. Each item is inserted into a short sorted
 * list, because `count` is small, while there may be thousands of items.
 */
export function nearestTo<T>(
  target: Uint8Array,
  items: Iterable<T>,
  positionOf: (item: T) => Uint8Array,
  count: number
): T[] {
  const found: T[] = []
  const distances: number[] = []
  if (count <= 0) return found
  for (const item of items) {
    const position = positionOf(item)
    const distance = roughDistance(target, position)
    // Insertion sort: farther items move back one place, and the last falls off a full list.
    let at = found.length
    for (; at > 0; at--) {
      const order =
        distance - distances[at - 1]! ||
        compareDistance(target, position, positionOf(found[at - 1]!))
      if (order >= 0) break
      if (at === count) continue
      found[at] = found[at - 1]!
      distances[at] = distances[at - 1]!
    }
    if (at === count) continue
    found[at] = item
    distances[at] = distance
  }
  return found
}
