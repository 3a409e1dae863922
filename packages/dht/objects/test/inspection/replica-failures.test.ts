// A replica remembers why its timers have failed, for a bounded number of objects.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Key, Sibling, TimerFailure } from '@halley/model'
import { ReplicaFailures } from '../../src/inspection/replica-failures.ts'

const version = { born: 1, code: { hash: 'a' } } as unknown as Sibling
const failure = { timer: 'pulse', code: 'HANDLER_THREW' } as TimerFailure

test('of more than 1,024 objects, the one whose timer has failed longest ago is forgotten', () => {
  const failures = new ReplicaFailures()
  const fail = (at: number) => failures.note(`${at}` as Key, { version, timer: 'pulse', failure })
  const isKept = (at: number) => failures.addTo(`${at}` as Key, version).timerFailures !== undefined
  for (let at = 0; at < 1_024; at++) fail(at)
  // A tick that succeeds takes no room.
  failures.note('well' as Key, { version, timer: 'pulse', failure: undefined })
  assert.ok(isKept(0))
  fail(0)
  fail(1_024)
  assert.deepEqual([0, 1, 2, 1_024].map(isKept), [true, false, true, true])
})
