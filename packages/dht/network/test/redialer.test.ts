// When a node stops redialling a lost peer.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { until } from '../../../../test/support/wait.ts'
import { Redialer } from '../src/peers/redialer.ts'

test('a lost peer is redialled for a limited time, but without a limit while no other peer is connected', async (t) => {
  const timing = { redialFirstMs: 5, redialMaxMs: 5, abandonAfterMs: 20 }
  let dials = 0
  let isAlone = true
  const dial = async (): Promise<void> => {
    dials++
    throw new Error('nobody there')
  }
  const redialer = new Redialer(timing, dial, () => isAlone)
  t.after(() => redialer.stop())
  redialer.redial('peer', 'peer', 0)
  // Each dial is at least 3 ms after the one before.
  await until(() => dials >= 20)
  isAlone = false
  const before = dials
  await setTimeout(100)
  assert.ok(dials <= before + 1, `${dials - before} more dials`)
})
