// The README's table of speed: an excerpt of the results that the manual shows in full.
import { count, showMedian, showRounds, sum, table } from './figures.ts'
import { IN_FLIGHT, type OneSize, PEERS, rowOf } from './suites/peers.ts'
import { type RoundTripsResult, showTrips } from './suites/round-trips.ts'
import type { UnseenResult } from './suites/unseen.ts'

const SYSTEMS = { halley: 'Halley', hyperdht: 'hyperdht', 'kad-dht': 'kad-dht' }
const UNSEEN_NODES = 200

/** A dash stands for what was not measured. */
export function summaryOf(
  { nodes, rows, failures }: OneSize,
  unseen: UnseenResult = [],
  trips: RoundTripsResult['columns'] = []
): string {
  const known = (step: string, figure: 'p50Ms' | 'cpuMs') => (name: string) => {
    const row = rowOf(rows, name, step, IN_FLIGHT[0])
    return row && cell(`${showMedian(row, figure)} ms`, sum(Object.values(row.failures)))
  }
  const cpu = (figure: 'getCpuMs' | 'putCpuMs') => (name: string) => {
    const row = unseen.find(({ system, size }) => system === name && size === UNSEEN_NODES)
    return row && cell(`${showRounds(row[figure])} ms`, row.failures)
  }
  const roundTrips = (row: string) => (name: string) => {
    const samples = trips.find(({ system, loss }) => system === name && loss === 0)?.rows[row]
    return samples && showTrips(samples)
  }
  const lines = {
    'join and get: round trips': roundTrips('join, and a first get'),
    'get after joining: round trips': roundTrips('get of a value'),
    'put after joining: round trips': roundTrips('put'),
    [`get, ${nodes} nodes: median time`]: known('get', 'p50Ms'),
    [`put, ${nodes} nodes: median time`]: known('put', 'p50Ms'),
    [`get, ${nodes} nodes: CPU`]: known('get', 'cpuMs'),
    [`put, ${nodes} nodes: CPU`]: known('put', 'cpuMs'),
    [`get, ${UNSEEN_NODES} nodes: CPU`]: cpu('getCpuMs'),
    [`put, ${UNSEEN_NODES} nodes: CPU`]: cpu('putCpuMs'),
    'a put is': (name: string) => PEERS.find((peer) => peer.name === name)?.acknowledged
  }
  const heads = Object.entries(SYSTEMS).map(([name, head]) =>
    failures?.[name] === undefined ? head : `${head} (failed)`
  )
  return table(
    ['', ...heads],
    Object.entries(lines).map(([label, cellOf]) => [label, ...Object.keys(SYSTEMS).map(cellOf)])
  )
}

function cell(text: string, failures: number): string {
  return `${text}${failures > 0 ? ` (${count(failures)} failed)` : ''}`
}
