// Tests the token bucket: bursts, rates, overdrafts, and a clock that is set back.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { TokenBucket } from '../src/token-bucket.ts'

const RATE = { size: 3, gain: 1, everyMs: 100 }

test('a bucket allows a burst, then its rate, and holds no more than its size', () => {
  const bucket = new TokenBucket(RATE)
  assert.equal(bucket.take(1_000, 4), false)
  assert.equal(bucket.take(1_000, 3), true)
  assert.equal(bucket.take(1_050), false)
  assert.equal(bucket.take(1_100), true)
  assert.equal(bucket.refill(1_000_000), 3)
})

test('an overdraft is paid back first, and more slowly with a slowdown', () => {
  const bucket = new TokenBucket(RATE)
  assert.equal(bucket.charge(5), -2)
  assert.equal(bucket.refill(200, 2), -1)
  assert.equal(bucket.refill(400), 1)
})

test('a clock that is set back neither adds nor removes tokens', () => {
  const bucket = new TokenBucket(RATE, 1_000, 1)
  assert.equal(bucket.refill(0), 1)
  assert.equal(bucket.refill(100), 2)
})

test('no sequence of requests takes more than the size plus the gain', async () => {
  const requests = fc.array(fc.tuple(fc.nat(300), fc.nat(4)))
  const property = fc.property(requests, (all) => {
    const bucket = new TokenBucket(RATE)
    let now = 0
    let taken = 0
    for (const [pauseMs, count] of all) {
      now += pauseMs
      if (bucket.take(now, count)) taken += count
      assert.ok(taken <= RATE.size + now / RATE.everyMs)
    }
  })
  await fc.assert(property, { seed: 1 })
})
