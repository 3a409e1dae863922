// Measures one row of the suite `storm`: starts and fills its cluster, finds the peak, and runs its events at half that rate.
import { randomInt } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { inspect } from 'node:util'
import manifest from '../../../package.json' with { type: 'json' }
import { eventually } from '../../../test/support/wait.ts'
import { isLeader } from '../counters/etcd.ts'
import { repeat, repeatFor } from '../requests.ts'
import { type Audit, Canaries } from './canaries.ts'
import { Clients, type Outcome } from './clients.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { type Cores, divide, ownAffinity, pin } from './cores.ts'
import { type EventResult, measureEvent, pidOf } from './events.ts'
import { IN_FLIGHT, type Plan, ROWS } from './plan.ts'
import { Traffic } from './traffic.ts'
import { WORKLOADS, type Workload } from './workloads.ts'

const CREATION_MS = 20_000
/** The backlog of the peak drains in this time, before the first event. */
const LEAD_IN_MS = 3_000
const AUDIT_MS = 10_000
/** As a multiple of the warm-up of five nodes. */
const LONGEST_WARM_UP = 3

/** It is filled in step by step, so a row that fails keeps what it has measured. */
export interface RowResult {
  readonly at: string
  readonly version: string
  readonly isPinned: boolean
  peak?: number
  /** The role of etcd's failing node before the first event. */
  victim?: 'leader' | 'follower'
  readonly events: EventResult[]
  /** This is the last step, so it is absent if the row has failed. */
  audit?: Audit
}

export async function measureRow(name: string, plan: Plan): Promise<RowResult> {
  const cores = ROWS[name]!.hasAllCores ? undefined : divide(ownAffinity())
  const result: RowResult = {
    at: new Date().toISOString(),
    version: manifest.version,
    isPinned: cores !== undefined,
    events: []
  }
  try {
    await measureInto(result, name, plan, cores)
  } catch (error) {
    log(name, `has failed: ${inspect(error)}`)
    process.exitCode = 1
  }
  return result
}

async function measureInto(
  result: RowResult,
  name: string,
  plan: Plan,
  cores: Cores | undefined
): Promise<void> {
  const row = ROWS[name]!
  const workload = WORKLOADS[row.workload]
  await using opened = new AsyncDisposableStack()
  const cluster = await startCluster(row, opened)
  log(name, 'has started')
  await pin(process.pid, cores?.clients)
  opened.defer(() => pin(process.pid, cores?.all))
  using clients = new Clients(cluster.members.slice(0, -row.victims).map(({ http }) => http))
  const request = (): Promise<Outcome> => {
    const key = `k${randomInt(plan.keys)}`
    return clients.ask(randomInt(5) === 0 ? workload.write(key) : workload.read(key))
  }
  await createKeys(plan.keys, workload, clients)
  log(name, 'has its keys')
  // V8 compiles in each process separately, and among many nodes each gets few requests.
  await closedLoopRate(plan.warmUpSeconds * Math.min(LONGEST_WARM_UP, row.nodes / 5), request)
  for (const member of cluster.members) await pin(pidOf(member), cores?.nodes)
  const peak = await closedLoopRate(plan.peakSeconds, request)
  if (peak === 0) throw new Error('the cluster answers no requests')
  result.peak = peak
  log(name, `has a peak of ${peak} requests a second`)
  if (row.workload === 'etcd')
    result.victim = (await isLeader(cluster.members.at(-1)!.http)) ? 'leader' : 'follower'

  using canaries = new Canaries(clients, workload)
  {
    using traffic = new Traffic(peak / 2, request)
    await setTimeout(LEAD_IN_MS)
    for (const event of row.events) {
      const measured = await measureEvent(event, { row, plan, cluster, cores, traffic, peak })
      result.events.push(measured)
      log(name, JSON.stringify(measured))
      checkAlive(cluster)
    }
  }
  result.audit = await canaries.audit(AUDIT_MS)
  log(name, JSON.stringify(result.audit))
  if (result.audit.lost > 0) process.exitCode = 1
}

function createKeys(keys: number, { write, create = write }: Workload, clients: Clients): Promise<void> {
  return repeat(keys, IN_FLIGHT, (at) =>
    eventually(async () => {
      const outcome = await clients.ask(create(`k${at}`), CREATION_MS)
      if (outcome.kind === 'answered') return
      // Immediate retries would keep a new cluster overloaded.
      await setTimeout(500)
      throw new Error(`${outcome.code} for the key k${at}`)
    })
  )
}

/** Successes a second, if each client waits for its response. */
async function closedLoopRate(seconds: number, request: () => Promise<Outcome>): Promise<number> {
  let answered = 0
  await repeatFor(1_000 * seconds, IN_FLIGHT, async () => {
    const { kind } = await request()
    if (kind === 'answered') answered++
  })
  return Math.round(answered / seconds)
}

function checkAlive({ members }: Cluster): void {
  for (const { program } of members) {
    const end = program.child.exitCode ?? program.child.signalCode
    if (end !== null) throw new Error(`a node has ended with ${end}:\n${program.err.slice(-2_000)}`)
  }
}

function log(name: string, text: string): void {
  process.stderr.write(`${Math.round(process.uptime())} s: ${name} ${text}\n`)
}
