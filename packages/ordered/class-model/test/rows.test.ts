// Tests the writes that a RowTransaction refuses: growth of a full object, and unstorable values.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ChangedAttachments, encodeValue, NO_ATTACHMENTS } from '@halley/model'
import { OBJECT_ROWS_BYTES, RowTransaction, rowName } from '../src/index.ts'

test('an object that is full refuses to grow, but can replace and delete rows', () => {
  const stored = new ChangedAttachments(NO_ATTACHMENTS, [[rowName('a'), encodeValue('12345')]])
  const full = {
    get: stored.get.bind(stored),
    scan: stored.scan.bind(stored),
    totals: () => ({ count: 1, bytes: OBJECT_ROWS_BYTES })
  }
  const failureOf = (...writes: [string, string | undefined][]) => {
    const rows = new RowTransaction(full)
    for (const [key, value] of writes) rows.set(key, value)
    return rows.failure?.code
  }
  assert.equal(failureOf(['a', '123456']), 'ROWS_FULL')
  assert.equal(failureOf(['b', '']), 'ROWS_FULL')
  assert.equal(failureOf(['a', '54321']), undefined)
  assert.equal(failureOf(['b', '12345'], ['a', undefined]), undefined)
})

test('a value that cannot be stored fails the run', () => {
  const rows = new RowTransaction(NO_ATTACHMENTS)
  rows.set('a', JSON.parse('{"__proto__": 1}'))
  assert.equal(rows.failure?.code, 'VALUE_INVALID')
})
