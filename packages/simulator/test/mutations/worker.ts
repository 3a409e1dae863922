// A thread that loads one source file with a planted fault, and runs seeds until one fails.
import { registerHooks } from 'node:module'
import { parentPort, workerData } from 'node:worker_threads'
import type { Mutation } from './table.ts'

/** What the thread has to do: the fault, and the range of seeds. */
export interface Task {
  readonly mutation: Mutation
  readonly from: number
  readonly to: number
}

/** The first seed that failed, and its first violation. Empty if no seed failed. */
export interface Verdict {
  readonly seed?: number
  readonly check?: string
  readonly message?: string
}

const { mutation, from, to } = workerData as Task
const { file, find, replace } = mutation

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context)
    if (!url.endsWith(`/packages/${file}`)) return loaded
    const source = String(loaded.source)
    return { ...loaded, source: source.replace(find, () => replace) }
  }
})

const { runSeed } = await import('../../src/run/run.ts')

parentPort?.postMessage(firstFailure())

function firstFailure(): Verdict {
  for (let seed = from; seed <= to; seed++) {
    const [violation] = runSeed(`${mutation.file.startsWith('order/') ? 'o' : ''}${seed}`).violations
    if (violation !== undefined) return { seed, check: violation.check, message: violation.message }
  }
  return {}
}
