// Measures what each test file costs, in the process that runs it, and writes that to a file for the runner (test/unit.ts).
import type { ChildProcess } from 'node:child_process'
import { subscribe } from 'node:diagnostics_channel'
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { basename } from 'node:path'

export interface Cost {
  readonly file: string
  readonly wallSeconds: number
  readonly cpuSeconds: number
  /** What the file did that only long ones may do, such as "starts node". */
  readonly real: readonly string[]
}

/** Compilers, which any test may start. */
const COMPILERS = /^(esbuild|tsc)(\.exe)?$/

/** Linux counts CPU time in hundredths of a second. */
const TICKS_PER_S = 100

/**
 * Charges everything since the start of this process to `file`.
 * @returns a function that charges what follows to another file
 */
export function measureCosts(log: string, file: string): (next: string) => void {
  const real = new Set<string>()
  let since = { wall: 0, cpu: 0 }
  const turnTo = (next: string): void => {
    const now = { wall: process.uptime(), cpu: cpuSeconds() }
    const cost: Cost = {
      file,
      wallSeconds: now.wall - since.wall,
      cpuSeconds: now.cpu - since.cpu,
      real: [...real]
    }
    appendFileSync(log, `${JSON.stringify(cost)}\n`)
    real.clear()
    since = now
    file = next
  }
  subscribe('tracing:net.server.listen:asyncStart', () => real.add('listens on a socket'))
  subscribe('udp.socket', () => real.add('opens a UDP socket'))
  subscribe('child_process', (message) => {
    const { process: child } = message as { process: ChildProcess }
    child.once('spawn', () => {
      const program = basename(child.spawnfile)
      if (!COMPILERS.test(program)) real.add(`starts ${program}`)
    })
  })
  process.once('exit', () => turnTo(file))
  return turnTo
}

export function readCosts(log: string): Cost[] {
  const lines = existsSync(log) ? readFileSync(log, 'utf8').trimEnd().split('\n') : []
  return lines.map((line) => JSON.parse(line) as Cost)
}

/** Of all threads, and on Linux also of the child processes that have ended. */
function cpuSeconds(): number {
  const { user, system } = process.cpuUsage()
  const own = (user + system) / 1e6
  if (process.platform !== 'linux') return own
  // The fields 16 and 17 of proc_pid_stat(5). The second field is a name in parentheses, which may contain spaces.
  const stat = readFileSync('/proc/self/stat', 'utf8')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return own + (Number(fields[13]) + Number(fields[14])) / TICKS_PER_S
}
