// Reads the state and the CPU time of processes.
import { readFileSync } from 'node:fs'

/** Linux counts CPU time in hundredths of a second. */
const TICKS_PER_S = 100

/** What Linux shows of a process or a thread. */
export interface Stat {
  readonly id: number
  readonly state: string
  readonly parent: number
  readonly ownSeconds: number
  /** The CPU time of the children that have ended, with their own children. */
  readonly childSeconds: number
}

/** @param folder such as `/proc/self` */
export function readStat(folder: string): Stat {
  const text = readFileSync(`${folder}/stat`, 'utf8')
  // The fields have their numbers from proc_pid_stat(5). The second one is a name in parentheses,
  // which may contain spaces.
  const fromThird = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const field = (number: number) => Number(fromThird[number - 3])
  return {
    id: Number.parseInt(text, 10),
    state: fromThird[0] as string,
    parent: field(4),
    ownSeconds: (field(14) + field(15)) / TICKS_PER_S,
    childSeconds: (field(16) + field(17)) / TICKS_PER_S
  }
}

/** Node does not report this, and only Linux shows it. */
export function cpuSecondsOfChildren(): number | undefined {
  return process.platform === 'linux' ? readStat('/proc/self').childSeconds : undefined
}
