// Runs `halley dev` beside Vite. In a process of its own, the nodes keep their state when Vite
// restarts, and do not slow its transforms.
import { spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import type { DevEvent } from '../dev/events.ts'

const LAUNCHER = fileURLToPath(new URL('../../../cli/bin/halley.js', import.meta.url))

export type Failure = Extract<DevEvent, { event: 'failed' }>

/** The processes that are running, by their folder and flags. */
const running = new Map<string, DevProcess>()

export class DevProcess extends EventEmitter<{ event: [DevEvent] }> {
  /** Rejects if the process ends before it has started. */
  readonly started: Promise<Extract<DevEvent, { event: 'started' }>>
  /** The files that do not compile at the moment. */
  readonly failures = new Map<string, Failure>()
  readonly #stop: () => Promise<unknown>
  readonly #name: string
  #users = 0

  /**
   * Returns the process for this folder and these flags, and starts it if necessary. Each call
   * needs a `release`. Users are counted, because a restarting Vite creates its new server before
   * it closes the old one.
   */
  static async use(folder: string, flags: readonly string[]): Promise<DevProcess> {
    const name = JSON.stringify([folder, flags])
    // If the flags have changed, the old process has to end first, because the new one needs its
    // ports and its data folder.
    for (const [other, process] of running)
      if (other !== name && JSON.parse(other)[0] === folder) await process.#end()
    const process = running.get(name) ?? new DevProcess(name, folder, flags)
    running.set(name, process)
    process.#users++
    return process
  }

  private constructor(name: string, folder: string, flags: readonly string[]) {
    super()
    this.#name = name
    const words = [LAUNCHER, 'dev', '--json', '--lifeline', '--port', '0', ...flags]
    const child = spawn(process.execPath, words, { cwd: folder })
    const closed = once(child, 'close')
    const started = Promise.withResolvers<Awaited<typeof this.started>>()
    let complaint = ''
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      complaint = (complaint + text).slice(-4_096)
    })
    createInterface(child.stdout).on('line', (line) => {
      const event: DevEvent = JSON.parse(line)
      if (event.event === 'started') started.resolve(event)
      if (event.event === 'deployed' || event.event === 'removed')
        this.failures.delete(event.source)
      if (event.event === 'failed' && event.source !== undefined)
        this.failures.set(event.source, event)
      this.emit('event', event)
    })
    const ended = (): void => {
      if (running.get(name) !== this) return
      running.delete(name)
      const text = `halley dev has ended: ${errorIn(complaint)}`
      started.reject(new Error(text))
      this.emit('event', { event: 'failed', text })
    }
    closed.then(ended, (error: Error) => {
      complaint = error.message
      ended()
    })
    this.started = started.promise
    this.#stop = () => {
      child.stdin.end()
      return closed
    }
  }

  async release(): Promise<void> {
    if (--this.#users === 0) await this.#end()
  }

  async #end(): Promise<void> {
    if (running.get(this.#name) === this) running.delete(this.#name)
    await this.#stop()
  }
}

/** With `--json`, the command prints its last error as JSON. */
function errorIn(output: string): string {
  const last = output.trim().split('\n').at(-1) ?? ''
  return last.startsWith('{"error"') ? JSON.parse(last).error.message : output.trim()
}
