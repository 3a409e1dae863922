// Starts and controls a network of one system's nodes on this machine. Each node has a process of
// its own (worker.ts).
import { once } from 'node:events'
import { cp, mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { figure, type Latency, latencyOf, type Medians, median, mediansOf } from '../figures.ts'
import type { StartOptions } from '../systems/system.ts'
import { type Child, startChild } from './child.ts'
import type { Load } from './load.ts'
import { watch } from './usage.ts'
import type { Worker } from './worker.ts'

/**
 * The number of nodes that start concurrently. If all started at once, they would not find each
 * other until their next lookup.
 */
const START_CONCURRENCY = 4

/** The file of a node's identity, in its folder. */
const IDENTITY = 'identity.key'

/** Compiled code is kept here, which halves the CPU time of a start. */
const COMPILED = fileURLToPath(new URL('../../../node_modules/.cache/halley', import.meta.url))

export class Network implements AsyncDisposable {
  /** All processes: the workers, and the programs that they started. */
  readonly pids: number[] = []
  readonly #nodes: Child<Worker>[] = []
  readonly #folder: string
  readonly #callMs: number | undefined

  /**
   * Starts a network of `size` nodes. Each node but the first joins through the first, a few at a
   * time.
   *
   * @param like a Halley network whose node identities to reuse. Then each key has the same homes
   *   in both, and requests take the same routes.
   * @param callMs a node that does not answer a call within this time is killed
   */
  static async start(
    system: string,
    size: number,
    options: Partial<Omit<StartOptions, 'data'>> = {},
    like?: Network,
    callMs?: number
  ): Promise<Network> {
    const network = new Network(await mkdtemp(join(tmpdir(), `halley-bench-${system}-`)), callMs)
    try {
      let { bootstrap = [] } = options
      const begin = async (at: number): Promise<readonly string[]> => {
        const data = join(network.#folder, String(at))
        if (like !== undefined)
          await cp(join(like.#folder, String(at), IDENTITY), join(data, IDENTITY), {
            recursive: true
          })
        const { addresses, pids } = await network.#start(system, { ...options, bootstrap, data })
        network.pids.push(...pids)
        return addresses
      }
      bootstrap = await begin(0)
      for (let at = 1; at < size; at += START_CONCURRENCY)
        await Promise.all(
          Array.from({ length: Math.min(START_CONCURRENCY, size - at) }, (_, next) =>
            begin(at + next)
          )
        )
      return network
    } catch (error) {
      await network.#end()
      throw error
    }
  }

  private constructor(folder: string, callMs: number | undefined) {
    this.#folder = folder
    this.#callMs = callMs
  }

  get size(): number {
    return this.#nodes.length
  }

  /** Calls a function of one node's worker. */
  async call<Name extends keyof Worker>(
    node: number,
    name: Name,
    ...args: Parameters<Worker[Name]>
  ): Promise<Awaited<ReturnType<Worker[Name]>>> {
    const child = this.#nodes[node]
    if (child === undefined) throw new Error(`there is no node ${node}`)
    return child.call(name, args, this.#callMs)
  }

  /**
   * Suspends all processes, so that they take no CPU time while other networks are measured. Not on
   * Windows, which cannot do that.
   */
  pause(): void {
    process.once('exit', this.#wake)
    this.#signal('SIGSTOP')
  }

  /** Resumes the processes, and waits until they have caught up on overdue work. */
  async resume(): Promise<void> {
    this.#wake()
    await settle(this, 1)
  }

  readonly #wake = (): void => {
    process.off('exit', this.#wake)
    this.#signal('SIGCONT')
  }

  #signal(name: 'SIGSTOP' | 'SIGCONT'): void {
    for (const pid of process.platform === 'win32' ? [] : this.pids) {
      try {
        process.kill(pid, name)
      } catch (cause) {
        // The other processes have to wake up, or they could not end.
        if (name === 'SIGSTOP') throw new Error('a node has ended', { cause })
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#wake()
    try {
      await Promise.all(Array.from(this.#nodes.keys(), (at) => this.call(at, 'stop')))
    } finally {
      await this.#end()
    }
  }

  #start(system: string, options: StartOptions) {
    const env = { NODE_COMPILE_CACHE: COMPILED, ...process.env }
    const child = startChild<Worker>(new URL('./worker.ts', import.meta.url), [], { env })
    return this.call(this.#nodes.push(child) - 1, 'start', system, options)
  }

  // A worker that loses its parent ends, and the programs that it started end with it.
  async #end(): Promise<void> {
    const connected = this.#nodes.map((node) => node.process).filter((node) => node.connected)
    const ended = connected.map((node) => once(node, 'exit'))
    for (const node of connected) node.disconnect()
    await Promise.all(ended)
    await rm(this.#folder, { recursive: true, force: true })
  }
}

const SAMPLE_MS = 1_000
/**
 * The share of a core below which a process counts as idle. It is a few times what an idle node
 * uses.
 */
const IDLE_SHARE = 0.03
/**
 * The most cores that all processes of an idle network may use together. Fifty nodes with
 * `IDLE_SHARE` each would still fill the machine.
 */
const IDLE_CORES = 0.6
/** A new node looks itself up again after 1 and 4 seconds, so one quiet sample is not enough. */
const QUIET_SAMPLES = 3
/**
 * After this many samples, or SAMPLES_PER_NODE per node in a large network, measuring starts even
 * if the nodes are not idle.
 */
const MIN_SAMPLES = 30
const SAMPLES_PER_NODE = 2

/**
 * Waits until the nodes of a new network are idle. Nodes that have just been started find each
 * other and compare their data, which would count as the cost of requests.
 */
export async function settle({ pids, size }: Network, quietSamples = QUIET_SAMPLES): Promise<void> {
  const most = Math.max(MIN_SAMPLES, SAMPLES_PER_NODE * size)
  for (let samples = 0, quiet = 0; samples < most && quiet < quietSamples; samples++) {
    const { cpuSeconds, seconds } = await watch(pids, () => setTimeout(SAMPLE_MS))
    // On platforms without these figures, this is NaN, and counts as quiet.
    quiet = cpuSeconds / seconds > Math.min(IDLE_CORES, IDLE_SHARE * pids.length) ? 0 : quiet + 1
  }
}

/**
 * The results of a load on a network. The CPU time is that of all processes for one request,
 * including the client.
 */
export interface Measured extends Medians<'perSecond' | keyof Latency | 'cpuMs'> {
  /** The successful requests of a round, or the median of several. */
  readonly requests: number
  readonly failures: Readonly<Record<string, number>>
}

/**
 * Lets the worker of one node send a load, and measures it.
 * @param client the network of that worker, if it is not one of the measured nodes
 */
export async function measure(
  network: Network,
  load: Load,
  node = 0,
  client = network
): Promise<Measured> {
  const pids = client === network ? network.pids : [...network.pids, ...client.pids]
  const { result, cpuSeconds } = await watch(pids, () => client.call(node, 'load', load))
  const { latencies, seconds, failures } = result
  return {
    perSecond: figure(latencies.length / seconds),
    requests: latencies.length,
    ...latencyOf(latencies),
    failures,
    cpuMs: figure((1_000 * cpuSeconds) / latencies.length)
  }
}

/** Several rounds of the same load as one: medians, and all failures. */
export function combined(rounds: readonly Measured[]): Measured {
  const requests = median(rounds.map((round) => round.requests))
  return {
    ...mediansOf(rounds, 'perSecond', 'p50Ms', 'p99Ms', 'cpuMs'),
    requests,
    failures: failuresOf(rounds)
  }
}

/** The failures of several loads together, by code. */
export function failuresOf(
  all: readonly { readonly failures: Readonly<Record<string, number>> }[]
) {
  const total: Record<string, number> = {}
  for (const [code, times] of all.flatMap(({ failures }) => Object.entries(failures)))
    total[code] = (total[code] ?? 0) + times
  return total
}
