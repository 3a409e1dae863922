// Compares Halley's main job, an object that changes, with workerd and etcd: durable counters over HTTP, loaded by wrk.
import { fileURLToPath } from 'node:url'
import { Program } from '../../../test/support/program.ts'
import { installWorkerd, WORKERD_VERSION } from '../counters/workerd.ts'
import { figure, table } from '../figures.ts'
import { isInstalled } from '../systems/program.ts'

const MAIN = fileURLToPath(new URL('../counters/main.ts', import.meta.url))

export interface Row {
  readonly system: 'ordered' | 'always-writable' | 'workerd' | 'etcd'
  readonly nodes: number
  readonly rttMs: number
  /** For each of COLUMNS. */
  readonly perSecond: readonly number[]
  readonly failed: number
  readonly pauseMs: number | null
}

export interface CountersResult {
  readonly etcd: string
  readonly workerd: string
  readonly rows: readonly Row[]
}

const COLUMNS = ['1 object, 1 client', '1 object, 64 clients', '1,000 objects, 64 clients']

const TARGETS = [
  { peer: 'workerd', column: 1, ratio: 3 },
  { peer: 'etcd', column: 1, ratio: 2 },
  { peer: 'etcd', column: 2, ratio: 1 },
  { peer: 'etcd', column: 0, ratio: 0.8 }
] as const

export async function bench(_input?: string, isShort = false): Promise<CountersResult> {
  if (!isInstalled('wrk') || !isInstalled('etcd'))
    throw new RangeError(
      'This suite needs wrk and etcd. Debian has them in the packages wrk and etcd-server.'
    )
  await installWorkerd()
  const [etcd = ''] = /\d[\d.]+/.exec(await new Program('etcd', ['--version']).succeeds()) ?? []
  const program = new Program(process.execPath, [MAIN, ...(isShort ? ['--short'] : [])], {
    stderr: 'inherit'
  })
  return { etcd, workerd: WORKERD_VERSION, rows: JSON.parse(await program.succeeds()) }
}

export function show({ etcd, workerd, rows }: CountersResult): string {
  const near = rows.filter(({ rttMs }) => rttMs === 0)
  const ratios = TARGETS.map(({ peer, column, ratio }) => {
    const theirs = near.find(({ system }) => system === peer) as Row
    const ours = near.filter(({ system, nodes }) => nodes === theirs.nodes && system !== peer)
    const of = ({ perSecond }: Row): number => perSecond[column] as number
    return [`${COLUMNS[column]}, beside ${peer}`, ...ours.map((row) => figure(of(row) / of(theirs))), ratio]
  })
  return [
    `Changes a second of durable counters, over HTTP with \`wrk\`, with default flags; medians of 3 rounds. Clients use all nodes. Halley runs a method of a class, workerd ${workerd} one of a Durable Object with SQLite, and etcd ${etcd} a plain put. A change is acknowledged when it is synced to the one disk, or to two of three.`,
    table(
      ['', 'nodes', 'round trip, ms', ...COLUMNS, 'failed', 'ms until a killed leader is replaced'],
      rows.map(({ system, nodes, rttMs, perSecond, failed, pauseMs }) => [
        system === 'workerd' || system === 'etcd' ? system : `Halley, ${system}`,
        ...[nodes, nodes === 1 ? null : rttMs, ...perSecond, failed, pauseMs]
      ])
    ),
    table(['ratio', 'ordered', 'always-writable', 'target'], ratios)
  ].join('\n\n')
}
