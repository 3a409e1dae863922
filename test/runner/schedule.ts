// Decides when the next job starts. Each core always has a job, and one more job starts whenever
// the cores have been idle.
//
// Tests with real nodes spend much of their time waiting. With one job for each core they leave the
// cores idle, and with any fixed larger number the jobs that compute starve the nodes. The time
// that is still idle goes to fillers: jobs that do not depend on real time, such as simulations.
// They run one at a time, at the lowest priority.
import { availableParallelism, cpus } from 'node:os'
import { setTimeout } from 'node:timers/promises'
import type { Job } from './job.ts'

export const CORES = availableParallelism()

/**
 * Bounds the load when waiting jobs wake up. With twice as many jobs as cores, nodes were paused
 * long enough to suspect that their peers had failed.
 */
export const MAX_JOBS = Math.ceil(1.5 * CORES)

/** One more job starts if half a core was idle for this long. */
const SAMPLE_MS = 1_000

/** Runs the jobs in their order. After an abort, it starts no more of them. */
export async function sideBySide(
  jobs: readonly Job[],
  signal: AbortSignal,
  run: (job: Job) => Promise<void>
): Promise<void> {
  const fillers = jobs.filter(({ isFiller }) => isFiller)
  const others = jobs.filter(({ isFiller }) => !isFiller)
  const fill = async () => {
    for (let job = fillers.shift(); job !== undefined && !signal.aborted; job = fillers.shift())
      await run(job)
  }
  const filling = fill()
  const running = new Set<Promise<unknown>>()
  for (;;) {
    while (running.size >= CORES) {
      const wasIdle = await Promise.race([idleCores().then((cores) => cores >= 0.5), ...running])
      if (wasIdle === true && running.size < MAX_JOBS) break
    }
    const job = others.shift() ?? fillers.shift()
    if (job === undefined || signal.aborted) break
    const ended = run(job).then(() => void running.delete(ended))
    running.add(ended)
  }
  await Promise.all([filling, ...running])
}

/**
 * How many cores are idle, or run fillers, during the next sample. A container sees all cores of
 * its host, so the share is scaled to its own.
 */
async function idleCores(): Promise<number> {
  const idleMs = () =>
    cpus().reduce((sum, { times }, _, { length }) => sum + (times.idle + times.nice) / length, 0)
  const before = idleMs()
  await setTimeout(SAMPLE_MS)
  return ((idleMs() - before) / SAMPLE_MS) * CORES
}
