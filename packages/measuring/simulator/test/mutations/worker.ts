// The thread of a Judge (judge.ts). It loads the simulator with all faults of the table, and switches on one at a time.
import { readFileSync } from 'node:fs'
import { parentPort } from 'node:worker_threads'
import type { Violation } from '../../src/check/story.ts'
import type { Task, Verdict } from './judge.ts'
import { plantBehindSwitches } from './switches.ts'
import { familyOf, MUTATIONS, type Mutation } from './table.ts'

const faultsOn = plantBehindSwitches(MUTATIONS)
const { runPlan, runSeed } = await import('../../src/run/run.ts')
const { readPlan } = await import('../../src/plan/plan-text.ts')

/** Whether a seed or a plan passes without a fault. Many faults share a seed. */
const passes = new Map<string, boolean>()

parentPort?.on('message', (task: Task) => parentPort?.postMessage(judge(task)))

function judge({ index, seeds }: Task): Verdict | undefined {
  const mutation = MUTATIONS[index] as Mutation
  for (const by of new Set([mutation.caughtBy ?? 1, ...Array.from({ length: seeds }, (_, at) => at + 1)])) {
    const name = typeof by === 'number' ? familyOf(mutation) + by : by
    faultsOn.add(index)
    const violation = firstViolation(name)
    faultsOn.clear()
    if (violation === undefined) continue
    // A run that also fails without the fault proves nothing.
    if (!passes.has(name)) passes.set(name, firstViolation(name) === undefined)
    if (passes.get(name)) return { by, violation }
  }
  return undefined
}

function firstViolation(seedOrPlan: string): Violation | undefined {
  if (!seedOrPlan.endsWith('.txt')) return runSeed(seedOrPlan).violations[0]
  const text = readFileSync(new URL(`../../seeds/${seedOrPlan}`, import.meta.url), 'utf8')
  return runPlan(readPlan(text)).violations[0]
}
