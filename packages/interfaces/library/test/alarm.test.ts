import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { atEndOfTurn } from '@halley/clock/turn'
import { Alarm } from '../src/driver/clock.ts'

const NO_DEADLINES = { deadline: () => undefined }

it('ends a turn once, after its requests and before its output', async () => {
  const ran: string[] = []
  const alarm = new Alarm(NO_DEADLINES, assert.fail, () => ran.push('end'))
  atEndOfTurn('output', () => ran.push('output'))
  alarm.check()
  alarm.check()
  atEndOfTurn('requests', () => ran.push('requests'))
  await setImmediate()
  assert.deepEqual(ran, ['requests', 'end', 'output'])
})

it('does not end the turn in which it was stopped', async (t) => {
  const endTurn = t.mock.fn()
  const alarm = new Alarm(NO_DEADLINES, assert.fail, endTurn)
  alarm.check()
  alarm.stop()
  await setImmediate()
  assert.equal(endTurn.mock.callCount(), 0)
})
