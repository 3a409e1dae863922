// Tests the sentence about missing copies, and when the automatic counts of copies are due.
//
// A count is due 2 s after a node has come or gone, 10 s after a count that has found missing
// copies, and otherwise after 30 s, or after 120 s if all was well and nothing was written. With
// more than five peers, the intervals grow. The second argument of `isDue` is the number of writes
// so far.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CountTimes, copiesText } from '../../src/health/copies.ts'
import type { CopiesView } from '../../src/health/views.ts'

const ALL: CopiesView = { objects: 1_000_000, short: [], unknown: 0 }

test('one sentence says how many objects lack copies, and when they will have them', () => {
  for (const [copies, text] of [
    [{}, '1,000,000 objects have as many copies as they should'],
    [{ objects: 0 }, 'there are no objects yet'],
    [{ short: [1] }, '1 object has one copy less than it should'],
    [
      { short: [12], repairedInMs: 40_000 },
      '12 objects have one copy less than they should; repaired in about 40 s'
    ],
    [
      { short: [2], refusing: [{ node: 'B', cause: 'its disk is full' }] },
      '2 objects have one copy less than they should; B refuses writes: its disk is full'
    ],
    [{ short: [0, 5] }, '5 objects have at least two copies less than they should'],
    [
      { short: [10, 5] },
      '15 objects have fewer copies than they should, and 5 of them lack two or more'
    ],
    [
      { unknown: 0.5 },
      '1,000,000 objects have as many copies as they should, according to the nodes that answered'
    ],
    [{ unknown: 1 }, 'the copies could not be counted, because other nodes do not answer yet']
  ] as const)
    assert.equal(copiesText({ ...ALL, ...copies }), text)
})

test('copies are counted again soon after a change, and rarely while nothing changes', () => {
  const whole = { short: [], unknown: 0 }
  const times = new CountTimes()
  const count = (
    now: number,
    writes: number,
    found: Pick<CopiesView, 'short' | 'unknown'>
  ): void => {
    times.begun(writes)
    assert.ok(!times.isDue(now + 60_000, writes + 1), 'one count at a time')
    times.ended(found, now)
  }
  times.changed(0)
  assert.deepEqual([times.isDue(1_999, 0), times.isDue(2_000, 0)], [false, true])
  count(2_000, 5, whole)
  assert.deepEqual([times.isDue(121_999, 5), times.isDue(122_000, 5)], [false, true])
  assert.deepEqual([times.isDue(31_999, 6), times.isDue(32_000, 6)], [false, true], 'after a write')
  times.changed(10_000)
  assert.ok(times.isDue(12_000, 5), 'after a node has come or gone')
  count(12_000, 5, { short: [1], unknown: 0 })
  assert.ok(times.isDue(22_000, 5), 'while a copy is missing')
  count(22_000, 5, { short: [], unknown: 0.5 })
  assert.ok(times.isDue(52_000, 5), 'while a home is silent')
  times.begun(5)
  times.changed(60_000)
  times.ended(whole, 61_000)
  assert.ok(times.isDue(62_000, 5), 'a node went during the count')
})

test('the nodes of a larger network count less often, and not together', () => {
  const due = Array.from({ length: 50 }, () => {
    const times = new CountTimes()
    times.ended({ short: [], unknown: 0.5 }, 0, 49)
    return [59_999, 120_000, 180_000].map((now) => times.isDue(now, 1)).join()
  })
  assert.deepEqual([...new Set(due)].sort(), ['false,false,true', 'false,true,true'])
})

test('a join hastens the count among few nodes, but not among many', () => {
  const isDueAfterJoin = (peers: number): boolean => {
    const times = new CountTimes()
    times.ended({ short: [], unknown: 0 }, 0, peers)
    times.joined(1_000)
    return times.isDue(3_000, 0)
  }
  assert.deepEqual([2, 20].map(isDueAfterJoin), [true, false])
})

test('a node counts soon after its start among few others, and later among many', () => {
  const dueAt = (peers: number): boolean[] => {
    const times = new CountTimes()
    times.changed(0)
    return [2_000, 200_000].map((now) => times.isDue(now, 0, peers))
  }
  assert.deepEqual(
    [dueAt(5), dueAt(20)],
    [
      [true, true],
      [false, true]
    ]
  )
})

test('many nodes that serve requests spread their counts after a failure, and rest after a costly one', () => {
  const counted = (peers: number, tookMs = 0): CountTimes => {
    const times = new CountTimes(() => 0.5)
    times.ended({ short: [], unknown: 0 }, 0, peers, tookMs)
    return times
  }
  const isDueAt = (now: number, peers: number, isWorking: boolean): boolean => {
    const times = counted(peers)
    times.changed(0, isWorking)
    return times.isDue(now, 0)
  }
  assert.ok(isDueAt(2_000, 4, true) && isDueAt(2_000, 20, false))
  // 2 s, plus half (the jitter) of 10 s for each of the 20 peers.
  assert.deepEqual([isDueAt(101_999, 20, true), isDueAt(102_000, 20, true)], [false, true])
  assert.deepEqual(
    // For each of the five nodes, the rest is 50 times as long as the count, but at most 10 s.
    [counted(4, 100).isResting(24_999), counted(4, 100).isResting(25_000)],
    [true, false]
  )
  assert.equal(counted(4, 5_000).isResting(50_000), false)
})

test('among few nodes, the loss of one interrupts the rest for one count', () => {
  for (const peers of [5, 6]) {
    const times = new CountTimes(() => 0.5)
    const count = (now: number): void => {
      times.begun(0)
      times.ended({ short: [], unknown: 0 }, now, peers, 200)
    }
    count(0)
    times.changed(0, true)
    assert.equal(times.isResting(2_000), peers === 6)
    count(2_000)
    assert.ok(times.isResting(4_000))
  }
})
