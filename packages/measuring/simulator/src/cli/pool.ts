// Runs the simulations of many seeds on several worker threads. Each thread asks for a few seeds at
// a time.
import { once } from 'node:events'
import { Worker } from 'node:worker_threads'
import { type Mode, type Report, reportSeed } from './report.ts'

/**
 * Seeds that a thread gets at a time: enough to need few messages, and few enough that all threads
 * finish at about the same time.
 */
const BATCH = 8

/** For fewer seeds, starting threads would take longer than it saves. */
const WORTH_A_THREAD = 2 * BATCH

/**
 * Runs the seeds, and calls `note` with the report of each run. `about` is roughly how many seeds
 * there are.
 * @param next returns the next seed, or undefined if there are no more
 */
export async function runAll(
  next: () => string | undefined,
  { workers, about, ...mode }: Mode & { readonly workers: number; readonly about: number },
  note: (report: Report) => void
): Promise<void> {
  if (workers === 1 || about < WORTH_A_THREAD) {
    for (let seed = next(); seed !== undefined; seed = next()) note(reportSeed(seed, mode))
    return
  }
  const nextBatch = (): string[] =>
    Array.from({ length: BATCH }, next).filter((seed) => seed !== undefined)
  const runOnThread = async (): Promise<void> => {
    const worker = new Worker(new URL('./worker.ts', import.meta.url), { workerData: mode })
    try {
      for (let seeds = nextBatch(); seeds.length > 0; seeds = nextBatch()) {
        worker.postMessage(seeds)
        const [reports] = await once(worker, 'message')
        for (const report of reports) note(report)
      }
    } finally {
      await worker.terminate()
    }
  }
  await Promise.all(Array.from({ length: workers }, runOnThread))
}
