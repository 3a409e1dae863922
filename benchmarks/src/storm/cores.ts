// Gives the nodes one core and the clients another, so that overloaded nodes cannot slow the
// arrival of requests.
import { readFileSync } from 'node:fs'
import { Program } from '../../../test/support/program.ts'

/** Lists of cores, as `taskset` takes them. */
export interface Cores {
  readonly all: string
  readonly nodes: string
  readonly clients: string
}

/** The cores on which this process may run, such as `0-3,8`. */
export function ownAffinity(): string {
  return /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync('/proc/self/status', 'utf8'))![1]!
}

/** Returns undefined for a single core, on which nothing is pinned. */
export function divide(affinity: string): Cores | undefined {
  const numbers = affinity.split(/[,-]/)
  if (numbers.length === 1) return undefined
  return { all: affinity, nodes: numbers[0]!, clients: numbers[1]! }
}

/** Moves all threads of a process, unless there are no cores to choose from. */
export async function pin(pid: number, cores: string | undefined): Promise<void> {
  if (cores !== undefined) await new Program('taskset', ['-acp', cores, String(pid)]).succeeds()
}
