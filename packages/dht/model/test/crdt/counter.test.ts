// When a counter drops the tombstone of a removal. Dropping it early loses exactness, and never
// dropping it lets a state grow.
// src/crdt/counter.ts explains spans, and src/crdt/writers.ts lines and archives.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Span, withoutTombstones } from '../../src/crdt/counter.ts'
import { type Line, PARTITION_MS } from '../../src/crdt/writers.ts'

const lineOf = (actor: string): Line => ({ actor, first: 1, since: 10, from: 10, to: 90 })

// The first ten digits of an actor change with each start, and the last six name its database.
const OWN = lineOf('0000000001aaaaaa')
const RESTARTED = lineOf('0000000002aaaaaa')
const OTHER = lineOf('0000000001bbbbbb')
const ARCHIVE: Line = { ...lineOf('aaaaaa'), first: 0, to: 50 }

const tombstone = (line: Line, removedAt = 50): Span => ({
  line,
  from: 10,
  at: 20,
  sum: 3,
  removedAt
})

/** Whether the tombstone survives a write by this line at the time `at`. */
function isKept(span: Span, line: Line, at = 90): boolean {
  return withoutTombstones([span], { line, at }).length === 1
}

test('a tombstone goes once its own line has seen the removal', () => {
  const kept = [OWN, RESTARTED, OTHER].map((writer) => isKept(tombstone(OWN), writer))
  assert.deepEqual(kept, [false, true, true])
})

test('or once its database has seen it, and has archived the time of the removal', () => {
  assert.equal(isKept(tombstone(ARCHIVE), RESTARTED), false)
  assert.equal(isKept(tombstone(ARCHIVE, 51), RESTARTED), true)
  assert.equal(isKept(tombstone(ARCHIVE), OTHER), true)
})

test('or after the longest partition', () => {
  assert.equal(isKept(tombstone(OWN), OTHER, 50 + PARTITION_MS), true)
  assert.equal(isKept(tombstone(OWN), OTHER, 51 + PARTITION_MS), false)
})

test('it stays while it takes something from a span that was continued', () => {
  const spans = [tombstone(OWN), { ...tombstone(OWN), at: 60, sum: 5, removedAt: undefined }]
  assert.deepEqual(withoutTombstones(spans, { line: OWN, at: 90 }), spans)
})
