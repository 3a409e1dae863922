// Child processes for tests and benchmarks: start one, wait for its output, and stop it. Those
// still running are killed when this process exits.
import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { EventEmitter, once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { fileURLToPath } from 'node:url'
import { LIMIT_MS } from './wait.ts'

/** The command `halley` of this checkout, as a script for Node. */
export const LAUNCHER = fileURLToPath(
  new URL('../../packages/tools/cli/bin/halley.js', import.meta.url)
)

/** Characters of stderr that are kept at least. A node may log for hours. */
const KEPT_STDERR = 1_000_000

export interface ProgramOptions extends Pick<SpawnOptions, 'cwd' | 'env'> {
  /** `inherit` prints it, instead of collecting it in `err`. */
  readonly stderr?: 'inherit'
  /**
   * `ignore` is for programs that would wait for input. By default it is a pipe that stays open, as
   * `--lifeline` needs.
   */
  readonly stdin?: 'ignore'
  /** How long to wait for output. */
  readonly limitMs?: number
}

export interface Ended {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

const running = new Set<ChildProcess>()
process.once('exit', () => {
  for (const child of running) child.kill('SIGKILL')
})

export class Program {
  readonly child: ChildProcess
  /** Resolves when the process has ended and all its output has arrived. */
  readonly ended: Promise<{ code: number | null; signal: NodeJS.Signals | null }>
  /** Its stdout so far. */
  out = ''
  /** Its stderr so far. */
  err = ''
  readonly #changes = new EventEmitter()
  readonly #limitMs: number
  #isClosed = false

  constructor(command: string, args: readonly string[], options: ProgramOptions = {}) {
    const { stdin = 'pipe', stderr = 'pipe', limitMs = LIMIT_MS, ...rest } = options
    const child = spawn(command, args, { ...rest, stdio: [stdin, 'pipe', stderr] })
    this.child = child
    this.#limitMs = limitMs
    if (child.pid !== undefined) running.add(child)
    child.once('exit', () => running.delete(child))
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.out += text
      this.#changes.emit('change')
    })
    const complain = (text: string): void => {
      this.err =
        (this.err.length > 2 * KEPT_STDERR ? this.err.slice(-KEPT_STDERR) : this.err) + text
      this.#changes.emit('change')
    }
    child.stderr?.setEncoding('utf8').on('data', complain)
    child.on('error', (error) => complain(`${error.message}\n`))
    this.ended = new Promise((resolve) => {
      child.once('close', (code, signal) => {
        this.#isClosed = true
        resolve({ code, signal })
        this.#changes.emit('change')
      })
    })
  }

  /** The complete lines of stdout so far. */
  get lines(): string[] {
    return this.out.split(/\r?\n/).slice(0, -1)
  }

  /** Waits for the first line of stdout that contains the text. */
  says(text: string): Promise<string> {
    return this.#waitFor(`a line with "${text}"`, () =>
      this.lines.find((line) => line.includes(text))
    )
  }

  /** Waits until stdout matches. */
  matches(pattern: RegExp): Promise<RegExpExecArray> {
    return this.#waitFor(String(pattern), () => pattern.exec(this.out) ?? undefined)
  }

  /** Waits until stderr contains the text. */
  async complains(text: string): Promise<void> {
    await this.#waitFor(`"${text}" on stderr`, () => this.err.includes(text) || undefined)
  }

  /** Waits until stdout or stderr contains the text. */
  async prints(text: string): Promise<void> {
    await this.#waitFor(
      `"${text}"`,
      () => this.out.includes(text) || this.err.includes(text) || undefined
    )
  }

  /** Waits for the end. */
  async result(): Promise<Ended> {
    const { code } = await this.ended
    return { code, out: this.out, err: this.err }
  }

  /** Waits for the end, and returns stdout. @throws Error unless the exit code is 0 */
  async succeeds(): Promise<string> {
    const { code, signal } = await this.ended
    if (code !== 0) throw this.#failure(`ended with ${code ?? signal}`)
    return this.out
  }

  /** Sends the signal, unless the process has ended, and waits for its exit code. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    if (running.has(this.child)) {
      const exited = once(this.child, 'exit')
      this.child.kill(signal)
      await exited
    }
    return this.child.exitCode
  }

  async #waitFor<T>(what: string, find: () => T | undefined): Promise<T> {
    const signal = AbortSignal.timeout(this.#limitMs)
    for (;;) {
      const found = find()
      if (found !== undefined) return found
      if (this.#isClosed)
        throw this.#failure(
          `ended with ${this.child.exitCode ?? this.child.signalCode}, without ${what}`
        )
      await once(this.#changes, 'change', { signal }).catch(() => {
        throw this.#failure(`did not print ${what} within ${this.#limitMs / 1_000} s`)
      })
    }
  }

  #failure(what: string): Error {
    const output = `${this.out.slice(-2_000)}${this.err.slice(-2_000)}`
    return new Error(`${this.child.spawnargs.join(' ')}: ${what}\n${output}`)
  }
}

/** Programs that end together. */
export class Programs {
  readonly #started = new Set<Program>()

  start(command: string, args: readonly string[], options?: ProgramOptions): Program {
    const program = new Program(command, args, options)
    this.#started.add(program)
    void program.ended.then(() => this.#started.delete(program))
    return program
  }

  async stop(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await Promise.all([...this.#started].map((program) => program.stop(signal)))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}

/** The system may offer a port again before its first taker listens on it. */
const handedOut = new Set<number>()

/** A TCP port that is free now. */
export async function freePort(host = '127.0.0.1'): Promise<number> {
  const server = createServer().listen(0, host)
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  await once(server, 'close')
  if (handedOut.has(port)) return freePort(host)
  handedOut.add(port)
  return port
}

/**
 * The first of so many consecutive TCP ports that are free now. They lie below those that the
 * system hands out by itself.
 */
export async function freePorts(count: number): Promise<number> {
  for (;;) {
    const first = randomInt(20_000, 30_000)
    const servers = Array.from({ length: count }, (_, at) =>
      createServer().listen(first + at, '127.0.0.1')
    )
    const opened = await Promise.allSettled(servers.map((server) => once(server, 'listening')))
    await Promise.all(servers.map((server) => new Promise((closed) => server.close(closed))))
    if (opened.every(({ status }) => status === 'fulfilled')) return first
  }
}
