// How long a program on a laptop waits for a peer on another, when both are behind NAT.
// round-trips/behind-nat.ts runs the networks.
import { table } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
import type { Steps } from '../round-trips/laptops.ts'
import { moduleOf, ROUND_TRIP_MS, showTrips } from './round-trips.ts'

const ROWS: Record<keyof Steps, string> = {
  joined: 'the node has joined',
  found: 'the peer is found',
  connected: 'a connection',
  echoed: 'the first echo',
  direct: 'a direct connection'
}

export interface Plan {
  readonly servers: number
  readonly samples: number
  readonly roundTripMs: number
}

export interface NatResult {
  readonly plan: Plan
  /** For each system, its samples. One that has failed is null. */
  readonly samples: Readonly<Record<string, readonly (Steps | null)[]>>
}

export async function bench(input?: string, isShort = false): Promise<NatResult> {
  const words = input?.split(',').map((word) => word.trim()) ?? []
  const time = words.find((word) => /^[1-9]\d*ms$/.test(word))
  const from = moduleOf(words.find((word) => word !== time))
  const roundTripMs = time === undefined ? ROUND_TRIP_MS : Number.parseInt(time, 10)
  const plan = { servers: 3, samples: isShort ? 2 : 7, roundTripMs }
  return {
    plan,
    samples: await runIsolated('round-trips/behind-nat.ts', [JSON.stringify(plan), from])
  }
}

export function show({ plan, samples }: NatResult): string {
  const cell = (step: keyof Steps, ofSystem: readonly (Steps | null)[]): string => {
    const times = ofSystem
      .map((steps) => (steps === null ? null : steps[step]))
      .filter((ms) => ms !== undefined)
    if (times.length === 0) return ''
    return showTrips(times.map((ms) => ms && Number((ms / plan.roundTripMs).toFixed(1))))
  }
  const rows = Object.entries(ROWS).map(([step, row]) => [
    row,
    ...Object.values(samples).map((ofSystem) => cell(step as keyof Steps, ofSystem))
  ])
  return [
    `Two laptops behind port-restricted NATs and ${plan.servers} servers are ${plan.roundTripMs} ms apart. One laptop has announced a topic. The other starts a node with the address of one server, finds the first, and sends it a byte. A figure is the median of ${plan.samples} pairs of new nodes, with the least and the most. hyperswarm uses no relay here, so its first connection is direct. [The overlay](../../docs/internals/overlay.md#between-two-laptops) says what the round trips are spent on.`,
    table(['round trips from the start until', ...Object.keys(samples)], rows)
  ].join('\n\n')
}
