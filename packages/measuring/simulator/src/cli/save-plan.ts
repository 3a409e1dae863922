// Shrinks a failing plan (the requests and faults of one simulated run), and writes it to
// packages/measuring/simulator/seeds. Each file there is a regression test from then on.
import { mkdirSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import type { Plan } from '../plan/plan.ts'
import { planText } from '../plan/plan-text.ts'
import { shrink } from '../plan/shrink.ts'
import { runPlan } from '../run/run.ts'

const FOLDER = fileURLToPath(new URL('../../seeds/', import.meta.url))

/** The time limit for shrinking one plan. */
const SHRINKING_MS = 60_000

/**
 * Returns the smallest plan that fails the same check, as text. Its first line is the message of
 * the check.
 */
export function shrunkPlan(plan: Plan): { readonly text: string; readonly check: string } {
  const check = runPlan(plan).violations[0]?.check ?? ''
  const violationMessage = (candidate: Plan): string | undefined =>
    runPlan(candidate).violations.find((violation) => violation.check === check)?.message
  const until = Date.now() + SHRINKING_MS
  const stillFails = (candidate: Plan): boolean => violationMessage(candidate) !== undefined
  const smallest = check === '' ? plan : shrink(plan, stillFails, () => Date.now() < until)
  const firstLine = violationMessage(smallest)?.split('\n')[0] ?? 'all checks hold'
  return { check, text: `# ${check}: ${firstLine}\n${planText(smallest)}` }
}

/** Writes the failing plan to a file, and returns the path. */
export function savePlan(plan: Plan): string {
  const { text, check } = shrunkPlan(plan)
  mkdirSync(FOLDER, { recursive: true })
  const path = `${FOLDER}${check}-${plan.seed}.txt`
  writeFileSync(path, text)
  return path
}
