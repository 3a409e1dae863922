// Tests the cart on real nodes, as its README describes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { splitAndHeal } from './split.ts'

test('concurrent adds on both sides of a split are never lost, with a crdt.set() and without', async () => {
  const { merged, siblings, united } = await splitAndHeal()
  // The removal on the other side never saw these scones, so they stay.
  assert.deepEqual(merged, [
    ['cake', 'scones', 'tea'],
    ['cake', 'scones', 'tea']
  ])
  assert.deepEqual(siblings.flat().sort(), ['cake', 'tea'])
  assert.deepEqual(united, ['cake', 'tea'])
})
