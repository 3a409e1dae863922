// Starts a process together with all that it starts itself, so that they can be ended at once. This
// is a process group, or on Windows the tree of its children.
import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process'
import { existsSync, writeFileSync } from 'node:fs'
import { constants, setPriority } from 'node:os'

const ON_WINDOWS = process.platform === 'win32'

export function startGroup(
  program: string,
  words: readonly string[],
  options: SpawnOptions
): ChildProcess {
  return spawn(program, words, { ...options, detached: !ON_WINDOWS, windowsHide: true })
}

/**
 * Gives the group the lowest priority. Linux divides the cores among sessions first, and each group
 * is a session, so the session's priority is lowered too: see autogroup in sched(7).
 */
export function giveWay({ pid }: ChildProcess): void {
  if (pid === undefined) return
  const lowest = constants.priority.PRIORITY_LOW
  setPriority(pid, lowest)
  const session = `/proc/${pid}/autogroup`
  try {
    if (existsSync(session)) writeFileSync(session, String(lowest))
  } catch (error) {
    // Only root may do this more often than every 100 ms. That happens when fillers start side by
    // side, after all other jobs.
    if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error
  }
}

/** Ends all processes of the group that are left, also if the first one has ended already. */
export function endGroup(
  { pid }: Pick<ChildProcess, 'pid'>,
  signal: NodeJS.Signals = 'SIGKILL'
): void {
  if (pid === undefined) return
  if (ON_WINDOWS) {
    spawnSync('taskkill', ['/pid', String(pid), '/t', '/f'], { stdio: 'ignore' })
    return
  }
  try {
    process.kill(-pid, signal)
  } catch (error) {
    // No process is left. macOS says EPERM if only zombies are.
    if (!['ESRCH', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}
