// How the lanes of an outbox share its slots.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Lanes } from '../src/outbox/lanes.ts'

test('owners take turns when all slots are taken, however many lanes each has', () => {
  const served: string[] = []
  const running: (() => void)[] = []
  const lanes = new Lanes<string>(
    2,
    () => assert.fail('no lane pauses'),
    (items, done) => {
      served.push(...items)
      items.clear()
      running.push(() => done(0))
    }
  )
  for (const lane of ['a1', 'a2', 'a3', 'b1', 'b2', 'c1']) lanes.add(lane, lane, lane.charAt(0))
  lanes.run()
  assert.deepEqual([served, lanes.isDue], [['a1', 'b1'], false])
  for (const finish of running) {
    finish()
    lanes.run()
  }
  assert.deepEqual(served, ['a1', 'b1', 'c1', 'a2', 'b2', 'a3'])
})
