// Starts a process together with all that it starts itself, so that they can be ended at once. This is a process group, or on Windows the
// tree of its children.
import { type ChildProcess, type SpawnOptions, spawn, spawnSync } from 'node:child_process'

const ON_WINDOWS = process.platform === 'win32'

export function startGroup(program: string, words: readonly string[], options: SpawnOptions): ChildProcess {
  return spawn(program, words, { ...options, detached: !ON_WINDOWS, windowsHide: true })
}

/** Ends all processes of the group that are left, also if the first one has ended already. */
export function endGroup({ pid }: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): void {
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
