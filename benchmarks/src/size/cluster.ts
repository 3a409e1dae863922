// The three nodes of the suite `size`: processes of `halley start` on copies of a filled database,
// whose event loops are watched.
import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { HealthView, Status } from 'halley'
import { acquainted, Processes, type Started } from '../../../test/faults/force/processes.ts'
import { until } from '../../../test/support/wait.ts'
import { ask, NAMES } from '../nodes.ts'
import { copyDatabase, DATABASE } from './fill.ts'
import type { Stalls } from './watched-node.ts'

const launcher = join(import.meta.dirname, 'watched-node.ts')

/** How long a background duty, such as the repair of all copies, may take. */
export const DUTY_MS = 30 * 60_000

export class LargeCluster {
  readonly #processes: Processes
  readonly #flags: readonly string[]
  readonly #nodes: Started[] = []
  /** The counters of processes that were killed. */
  readonly #earlier: Status['counters'][] = []

  private constructor(processes: Processes, flags: readonly string[]) {
    this.#processes = processes
    this.#flags = flags
  }

  /** Prepares the data folders. */
  static async create(database: string, flags: readonly string[]): Promise<LargeCluster> {
    const processes = await Processes.create()
    for (const name of NAMES) await copyDatabase(database, processes.folderOf(name))
    return new LargeCluster(processes, flags)
  }

  get nodes(): readonly Started[] {
    return this.#nodes
  }

  get pids(): number[] {
    return this.#nodes.map(({ process }) => process.pid as number)
  }

  url(at: number): string {
    return (this.#nodes[at] as Started).http
  }

  /** The size of the first node's database. */
  get fileBytes(): number {
    return statSync(join(this.#processes.folderOf(NAMES[0] as string), DATABASE)).size
  }

  /** Starts the next node, and watches it as soon as it serves. */
  async start(flags: readonly string[] = []): Promise<Started> {
    const name = NAMES[this.#nodes.length] as string
    const surroundings = { launcher, hasAllWorkers: true }
    const all = [...this.#flags, ...flags]
    const node = await this.#processes.start(name, this.#nodes[0]?.addresses, all, surroundings)
    this.#nodes.push(node)
    await signal(node)
    return node
  }

  /** Kills the last node with SIGKILL. */
  async kill(): Promise<void> {
    const node = this.#nodes.pop() as Started
    this.#earlier.push((await ask<Status>(`${node.http}/v1/status`)).counters)
    await this.#processes.kill(node)
  }

  /** Waits until all nodes have read their indexes, and count no missing copies. */
  async healthy(): Promise<void> {
    await acquainted(this.#nodes)
    for (const { http } of this.#nodes) {
      let summary = ''
      const isComplete = async (): Promise<boolean> => {
        const health = await ask<HealthView>(`${http}/v1/health`)
        summary = health.summary
        return health.copies.unknown === 0 && health.copies.short.length === 0
      }
      await until(isComplete, () => `all copies; ${summary}`, DUTY_MS)
    }
  }

  /**
   * Starts or stops watching the event loops. After a stop, the result has the longest stall of
   * each node.
   */
  toggleWatch(): Promise<Stalls[]> {
    return Promise.all(this.#nodes.map(signal))
  }

  /** The counters of all processes so far, added up. */
  async counters(): Promise<Record<string, number>> {
    const now = await Promise.all(this.#nodes.map(({ http }) => ask<Status>(`${http}/v1/status`)))
    const sums: Record<string, number> = {}
    for (const counters of [...this.#earlier, ...now.map(({ counters }) => counters)])
      for (const [name, count] of Object.entries(counters)) sums[name] = (sums[name] ?? 0) + count
    return sums
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#processes.close()
  }
}

async function signal({ program, process }: Started): Promise<Stalls> {
  const reports = (): string[] => program.lines.filter((line) => line.includes('"stalls"'))
  const before = reports().length
  process.kill('SIGUSR2')
  return JSON.parse(await until(() => reports()[before], 'the stalls of a node'))
}
