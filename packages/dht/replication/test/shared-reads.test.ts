// Quorum reads that several gets for watchers share.
// A get may join a read for 25 ms after its start.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import type { ReadObject } from '@halley/model'
import { record } from '../../model/test/words.ts'
import { SharedReads } from '../src/coordinate/shared-reads.ts'

const FOUND: ReadObject = {
  record: record('{a1} a1=x'),
  local: null,
  quorum: { n: 3, r: 2, w: 2 },
  list: ['A'],
  answers: new Map()
}
const FAILURE = { code: 'READ_QUORUM_UNMET', message: 'too few' }

function reads() {
  const told: string[] = []
  const shared = new SharedReads(({ type, turn }) => told.push(`${type} ${turn}`))
  return { told, shared }
}

it('gets that come while a read is in flight, or just after it, have its answer', () => {
  const { told, shared } = reads()
  assert.equal(shared.joins(1, 'k', 0), false)
  assert.equal(shared.joins(2, 'k', 1), true)
  assert.equal(shared.joins(3, 'other', 1), false)
  shared.answered({ type: 'reconciled', turn: 1, reconciled: FOUND })
  assert.equal(shared.joins(4, 'k', 24), true)
  assert.deepEqual(told, ['reconciled 1', 'reconciled 2', 'reconciled 4'])
  assert.equal(shared.joins(5, 'k', 25), false)
})

it('a read that fails does so for all that wait for it, and for no later one', () => {
  const { told, shared } = reads()
  shared.joins(1, 'k', 0)
  shared.joins(2, 'k', 0)
  shared.answered({ type: 'unread', turn: 1, failure: FAILURE })
  assert.deepEqual(told, ['unread 1', 'unread 2'])
  assert.equal(shared.joins(3, 'k', 1), false)
})
