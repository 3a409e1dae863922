// Compares Halley's main job, an object that changes, with workerd and etcd: the rate and the CPU
// time of durable changes.
import { Program } from '../../../test/support/program.ts'
import { CASES, type Case, type Rate } from '../counters/loads.ts'
import { installWorkerd, WORKERD_VERSION } from '../counters/workerd.ts'
import { type Cell, figure, type Medians, ratio, showMedian, table } from '../figures.ts'
import { runIsolated } from '../isolated.ts'
import { isInstalled } from '../systems/program.ts'

export interface Row {
  readonly system: 'ordered' | 'always-writable' | 'workerd' | 'etcd'
  readonly nodes: number
  readonly rttMs: number
  /** For each of COLUMNS. */
  readonly rates: readonly Medians<'perSecond'>[]
  readonly failed: number
  /** From the death of the leader until a change succeeds. */
  readonly pauseMs: number
}

export const MEASURED = ['perSecond', 'medianMs', 'p99Ms', 'cpuUs'] as const
export const WORK = ['messages', 'commits', 'writtenKb'] as const

export interface Figures
  extends Omit<Rate, 'succeeded'>,
    Pick<Medians<(typeof MEASURED | typeof WORK)[number]>, 'plusMinus' | 'wide'> {
  /** The rate in the first seconds after the start. Only the first load of a system has one. */
  readonly coldPerSecond?: number
  /** The CPU time of all nodes for one call. */
  readonly cpuUs: number
  /**
   * Of Halley, for one call: messages between nodes, syncs of the disks, and what is written to
   * sockets and files.
   */
  readonly messages?: number
  readonly commits?: number
  readonly writtenKb?: number
}

export interface Cost {
  /** One of CASES. */
  readonly name: string
  readonly halley: Figures
  readonly peer?: Figures
}

export interface CountersResult {
  readonly etcd: string
  readonly workerd: string
  readonly rows: readonly Row[]
  readonly costs: readonly Cost[]
}

export const ROUNDS = 3
export const COLD_SECONDS = 2
/**
 * The warm-up of Halley under the `heaviest` load and under the `lone` client at each node, and
 * that of a `peer`.
 */
export const WARM_SECONDS = { heaviest: 30, lone: 7, peer: 4 }

export const COLUMNS = ['1 object, 1 client', '1 object, 64 clients', '1,000 objects, 64 clients']

export async function bench(input?: string, isShort = false): Promise<CountersResult> {
  const names = input?.toLowerCase().split(',') ?? []
  if (!names.every((name) => Object.hasOwn(CASES, name)))
    throw new RangeError(`${input} is not a list of rows (${Object.keys(CASES).join(', ')}).`)
  await installWorkerd()
  return runContenders(names, isShort)
}

/** Runs counters/main.ts with these arguments, and adds the versions of etcd and workerd. */
export async function runContenders(
  words: readonly string[],
  isShort: boolean
): Promise<CountersResult> {
  if (!isInstalled('wrk') || !isInstalled('etcd'))
    throw new RangeError(
      'This suite needs wrk and etcd. Debian has them in the packages wrk and etcd-server.'
    )
  const [etcd = ''] = /\d[\d.]+/.exec(await new Program('etcd', ['--version']).succeeds()) ?? []
  const args = [...words, ...(isShort ? ['--short'] : [])]
  const tables = await runIsolated<Pick<CountersResult, 'rows' | 'costs'>>('counters/main.ts', args)
  return { etcd, workerd: WORKERD_VERSION, ...tables }
}

export function show({ etcd, workerd, costs }: CountersResult): string {
  return [
    `These tables show how many durable changes each system makes with its default flags. Halley runs a method of a deployed class, and workerd ${workerd} one of a single Durable Object with SQLite, because it is slower with many. etcd ${etcd} makes a plain put. A change is acknowledged when it is synced to the one disk, or to two of three.`,
    `Clients use all nodes, over HTTP with \`wrk\` unless a row says otherwise. Halley is first loaded for ${WARM_SECONDS.heaviest} s, and then by the lone client for ${WARM_SECONDS.lone} s at each node, so that V8 compiles its code. A peer is native code, and is loaded for ${WARM_SECONDS.peer} s. Each figure is the median of ${ROUNDS} rounds, in which the systems take turns. The cold rate is that of a system’s first ${COLD_SECONDS} s, so it has one only under its first load.`,
    ...showCosts(costs)
  ].join('\n\n')
}

function showCosts(costs: readonly Cost[]): string[] {
  const cells = (one: Figures) => MEASURED.map((name) => showMedian(one, name))
  const heads = ['calls a second', 'median, ms', 'p99, ms', 'CPU, µs']
  const withCold = (warm: readonly Cell[], cold: Cell): Cell[] => warm.toSpliced(1, 0, cold)
  const bothHeads = heads.toSpliced(1, 0, 'cold')
  const [compared, work, alone]: [Cell[][], Cell[][], Cell[][]] = [[], [], []]
  for (const { name, halley, peer } of costs) {
    const { title, nodes } = CASES[name] as Case
    if (peer === undefined) {
      alone.push([
        title,
        ...cells(halley),
        figure((halley.cpuUs * halley.perSecond) / 1e6),
        halley.failed
      ])
      continue
    }
    const ours = withCold(cells(halley), halley.coldPerSecond)
    const theirs = [nodes === 1 ? 'workerd' : 'etcd', ...withCold(cells(peer), peer.coldPerSecond)]
    compared.push([
      title,
      ...ours,
      ...theirs,
      ratio(peer.cpuUs, halley.cpuUs),
      halley.failed + peer.failed
    ])
    if (halley.commits !== undefined)
      work.push([title, ...WORK.map((name) => showMedian(halley as Required<Figures>, name))])
  }
  return [
    ...introduced(
      'The first table compares a counter that 64 clients call, or one. A lone client is the usual case in a lightly loaded cluster, and the most expensive: its calls share no sync and no message. The CPU time is that of all nodes for one call. The ratio is the peer’s CPU time divided by Halley’s, so below 1, the peer wins. The WebSockets are those of `halley-dht/client`, which shares the cores with the nodes and so lowers their rate.',
      ['', ...bothHeads, 'peer', ...bothHeads, 'ratio', 'failed'],
      compared
    ),
    ...introduced(
      'This is what all nodes of Halley do for one of those calls:',
      ['', 'messages', 'syncs', 'KB written to sockets and files'],
      work
    ),
    ...introduced(
      'A class with more state, or one that uses a package, costs more. These have one node and 16 clients, and one instance unless the row says otherwise:',
      ['', ...heads, 'cores in use', 'failed'],
      alone
    )
  ]
}

/** A table after its introduction, or nothing if it has no rows. */
function introduced(text: string, heads: readonly string[], rows: readonly Cell[][]): string[] {
  return rows.length === 0 ? [] : [text, table(heads, rows)]
}
