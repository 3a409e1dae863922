// A node that has just started, and has asked a peer for the time, reads all replicas before an
// event relies on its clock.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeValue, type ObjectRecord, orderedKey } from '@halley/model'
import { record } from '../../../model/test/words.ts'
import type { ObjectsEffect } from '../../src/effects.ts'
import { Objects } from '../../src/objects.ts'
import { OBJECTS_DEFAULTS } from '../../src/options.ts'
import type { TurnRequest } from '../../src/turns/turn-request.ts'

const get = { op: 'get', key: 'k' } as const
const put = { op: 'put', key: 'k', value: encodeValue(1) } as const
const plain = record('{a1} a1=x')
const withCode = record('{a1} a1=x!get')
const expiring = {
  ...plain,
  siblings: plain.siblings.map((sibling) => ({ ...sibling, expiresAt: 500 }))
}

/** How often the event reads all replicas, if each read finds `stored`. */
function fullReads(request: TurnRequest, stored: ObjectRecord, isBeingChecked = true): number {
  const effects: ObjectsEffect[] = []
  const core = new Objects({
    self: 'A',
    secret: '',
    options: OBJECTS_DEFAULTS,
    wall: () => 100,
    isClockBeingChecked: () => isBeingChecked,
    emit: (effect) => effects.push(effect)
  })
  const copy = { record: stored, local: null }
  core.arrive(1, request, { id: 'A' }, 0)
  if (effects[0]?.type === 'refresh') core.refreshed(1, copy, 0)
  for (let read = 0; read < 3; read++)
    core.reconciled(
      1,
      { ...copy, quorum: { n: 3, r: 1, w: 1 }, list: ['A'], answers: new Map() },
      0
    )
  assert.deepEqual(
    effects.filter((effect) => effect.type === 'respond' && effect.response?.ok === false),
    []
  )
  return effects.filter((effect) => effect.type === 'read' && effect.scope.everyone).length
}

describe('while the first pong is in flight, a coordinator', () => {
  it('reads all replicas once for a lifetime, and for code, which may set one', () => {
    assert.equal(fullReads(get, expiring), 1)
    assert.equal(fullReads({ ...put, expiresAt: 500 }, plain), 1)
    assert.equal(fullReads(get, withCode), 1)
    assert.equal(fullReads({ ...put, code: 'export default {}' }, record('{}')), 1)
  })
  it('does not for a plain value, a single copy or an ordered object', () => {
    assert.equal(fullReads(put, plain), 0)
    assert.equal(fullReads({ ...get, alone: true }, expiring), 0)
    assert.equal(fullReads({ ...get, key: orderedKey('k') }, expiring), 0)
  })
  it('does not once a peer has answered', () => assert.equal(fullReads(get, expiring, false), 0))
})
