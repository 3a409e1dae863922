// A plan can be written as text and read again. The result is the same plan, and the same run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { drawOrderedPlan } from '../src/ordered/draw.ts'
import { drawPlan } from '../src/plan/draw/plan.ts'
import { planText, readPlan } from '../src/plan/plan-text.ts'
import { runPlan } from '../src/run/run.ts'
import { hashOf } from '../src/world/trace-text.ts'

test('reading the text of a plan gives the same plan', () => {
  for (let seed = 1; seed <= 100; seed++) {
    const plan = drawPlan(String(seed))
    const text = planText(plan)
    assert.deepEqual(readPlan(text), plan)
    assert.equal(planText(readPlan(text)), text)
  }
})

test('the clients of an ordered plan keep their sessions', () => {
  const sessions = ({ clients }: ReturnType<typeof readPlan>) =>
    clients.map(({ markEvery }) => markEvery)
  const plans = ['1', '2', '3'].map((seed) => drawOrderedPlan(seed, true))
  assert.ok(plans.flatMap(sessions).some(Boolean))
  for (const plan of plans) assert.deepEqual(sessions(readPlan(planText(plan))), sessions(plan))
})

test('a plan that was read runs like the one that was drawn', () => {
  const plan = drawPlan('4')
  assert.equal(
    hashOf(runPlan(readPlan(planText(plan))).trace.events),
    hashOf(runPlan(plan).trace.events)
  )
})

test('comments and empty lines are ignored', () => {
  const plan = drawPlan('1')
  const text = planText(plan).replaceAll('\n', '   # a comment\n\n')
  assert.deepEqual(readPlan(`# what it shows\n${text}`), plan)
})

test('the error names the line that cannot be read', () => {
  const text = planText(drawPlan('1'))
  assert.throws(
    () => readPlan(`${text}weather fine\n`),
    /line \d+, "weather fine": "weather" begins no line/
  )
  assert.throws(() => readPlan('seed 1\nnodes n0\n'), /does not say: node, links/)
  assert.throws(
    () => readPlan('nodes n0 n1\nbehind-nat n1,n0\n'),
    /line 2, .*the nodes are n0 n1, not n1,n0/
  )
})
