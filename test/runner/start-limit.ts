// Limits the time in which a process of tests has to start the tests of a file.
//
// Time on the clock says nothing here: on busy cores, a file that loads in a second can take a
// minute. So this counts only the time in which neither the process nor one that it has started
// wants a core or the disk, and the CPU time that they have really had.
import { readdirSync } from 'node:fs'
import { readStat, type Stat } from './cpu.ts'

const SAMPLE_MS = 500

/**
 * A file may compute this many times as long as it may wait. Systems that do not show the
 * difference get this much time on the clock.
 */
const COMPUTING_FACTOR = 6

/**
 * Starts the limit, and returns a function that lifts it. If the process exceeds the limit,
 * `onExceeded` gets the reason, such as "been idle for 10 s".
 */
export function limitStart(
  pid: number,
  seconds: number,
  onExceeded: (what: string) => void
): () => void {
  const longest = COMPUTING_FACTOR * seconds
  if (process.platform !== 'linux') {
    const timer = setTimeout(onExceeded, longest * 1_000, `taken ${longest} s`)
    return () => clearTimeout(timer)
  }
  let waitedMs = 0
  let cpuAtFirst: number | undefined
  const timer = setInterval(() => {
    const family = familyOf(pid)
    const cpu = family.reduce(
      (sum, { ownSeconds, childSeconds }) => sum + ownSeconds + childSeconds,
      0
    )
    cpuAtFirst ??= cpu
    if (!family.some(isActive)) waitedMs += SAMPLE_MS
    if (waitedMs >= seconds * 1_000) onExceeded(`been idle for ${seconds} s`)
    else if (cpu - cpuAtFirst >= longest) onExceeded(`computed for ${longest} s`)
  }, SAMPLE_MS)
  return () => clearInterval(timer)
}

/** The process and its descendants. */
function familyOf(pid: number): Stat[] {
  const all = tasksIn('/proc')
  const family = all.filter(({ id }) => id === pid)
  for (const { id } of family) family.push(...all.filter(({ parent }) => parent === id))
  return family
}

/** Whether one of its threads runs, waits for a core (both R), or waits for the disk (D). */
function isActive({ id }: Stat): boolean {
  return tasksIn(`/proc/${id}/task`).some(({ state }) => state === 'R' || state === 'D')
}

/** The processes or threads in a folder of proc(5). */
function tasksIn(folder: string): Stat[] {
  const ids = unlessEnded(() => readdirSync(folder)).filter((name) => /^\d+$/.test(name))
  return ids.flatMap((id) => unlessEnded(() => [readStat(`${folder}/${id}`)]))
}

/** A process may end while it is read, and those of other users may be hidden. */
function unlessEnded<T>(read: () => T[]): T[] {
  try {
    return read()
  } catch (error) {
    if (
      ['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')
    )
      return []
    throw error
  }
}
