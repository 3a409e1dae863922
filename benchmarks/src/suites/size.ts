// Three large nodes under load, while every background duty runs: how long does the event loop
// stall, and what do clients see of it?
//
// The duties that a node schedules itself (DUTIES) run throughout, and counters show that they did.
// Those that an operator or a restart causes have a phase each, so that a stall can be traced to
// its cause.
import { setTimeout } from 'node:timers/promises'
import type { HealthView } from 'halley'
import { classCode } from '../../../test/support/class-code.ts'
import { eventually, LIMIT_MS, until } from '../../../test/support/wait.ts'
import { count, failed, figure, quantile, sum, table } from '../figures.ts'
import { cpuMicrosOf, memoryOf } from '../network/usage.ts'
import { ask, NAMES, temporaryFolder } from '../nodes.ts'
import { DUTY_MS, LargeCluster } from '../size/cluster.ts'
import { filledDatabase, TOMBSTONES } from '../size/fill.ts'
import { type Load, SESSION, trafficDuring } from '../size/traffic.ts'

const SIZES = [100_000, 1_000_000]
const SHORT_KEYS = 2_000

/** The rate of requests, and the length of the phases that have no end of their own. */
const PACE = { perSecond: 200, seconds: 30 }
const SHORT_PACE = { perSecond: 30, seconds: 1 }

/** The counters that show each periodic duty at work. */
const DUTIES = {
  exchanges: 'exchanges of anti-entropy',
  hintsDelivered: 'hints delivered',
  copiesShrunk: 'expired values freed',
  reclaimed: 'tombstones purged',
  copiesChecked: 'copies scrubbed',
  ticksBegun: 'timers run'
} as const

type Duty = keyof typeof DUTIES

interface Phase {
  readonly name: string
  readonly seconds: number
  /** The longest stall of any node's event loop, in CPU time of its thread and on the clock. */
  readonly stallCpuMs: number
  readonly stallWallMs: number
  /** Absent in a phase without requests. */
  readonly p999Ms?: number
  readonly answered: number
  readonly failures: Readonly<Record<string, number>>
  /** Of the largest node, at the end of the phase. */
  readonly residentMb: number
  readonly anonymousMb: number
}

interface Run {
  readonly keys: number
  readonly phases: readonly Phase[]
  readonly duties: Readonly<Record<Duty, number>>
  readonly fileMb: { readonly filled: number; readonly compacted: number }
  /** The CPU time of one node without requests. */
  readonly restMsPerSecond: number
}

export interface SizeResult {
  readonly runs: readonly Run[]
}

/**
 * @param input numbers of keys, and a folder in which the filled databases are kept for the next
 *   run
 */
export async function bench(input = '', isShort = false): Promise<SizeResult> {
  const words = input.split(',').map((word) => word.trim())
  const kept = words.find((word) => word.includes('/'))
  const named = words.filter((word) => word !== '' && word !== kept).map(Number)
  if (!named.every((keys) => Number.isInteger(keys) && keys >= SHORT_KEYS))
    throw new RangeError(
      `${input} is not a list of numbers of keys, from ${SHORT_KEYS}, and a folder such as ./filled`
    )
  await using temporary = await temporaryFolder()
  const runs: Run[] = []
  for (const keys of isShort ? [SHORT_KEYS] : named.length > 0 ? named : SIZES)
    runs.push(
      await run(
        await filledDatabase(kept ?? temporary.path, keys),
        keys,
        isShort ? SHORT_PACE : PACE
      )
    )
  return { runs }
}

async function run(
  database: string,
  keys: number,
  { perSecond, seconds }: typeof PACE
): Promise<Run> {
  // The scrub reads ten copies a second, as it does by default with six million keys.
  await using cluster = await LargeCluster.create(database, [
    '--check-every',
    `${Math.ceil(keys / 10)}s`
  ])
  const filled = figure(cluster.fileBytes / 1e6)
  const phases: Phase[] = []
  // The last node gets no requests, because it is restarted. Before the start there are none at
  // all.
  const load = (): Load => ({
    urls: cluster.nodes.slice(0, -1).map(({ http }) => http),
    keys,
    perSecond
  })
  const phase = async (name: string, duty: () => Promise<unknown>): Promise<void> => {
    phases.push(await measure(cluster, name, duty, load()))
    process.stderr.write(`${JSON.stringify(phases.at(-1))}\n`)
  }

  await phase('start', () => start(cluster))
  // On a busy machine, the groups may take minutes to form.
  const code = await classCode(SESSION)
  await eventually(() => ask(`${cluster.url(0)}/v1/classes/session`, 'PUT', { code }), DUTY_MS)
  // The first calls compile the class, and start the threads of the sandbox.
  for (const { http } of cluster.nodes)
    await eventually(() => ask(`${http}/v1/classes/session/0/touch`, 'POST', []), DUTY_MS)
  await trafficDuring(setTimeout(1_000 * Math.min(seconds, 5)), load())
  await phase('`kill -9` and restart', () => restart(cluster))
  await phase('backup', () => download(`${cluster.url(0)}/v1/copy`))
  await phase('compaction', () => ask(`${cluster.url(0)}/v1/compact`, 'POST', {}))
  const compacted = figure(cluster.fileBytes / 1e6)
  await phase('health checks and metrics', () => monitor(cluster, seconds))
  await phase('scheduled export, key listing', () => scheduledExport(cluster))
  const restMsPerSecond = await restingCost(cluster, seconds)
  const counters = await cluster.counters()
  const duties = Object.fromEntries(Object.keys(DUTIES).map((name) => [name, counters[name] ?? 0]))
  return {
    keys,
    phases,
    duties: duties as Run['duties'],
    fileMb: { filled, compacted },
    restMsPerSecond
  }
}

