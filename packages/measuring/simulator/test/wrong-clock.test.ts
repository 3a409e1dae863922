// A home with a wrong clock runs no handler. If it is the only home, concurrent versions wait for
// its clock, and the checkers excuse that. These tests show that the versions only wait.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { tagsIn } from '../src/check/tags.ts'
import type { Plan } from '../src/plan/plan.ts'
import { readPlan } from '../src/plan/plan-text.ts'
import { runPlan } from '../src/run/run.ts'

const FILE = new URL('../seeds/the-only-home-has-a-wrong-clock.txt', import.meta.url)
const PLAN = readPlan(readFileSync(FILE, 'utf8'))
const HOME = 'n4'

/** Runs the plan, and returns the tags of each version that the home holds before any read. */
function versionsBeforeReads(plan: Plan): (readonly string[])[] {
  const { trace, violations } = runPlan(plan)
  assert.deepEqual(violations, [])
  const firstRead = trace.events.findIndex(
    (event) => event.type === 'phase' && event.name === 'reading'
  )
  const records = trace.events
    .slice(0, firstRead)
    .flatMap((event) =>
      event.type === 'stored' && event.node === HOME ? (event.record ?? []) : []
    )
  return records.at(-1)!.siblings.map(({ state }) => tagsIn(state))
}

test('the only home keeps both versions while its clock is wrong', () => {
  assert.deepEqual(versionsBeforeReads(PLAN).sort(), [['c0.1'], ['c1.1']])
})

test('the only home merges them without a read once its clock is set', () => {
  const correction = { atMs: 45_000, do: 'clock', node: HOME, byMs: -25_200_000 } as const
  // Faults end when the last client does, so one more client has to outlast the correction.
  const step = { thinkMs: 50_000, node: 'n1', op: 'get', key: 'other', knowing: false } as const
  const versions = versionsBeforeReads({
    ...PLAN,
    keys: [...PLAN.keys, { key: 'other' }],
    clients: [...PLAN.clients, { name: 'c2', steps: [step] }],
    faults: [...PLAN.faults, correction]
  })
  assert.deepEqual(versions, [['c0.1', 'c1.1']])
})
