// A failing plan is made small, and still fails in the same way.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { drawPlan } from '../src/plan/draw/plan.ts'
import type { Plan } from '../src/plan/plan.ts'
import { shrink } from '../src/plan/shrink.ts'
import { runPlan } from '../src/run/run.ts'
import { invents } from './plants.ts'

const ALWAYS = (): boolean => true

const steps = ({ clients }: Plan): number =>
  clients.reduce((sum, client) => sum + client.steps.length, 0)

test('one put is left of a plan that fails because of one put', () => {
  const isBad = (plan: Plan): boolean =>
    runPlan(plan, invents).violations.some(({ check }) => check === 'genuine')
  const plan = drawPlan('11')
  assert.ok(isBad(plan))
  const small = shrink(plan, isBad, ALWAYS)
  assert.ok(isBad(small))
  assert.equal(steps(small), 1)
  assert.equal(small.clients[0]?.steps[0]?.op, 'put')
  assert.equal(small.faults.length, 0)
  assert.equal(small.keys.length, 1)
})

test('two faults that are only a failure together both stay', () => {
  const plan = drawPlan('2')
  const [first, last] = [plan.faults[3], plan.faults.at(-1)]
  const isBad = ({ faults }: Plan): boolean =>
    faults.some((fault) => fault === first) && faults.some((fault) => fault === last)
  const small = shrink(plan, isBad, ALWAYS)
  assert.deepEqual(small.faults, [first, last])
  assert.equal(steps(small), 0)
})

test('the search returns the smallest plan so far when its time is up', () => {
  const plan = drawPlan('2')
  let runs = 0
  const small = shrink(
    plan,
    () => true,
    () => runs++ < 2
  )
  assert.equal(small.faults.length, Math.floor(plan.faults.length / 2))
  assert.equal(small.clients, plan.clients)
})
