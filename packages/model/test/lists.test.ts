// The helpers that spare allocations give what the built-in methods give.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { keeping, listWithRoom } from '../src/collections/lists.ts'

const RUNS = { numRuns: 200, seed: 1 }

test('a list with room is empty, whatever count a peer claims', () => {
  for (const items of [0, 1, 16, 17, 2 ** 53 - 1]) assert.deepEqual(listWithRoom(items), [])
})

test('keeping is filter, and copies only if it drops an item', () => {
  const isBelow = (item: number, limit: number) => item < limit
  fc.assert(
    fc.property(fc.array(fc.nat(9)), fc.nat(10), (items, limit) => {
      const kept = keeping(Object.freeze(items), isBelow, limit)
      assert.deepEqual(
        kept,
        items.filter((item) => item < limit)
      )
      assert.equal(kept === items, kept.length === items.length)
    }),
    RUNS
  )
})
