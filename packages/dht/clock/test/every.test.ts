// Tests that the periodic timers of a process are aligned, so that they fire together.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import { every, onDemand, untilNext } from '../src/index.ts'

test('calls at different intervals come at common moments', () => {
  for (const [ms, now, next] of [
    [250, 1_000, 1_250],
    [250, 1_012, 1_250],
    [250, 1_249.5, 1_500],
    [1_000, 1_012, 2_000],
    [1_000, 1_999, 3_000],
    [5_000, 1_012, 5_000]
  ] as const)
    assert.equal(Math.floor(now + untilNext(ms, now)), next)
})

test('the error or rejection of a timer is printed, and the timer continues', async (t) => {
  const printed: unknown[] = []
  t.mock.method(console, 'error', (_: string, error: Error) => printed.push(error.message))
  t.after(every(1, () => assert.fail('thrown')))
  onDemand(1, () => Promise.reject(new Error('rejected'))).request()
  await until(() => printed.length > 2 && printed.includes('rejected'))
  assert.deepEqual(new Set(printed), new Set(['thrown', 'rejected']))
})
