// A thread of pool.ts. It receives lists of seeds, and answers each list with the reports of its
// runs.
import { parentPort, workerData } from 'node:worker_threads'
import { type Mode, reportSeed } from './report.ts'

parentPort?.on('message', (seeds: readonly string[]) => {
  parentPort?.postMessage(seeds.map((seed) => reportSeed(seed, workerData as Mode)))
})
