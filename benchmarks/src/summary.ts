// The README's table of speed: an excerpt of the results that the manual shows in full.
//
// Each row shows one event, in which all systems do the same work. That rules out the puts of the suite `dht`, which only Halley writes to disk.
import { count, percent, showMedian, showRounds, sum, table } from './figures.ts'
import { TIMELY_MS } from './storm/plan.ts'
import type { Cost } from './suites/counters.ts'
import { IN_FLIGHT, type OneSize, rowOf } from './suites/peers.ts'
import { type RoundTripsResult, showTrips } from './suites/round-trips.ts'
import type { StormResult } from './suites/storm.ts'
import type { UnseenResult } from './suites/unseen.ts'

const SYSTEMS = { halley: 'Halley', hyperdht: 'hyperdht', 'kad-dht': 'kad-dht', etcd: 'etcd' }
const UNSEEN_NODES = 200

/** A dash stands for what was not measured. */
export function summaryOf(
  { nodes, rows, failures }: OneSize,
  unseen: UnseenResult = [],
  trips: RoundTripsResult['columns'] = [],
  storm: StormResult['rows'] = {},
  costs: readonly Cost[] = []
): string {
  const clusters: Partial<StormResult['rows']> = { halley: storm.values5, etcd: storm.etcd5 }
  const roundTrips = (row: string) => (name: string) => {
    const samples = trips.find(({ system, loss }) => system === name && loss === 0)?.rows[row]
    return samples && showTrips(samples)
  }
  const readTime = (name: string) => {
    const row = rowOf(rows, name, 'get', IN_FLIGHT[0])
    return row && cell(`${showMedian(row, 'p50Ms')} ms`, sum(Object.values(row.failures)))
  }
  const writeCpu = (name: string) => {
    const row = unseen.find(({ system, size }) => system === name && size === UNSEEN_NODES)
    return row && cell(`${showRounds(row.putCpuMs)} ms`, row.failures)
  }
  const changeRate = (name: string) => {
    const cost = costs.find((one) => one.name === 'many3')
    const figures = { halley: cost?.halley, etcd: cost?.peer }[name]
    return figures && showMedian(figures, 'perSecond')
  }
  const timelyShare = (fault: string) => (name: string) => {
    const result = clusters[name]?.events.find(({ event }) => event === fault)
    return result && percent(result.timelyPercent / 100)
  }
  const lines = {
    'Round trips to join a network and read a key': roundTrips('join, and a first get'),
    'Round trips for the first write after joining': roundTrips('put'),
    [`Time of a read, ${nodes} nodes`]: readTime,
    [`CPU time of a write, summed over ${UNSEEN_NODES} nodes`]: writeCpu,
    'Durable writes a second, 3 nodes, 1,000 keys': changeRate,
    [`Served within ${TIMELY_MS} ms, 1 of 5 nodes paused`]: timelyShare('pause'),
    [`Served within ${TIMELY_MS} ms, 1 of 5 nodes restarted`]: timelyShare('restart')
  }
  const heads = Object.entries(SYSTEMS).map(([name, head]) =>
    failures?.[name] === undefined ? head : `${head} (failed)`
  )
  return table(
    ['', ...heads],
    Object.entries(lines).map(([label, cellOf]) => [
      label,
      ...Object.keys(SYSTEMS).map((name) => cellOf(name))
    ])
  )
}

function cell(text: string, failures: number): string {
  return `${text}${failures > 0 ? ` (${count(failures)} failed)` : ''}`
}
