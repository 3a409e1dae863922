import assert from 'node:assert/strict'
import { it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { atEndOfTurn } from '../src/turn.ts'

it('runs the stages in their order, whatever the order of the calls', async () => {
  const ran: string[] = []
  for (const stage of ['output', 'cores', 'requests', 'output'] as const)
    atEndOfTurn(stage, () => ran.push(stage))
  assert.deepEqual(ran, [])
  await nextTurn()
  assert.deepEqual(ran, ['requests', 'cores', 'output', 'output'])
})

it('takes work through the later stages in the same turn, also behind promises', async () => {
  let isWritten = false
  const write = () => {
    isWritten = true
  }
  atEndOfTurn('requests', async () => {
    await null
    atEndOfTurn('cores', () => atEndOfTurn('output', write))
  })
  await nextTurn()
  assert.equal(isWritten, true)
})

it('leaves a task for the next turn if its stage has begun, so that sockets are read in between', async () => {
  const ran: string[] = []
  atEndOfTurn('cores', () => {
    atEndOfTurn('cores', () => ran.push('cores'))
    atEndOfTurn('requests', () => ran.push('requests'))
  })
  await nextTurn()
  ran.push('end of the first turn')
  await nextTurn()
  assert.deepEqual(ran, ['end of the first turn', 'requests', 'cores'])
})

it('runs the other tasks if one throws, and leaves its error uncaught', async (t) => {
  const deferred = t.mock.method(globalThis, 'queueMicrotask', () => {})
  const other = t.mock.fn()
  atEndOfTurn('output', () => assert.fail('broken'))
  atEndOfTurn('output', other)
  await nextTurn()
  assert.equal(other.mock.callCount(), 1)
  assert.throws(deferred.mock.calls[0]!.arguments[0]!, /broken/)
})

it('does not depend on faked timers', async (t) => {
  const task = t.mock.fn()
  t.mock.timers.enable({ apis: ['setImmediate'] })
  atEndOfTurn('cores', task)
  t.mock.timers.reset()
  await nextTurn()
  assert.equal(task.mock.callCount(), 1)
})
