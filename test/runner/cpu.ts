// The CPU time of child processes, which Node does not report. Only Linux shows it.
import { readFileSync } from 'node:fs'

/** Linux counts CPU time in hundredths of a second. */
const TICKS_PER_S = 100

/** Counts the children that have ended, with their own children. Undefined on other systems. */
export function cpuSecondsOfChildren(): number | undefined {
  if (process.platform !== 'linux') return undefined
  // The fields 16 and 17 of proc_pid_stat(5). The second field is a name in parentheses, which may contain spaces.
  const stat = readFileSync('/proc/self/stat', 'utf8')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_S
}
