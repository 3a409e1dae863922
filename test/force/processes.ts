// Real nodes for tests. Each is a process of the launcher on loopback, with a data folder of its own. At the end, all processes that still
// run are killed, and the folders are removed, also if the test is interrupted.
import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { steadyMs } from '@halley/clock'

const LAUNCHER = fileURLToPath(new URL('../../packages/cli/bin/halley.js', import.meta.url))

export interface Started {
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
  /** Called with the node's stderr. By default, lines that are not log events go to the test's stderr. */
  readonly onError?: (text: string) => void
  /** A command that runs the node's command, which is appended to it. */
  readonly within?: readonly string[]
  /** Is called as soon as the process exists. */
  readonly onSpawn?: (pid: number) => Promise<void>
}

export interface Ended {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

/** With `--json`, each event of the log is a line of JSON. */
function printUnlessLogged(line: string): void {
  if (!line.startsWith('{')) process.stderr.write(`${line}\n`)
}

export class Processes {
  readonly #folder: string
  readonly #running = new Set<ChildProcess>()

  readonly #onExit = (): void => {
    for (const child of this.#running) child.kill('SIGKILL')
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
    { listen, http, launcher = LAUNCHER, onError, onSpawn, within = [] }: Surroundings = {}
  ): Promise<Started> {
    // With --lifeline, the node stops when this process ends for any reason.
    const words = [...this.#words(name, bootstrap, flags, listen, http), '--lifeline']
    const [program, ...rest] = [...within, process.execPath, launcher, ...words] as [string, ...string[]]
    const child = spawn(program, rest, { stdio: ['pipe', 'pipe', 'pipe'] })
    const out = child.stdout as NonNullable<typeof child.stdout>
    this.#running.add(child)
    child.once('exit', () => this.#running.delete(child))
    void onSpawn?.(child.pid as number)
    if (onError !== undefined) child.stderr.setEncoding('utf8').on('data', onError)
    else createInterface({ input: child.stderr }).on('line', printUnlessLogged)
    const lines = createInterface({ input: out })
    const [line] = (await Promise.race([once(lines, 'line'), once(lines, 'close')])) as [string?]
    assert.ok(line !== undefined, `${name} ended before it was up`)
    return { process: child, ...(JSON.parse(line) as Omit<Started, 'process'>) }
  }

  /** Runs `halley start` and expects it to fail. */
  startRefused(name: string, bootstrap: readonly string[], flags: readonly string[]): Promise<Ended> {
    return this.run(...this.#words(name, bootstrap, flags))
  }

  /** Runs any command of halley until it ends. */
  async run(...words: readonly string[]): Promise<Ended> {
    const child = spawn(process.execPath, [LAUNCHER, ...words], { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#running.add(child)
    const said = { out: '', err: '' }
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      said.out += text
    })
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      said.err += text
    })
    const [code] = (await once(child, 'close')) as [number | null]
    this.#running.delete(child)
    return { code, ...said }
  }

  /** Sends SIGKILL to all these nodes at once. */
  async kill(...nodes: readonly Started[]): Promise<void> {
    const alive = nodes.filter(({ process }) => this.#running.delete(process))
    const ends = alive.map(({ process }) => once(process, 'exit'))
    for (const { process } of alive) process.kill('SIGKILL')
    await Promise.all(ends)
  }

  /** Stops a node with SIGTERM, as an operator does. Returns its exit code. */
  async stop({ process }: Started): Promise<number | null> {
    const end = once(process, 'exit')
    process.kill('SIGTERM')
    const [code] = (await end) as [number | null]
    return code
  }

  async close(): Promise<void> {
    for (const child of this.#running) child.kill('SIGKILL')
    await rm(this.#folder, { recursive: true, force: true, maxRetries: 5 })
    process.off('exit', this.#onExit)
  }

  /** The data folder of a node. */
  folderOf(name: string): string {
    return join(this.#folder, name)
  }

  #words(
    name: string,
    bootstrap: readonly string[],
    flags: readonly string[],
    listen = '/ip4/127.0.0.1/tcp/0',
    http = '127.0.0.1:0'
  ): string[] {
    return [
      ...['start', '--json', '--data', this.folderOf(name)],
      ...['--listen', listen, '--http', http, '--workers', '1'],
      ...bootstrap.flatMap((address) => ['--bootstrap', address]),
      ...flags
    ]
  }
}

/** How long nodes may take on a busy machine. */
const PATIENT_MS = 60_000

/** Waits until every node is connected to every other. */
export async function acquainted(nodes: readonly Started[]): Promise<void> {
  const end = steadyMs() + 1.5 * PATIENT_MS
  for (;;) {
    const peers = await Promise.all(nodes.map(peersOf))
    if (peers.every((count) => count === nodes.length - 1)) return
    assert.ok(steadyMs() < end, `not all connected: ${peers.join(' ')} peers`)
    await setTimeout(100)
  }
}

async function peersOf({ http }: Started): Promise<number> {
  const answer = await fetch(`${http}/v1/status`, { signal: AbortSignal.timeout(PATIENT_MS) })
  return ((await answer.json()) as { peers: number }).peers
}

/** Puts a value. If too few nodes answer in time, it tries again, as a client does. Returns the last status. */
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
export async function get({ http }: Started, key: string): Promise<{ status: number; value?: unknown }> {
  const answer = await fetch(`${http}/v1/objects/${key}`)
  const body = (await answer.json()) as { value?: unknown }
  return answer.status === 200 ? { status: 200, value: body.value } : { status: answer.status }
}
