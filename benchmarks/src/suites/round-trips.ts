// How long a program that has just joined waits for its first request, in round trips.
// round-trips/main.ts runs the networks.
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { median, table } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
import type { Verb } from '../round-trips/machine.ts'
import type { SYSTEMS } from '../round-trips/systems.ts'

export const ROUND_TRIP_MS = 200

export interface Row {
  readonly verb: Verb
  /** What another node has done with the key before. */
  readonly needs?: Verb
  readonly withJoin?: boolean
}

export const ROWS = {
  'join, and a first get': { verb: 'get', needs: 'put', withJoin: true },
  'get of a value': { verb: 'get', needs: 'put' },
  'get of an object': { verb: 'get', needs: 'putObject' },
  put: { verb: 'put' },
  'announce under a new topic': { verb: 'announce' },
  find: { verb: 'find', needs: 'announce' }
} as const satisfies Record<string, Row>

const FULL = { machines: 4, nodesEach: 16, settleMs: 15_000, objects: 150, samples: 7 }
const SHORT = { machines: 2, nodesEach: 3, settleMs: 2_000, objects: 5, samples: 1 }

export type Plan = typeof FULL & {
  /** The module of Halley. */
  readonly from: string
  readonly systems: readonly (keyof typeof SYSTEMS)[]
  readonly rows: readonly (keyof typeof ROWS)[]
  /** The percentages of packets that are dropped. */
  readonly losses: readonly number[]
}

export interface RoundTripsResult {
  readonly plan: typeof FULL
  readonly columns: readonly {
    readonly system: string
    readonly loss: number
    /** The round trips of each sample, or null if it has failed. */
    readonly rows: Readonly<Record<string, readonly (number | null)[]>>
  }[]
}

/** The module of Halley in a checkout, by default in this one. */
export function moduleOf(checkout: string | undefined): string {
  if (checkout === undefined) return 'halley'
  const from = resolve(checkout, 'dist/index.js')
  if (!existsSync(from)) throw new RangeError(`${checkout} is no installed checkout`)
  return from
}

export async function bench(checkout?: string, isShort = false): Promise<RoundTripsResult> {
  const from = moduleOf(checkout)
  const plan = isShort ? SHORT : FULL
  const run = (part: Partial<Plan>): Promise<RoundTripsResult['columns']> =>
    runIsolated('round-trips/main.ts', [JSON.stringify({ ...plan, from, ...part })])
  // The nodes of kad-dht would take the CPU from the others.
  const alone = await run({
    systems: ['kad-dht'],
    rows: ['join, and a first get', 'get of a value', 'put'],
    losses: [0],
    objects: 0
  })
  const together = await run({
    systems: ['halley', 'hyperdht'],
    rows: Object.keys(ROWS) as (keyof typeof ROWS)[],
    losses: [0, 5]
  })
  return { plan, columns: [...together, ...alone].sort((a, b) => a.loss - b.loss) }
}

export function show({
  plan: { machines, nodesEach, samples },
  columns
}: RoundTripsResult): string {
  const heads = columns.map(({ system, loss }) =>
    loss === 0 ? system : `${system}, ${loss} % of loss`
  )
  const isSameWork = (system: string, row: string) =>
    system === 'halley' || row !== 'get of an object'
  const rows = Object.keys(ROWS).map((row) => [
    row,
    ...columns.map(({ system, rows }) =>
      rows[row] && isSameWork(system, row) ? showTrips(rows[row]) : undefined
    )
  ])
  return [
    `${machines * nodesEach} nodes run on ${machines} machines, which are ${ROUND_TRIP_MS} ms apart. Each request comes from a new visiting node, a second after it has joined. A figure is the median of ${samples} requests, with the least and the most. All nodes keep their data in memory, and only Halley has objects with code. kad-dht runs on its own, without libp2p’s pings, which would use up the cores.`,
    table(['round trips', ...heads], rows)
  ].join('\n\n')
}

/** Such as `5.2 (4.3–6.1)`. */
export function showTrips(samples: readonly (number | null)[]): string {
  const trips = samples.filter((one) => one !== null)
  const failures = samples.length - trips.length
  const spread = `${median(trips)} (${Math.min(...trips)}–${Math.max(...trips)})`
  return [trips.length > 0 && spread, failures > 0 && `${failures} failed`]
    .filter(Boolean)
    .join(', ')
}
