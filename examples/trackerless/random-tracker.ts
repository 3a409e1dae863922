// A tracker for comparison, which knows all peers and offers random ones.
import { createPrng, type Prng } from '@halley/basics'
import type { World } from './world.ts'

/** Number of peers in a full answer of the Mainline DHT. */
const OFFERED = 86

export function randomOffers(world: World, seed: string): number[][] {
  const prng = createPrng(`${seed}/random tracker`)
  return world.peers.map((_, peer) => draw(others(world, peer), OFFERED, prng))
}

/** `count` random items, each at most once. */
export function draw<T>(items: readonly T[], count: number, prng: Prng): T[] {
  const left = [...items]
  for (let at = 0; at < Math.min(count, left.length); at++) {
    const other = at + prng.below(left.length - at)
    const held = left[at]!
    left[at] = left[other]!
    left[other] = held
  }
  return left.slice(0, count)
}

function others({ peers }: World, peer: number): number[] {
  return [...peers.keys()].filter((other) => other !== peer)
}
