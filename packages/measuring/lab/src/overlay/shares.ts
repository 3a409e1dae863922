// Computes the fraction of the key space that each node is responsible for, which an experiment
// reports as load balance. It is exact, not sampled, so the nodes' positions are the only source of
// randomness.
import { BITS, clockwise, firstFrom, SPACE, type Space } from './space.ts'

/**
 * For each of the sorted positions, the share of all keys for which it is among the `count`
 * nearest. Undefined for a user's distance function.
 */
export function sharesIn(space: Space, list: Int32Array, count: number): Float64Array | undefined {
  if (typeof space === 'function') return undefined
  return space === 'xor'
    ? sharesByXor(list, count)
    : sharesOnCircle(list, count, space === 'circle')
}

/**
 * For each position, the fraction of all keys for which it is among the `count` nearest by XOR.
 * @param list the nodes' positions, sorted and without duplicates
 */
export function sharesByXor(list: Int32Array, count: number): Float64Array {
  const shares = new Float64Array(list.length)
  const add = (from: number, to: number, weight: number): void => {
    for (let at = from; at < to; at++) shares[at] = (shares[at] as number) + weight
  }
  // Divides the keys of one subtree of the key space. They make up `weight` of all keys, and need
  // `wanted` of the subtree's nodes, list[from, to).
  const share = (from: number, to: number, bit: number, wanted: number, weight: number): void => {
    if (to - from <= wanted) return add(from, to, weight)
    // The subtree's nodes share all bits above `bit`. `middle` is the first that has `bit` set.
    const prefix = (list[from] as number) >>> (bit + 1)
    const middle = Math.min(to, firstFrom(list, to, (2 * prefix + 1) * 2 ** bit))
    // One half has no nodes, so its keys map to the other half's nodes, in the same proportions as
    // that half's own keys.
    if (middle === from || middle === to) return share(from, to, bit - 1, wanted, weight)
    // The keys of each half, [low, high), take its nodes first, and the rest from the other half,
    // [start, end).
    for (const [low, high, start, end] of [
      [from, middle, middle, to],
      [middle, to, from, middle]
    ] as const) {
      const near = high - low
      if (near >= wanted) share(low, high, bit - 1, wanted, weight / 2)
      else {
        add(low, high, weight / 2)
        share(start, end, bit - 1, wanted - near, weight / 2)
      }
    }
  }
  share(0, list.length, BITS - 1, Math.min(count, list.length), 1)
  return shares
}

/**
 * The share of all keys for which each position is among the `count` next ones on the circle.
 * @param isByNumber whether those before a key count as well as those after it, by their distance
 */
export function sharesOnCircle(list: Int32Array, count: number, isByNumber = false): Float64Array {
  const { length } = list
  return Float64Array.from(list, (position, at) => {
    if (count >= length) return 1
    const behind = clockwise(list[(at - count + length) % length] as number, position) / SPACE
    if (!isByNumber) return behind
    return (behind + clockwise(position, list[(at + count) % length] as number) / SPACE) / 2
  })
}
