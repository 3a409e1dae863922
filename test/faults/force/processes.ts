// Real nodes for tests. Each is a process of the launcher on loopback, with a data folder of its
// own. At the end, all processes that still run are killed, and the folders are removed, also if
// the test is interrupted.
import type { ChildProcess } from 'node:child_process'
import { rmSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { setTimeout } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { type Ended, LAUNCHER, type Program, Programs } from '../../support/program.ts'
import { until } from '../../support/wait.ts'

export interface Started {
  readonly program: Program
  readonly process: ChildProcess
  readonly id: string
  readonly http: string
  readonly addresses: readonly string[]
}

/** How a node is started, where it differs from the others. */
export interface Surroundings {
  /** The address of its overlay. Default: a free port of loopback. */
  readonly listen?: string
  /** The address of its HTTP API. Default: a free port of loopback. */
  readonly http?: string
  /** The program. Default: that of this checkout. */
  readonly launcher?: string
  /**
   * Called with the node's stderr. By default, lines that are not log events go to the test's
   * stderr.
   */
  readonly onError?: (text: string) => void
  /** A command that runs the node's command, which is appended to it. */
  readonly within?: readonly string[]
  /** The node starts as many threads for handlers as it does by default, and not just one. */
  readonly hasAllWorkers?: boolean
  /** Is called as soon as the process exists. */
  readonly onSpawn?: (pid: number) => Promise<void>
}

/** A node may start on a slow disk, or be paused while it starts. */
const START_MS = 600_000

/** With `--json`, each event of the log is a line of JSON. */
function printUnlessLogged(line: string): void {
  if (!line.startsWith('{')) process.stderr.write(`${line}\n`)
}

export class Processes {
  readonly #folder: string
  readonly #programs = new Programs()

  readonly #onExit = (): void => {
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 })
  }

  private constructor(folder: string) {
    this.#folder = folder
    process.once('exit', this.#onExit)
  }

  static async create(): Promise<Processes> {
    return new Processes(await mkdtemp(join(tmpdir(), 'halley-force-')))
  }

  /** Runs `halley start` with the data folder of this name, and waits until the node is up. */
  async start(
    name: string,
    bootstrap: readonly string[] = [],
    flags: readonly string[] = [],
    {
      listen,
      http,
      launcher = LAUNCHER,
      onError,
      onSpawn,
      within = [],
      hasAllWorkers
    }: Surroundings = {}
  ): Promise<Started> {
    // With --lifeline, the node stops when this process ends for any reason.
    const words = [
      ...this.#words(name, bootstrap, flags, listen, http, hasAllWorkers),
      '--lifeline'
    ]
    const [command, ...rest] = [...within, process.execPath, launcher, ...words] as [
      string,
      ...string[]
    ]
    const program = this.#programs.start(command, rest, { limitMs: START_MS })
    const { child } = program
    const stderr = child.stderr as Readable
    void onSpawn?.(child.pid as number)
    if (onError !== undefined) stderr.on('data', onError)
    else createInterface(stderr).on('line', printUnlessLogged)
    return { ...JSON.parse(await program.says('"started"')), program, process: child }
  }

  /** Runs `halley start` and expects it to fail. */
  startRefused(
    name: string,
    bootstrap: readonly string[],
    flags: readonly string[]
  ): Promise<Ended> {
    return this.run(...this.#words(name, bootstrap, flags))
  }

  /** Runs any command of halley until it ends. */
  run(...words: readonly string[]): Promise<Ended> {
    return this.#programs
      .start(process.execPath, [LAUNCHER, ...words], { stdin: 'ignore' })
      .result()
  }

  /** Sends SIGKILL to all these nodes at once. */
  async kill(...nodes: readonly Started[]): Promise<void> {
    await Promise.all(nodes.map(({ program }) => program.stop('SIGKILL')))
  }

  /** Stops a node with SIGTERM, as an operator does. Returns its exit code. */
  stop({ program }: Started): Promise<number | null> {
    return program.stop()
  }

  async close(): Promise<void> {
    await this.#programs.stop()
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 5 })
    process.off('exit', this.#onExit)
  }

  /** The data folder of a node. */
  folderOf(name: string): string {
    return join(this.#folder, name)
  }

  /** The arguments of `halley start`. */
  #words(
    name: string,
    bootstrap: readonly string[],
    flags: readonly string[],
    listen = '/ip4/127.0.0.1/tcp/0',
    http = '127.0.0.1:0',
    hasAllWorkers = false
  ): string[] {
    return [
      ...['start', '--json', '--data', this.folderOf(name)],
      ...['--listen', listen, '--http', http, ...(hasAllWorkers ? [] : ['--workers', '1'])],
      ...bootstrap.flatMap((address) => ['--bootstrap', address]),
      ...flags
    ]
  }
}

/** How long nodes may take on a busy machine. */
const PATIENT_MS = 60_000

/** Waits until every node is connected to every other. */
export async function acquainted(nodes: readonly Started[], token?: string): Promise<void> {
  let peers: number[] = []
  const isComplete = async () => {
    peers = await Promise.all(nodes.map((node) => peersOf(node, token)))
    return peers.every((count) => count === nodes.length - 1)
  }
  await until(
    isComplete,
    () => `all to be connected; they have ${peers.join(' ')} peers`,
    1.5 * PATIENT_MS
  )
}

async function peersOf({ http }: Started, token?: string): Promise<number> {
  const headers = token === undefined ? {} : { authorization: `Bearer ${token}` }
  const answer = await fetch(`${http}/v1/status`, {
    headers,
    signal: AbortSignal.timeout(PATIENT_MS)
  })
  return ((await answer.json()) as { peers: number }).peers
}

/**
 * Puts a value. If too few nodes answer in time, it tries again, as a client does. Returns the last
 * status.
 */
export async function put({ http }: Started, key: string, value: unknown): Promise<number> {
  const end = steadyMs() + PATIENT_MS
  for (;;) {
    const answer = await fetch(`${http}/v1/objects/${key}`, {
      method: 'PUT',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ value })
    })
    await answer.arrayBuffer()
    if (answer.status !== 503 || steadyMs() > end) return answer.status
    await setTimeout(100)
  }
}

/** Reads an object. Returns the status, and the value if there is one. */
export async function get(
  { http }: Started,
  key: string
): Promise<{ status: number; value?: unknown }> {
  const answer = await fetch(`${http}/v1/objects/${key}`)
  const body = (await answer.json()) as { value?: unknown }
  return answer.status === 200 ? { status: 200, value: body.value } : { status: answer.status }
}