async function measure(
  cluster: LargeCluster,
  name: string,
  duty: () => Promise<unknown>,
  load: Load
): Promise<Phase> {
  await cluster.toggleWatch()
  const begun = performance.now()
  const { latencies, failures } = await trafficDuring(duty(), load)
  const seconds = figure((performance.now() - begun) / 1_000)
  const stalls = await cluster.toggleWatch()
  const memory = cluster.pids.map((pid) => memoryOf([pid]))
  return {
    name,
    seconds,
    stallCpuMs: Math.round(Math.max(...stalls.map(({ cpuMs }) => cpuMs))),
    stallWallMs: Math.round(Math.max(...stalls.map(({ wallMs }) => wallMs))),
    ...(latencies.length > 0 && { p999Ms: figure(quantile(latencies, 0.999)) }),
    answered: latencies.length,
    failures,
    residentMb: Math.max(...memory.map(({ residentMb }) => residentMb)),
    anonymousMb: Math.max(...memory.map(({ anonymousMb }) => anonymousMb))
  }
}

/** Ends when the nodes have read their indexes. */
async function start(cluster: LargeCluster): Promise<void> {
  for (const _ of NAMES) await cluster.start()
  await cluster.healthy()
}

/**
 * Each health check counts the copies, and polls the Raft groups. The phase lasts until every duty
 * has run.
 */
async function monitor(cluster: LargeCluster, seconds: number): Promise<void> {
  const end = performance.now() + 1_000 * seconds
  let idle: string[] = []
  const hasAllRun = async (): Promise<boolean> => {
    for (const { http } of cluster.nodes) {
      await ask<HealthView>(`${http}/v1/health`)
      await download(`${http}/metrics`)
    }
    await setTimeout(1_000)
    const counters = await cluster.counters()
    idle = Object.keys(DUTIES).filter((name) => !counters[name])
    return idle.length === 0 && performance.now() > end
  }
  await until(hasAllRun, () => `the counters ${idle.join(', ')}`, 1_000 * seconds + 5 * LIMIT_MS)
}

/**
 * Kills a node and restarts it. It replays its log, reads its index, receives hints, and catches up
 * with its Raft groups.
 */
async function restart(cluster: LargeCluster): Promise<void> {
  await cluster.kill()
  await cluster.start()
  await cluster.healthy()
}

/**
 * Restarts a node with a schedule for backups. It has no backup yet, so it begins an export a few
 * seconds after its start. The export checks itself against a listing of all keys.
 */
async function scheduledExport(cluster: LargeCluster): Promise<void> {
  await cluster.kill()
  const { program } = await cluster.start(['--backup-every', '1d'])
  const [line] = await until(
    () => /^.*"event":"backup.*$/m.exec(program.err),
    'the export',
    DUTY_MS
  )
  if (!line.includes('objects written')) throw new Error(line)
}

async function download(url: string): Promise<void> {
  const answer = await fetch(url)
  if (!answer.ok) throw new Error(`${url}: ${await answer.text()}`)
  await answer.body?.pipeTo(new WritableStream())
}

async function restingCost(cluster: LargeCluster, seconds: number): Promise<number> {
  // The timers and lifetimes that the requests have set end first.
  await setTimeout((1_000 * seconds) / 2)
  const before = cpuMicrosOf(cluster.pids)
  await setTimeout(1_000 * seconds)
  return figure((cpuMicrosOf(cluster.pids) - before) / 1_000 / seconds / NAMES.length)
}

export function show({ runs }: SizeResult): string {
  const introduction = `${NAMES.length} nodes hold all keys, with values of 100 bytes. A tenth of the keys have a daily timer or a lifetime, and there is a tombstone for every ${1 / TOMBSTONES} keys, up to a week old. Clients send ${PACE.perSecond} requests a second: gets of random keys, puts, and calls of an ordered class with timers. A stall is the longest iteration of any node's event loop, with the requests that it serves. Resident memory includes the cached pages of the database, which the system can take back.`
  return [introduction, ...runs.flatMap(showRun)].join('\n\n')
}

function showRun({ keys, phases, duties, fileMb, restMsPerSecond }: Run): string[] {
  const heads = [
    'takes, s',
    'stall, ms of CPU',
    'stall, ms',
    'p99.9, ms',
    'failed',
    'resident, MB',
    'anonymous, MB'
  ]
  const rows = phases.map((phase) => [
    phase.name,
    phase.seconds,
    phase.stallCpuMs,
    phase.stallWallMs,
    phase.p999Ms,
    failed(phase.failures),
    phase.residentMb,
    phase.anonymousMb
  ])
  const ran = Object.entries(DUTIES).map(([name, what]) => `${count(duties[name as Duty])} ${what}`)
  return [
    table([`${count(keys)} keys`, ...heads], rows),
    `Beside ${count(sum(phases.map(({ answered }) => answered)))} requests, the nodes counted ${ran.join(', ')}. The database had ${count(fileMb.filled)} MB, and ${count(fileMb.compacted)} MB after the compaction. Without requests, a node took ${count(restMsPerSecond)} ms of CPU a second.`
  ]
}
