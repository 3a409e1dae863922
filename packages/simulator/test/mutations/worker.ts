// A thread that loads one source file with a planted fault, and runs seeds until one fails, or runs a kept plan.
import { parentPort, workerData } from 'node:worker_threads'
import { plant } from './plant.ts'
import type { Mutation } from './table.ts'

/** What the thread has to do: the fault, and a range of seeds or the text of a plan. */
export type Task = { readonly mutation: Mutation } & (SeedRange | { readonly plan: string })

interface SeedRange {
  readonly from: number
  readonly to: number
}

/** The first seed that failed, and its first violation. Empty if no run failed. */
export interface Verdict {
  readonly seed?: number
  readonly check?: string
  readonly message?: string
}

const task = workerData as Task
const { file, family = file.startsWith('order/') ? 'o' : '' } = task.mutation

plant(task.mutation)

const { runPlan, runSeed } = await import('../../src/run/run.ts')
const { readPlan } = await import('../../src/plan/plan-text.ts')

parentPort?.postMessage(
  'plan' in task ? (runPlan(readPlan(task.plan)).violations[0] ?? {}) : firstFailure(task)
)

function firstFailure({ from, to }: SeedRange): Verdict {
  for (let seed = from; seed <= to; seed++) {
    const [violation] = runSeed(`${family}${seed}`).violations
    if (violation !== undefined) return { seed, check: violation.check, message: violation.message }
  }
  return {}
}
