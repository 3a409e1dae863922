// The README's table of speed: an excerpt of the results that the manual shows in full.
import { count, sum, table } from './figures.ts'
import { IN_FLIGHT, type OneSize, PEERS, rowOf } from './suites/peers.ts'
import type { UnseenResult } from './suites/unseen.ts'

const SYSTEMS = { halley: 'Halley', hyperdht: 'hyperdht', 'kad-dht': 'kad-dht' }
const UNSEEN_NODES = 200

/** A dash stands for what was not measured. */
export function summaryOf({ nodes, rows, failures }: OneSize, unseen: UnseenResult = []): string {
  const median = (step: string) => (name: string) => {
    const row = rowOf(rows, name, step, IN_FLIGHT[0])
    return row && cell(row.p50Ms, sum(Object.values(row.failures)))
  }
  const cpu = (figure: 'getCpuMs' | 'putCpuMs') => (name: string) => {
    const row = unseen.find(({ system, size }) => system === name && size === UNSEEN_NODES)
    return row && cell(row[figure], row.failures)
  }
  const lines = {
    [`get, known key, ${nodes} nodes: median`]: median('get'),
    [`get, unseen key, ${UNSEEN_NODES} nodes: CPU`]: cpu('getCpuMs'),
    [`put, ${nodes} nodes: median`]: median('put'),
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

function cell(ms: number, failures: number): string {
  return `${count(ms)} ms${failures > 0 ? ` (${count(failures)} failed)` : ''}`
}
