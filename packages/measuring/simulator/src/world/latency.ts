// The simulator's latency distribution: usually near the minimum, sometimes much longer. Only
// additions and multiplications are used, so that every machine draws exactly the same numbers.
import type { Millis, Prng } from '@halley/basics'

export interface Latency {
  readonly leastMs: number
  /** The most that an ordinary case adds. Most cases add far less. */
  readonly spreadMs: number
  /** Probability of a slow case. */
  readonly slowChance: number
  /** The most that a slow case adds. */
  readonly slowMs: number
}

/** Always the same time. */
export function exactly(ms: number): Latency {
  return { leastMs: ms, spreadMs: 0, slowChance: 0, slowMs: 0 }
}

/** The same latency without its slow cases. */
export function steady(latency: Latency): Latency {
  return { ...latency, slowChance: 0 }
}

export function draw({ leastMs, spreadMs, slowChance, slowMs }: Latency, prng: Prng): Millis {
  if (slowChance > 0 && prng.chance(slowChance)) return leastMs + prng.next() * slowMs
  if (spreadMs === 0) return leastMs
  const share = prng.next()
  return leastMs + share * share * share * spreadMs
}
