// Compares the CPU time of a request in several versions of Halley, or with etcd. A machine's speed
// drifts, so runs that follow each other cannot show a gain of 5 %. Here each side has a cluster of
// its own, and all run at the same time on one core: whatever slows the machine slows them alike.
import { hash } from 'node:crypto'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { generateKeyPairFromSeed, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import { launcherOf } from '../checkout.ts'
import { planOf, type Row } from '../duel/plan.ts'
import { Traffic } from '../duel/traffic.ts'
import { failed, figure, mean, sum, table } from '../figures.ts'
import { cpuSecondsOf, memoryOf } from '../network/usage.ts'
import { temporaryFolder } from '../nodes.ts'
import { startCluster } from '../storm/cluster.ts'
import { divide, ownAffinity, pin } from '../storm/cores.ts'
import { workloadsOf } from '../storm/workloads.ts'

const ETCD = 'etcd'

const WINDOWS = 10
/** Student's t for the 95 % interval of ten windows. */
const T_95 = 2.26

/** What a cluster has done in a part of the measurement. */
export interface Window {
  readonly answered: number
  readonly cpuSeconds: number
}

export interface Line {
  readonly side: string
  readonly windows: readonly Window[]
  readonly residentMb: number
  readonly failures: Readonly<Record<string, number>>
}

/** The first line of each row is the baseline. */
export type DuelResult = readonly (Row & { readonly lines: readonly Line[] })[]

interface Side {
  readonly name: string
  /** Undefined for etcd. */
  readonly launcher: string | undefined
}

interface Contender {
  readonly side: string
  readonly pids: readonly number[]
  readonly traffic: Traffic
}

export async function bench(input = '', isShort = false): Promise<DuelResult> {
  const plan = planOf(input, isShort)
  await using folder = await temporaryFolder()
  const sides: Side[] = []
  for (const [at, name] of plan.sides.entries()) {
    const launcher = name === ETCD ? undefined : await launcherOf(name, join(folder.path, `${at}`))
    sides.push({ name, launcher })
  }
  const result = []
  for (const row of plan.rows) result.push({ ...row, lines: await duel(sides, row) })
  return result
}

async function duel(sides: readonly Side[], row: Row): Promise<Line[]> {
  await using opened = new AsyncDisposableStack()
  const contenders: Contender[] = []
  for (const side of sides) contenders.push(await start(side, row, opened))
  await Promise.all(contenders.map(({ traffic }) => traffic.fill()))
  await Promise.all(contenders.map(({ traffic }) => traffic.runUntil(row.settings.warm)))

  const cores = divide(ownAffinity())
  for (const pid of contenders.flatMap(({ pids }) => pids)) await pin(pid, cores?.nodes)
  await pin(process.pid, cores?.clients)
  opened.defer(() => pin(process.pid, cores?.all))
  const running = contenders.map(({ traffic }) => traffic.run())
  const [lines] = await Promise.all([measure(contenders, row.settings.seconds), ...running])
  return lines
}

async function start(
  { name, launcher }: Side,
  row: Row,
  opened: AsyncDisposableStack
): Promise<Contender> {
  const { settings } = row
  const workload = launcher === undefined ? ETCD : row.workload
  const { members } = await startCluster(
    { workload, nodes: settings.nodes, launcher, prepare: writeIdentity },
    opened
  )
  const urls = members.map(({ http }) => http)
  const traffic = new Traffic(urls, workloadsOf(settings.bytes)[workload], settings)
  opened.defer(() => traffic.stop())
  return { side: name, pids: members.map(({ program }) => program.child.pid as number), traffic }
}

/** The ids of the nodes decide how evenly the keys spread, so all clusters get the same ones. */
async function writeIdentity(folder: string, at: number): Promise<void> {
  const key = await generateKeyPairFromSeed('Ed25519', hash('sha256', `duel ${at}`, 'buffer'))
  await mkdir(folder, { mode: 0o700 })
  await writeFile(join(folder, 'identity.key'), privateKeyToProtobuf(key), { mode: 0o600 })
}

/** Records each cluster's answers and CPU time in `WINDOWS` windows, and then stops the traffic. */
async function measure(contenders: readonly Contender[], seconds: number): Promise<Line[]> {
  const windowMs = (1_000 * seconds) / WINDOWS
  const totalsOf = ({ traffic, pids }: Contender): Window => ({
    answered: traffic.answered,
    cpuSeconds: sum(pids.map((pid) => cpuSecondsOf(pid)))
  })
  // The first window does not count, because the clusters settle on their core in it.
  await setTimeout(windowMs)
  for (const { traffic } of contenders) traffic.failures = {}
  const totals = contenders.map((contender) => [totalsOf(contender)])
  for (let window = 0; window < WINDOWS; window++) {
    await setTimeout(windowMs)
    for (const [at, contender] of contenders.entries()) totals[at]!.push(totalsOf(contender))
  }
  return contenders.map(({ side, pids, traffic }, at) => {
    traffic.stop()
    const { residentMb } = memoryOf(pids)
    return { side, windows: increases(totals[at]!), residentMb, failures: { ...traffic.failures } }
  })
}

function increases(totals: readonly Window[]): Window[] {
  return totals.slice(1).map(({ answered, cpuSeconds }, before) => ({
    answered: answered - totals[before]!.answered,
    cpuSeconds: cpuSeconds - totals[before]!.cpuSeconds
  }))
}

function microsEach(windows: readonly Window[]): number {
  const cpuSeconds = sum(windows.map((window) => window.cpuSeconds))
  return (1e6 * cpuSeconds) / sum(windows.map((window) => window.answered))
}

/**
 * The 95 % interval of a gain, by the jackknife: it shows how much the gain depends on any one
 * window.
 */
function intervalOf(baseline: readonly Window[], own: readonly Window[]): number {
  const gains = own.map(
    (_, at) => microsEach(baseline.toSpliced(at, 1)) / microsEach(own.toSpliced(at, 1))
  )
  const squares = sum(gains.map((gain) => (gain - mean(gains)) ** 2))
  return T_95 * Math.sqrt((squares * (own.length - 1)) / own.length)
}

export function show(result: DuelResult): string {
  const heads = ['requests/s', 'CPU, µs', 'gain', 'memory, MB', 'failed']
  const tables = result.map(({ title, settings, lines }) => {
    const rows = lines.map(({ side, windows, residentMb, failures }) => {
      const baseline = (lines[0] as Line).windows
      const rate = sum(windows.map(({ answered }) => answered)) / settings.seconds
      const gain = microsEach(baseline) / microsEach(windows)
      const shownGain = `${gain.toFixed(2)} ±${intervalOf(baseline, windows).toFixed(2)}`
      return [
        side,
        figure(rate),
        figure(microsEach(windows)),
        shownGain,
        residentMb,
        failed(failures)
      ]
    })
    const used = Object.entries(settings).map(([name, value]) => `${name}=${value}`)
    return `${table([title, ...heads], rows)}\n\n${used.join(',')}`
  })
  return [
    'The CPU time is that of all nodes for one request, and the memory is that of one node. A gain of 1.10 means 10 % more requests than the first side for the same CPU; ± is its 95 % interval within this run. V8 compiles each process differently, so equal sides differ by up to 4 %: repeat a run that shows less than 8 %.',
    ...tables
  ].join('\n\n')
}
