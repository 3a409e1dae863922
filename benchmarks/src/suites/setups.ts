// The counters of the suite `counters` in other setups of three nodes: always-writable, far apart,
// and after the death of their leader.
import { count, showMedian, table } from '../figures.ts'
import { COLUMNS, type CountersResult, type Row, runContenders } from './counters.ts'

export function bench(_input?: string, isShort = false): Promise<CountersResult> {
  return runContenders(['--setups'], isShort)
}

export function show({ rows }: CountersResult): string {
  const nameOf = (system: Row['system']): string =>
    system === 'etcd' ? system : `Halley, ${system}`
  const pauses = [...Map.groupBy(rows, ({ system }) => system)].map(([system, kills]) => {
    const times = kills.map(({ pauseMs }) => pauseMs)
    return [nameOf(system), `${count(Math.min(...times))} to ${count(Math.max(...times))}`]
  })
  return [
    'These are the changes a second of [that counter](#a-busy-object) in other setups of three nodes.',
    table(
      ['', 'round trip, ms', ...COLUMNS, 'failed'],
      rows
        .filter(({ rates }) => rates.length > 0)
        .map(({ system, rttMs, rates, failed }) => [
          nameOf(system),
          rttMs,
          ...rates.map((rate) => showMedian(rate, 'perSecond')),
          failed
        ])
    ),
    'Changes pause when the node that orders them is killed. That node is killed twice: once without a delay between the nodes, and once with it.',
    table(['', 'pause, ms'], pauses)
  ].join('\n\n')
}
