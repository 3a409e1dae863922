// Tests the votes by which homes decide between rivals: objects that were created under one key
// without knowing of each other.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  applyEdits,
  type Content,
  EMPTY_RECORD,
  isContested,
  merge,
  type ObjectRecord,
  outrankedIn,
  prune,
  withVotes
} from '../src/index.ts'

const CODE = { source: '', hash: '', handlers: [] }

function created(born: string, parts: Partial<Content> = { code: CODE }): ObjectRecord {
  const content: Content = { kind: 'value', state: new Uint8Array(0), born, writtenAt: 0, ...parts }
  return applyEdits(EMPTY_RECORD, born, [{ supersedes: [], content }], 1_000_000)
}

/**
 * The record of a home that held `held`, once it has merged `other`. It votes for its own object.
 */
function hears(voter: string, held: ObjectRecord, other: ObjectRecord): ObjectRecord {
  return withVotes(merge(held, other), held, { voter, n: 3, now: 10 })
}

const [X, Y] = [created('x'), created('y')]

test('two homes outvote the third, in any order', () => {
  const [a, b, c] = [hears('A', X, Y), hears('B', X, Y), hears('C', Y, X)]
  assert.deepEqual([outrankedIn(merge(a, c)).size, isContested(merge(a, c), 3)], [0, true])
  for (const record of [
    merge(merge(a, c), b),
    hears('A', X, hears('B', X, c)),
    hears('C', Y, merge(a, b))
  ])
    assert.deepEqual([[...outrankedIn(record)], isContested(record, 3)], [['y'], false])
})

test('holders of the rival that become homes later cannot overturn a majority', () => {
  const decided = hears('A', X, hears('B', X, Y))
  const later = ['C', 'D', 'E'].reduce((record, voter) => hears(voter, Y, record), decided)
  assert.deepEqual([...outrankedIn(later)], ['y'])
})

test('a plain value, a tombstone and an expired object get no vote', () => {
  for (const parts of [{}, { kind: 'tombstone' as const }, { code: CODE, expiresAt: 5 }])
    assert.equal(outrankedIn(hears('A', created('x', parts), Y)).size, 0)
})

test('votes are pruned only once the rival is gone', () => {
  const [record, pruning] = [hears('A', X, Y), { keep: 2, graceMs: 0 }]
  assert.equal(prune(record, pruning), record)
  const alone = prune({ ...record, siblings: X.siblings }, pruning)
  assert.deepEqual(Object.keys(alone.context), ['x', 'y'])
})
