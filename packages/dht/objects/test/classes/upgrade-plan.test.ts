// Tests the plan for upgrading an instance to a new version of its class.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { removedWithFilter } from '../../../model/test/words.ts'
import { planUpgrade } from '../../src/classes/upgrade-plan.ts'

test('a field whose name is in the Bloom filter counts as lost', () => {
  const removed = removedWithFilter(Array.from({ length: 200 }, (_, at) => `aRemovedField${at}`))
  const none = { valued: [], empty: [], optional: [] }
  const upgrade = planUpgrade([], removed, none, { ...none, valued: ['aRemovedField0', 'fresh'] })
  assert.deepEqual([upgrade.plan.lost, upgrade.plan.added], [['aRemovedField0'], ['fresh']])
  assert.equal(upgrade.removed?.filter, removed?.filter)
})
