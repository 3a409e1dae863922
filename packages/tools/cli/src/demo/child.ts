// Starts one node of `halley demo`: `halley start` in its own process. The node cannot outlive the
// demo, because it stops when its standard input, which the demo holds open, is closed
// (packages/tools/cli-kit/src/stop-request.ts).
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { CliError } from '@halley/cli-kit'

/** What a node prints when it is up. */
interface Started {
  readonly id: string
  readonly addresses: readonly string[]
  readonly http: string
}

export interface Child extends Started {
  /** node 1, node 2, … */
  readonly name: string
  readonly pid: number
  /** Resolves when the process has ended for any reason. */
  readonly gone: Promise<void>
  /** Ends the process like `kill -9`. */
  kill(): Promise<void>
  /** Stops the node cleanly, or kills it after 5 s. */
  stop(): Promise<void>
}

const LAUNCHER = fileURLToPath(new URL('../../bin/halley.js', import.meta.url))
/** Generous, because a busy machine starts nodes slowly. A node that fails says so at once. */
const START_MS = 90_000
const STOP_MS = 5_000

/** @throws CliError CHILD_FAILED with the error of the child */
export async function startChild(name: string, args: readonly string[]): Promise<Child> {
  // `detached` gives the child its own session. So a Ctrl-C only reaches the demo, which then stops
  // its nodes in order.
  const child = spawn(process.execPath, [LAUNCHER, 'start', '--lifeline', '--json', ...args], {
    detached: true
  })
  const gone = new Promise<void>((resolve) => {
    child.once('exit', () => resolve())
    child.once('error', () => resolve())
  })
  // When the child dies, the pipe to its standard input breaks. That error is ignored, since `gone`
  // reports the death.
  child.stdin.on('error', () => {})
  const { id, addresses, http } = await started(name, child)
  const kill = (): Promise<void> => {
    child.kill('SIGKILL')
    return gone
  }
  return {
    name,
    id,
    addresses,
    http,
    pid: child.pid as number,
    gone,
    kill,
    stop: () => stop(child, gone)
  }
}

export function nameOf(id: string, nodes: readonly Child[]): string {
  return nodes.find((node) => node.id === id)?.name ?? id
}

function started(name: string, child: ChildProcessWithoutNullStreams): Promise<Started> {
  const { promise, resolve, reject } = Promise.withResolvers<Started>()
  let errors = ''
  const fail = (why: string) => {
    child.kill('SIGKILL')
    reject(new CliError('CHILD_FAILED', `${name} did not start: ${why}`))
  }
  const timer = setTimeout(() => fail(`it was not ready after ${START_MS / 1_000} s`), START_MS)
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    errors = `${errors}${text}`.slice(-2_000)
  })
  createInterface(child.stdout).on('line', (line) => {
    const event = JSON.parse(line)
    if (event.event === 'started') resolve(event)
  })
  child.once('error', (error) => fail(error.message))
  // `close` comes after `exit`, when all output has arrived.
  child.once('close', (code, signal) => {
    const last = errors.trim().split('\n').at(-1) ?? ''
    fail(last === '' ? `it ended with ${signal ?? `exit code ${code}`}` : messageOf(last))
  })
  return promise.finally(() => clearTimeout(timer))
}

function messageOf(line: string): string {
  try {
    return String(JSON.parse(line).error.message)
  } catch (error) {
    if (error instanceof SyntaxError || error instanceof TypeError) return line
    throw error
  }
}

async function stop(child: ChildProcessWithoutNullStreams, gone: Promise<void>): Promise<void> {
  child.stdin.end()
  const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS)
  await gone
  clearTimeout(timer)
}
