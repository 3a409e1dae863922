// Dynamo's measure of a cluster: the share of requests that succeed within 300 ms, at a fixed rate,
// while nodes fail. The files in storm/ measure the rows. This one chooses and shows them.
import {
  type Cell,
  count,
  median,
  percent,
  showRounds,
  sum,
  table,
  tableOfRecords,
  withSpread
} from '../figures.ts'
import { readResult } from '../results.ts'
import type { Audit } from '../storm/canaries.ts'
import type { EventResult } from '../storm/events.ts'
import { measureRows, type RowResult } from '../storm/measure.ts'
import { FULL, IN_FLIGHT, PATIENCE_MS, type Plan, ROWS, SHORT, TIMELY_MS } from '../storm/plan.ts'

export interface StormResult {
  readonly plan: Plan
  readonly rows: Readonly<Record<string, RowResult>>
}

export async function bench(input?: string, isShort = false): Promise<StormResult> {
  const plan = isShort ? SHORT : FULL
  const rows: Record<string, RowResult> = {}
  // Only clusters of one size are compared, and all sizes together would not fit into memory.
  for (const names of Map.groupBy(chosenBy(input, isShort), (name) => ROWS[name]!.nodes).values())
    Object.assign(rows, await measureRows(names, plan))
  return merge(readResult<StormResult>('storm')?.result, { plan, rows })
}

function chosenBy(input: string | undefined, isShort: boolean): string[] {
  const all = Object.keys(ROWS)
  if (input === undefined)
    return isShort ? ['values5'] : all.filter((name) => !ROWS[name]!.isOptional)
  const names = input.toLowerCase().match(/[^,\s]+/g)
  if (names === null || !names.every((name) => all.includes(name)))
    throw new RangeError(`${input} is not a list of rows. The rows are ${all.join(', ')}.`)
  return [...new Set(names)]
}

/**
 * Adds the new rows to the saved ones. Saved rows stay only if they were measured with the same
 * plan, because the text above the table describes all rows.
 */
export function merge(saved: StormResult | undefined, fresh: StormResult): StormResult {
  if (saved === undefined || JSON.stringify(saved.plan) !== JSON.stringify(fresh.plan)) return fresh
  return { plan: fresh.plan, rows: { ...saved.rows, ...fresh.rows } }
}

export function show({ plan, rows }: StormResult): string {
  const names = Object.keys(ROWS).filter((name) => name in rows)
  return [
    `Requests arrive at half of each cluster's own peak, whether or not earlier ones have been answered. The peak is the rate with ${IN_FLIGHT} requests in flight. There are ${count(plan.keys)} keys of 1 KB, one request in five writes, and a client gives up after ${PATIENCE_MS / 1_000} s. All nodes share one core, and the clients have another.`,
    `Clusters with the same time of measurement ran side by side, and took turns for ${plan.rounds} rounds: \`storm=ROW,ROW\` replaces only those rows. A cluster waits for its turn on the clients’ core. The cold peak is measured once, after the keys have been created. Five nodes then warm up for ${plan.warmUpSeconds} s, and more nodes for longer. To detect lost writes, two new keys a second are written throughout, and the acknowledged ones are read at the end.`,
    tableOfRecords(names.map((name) => clusterRecord(name, rows[name]!))),
    `An event lasts ${plan.eventSeconds} s. A node that no client uses is paused, or is killed and then restarted, or the rate surges to twice the peak, or a node joins. A join is measured only once, and etcd’s failing node is a follower. A cluster has recovered once 99 % of requests succeed within ${TIMELY_MS} ms in each of ${plan.healthySeconds} consecutive seconds. The figures cover the event, the recovery and those seconds. Recoveries and percentiles are listed for each round, and requests and failures are added up. A percentile says "failed" if it falls among the failed requests. If a cluster serves most of a surge, its peak was measured too low, and all its events were lighter than they should be.`,
    table(
      [
        'event',
        `% within ${TIMELY_MS} ms`,
        'seconds to recover',
        'p99, ms',
        'p99.9, ms',
        'requests',
        'failures',
        'of them `BUSY`',
        'largest node, MB'
      ],
      names.flatMap((name) => eventLines(name, rows[name]!, plan))
    )
  ].join('\n\n')
}

function clusterRecord(name: string, result: RowResult): Record<string, Cell> {
  const notes = [ROWS[name]!.title]
  if (!result.isPinned) notes.push('sharing all cores with the clients')
  return {
    cluster: `${name}: ${notes.join(', ')}`,
    'peak, requests a second': showRounds(result.peaks),
    'cold peak': result.coldPeak,
    'lost writes': result.audit === undefined ? 'the run failed' : showAudit(result.audit),
    'measured, UTC': result.at.slice(0, 16).replace('T', ' ')
  }
}

function showAudit({ acknowledged, lost, unreadable }: Audit): string {
  return `${lost} of ${acknowledged}${unreadable > 0 ? `, and ${unreadable} unreadable` : ''}`
}

function eventLines(name: string, { events }: RowResult, plan: Plan): Cell[][] {
  const recoveryOf = ({ recoverySeconds }: EventResult) =>
    recoverySeconds === 'unrecovered' ? `over ${plan.maxRecoverySeconds}` : recoverySeconds
  return Array.from(
    Map.groupBy(events, ({ event }) => event),
    ([event, rounds]) => {
      const each = (of: (round: EventResult) => string | number): string =>
        rounds
          .map(of)
          .map((cell) => (typeof cell === 'string' ? cell : count(cell)))
          .join(' / ')
      const failures = sum(rounds.flatMap((round) => Object.values(round.failures)))
      return [
        `${name}: ${event}`,
        showTimely(rounds),
        each(recoveryOf),
        each(({ p99Ms }) => p99Ms),
        each(({ p999Ms }) => p999Ms),
        sum(rounds.map(({ requests }) => requests)),
        failures,
        percent(sum(rounds.map((round) => round.failures.BUSY ?? 0)) / failures),
        Math.max(...rounds.map(({ largestMb }) => largestMb))
      ]
    }
  )
}

/**
 * The median percentage of one event's rounds, and the range in full, because `99.9 ± 4` would
 * suggest more than 100 %.
 */
export function showTimely(rounds: readonly EventResult[]): string {
  const shares = rounds.map(({ timelyPercent }) => timelyPercent)
  const [least, most] = [Math.min(...shares), Math.max(...shares)]
  return withSpread(median(shares), 0, least < most ? [least, most] : undefined)
}
