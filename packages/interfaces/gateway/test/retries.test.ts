// The table of retries agrees with the HTTP statuses, which are all that a client in another
// language has.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { causeOf, effectOf, retryOf } from '@halley/model/retries'
import { STATUSES } from '../src/errors/statuses.ts'

test('a retry can help after exactly the statuses that say so, and after two faults of a node', () => {
  const helped = Object.keys(STATUSES).filter((code) => retryOf({ code }) !== 'no')
  const temporary = Object.entries(STATUSES).filter(([, status]) =>
    [408, 429, 503, 504].includes(status)
  )
  assert.deepEqual(
    helped.sort(),
    [...temporary.map(([code]) => code), 'RECORD_INVALID', 'SANDBOX_FAULT'].sort()
  )
})

test('a status of 4xx means no effect, and 500 leaves it open', () => {
  for (const [code, status] of Object.entries(STATUSES)) {
    if (status < 500) assert.equal(effectOf({ code }), 'none', code)
    if (status === 500) assert.equal(effectOf({ code }), 'unknown', code)
  }
})

test('the details of an error overrule its code', () => {
  assert.equal(effectOf({ code: 'NO_MAJORITY', details: { outcome: 'unknown' } }), 'unknown')
  assert.equal(effectOf({ code: 'STOPPING', details: { retryAfterMs: 0 } }), 'none')
  assert.equal(retryOf({ code: 'BUSY', details: { method: 'book' } }), 'no')
  assert.equal(causeOf({ code: 'constructor' }), undefined)
})
