// Runs the command `halley`, and watches its event loop from one SIGUSR2 to the next. It then
// prints the longest stall as a line of JSON.
//
// A stall is the time between two runs of a frequent timer. In CPU time of the main thread it
// hardly depends on other programs. On the clock it includes the waits for a core and for the disk.
import { pathToFileURL } from 'node:url'
import { LAUNCHER } from '../../../test/support/program.ts'

export interface Stalls {
  readonly cpuMs: number
  readonly wallMs: number
}

const EVERY_MS = 2

function clocks(): Stalls {
  const { user, system } = process.threadCpuUsage()
  return { cpuMs: (user + system) / 1_000, wallMs: performance.now() }
}

let last = clocks()
let longest: Stalls = { cpuMs: 0, wallMs: 0 }
let timer: NodeJS.Timeout | undefined

function look(): void {
  const now = clocks()
  longest = {
    cpuMs: Math.max(longest.cpuMs, now.cpuMs - last.cpuMs),
    wallMs: Math.max(longest.wallMs, now.wallMs - last.wallMs)
  }
  last = now
}

// The timer does not run all the time, because it would count as work of an idle node.
process.on('SIGUSR2', () => {
  look()
  process.stdout.write(`${JSON.stringify({ event: 'stalls', ...longest })}\n`)
  longest = { cpuMs: 0, wallMs: 0 }
  clearInterval(timer)
  timer = timer === undefined ? setInterval(look, EVERY_MS).unref() : undefined
})

await import(pathToFileURL(LAUNCHER).href)
