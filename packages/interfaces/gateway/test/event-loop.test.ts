import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { atEndOfTurn } from '@halley/clock/turn'
import { afterDisconnects, endOfRound } from '../src/event-loop.ts'

it('gets start before the output of their own round, and writes before that of the next', async () => {
  const ran: string[] = []
  atEndOfTurn('output', () => ran.push('first output'))
  afterDisconnects(() => ran.push('write'))
  void endOfRound().then(() => ran.push('get'))
  await setImmediate()
  atEndOfTurn('output', () => ran.push('second output'))
  await setImmediate()
  assert.deepEqual(ran, ['get', 'first output', 'write', 'second output'])
})
