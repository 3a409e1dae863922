// One row of the suite `storm` while it is measured: its cluster, its clients, and the steps that
// the rows take in turn (measure.ts).
import { randomInt } from 'node:crypto'
import { setTimeout } from 'node:timers/promises'
import { eventually } from '../../../test/support/wait.ts'
import { makeLeader } from '../counters/etcd.ts'
import { repeat, repeatFor } from '../requests.ts'
import { type Audit, Canaries } from './canaries.ts'
import { Clients, type Outcome } from './clients.ts'
import { type Cluster, startCluster } from './cluster.ts'
import { type Cores, pin } from './cores.ts'
import { type EventResult, measureEvent, pidOf } from './events.ts'
import { type EventName, IN_FLIGHT, type Plan, type Row } from './plan.ts'
import { Traffic } from './traffic.ts'
import { WORKLOADS, type Workload } from './workloads.ts'

const CREATION_MS = 20_000
/** The traffic runs for this long before an event. */
const LEAD_IN_MS = 3_000
const AUDIT_MS = 10_000
/** The longest warm-up, as a multiple of that of five nodes. */
const LONGEST_WARM_UP = 3

interface Parts {
  readonly row: Row
  readonly plan: Plan
  readonly cores: Cores | undefined
  readonly cluster: Cluster
  readonly clients: Clients
  readonly canaries: Canaries
}

/**
 * A cluster that is measured. While other rows take their turn, it idles on the clients' core.
 * Suspending it would be a fault of its own.
 */
export class Subject {
  readonly #parts: Parts

  /** Starts the cluster and creates its keys. @param opened ends the cluster */
  static async start(
    row: Row,
    plan: Plan,
    cores: Cores | undefined,
    opened: AsyncDisposableStack
  ): Promise<Subject> {
    const workload = WORKLOADS[row.workload]
    // Nodes inherit the cores of this process, and size their thread pools by them.
    await pin(process.pid, cores?.all)
    const cluster = await startCluster(row, opened)
    await pin(process.pid, cores?.clients)
    const clients = opened.use(
      new Clients(cluster.members.slice(0, -row.victims).map(({ http }) => http))
    )
    await createKeys(plan.keys, workload, clients)
    await moveTo(cluster, cores?.clients)
    const canaries = opened.use(new Canaries(clients, workload))
    return new Subject({ row, plan, cores, cluster, clients, canaries })
  }

  private constructor(parts: Parts) {
    this.#parts = parts
  }

  async warmUp(): Promise<void> {
    const { row, plan, cores } = this.#parts
    // V8 compiles in each process separately, and among many nodes each gets few requests.
    const seconds = plan.warmUpSeconds * Math.min(LONGEST_WARM_UP, row.nodes / 5)
    await this.#on(cores?.all, () => this.#closedLoopRate(seconds))
  }

  /** Requests a second. @throws Error if none succeeds */
  async peak(): Promise<number> {
    const { plan, cores } = this.#parts
    const peak = await this.#on(cores?.nodes, () => this.#closedLoopRate(plan.peakSeconds))
    if (peak === 0) throw new Error('the cluster answers no requests')
    return peak
  }

  /** Lets the event happen while the load is half of the peak rate. */
  async undergo(event: EventName, peak: number): Promise<EventResult> {
    const { row, plan, cores, cluster } = this.#parts
    // Losing the leader would be another event, so the member that fails is always a follower.
    if (row.workload === 'etcd')
      await eventually(() => makeLeader(cluster.members.map(({ http }) => http)))
    return this.#on(cores?.nodes, async () => {
      using traffic = new Traffic(peak / 2, () => this.#request())
      await setTimeout(LEAD_IN_MS)
      return await measureEvent(event, { row, plan, cluster, cores, traffic, peak })
    })
  }

  audit(): Promise<Audit> {
    return this.#parts.canaries.audit(AUDIT_MS)
  }

  /**
   * Runs `act` with the cluster on the wanted cores, and then moves it back to the clients' core.
   */
  async #on<Result>(wanted: string | undefined, act: () => Promise<Result>): Promise<Result> {
    const { cluster, cores } = this.#parts
    await moveTo(cluster, wanted)
    const result = await act()
    checkAlive(cluster)
    await moveTo(cluster, cores?.clients)
    return result
  }

  #request(): Promise<Outcome> {
    const { row, plan, clients } = this.#parts
    const { read, write } = WORKLOADS[row.workload]
    const key = `k${randomInt(plan.keys)}`
    return clients.ask(randomInt(5) === 0 ? write(key) : read(key))
  }

  /** Successes a second, if each client waits for its response. */
  async #closedLoopRate(seconds: number): Promise<number> {
    let answered = 0
    const begun = performance.now()
    await repeatFor(1_000 * seconds, IN_FLIGHT, async () => {
      const { kind } = await this.#request()
      if (kind === 'answered') answered++
    })
    return Math.round((1_000 * answered) / (performance.now() - begun))
  }
}

async function moveTo({ members }: Cluster, cores: string | undefined): Promise<void> {
  for (const member of members) await pin(pidOf(member), cores)
}

function createKeys(
  keys: number,
  { write, create = write }: Workload,
  clients: Clients
): Promise<void> {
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

function checkAlive({ members }: Cluster): void {
  for (const { program } of members) {
    const end = program.child.exitCode ?? program.child.signalCode
    if (end !== null) throw new Error(`a node has ended with ${end}:\n${program.err.slice(-2_000)}`)
  }
}
