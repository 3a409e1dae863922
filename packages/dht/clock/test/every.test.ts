// What is done at regular times shares its moments.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { untilNext } from '../src/index.ts'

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
