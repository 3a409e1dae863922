// A node that is short of CPU must not blame its peers for the timeouts that follow.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { until } from '../../../../test/support/wait.ts'
import { Alarm, steadyNow } from '../src/driver/clock.ts'

test('a stall of the event loop is reported before the deadline that it has made overdue', async (t) => {
  const events: string[] = []
  const note = (event: string) => () => void events.push(event)
  const at = steadyNow() + 100
  const alarm = new Alarm({ deadline: () => ({ at }) }, note('fired'), undefined, note('stalled'))
  t.after(() => alarm.stop())
  alarm.check()
  await setImmediate()
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 350)
  await until(() => events.includes('fired'), 'the alarm')
  assert.deepEqual(events.slice(-2), ['stalled', 'fired'])
})
