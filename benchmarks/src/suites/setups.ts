// The counters of the suite `counters` in other setups of three nodes: always-writable, far apart, and after the death of their leader.
import { table } from '../figures.ts'
import { COLUMNS, type CountersResult, type Row, runContenders } from './counters.ts'

export function bench(_input?: string, isShort = false): Promise<CountersResult> {
  return runContenders(['--setups'], isShort)
}

export function show({ rows }: CountersResult): string {
  const nameOf = (system: Row['system']): string => (system === 'etcd' ? system : `Halley, ${system}`)
  return [
    'These are the changes a second of [that counter](#a-busy-object) on three nodes, and the pause after the node that orders them is killed.',
    table(
      ['', 'round trip, ms', ...COLUMNS, 'failed', 'pause, ms'],
      rows.map(({ system, rttMs, perSecond, failed, pauseMs }) => [
        ...[nameOf(system), rttMs, ...COLUMNS.map((_, at) => perSecond[at])],
        ...[failed, pauseMs]
      ])
    )
  ].join('\n\n')
}
