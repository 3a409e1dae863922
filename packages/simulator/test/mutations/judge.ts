// Runs the simulator with one planted fault.
import { readFileSync } from 'node:fs'
import { Worker } from 'node:worker_threads'
import type { Mutation } from './table.ts'
import type { Task, Verdict } from './worker.ts'

/** How often the source contains the text that is replaced. If it is not once, the fault cannot be planted. */
export function occurrences({ file, find }: Mutation): number {
  const source = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
  return source.split(find).length - 1
}

/** Returns the first violation that the fault causes, if any. */
export function judge(task: Task): Promise<Verdict> {
  const worker = new Worker(new URL('./worker.ts', import.meta.url), { workerData: task })
  return new Promise((resolve, reject) => {
    worker.once('message', (verdict: Verdict) => {
      resolve(verdict)
      void worker.terminate()
    })
    worker.once('error', reject)
  })
}
