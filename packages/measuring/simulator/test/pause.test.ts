// A node that was paused writes nothing for a client that has given up meanwhile
// (node/node/src/cores/input-queue.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue } from '@halley/model'
import { drawPlan } from '../src/plan/draw/plan.ts'
import { World } from '../src/world/world.ts'

/** Whether the put is written if its client hangs up during a pause, or waits. */
function isWritten(sent: 'before' | 'during', client: 'hangs up' | 'waits'): boolean {
  const { world: options } = drawPlan('1', { fair: true })
  const node = { ...options.node, placement: 'xor', quorum: { n: 1, r: 1, w: 1 } } as const
  const world = new World('pause', { ...options, node })
  world.add('n0', [], { offsetMs: 0, drift: 0 })
  world.agenda.run(1_000)
  const caller = { answered: () => {}, broken: () => {} }
  const put = () => world.ask('n0', 'c0', { op: 'put', key: 'k', value: encodeValue(1) }, caller)
  if (sent === 'before') put()
  world.host('n0').stall(1_500)
  if (sent === 'during') put()
  world.agenda.run(2_000)
  if (client === 'hangs up') world.hangUp('n0', caller)
  world.agenda.run(20_000)
  return world.host('n0').disk.copy('k').record.siblings.length > 0
}

for (const sent of ['before', 'during'] as const)
  test(`a put that was sent ${sent} a pause is written only if its client still waits`, () => {
    assert.deepEqual([isWritten(sent, 'waits'), isWritten(sent, 'hangs up')], [true, false])
  })
