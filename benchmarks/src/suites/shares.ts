// Measures the latency of a page's visitors while one of them sends the most expensive requests
// that it can (heavy-visitor.ts). One process of `halley start` serves them all, and phases with
// and without the heavy visitor alternate.

import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { setTimeout } from 'node:timers/promises'
import { Worker } from 'node:worker_threads'
import { figure, meaningOfSpread, quantile, table } from '../figures.ts'
import { OPERATOR, startNodes } from '../nodes.ts'
import { across, byRow, most, type Runs, repeated, total } from '../runs.ts'
import { type HttpClient, httpClient } from '../systems/program.ts'
import {
  FLOODS,
  type Flood,
  headersOf,
  IN_FLIGHT,
  SEATS,
  type Tally,
  TOKENS
} from './heavy-visitor.ts'

const OTHERS = { visitors: 20, perSecond: 300 }

/**
 * The lengths of the phases. In `burst`, the heavy visitor has just begun, and uses up the
 * allowance that it may spend at once. If `flooded` were shorter, one checkpoint would decide the
 * p99.
 */
const PHASE_MS = { warmUp: 30_000, quiet: 3_000, burst: 1_500, flooded: 10_000 }

interface Latency {
  readonly p50: number
  readonly p99: number
  readonly failed: number
}

export interface SharesResult {
  readonly quiet: Latency
  readonly floods: readonly (Latency &
    Tally & { readonly flood: Flood; readonly burstMs: number })[]
}

export const bench = repeated(async (_input, isShort): Promise<SharesResult> => {
  await using nodes = await startNodes(1, {
    flags: ['--http-proxy', '127.0.0.1'],
    files: {
      '--tokens': `operate ${OPERATOR}\ncall:seats ${TOKENS.page}\nowned ${TOKENS.owned}\n`
    },
    classes: { seats: SEATS }
  })
  const url = nodes.url()
  using client = httpClient(url)
  await using heavy = new Worker(new URL('./heavy-visitor.ts', import.meta.url), {
    workerData: { url }
  })
  const tell = async <T>(order: Flood | 'stop'): Promise<T> => {
    heavy.postMessage(order)
    return (await once(heavy, 'message'))[0]
  }
  const phase = (name: keyof typeof PHASE_MS) =>
    visit(client, (isShort ? 0.05 : 1) * PHASE_MS[name])
  await phase('warmUp')
  const [quiet, floods]: [number[], SharesResult['floods'][number][]] = [[], []]
  for (const flood of Object.keys(FLOODS) as Flood[]) {
    quiet.push(...(await phase('quiet')))
    await tell(flood)
    const burstMs = figure(Math.max(...(await phase('burst')).filter(Number.isFinite)))
    floods.push({
      flood,
      burstMs,
      ...latencyOf(await phase('flooded')),
      ...(await tell<Tally>('stop'))
    })
  }
  return { quiet: latencyOf(quiet), floods }
})

/**
 * Sends calls at a steady rate, whether or not earlier ones are answered. Returns their latencies;
 * NaN for those that failed.
 */
async function visit(client: HttpClient, ms: number): Promise<number[]> {
  const call = async (number: number): Promise<number> => {
    const visitor = number % OTHERS.visitors
    const path = `/v1/classes/seats/show-${visitor}/${number % 7 === 0 ? 'book' : 'isFree'}`
    const headers = { ...headersOf(`10.1.0.${visitor}`), 'idempotency-key': randomUUID() }
    const sent = performance.now()
    const { status } = await client.ask('POST', path, `[${number % 100}]`, headers)
    return status === 200 ? performance.now() - sent : Number.NaN
  }
  const [calls, begun]: [Promise<number>[], number] = [[], performance.now()]
  for (let passed = 0; passed < ms; passed = performance.now() - begun) {
    while (calls.length <= (passed * OTHERS.perSecond) / 1_000) calls.push(call(calls.length))
    await setTimeout(1)
  }
  return Promise.all(calls)
}

function latencyOf(samples: readonly number[]): Latency {
  const served = samples.filter(Number.isFinite)
  const failed = samples.length - served.length
  return { p50: figure(quantile(served, 0.5)), p99: figure(quantile(served, 0.99)), failed }
}

export function show(runs: Runs<SharesResult>): string {
  const latencies = (row: readonly Latency[]) => [
    across(row, ({ p50 }) => p50),
    across(row, ({ p99 }) => p99),
    total(row, ({ failed }) => failed)
  ]
  const ofOthers = ['p50, ms', 'p99, ms', 'failed', 'slowest at first, ms']
  const heads = ['the heavy visitor sends', ...ofOthers, 'flood: served', 'flood: BUSY']
  const quiet = ['nothing', ...latencies(runs.map((run) => run.quiet)), '', '', '']
  const floods = byRow(runs, (run) => run.floods).map((row) => [
    FLOODS[row[0].flood],
    ...latencies(row),
    most(row, ({ burstMs }) => burstMs),
    ...(['taken', 'refused'] as const).map((name) => across(row, (run) => run[name]))
  ])
  return [
    `This table shows what ordinary visitors notice when one visitor floods a node, and is held to its [fair share](../../docs/operate/resources.md#fair-shares). At one node, ${OTHERS.visitors} visitors make ${OTHERS.perSecond} calls a second, a seventh of which write, while one more keeps ${IN_FLIGHT} requests in flight. The first four columns are about the ordinary visitors, and the last two count the requests of the flood. "Slowest at first" is the slowest call in the flood’s first ${PHASE_MS.burst / 1_000} s, which the percentiles leave out. ${meaningOfSpread(runs.length)}`,
    table(heads, [quiet, ...floods])
  ].join('\n\n')
}
