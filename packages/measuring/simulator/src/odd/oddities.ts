// The ways in which a participant of an open network may differ from the others. None of them takes
// a modified program: only flags, a poor machine or a poor link. The simulator draws them
// (draw.ts), and the lab measures their effect.

import type { Millis } from '@halley/basics'
import { limitsByAuthor, type NodeId, type ObjectLimits } from '@halley/model'
import type { ClockOptions } from '../world/clock.ts'
import type { Machine, World } from '../world/world.ts'

const DAY_MS = 24 * 3_600_000

export const ODDITIES = {
  'fewer-copies': { options: { quorum: { n: 1, r: 1, w: 1 } } },
  'more-copies': { options: { quorum: { n: 5, r: 3, w: 3 } } },
  'low-limits': { limits: { stateBytes: 8, codeBytes: 8 } },
  'little-storage': { options: { storageBytes: 500, ownerStorageBytes: 500 } },
  'clock-ahead': { aheadMs: DAY_MS },
  'clock-behind': { aheadMs: -DAY_MS },
  'slow-link': { delayMs: 900 },
  'one-address': { address: '203.0.113.1' }
} as const satisfies Record<string, Traits>

export type Oddity = keyof typeof ODDITIES

interface Traits extends Machine {
  readonly limits?: Partial<ObjectLimits>
  /** How far the wall clock is ahead. */
  readonly aheadMs?: Millis
}

/** Adds a node as `World.add` does. Without an oddity, it is like all others. */
export function addParticipant(
  world: World,
  id: NodeId,
  contacts: readonly NodeId[],
  clock: ClockOptions,
  {
    oddity,
    behindNat = false
  }: { readonly oddity: Oddity | undefined; readonly behindNat?: boolean }
): void {
  const { limits, aheadMs = 0, ...machine }: Traits = oddity === undefined ? {} : ODDITIES[oddity]
  const lowered = limits && { options: limitsByAuthor(limits) }
  const offsetMs = clock.offsetMs + aheadMs
  world.add(id, contacts, { ...clock, offsetMs }, behindNat, { ...machine, ...lowered })
}
