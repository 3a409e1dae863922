// What the suite `storm` measures: its clusters, what happens to each, and for how long.
import type { WORKLOADS } from './workloads.ts'

/**
 * In the order in which they are measured. A restart leaves a cold node behind, and a join a larger
 * cluster, so these come last.
 */
const EVENT_NAMES = ['pause', 'surge', 'restart', 'join'] as const

export type EventName = (typeof EVENT_NAMES)[number]

export interface Row {
  readonly title: string
  readonly workload: keyof typeof WORKLOADS
  readonly nodes: number
  /** The number of nodes that fail. They are the last ones, and no client uses them. */
  readonly victims: number
  readonly events: readonly EventName[]
  readonly flags?: readonly string[]
  /** The nodes have no cluster secret. */
  readonly isOpen?: boolean
  readonly hasAllCores?: boolean
  /** The row is measured only if the command names it. */
  readonly isOptional?: boolean
}

const FIVE = { workload: 'values', nodes: 5, victims: 1, events: ['pause', 'restart'] } as const
const TWENTY = { workload: 'values', nodes: 20, victims: 1, events: ['pause'] } as const

export const ROWS: Readonly<Record<string, Row>> = {
  values5: { ...FIVE, title: '5 nodes, values', events: ['pause', 'restart', 'surge', 'join'] },
  objects5: { ...FIVE, title: '5 nodes, objects with code', workload: 'objects' },
  class5: { ...FIVE, title: '5 nodes, an ordered class', workload: 'class' },
  values20: { ...TWENTY, title: '20 nodes, values', events: ['pause', 'surge'] },
  ring20: { ...TWENTY, title: '20 nodes in a ring, values', flags: ['--placement', 'ring'] },
  etcd5: {
    ...FIVE,
    title: '5 nodes of etcd',
    workload: 'etcd',
    events: ['pause', 'restart', 'surge']
  },
  open5: { ...FIVE, title: '5 nodes without a secret, values', isOpen: true, isOptional: true },
  values50: {
    title: '50 nodes of which 5 are paused, values',
    workload: 'values',
    nodes: 50,
    victims: 5,
    events: ['pause'],
    hasAllCores: true,
    isOptional: true
  }
}

export interface Plan {
  readonly keys: number
  /** How often the peak and each event are measured. */
  readonly rounds: number
  /** The load before any warm measurement, during which V8 compiles the path of a request. */
  readonly warmUpSeconds: number
  readonly peakSeconds: number
  readonly eventSeconds: number
  /** A cluster has recovered when this many consecutive seconds are healthy. */
  readonly healthySeconds: number
  readonly maxRecoverySeconds: number
}

export const FULL: Plan = {
  keys: 5_000,
  rounds: 3,
  warmUpSeconds: 50,
  peakSeconds: 5,
  eventSeconds: 15,
  healthySeconds: 5,
  maxRecoverySeconds: 30
}
export const SHORT: Plan = {
  keys: 50,
  rounds: 1,
  warmUpSeconds: 1,
  peakSeconds: 2,
  eventSeconds: 2,
  healthySeconds: 1,
  maxRecoverySeconds: 1
}

/**
 * Which row undergoes which event, in order. A join is measured once, because a second one would
 * find a larger cluster.
 */
export function turnsOf(
  names: readonly string[],
  rounds: number
): { name: string; event: EventName }[] {
  return EVENT_NAMES.flatMap((event) => {
    const round = names
      .filter((name) => ROWS[name]!.events.includes(event))
      .map((name) => ({ name, event }))
    return Array.from({ length: event === 'join' ? 1 : rounds }, () => round).flat()
  })
}

/** A response within this time counts as timely. The figure is from the paper on Dynamo. */
export const TIMELY_MS = 300
/** A client gives up after this long. */
export const PATIENCE_MS = 2_000
/** The requests in flight while the keys are created and the peak is measured. */
export const IN_FLIGHT = 64
