// A cluster at half of its capacity recovers after a surge of requests or a pause of some nodes
// (the trigger, storm.ts), and loses no acknowledged write.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { Storm, type StormResult, type StormSettings } from './storm.ts'

/** About twice the capacity. */
const SURGE = { nodes: 6, surge: 4, rate: 6 }

async function runStorm(t: TestContext, settings: Partial<StormSettings>): Promise<StormResult> {
  const result = await new Storm(settings).run()
  t.diagnostic(JSON.stringify({ settings, ...result }))
  assert.ok(result.calmCpu >= 35 && result.calmCpu <= 65, 'the load is about half of the capacity')
  assert.ok(result.good.calm >= 90, 'the cluster is well before the trigger')
  assert.deepEqual(result.lost, [])
  return result
}

function assertUndisturbed({ good, recoverySeconds }: StormResult): void {
  assert.ok(good.trigger >= 85, `${good.trigger} % were in time during the pause`)
  assert.ok(recoverySeconds <= 5, `the recovery took ${recoverySeconds} s`)
}

test('a cluster refuses the excess of a surge, and recovers', async (t) => {
  const { good, outcomes, recoverySeconds } = await runStorm(t, SURGE)
  const { BUSY = 0, timeout = 0 } = outcomes
  assert.ok(good.trigger >= 20, `${good.trigger} % were in time during the surge`)
  assert.ok(BUSY > timeout, `${BUSY} requests were refused, and ${timeout} timed out`)
  assert.ok(recoverySeconds <= 3, `the recovery took ${recoverySeconds} s`)
})

test('a paused node does not slow the others, or make them poll each other', async (t) => {
  const result = await runStorm(t, { nodes: 10, paused: 1 })
  assertUndisturbed(result)
  assert.equal(result.messages.ordered, undefined)
})

test('200 nodes recover after 20 were paused [release]', async (t) => {
  assertUndisturbed(await runStorm(t, { nodes: 200, paused: 20 }))
})
