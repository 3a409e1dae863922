// Measures the CPU time of a run, and how much work this machine does in that time.
import { readFileSync } from 'node:fs'

/** Linux counts CPU time in hundredths of a second. */
const TICKS_PER_S = 100

/** What `sample` takes on an undisturbed core of a 2 GHz Xeon. Busy neighbours of a virtual machine can double it from one minute to the next. */
const SAMPLE_MS = 5

/** Counts the children that have ended, with their own children. Node does not report that, and only Linux shows it. */
export function cpuSecondsOfChildren(): number | undefined {
  if (process.platform !== 'linux') return undefined
  // The fields 16 and 17 of proc_pid_stat(5). The second field is a name in parentheses, which may contain spaces.
  const stat = readFileSync('/proc/self/stat', 'utf8')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_S
}

/** Times a fixed piece of work every second. Returns a function that gives the mean so far, as a multiple of SAMPLE_MS. */
export function measureSlowness(): () => number {
  const data = Array.from({ length: 2_000 }, (_, at) => ({ k: `key${at}`, v: [at, at / 3, `${at}`] }))
  let [count, totalMs] = [0, 0]
  const sample = (): void => {
    // The first round only fills the processor's caches.
    JSON.parse(JSON.stringify(data))
    const before = process.threadCpuUsage()
    for (let round = 0; round < 2; round++) JSON.parse(JSON.stringify(data))
    const { user, system } = process.threadCpuUsage(before)
    totalMs += (user + system) / 1_000
    count++
  }
  sample()
  setInterval(sample, 1_000).unref()
  return () => totalMs / count / SAMPLE_MS
}
