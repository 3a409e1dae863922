// `merge` gives the same result in any order. It is compared with a model that keeps all events: a
// version is present exactly if its event is known and no known event has superseded it.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import * as fc from 'fast-check'
import {
  EMPTY_RECORD,
  includes,
  merge,
  type ObjectRecord,
  sameRecord
} from '../src/record/record.ts'
import { histories, type Snapshot, snapshots, union } from './arbitraries.ts'
import { record, show, showDot, showVector } from './words.ts'

const RUNS = { seed: 11, numRuns: 400 }

/** Holds for every three moments of every history. */
async function holds(what: (a: Snapshot, b: Snapshot, c: Snapshot) => void): Promise<void> {
  const picks = fc.tuple(fc.nat(), fc.nat(), fc.nat())
  await fc.assert(
    fc.property(histories, picks, (history, [i, j, k]) => {
      const seen = snapshots(history)
      const at = (index: number): Snapshot => seen[index % seen.length] as Snapshot
      what(at(i), at(j), at(k))
    }),
    RUNS
  )
}

function same(a: ObjectRecord, b: ObjectRecord): void {
  assert.equal(show(a), show(b))
}

describe('merge', () => {
  it('is commutative', () =>
    holds(({ record: a }, { record: b }) => {
      same(merge(a, b), merge(b, a))
    }))

  it('is associative', () =>
    holds(({ record: a }, { record: b }, { record: c }) => {
      same(merge(merge(a, b), c), merge(a, merge(b, c)))
    }))

  it('is idempotent, and its result includes both records', () =>
    holds(({ record: a }, { record: b }) => {
      const merged = merge(a, b)
      assert.equal(merge(a, a), a)
      assert.equal(merge(merged, b), merged, 'nothing new: the very same record')
      assert.ok(includes(merged, a) && includes(merged, b))
    }))

  it('with an empty record changes nothing', () =>
    holds(({ record: a }) => {
      same(merge(a, EMPTY_RECORD), a)
      same(merge(EMPTY_RECORD, a), a)
    }))

  it('gives the same result in any order, also if records are merged twice', async () => {
    const shuffled = histories.chain((history) => {
      const seen = snapshots(history).map(({ record }) => record)
      const twice = fc.shuffledSubarray([...seen, ...seen], { minLength: 2 * seen.length })
      return fc.tuple(fc.constant(seen), twice)
    })
    await fc.assert(
      fc.property(shuffled, ([inOrder, anyOrder]) => {
        same(anyOrder.reduce(merge), inOrder.reduce(merge))
      }),
      RUNS
    )
  })
})

describe('merge, compared with the full history', () => {
  it('a record has exactly the versions that it knows and that are not superseded', () =>
    holds((a, b) => {
      for (const { record, known, superseded } of [a, b, union(a, b)]) {
        const shown = record.siblings.map(({ dot }) => showDot(dot)).sort()
        assert.deepEqual(shown, [...known.difference(superseded)].sort())
        assert.equal(showVector(record.context), vectorOf(known))
      }
    }))

  it('one record includes another one exactly if it knows all events of the other one', () =>
    holds((a, b) => {
      const expected = b.known.isSubsetOf(a.known) && b.superseded.isSubsetOf(a.superseded)
      assert.equal(includes(a.record, b.record), expected)
      assert.equal(sameRecord(a.record, b.record), show(a.record) === show(b.record))
    }))
})

function vectorOf(known: ReadonlySet<string>): string {
  const counters: Record<string, number> = {}
  for (const dot of known)
    counters[dot.charAt(0)] = Math.max(counters[dot.charAt(0)] ?? 0, Number(dot.slice(1)))
  return Object.entries(counters)
    .map(([letter, counter]) => `${letter}${counter}`)
    .sort()
    .join(' ')
}

describe('merge: examples', () => {
  const table: [string, string, string, string][] = [
    ['what neither has seen of the other stays', '{a1} a1=x', '{b1} b1=y', '{a1 b1} a1=x b1=y'],
    ['what one has superseded goes', '{a1} a1=x', '{a1 b1} b1=y', '{a1 b1} b1=y'],
    ['what both hold stays once', '{a1} a1=x', '{a1} a1=x', '{a1} a1=x'],
    ['each supersedes the other’s past', '{a2 b1} a2=x', '{a1 b2} b2=y', '{a2 b2} a2=x b2=y'],
    ['a tombstone supersedes like any version', '{a1} a1=x', '{a1 b1} b1=†', '{a1 b1} b1=†'],
    [
      'a tombstone stands beside what it has not seen',
      '{a2} a2=x',
      '{a1 b1} b1=†',
      '{a2 b1} b1=† a2=x'
    ],
    ['what one forgot without a trace goes', '{a1 b1} a1=x b1=y', '{a1} ', '{a1 b1} b1=y']
  ]
  for (const [what, a, b, expected] of table) {
    it(what, () => {
      assert.equal(show(merge(record(a), record(b))), expected)
      assert.equal(show(merge(record(b), record(a))), expected)
    })
  }
})
