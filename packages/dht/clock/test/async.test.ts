// Tests retries, bounded parallel loops, and waits that a signal ends.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { backoffMs } from '@halley/model/retries'
import { eachOf, type RetryPolicy, retry, untilAborted } from '../src/async.ts'

test('retry sleeps as its policy says, and ends with the result or the last error', async () => {
  const pauses: number[] = []
  const policy: RetryPolicy = {
    sleep: async (ms) => pauses.push(ms),
    pauseAfter: (_, retries) => (retries < 3 ? backoffMs(retries, 10, 30) : 'give up')
  }
  let attempts = 0
  const attempt = () => (++attempts < 6 ? assert.fail(`attempt ${attempts}`) : 'done')
  await assert.rejects(retry(attempt, policy), /attempt 4/)
  assert.equal(await retry(attempt, policy), 'done')
  assert.deepEqual(pauses, [10, 20, 30, 10])
})

for (const [onFailure, expected] of [
  ['drain', ['b', 'a failed']],
  ['abandon', ['a failed', 'b']],
  ['continue', ['b', 'c', 'a failed']]
] as const)
  test(`after a failure, eachOf can ${onFailure}`, async () => {
    const events: string[] = []
    const slow = setImmediate()
    await eachOf('abc', { atOnce: 2, onFailure }, async (item) => {
      if (item === 'a') throw new Error('a failed')
      await slow
      events.push(item)
    }).catch((error) => events.push(error.message))
    await setImmediate()
    assert.deepEqual(events, expected)
  })

test('a signal ends a loop and a wait', async () => {
  const stop = new AbortController()
  const waiting = untilAborted(setImmediate(), stop.signal)
  const loop = eachOf('ab', { atOnce: 1, signal: stop.signal }, async (item) =>
    stop.abort(new Error(item))
  )
  const late = untilAborted(setImmediate(), stop.signal)
  await Promise.all([waiting, loop, late].map((ended) => assert.rejects(ended, { message: 'a' })))
})
