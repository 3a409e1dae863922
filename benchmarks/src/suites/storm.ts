// Dynamo's measure of a cluster: the share of requests that succeed within 300 ms, at a fixed rate, while nodes fail. The files in storm/
// measure a row. This one chooses the rows and shows them.
import { type Cell, count, percent, sum, table, tableOfRecords } from '../figures.ts'
import { readResult } from '../results.ts'
import type { Audit } from '../storm/canaries.ts'
import { measureRow, type RowResult } from '../storm/measure.ts'
import { FULL, IN_FLIGHT, PATIENCE_MS, type Plan, ROWS, SHORT, TIMELY_MS } from '../storm/plan.ts'

export interface StormResult {
  readonly plan: Plan
  readonly rows: Readonly<Record<string, RowResult>>
}

export async function bench(input?: string, isShort = false): Promise<StormResult> {
  const plan = isShort ? SHORT : FULL
  const rows: Record<string, RowResult> = {}
  for (const name of chosenBy(input, isShort)) rows[name] = await measureRow(name, plan)
  return merge(readResult<StormResult>('storm')?.result, { plan, rows })
}

function chosenBy(input: string | undefined, isShort: boolean): string[] {
  const all = Object.keys(ROWS)
  if (input === undefined) return isShort ? ['values5'] : all.filter((name) => !ROWS[name]!.isOptional)
  const names = input.toLowerCase().match(/[^,\s]+/g)
  if (names === null || !names.every((name) => all.includes(name)))
    throw new RangeError(`${input} is not a list of rows. The rows are ${all.join(', ')}.`)
  return names
}

/** Saved rows stay only if they have the same plan, because the text above the table describes all rows. */
export function merge(saved: StormResult | undefined, fresh: StormResult): StormResult {
  if (saved === undefined || JSON.stringify(saved.plan) !== JSON.stringify(fresh.plan)) return fresh
  return { plan: fresh.plan, rows: { ...saved.rows, ...fresh.rows } }
}

export function show({ plan, rows }: StormResult): string {
  const names = Object.keys(ROWS).filter((name) => name in rows)
  return [
    `Requests arrive at half of each cluster's own peak, whether or not earlier ones have been answered. The peak is the rate with ${IN_FLIGHT} requests in flight. There are ${count(plan.keys)} keys of 1 KB, one request in five writes, and a client gives up after ${PATIENCE_MS / 1_000} s. All nodes share one core, and the clients have another.`,
    'Each cluster was measured once, at the time shown: `storm=ROW,ROW` replaces only those rows. To detect lost writes, two new keys a second are written during the events, and the acknowledged ones are read at the end.',
    tableOfRecords(names.map((name) => clusterRecord(name, rows[name]!))),
    `An event lasts ${plan.eventSeconds} s. A node that no client uses is paused, or is killed and then restarted, or the rate surges to twice the peak, or a node joins. A cluster has recovered once 99 % of requests succeed within ${TIMELY_MS} ms in each of ${plan.healthySeconds} consecutive seconds. The figures cover the event, the recovery and those seconds. A percentile says "failed" if it falls among the failed requests. If a cluster serves most of a surge, its peak was measured too low, and all its events were lighter than they should be.`,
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
  if (result.victim !== undefined) notes.push(`a ${result.victim} is paused`)
  if (!result.isPinned) notes.push('sharing all cores with the clients')
  return {
    cluster: `${name}: ${notes.join(', ')}`,
    'peak, requests a second': result.peak,
    'lost writes': result.audit === undefined ? 'the run failed' : showAudit(result.audit),
    'measured, UTC': result.at.slice(0, 16).replace('T', ' '),
    Halley: ROWS[name]!.workload === 'etcd' ? undefined : result.version
  }
}

function showAudit({ acknowledged, lost, unreadable }: Audit): string {
  return `${lost} of ${acknowledged}${unreadable > 0 ? `, and ${unreadable} unreadable` : ''}`
}

function eventLines(name: string, { events }: RowResult, plan: Plan): Cell[][] {
  return events.map((result, at) => {
    const failures = sum(Object.values(result.failures))
    const beganUnhealthy = events[at - 1]?.recoverySeconds === 'unrecovered'
    return [
      `${name}: ${result.event}${beganUnhealthy ? ', before it had recovered' : ''}`,
      result.timelyPercent,
      result.recoverySeconds === 'unrecovered' ? `over ${plan.maxRecoverySeconds}` : result.recoverySeconds,
      result.p99Ms,
      result.p999Ms,
      result.requests,
      failures,
      percent((result.failures.BUSY ?? 0) / failures),
      result.largestMb
    ]
  })
}
