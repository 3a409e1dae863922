// The thread of a search (search.ts). It loads the simulator with all faults of the table, and
// switches on those that it tries.
import { AssertionError } from 'node:assert'
import { readdirSync, readFileSync } from 'node:fs'
import { parentPort, workerData } from 'node:worker_threads'
import type { Violation } from '../../src/check/story.ts'
import type { Task, Verdict } from './search.ts'
import { plantBehindSwitches } from './switches.ts'
import { familyOf, MUTATIONS, type Run } from './table.ts'

const PLANS = new URL('../../seeds/', import.meta.url)

const faultsOn = plantBehindSwitches(MUTATIONS)
const { planOf, runPlan } = await import('../../src/run/run.ts')
const { readPlan } = await import('../../src/plan/plan-text.ts')
const { OPEN_WORLDS } = await import('../open-worlds.ts')

const { indexes, seeds } = workerData as Task
const uncaught = new Set(indexes)

/** Whether a run passes without a fault. Many faults share a run. */
const passes = new Map<string, boolean>()

for (const index of indexes) {
  const mutation = MUTATIONS[index]!
  if (mutation.caughtBy !== undefined) tryTogether([index], familyOf(mutation), mutation.caughtBy)
}

for (const [family, faults] of Map.groupBy(uncaught, (index) => familyOf(MUTATIONS[index]!))) {
  const plans = readdirSync(PLANS).filter(
    (name) => planIn(name).seed.replace(/\d+$/, '') === family
  )
  for (const run of [...plans, ...Array.from({ length: seeds }, (_, at) => at + 1)]) {
    const left = faults.filter((index) => uncaught.has(index))
    if (left.length > 0) tryTogether(left, family, run)
  }
}

/**
 * Most runs catch none of the faults, and one run with all of them shows that. Otherwise each half
 * is tried, down to single faults.
 */
function tryTogether(faults: readonly number[], family: string, run: Run): void {
  const violation = firstViolation(faults, family, run)
  if (violation === undefined) return
  // A run that also fails without a fault proves nothing.
  if (!passes.has(family + run))
    passes.set(family + run, firstViolation([], family, run) === undefined)
  if (!passes.get(family + run)) return
  if (faults.length > 1) {
    tryTogether(faults.slice(0, faults.length >> 1), family, run)
    tryTogether(faults.slice(faults.length >> 1), family, run)
    return
  }
  const index = faults[0]!
  uncaught.delete(index)
  parentPort?.postMessage({ index, by: run, violation } satisfies Verdict)
}

function firstViolation(
  faults: readonly number[],
  family: string,
  run: Run
): Violation | undefined {
  faultsOn.clear()
  for (const index of faults) faultsOn.add(index)
  try {
    if (run in OPEN_WORLDS) return void OPEN_WORLDS[run]?.()
    return runPlan(typeof run === 'number' ? planOf(family + run, {}) : planIn(run)).violations[0]
  } catch (error) {
    // A scripted world throws at a broken promise, and the simulated disk at what the real one
    // could not store.
    if (faults.length === 0) throw error
    return { check: error instanceof AssertionError ? 'promise' : 'threw', message: String(error) }
  }
}

function planIn(name: string) {
  return readPlan(readFileSync(new URL(name, PLANS), 'utf8'))
}
