// Tests the verifier's cache of the decoded states of owned keys, whose entries are signed. A
// "join" adds entries to a record. `held` is the decoded state before it, and `kept` the one after
// it. A join must leave the cached state alone. A key has room for five entries of 60,000 bytes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import {
  EMPTY_RECORD,
  encodeValue,
  latestEntries,
  type ObjectRecord,
  ownedKey,
  ownedRecord,
  type SignedEntry
} from '@halley/model'
import type { ReplicationCounts } from '../src/counts.ts'
import { EntryVerifier, type Joined } from '../src/owned/verifier.ts'

const OWNER = `${'B'.repeat(42)}A`
const KEY = ownedKey(`${OWNER}/notes`)

function entryOf(name: string, seq: number, body = '1'): SignedEntry {
  return {
    author: OWNER,
    name,
    seq,
    kind: 'value',
    body,
    signature: `${String(seq).padEnd(85, 'B')}A`
  }
}

/** Joins entries whose signatures all count as valid. */
function joiner() {
  const counts = { add: () => {} } as unknown as ReplicationCounts
  const verifier = new EntryVerifier({
    isSigned: () => true,
    counts,
    emit: assert.fail as () => void
  })
  return (record: ObjectRecord, entries: SignedEntry[], key = KEY): Joined =>
    verifier.join(key, record, entries).next().value as Joined
}

const namesOf = ({ kept }: Joined) => kept.entries().map(({ name }) => name)

test('a join starts from the decoded state, which other joins have not changed', () => {
  const join = joiner()
  const first = join(EMPTY_RECORD, [entryOf('a', 2)])
  assert.deepEqual(namesOf(join(first.record, [entryOf('b', 3)])), ['a', 'b'])
  const other = join(first.record, [entryOf('c', 1)])
  assert.equal(other.held, first.kept)
  assert.deepEqual(namesOf(other), ['c', 'a'])
})

test('the room that one join takes is free for another join of the same state', () => {
  const join = joiner()
  const large = (seq: number) => entryOf(`${seq}`, seq, '1'.repeat(60_000))
  const { record } = join(EMPTY_RECORD, [1, 2, 3, 4].map(large))
  assert.deepEqual(namesOf(join(record, [5, 6].map(large))), ['1', '2', '3', '4', '5'])
  assert.deepEqual(namesOf(join(record, [7].map(large))), ['1', '2', '3', '4', '7'])
})

test('an entry that shrinks frees room for any other, and otherwise the first to arrive stay', () => {
  const join = joiner()
  const large = (seq: number) => entryOf(`${seq}`, seq, '1'.repeat(60_000))
  const { record } = join(EMPTY_RECORD, [1, 2, 3, 4].map(large))
  const freed = join(record, [large(5), large(6), entryOf('1', 7)])
  assert.deepEqual([namesOf(freed), freed.dropped.size], [['2', '3', '4', '5', '6', '1'], 0])
  const full = join(record, [large(6), large(5)])
  assert.deepEqual(namesOf(full), ['1', '2', '3', '4', '6'])
  assert.deepEqual(
    [...full.dropped].map(([signature, { code }]) => [signature, code]),
    [[large(5).signature, 'RECORD_FULL']]
  )
})

test('the cache of decoded states is bounded by their bytes', () => {
  const join = joiner()
  const first = join(EMPTY_RECORD, [entryOf('a', 1)])
  const fill = (from: number, to: number) => {
    for (let seq = from; seq < to; seq++)
      join(EMPTY_RECORD, [entryOf('a', seq, '1'.repeat(60_000))])
  }
  // The cache holds 4 MiB, which are fewer than 70 such states.
  fill(2, 60)
  // A state counts once, however often it is joined.
  for (let again = 0; again < 12; again++) fill(59, 60)
  assert.equal(join(first.record, [entryOf('b', 2)]).held, first.kept)
  fill(100, 180)
  const later = join(first.record, [entryOf('b', 2)])
  assert.notEqual(later.held, first.kept)
  assert.deepEqual(namesOf(later), ['a', 'b'])
  assert.equal(join(first.record, [entryOf('c', 3)]).held, later.held)
})

test('entries with the same number and signature, as a weak key can make them, are ordered alike', () => {
  const join = joiner()
  const twins = [entryOf('a', 1), entryOf('b', 1)]
  assert.deepEqual(join(EMPTY_RECORD, twins).record, join(EMPTY_RECORD, twins.toReversed()).record)
})

test('a state that is built from the one before it is the plain encoding of its entries', () => {
  const [join, random] = [joiner(), createPrng('states')]
  const history = [{ record: EMPTY_RECORD, entries: [] as SignedEntry[] }]
  for (let turn = 0; turn < 400; turn++) {
    // Some joins start from an earlier state, which later ones must not have changed.
    const before = history.at(-1 - random.below(Math.min(history.length, 2)))!
    const added = Array.from({ length: 1 + random.below(3) }, (_, at) =>
      entryOf(
        `${random.below(80)}`,
        1 + 2_000 * random.below(turn + 1) + 3 * turn + at,
        '1'.repeat(1 + random.below(30))
      )
    )
    const entries = latestEntries([...before.entries, ...added])
    const { record } = join(before.record, added)
    assert.deepEqual(record.siblings[0]?.state, encodeValue(entries, '', 1e6))
    history.push({ record, entries })
  }
})

test('the entries that an earlier state has are not encoded again', () => {
  const earlier = [entryOf('a', 1), entryOf('b', 2), entryOf('c', 3)]
  ownedRecord(KEY, earlier)
  const later = [earlier[0]!, earlier[2]!, entryOf('b', 4)]
  const expected = encodeValue(later, '', 1e6)
  for (const entry of earlier) Object.assign(entry, { body: 'this would show in a new encoding' })
  assert.deepEqual(ownedRecord(KEY, later, earlier).siblings[0]?.state, expected)
})
