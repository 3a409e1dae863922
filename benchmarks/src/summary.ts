// The README's table of speed: headline figures of the published tables.
//
// Each row shows one event, in which all systems do the same work, at the same time or in turns.
// That rules out the puts of the suite `dht`, which only Halley writes to disk, and the round trips
// of kad-dht, which runs on its own.
import { count, showMedian, showRounds, sum, table } from './figures.ts'
import { readResult, type Written } from './results.ts'
import { TIMELY_MS } from './storm/plan.ts'
import type { CountersResult } from './suites/counters.ts'
import { IN_FLIGHT, type PeersResult, rowOf } from './suites/peers.ts'
import { type RoundTripsResult, showTrips } from './suites/round-trips.ts'
import { type StormResult, showTimely } from './suites/storm.ts'
import type { UnseenResult } from './suites/unseen.ts'

const SYSTEMS = { halley: 'Halley', hyperdht: 'hyperdht', 'kad-dht': 'kad-dht', etcd: 'etcd' }
const UNSEEN_NODES = 200

interface Sources {
  readonly trips: Written<RoundTripsResult>
  readonly known: Written<PeersResult>
  readonly unseen: Written<UnseenResult>
  readonly counters: Written<CountersResult>
  readonly storm: Written<StormResult>
}

export function readSources(): Sources {
  return {
    trips: readResult('round-trips')!,
    known: readResult('dht')!,
    unseen: readResult('unseen')!,
    counters: readResult('counters')!,
    storm: readResult('storm')!
  }
}

/**
 * The label, the result that it is from, and the cell of each system. An undefined cell becomes a
 * dash.
 */
type Line = readonly [string, Written, (system: string) => string | undefined]

export function summaryOf({ trips, known, unseen, counters, storm }: Sources): string {
  const { nodes, rows, failures } = known.result.networks[0]!
  const { values5, etcd5 } = storm.result.rows
  const roundTrips = (row: string) => (name: string) => {
    const samples = trips.result.columns.find(({ system, loss }) => system === name && loss === 0)
      ?.rows[row]
    return name === 'kad-dht' ? undefined : samples && showTrips(samples)
  }
  const readTime = (name: string) => {
    const row = rowOf(rows, name, 'get', IN_FLIGHT[0])
    return row && showMedian(row, 'p50Ms') + failedNote(sum(Object.values(row.failures)))
  }
  const writeCpu = (name: string) => {
    const row = unseen.result.find(({ system, size }) => system === name && size === UNSEEN_NODES)
    return (
      row && showRounds(row.putCpuMs) + coldNote(row.coldPutCpuMs[0]) + failedNote(row.failures)
    )
  }
  const changeRate = (name: string) => {
    const cost = counters.result.costs.find((one) => one.name === 'many3')
    const figures = { halley: cost?.halley, etcd: cost?.peer }[name]
    return figures && showMedian(figures, 'perSecond') + coldNote(figures.coldPerSecond)
  }
  const clusterOf = (name: string) => ({ halley: values5, etcd: etcd5 })[name]
  const peak = (name: string) => {
    const cluster = clusterOf(name)
    return cluster && showRounds(cluster.peaks) + coldNote(cluster.coldPeak)
  }
  const timelyShare = (fault: string) => (name: string) => {
    const rounds = clusterOf(name)?.events.filter(({ event }) => event === fault)
    return rounds && showTimely(rounds)
  }
  const clusters = { ...storm, at: (values5 ?? storm).at }
  const lines: readonly Line[] = [
    ['Round trips to join a network and read a key', trips, roundTrips('join, and a first get')],
    ['Round trips for the first write after joining', trips, roundTrips('put')],
    [`Time of a read in ms, ${nodes} nodes`, known, readTime],
    [`CPU time of a write in ms, summed over ${UNSEEN_NODES} nodes`, unseen, writeCpu],
    ['Durable writes a second, 3 nodes, 1,000 keys', counters, changeRate],
    ['Requests a second, 5 nodes on one core', clusters, peak],
    [`% served within ${TIMELY_MS} ms, 1 of 5 nodes paused`, clusters, timelyShare('pause')],
    [`% served within ${TIMELY_MS} ms, 1 of 5 nodes restarted`, clusters, timelyShare('restart')]
  ]
  const heads = Object.entries(SYSTEMS).map(([name, head]) =>
    failures?.[name] === undefined ? head : `${head} (failed)`
  )
  return table(
    ['', ...heads, 'measured', 'Node'],
    lines.map(([label, { at, machine }, cellOf]) => [
      label,
      ...Object.keys(SYSTEMS).map(cellOf),
      at.slice(0, 10),
      machine.node
    ])
  )
}

function coldNote(cold: number | undefined): string {
  return `; cold ${count(cold)}`
}

function failedNote(failures: number): string {
  return failures > 0 ? ` (${count(failures)} failed)` : ''
}
