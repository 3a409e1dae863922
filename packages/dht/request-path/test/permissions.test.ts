// Tests when the coordinator asks for permission to write. If the last such request needed
// permission, it asks at once, instead of waiting until the objects core needs it.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KeyTraits } from '../src/request/key-traits.ts'
import { Permissions } from '../src/request/permission.ts'

const GET = { op: 'get', key: 'k' } as const

/**
 * A coordinator at which one get of `k` has needed permission. `said` has its requests (`ask 2`),
 * and what it tells the objects core (`2 may`).
 * @param isIdle the object has no other events
 * @param isBlocked one of them waits for a network call
 */
function begun({ isIdle = true, isBlocked = false } = {}) {
  const said: string[] = []
  const permissions = new Permissions({
    traits: new KeyTraits(),
    ask: (turn) => said.push(`ask ${turn}`),
    onDecision: (turn, granted) => said.push(`${turn} ${granted ? 'may' : 'may not'}`),
    objects: { eventsOf: () => (isIdle ? 0 : 2), isBlocked: () => isBlocked }
  })
  const { begun } = permissions
  permissions.begun = (turn, request) => {
    begun.call(permissions, turn, request)
    if (!('conditions' in request)) permissions.running(turn)
  }
  // The first get needs permission, and asks for it only then.
  permissions.begun(1, GET)
  assert.deepEqual(said, [])
  permissions.needed(1)
  permissions.answered(1, true)
  permissions.ended(1)
  assert.deepEqual(said.splice(0), ['ask 1', '1 may'])
  return { permissions, said }
}

describe('permission for a request like one that needed it', () => {
  it('is requested at once, and passed on when it is needed', () => {
    const { permissions, said } = begun()
    permissions.begun(2, GET)
    permissions.answered(2, true)
    assert.deepEqual(said, ['ask 2'])
    permissions.needed(2)
    assert.deepEqual(said, ['ask 2', '2 may'])
  })

  it('may come after it is needed, and is then passed on', () => {
    const { permissions, said } = begun()
    permissions.begun(2, GET)
    permissions.needed(2)
    permissions.answered(2, false)
    assert.deepEqual(said, ['ask 2', '2 may not'])
  })

  it('counts no more if this node was paused since it asked', () => {
    const { permissions, said } = begun()
    permissions.begun(2, GET)
    permissions.resumed()
    permissions.answered(2, true)
    permissions.needed(2)
    permissions.begun(3, GET)
    permissions.resumed()
    permissions.needed(3)
    permissions.answered(3, true)
    assert.deepEqual(said, ['ask 2', '2 may not', 'ask 3', '3 may not'])
  })

  it('is requested at once at a busy object, even after a read', () => {
    const { permissions, said } = begun({ isIdle: false })
    permissions.begun(2, GET)
    permissions.ended(2)
    permissions.begun(3, GET)
    assert.deepEqual(said, ['ask 2', 'ask 3'])
  })

  it('is requested for the whole queue when the first one needs it', () => {
    const { permissions, said } = begun({ isIdle: false })
    for (const [at, key] of ['l', 'l', 'm', 'l'].entries())
      permissions.begun(2 + at, { ...GET, key })
    permissions.needed(2)
    assert.deepEqual(said, ['ask 2', 'ask 3', 'ask 5'])
  })

  it('is not asked for if the request has to wait for a network call, may be redirected, or the last one did not need it after all', () => {
    const busy = begun({ isIdle: false, isBlocked: true })
    busy.permissions.begun(2, GET)
    assert.deepEqual(busy.said, [])

    const { permissions, said } = begun()
    permissions.begun(2, { ...GET, conditions: {} } as typeof GET)
    assert.deepEqual(said, [])
    permissions.begun(3, GET)
    permissions.answered(3, true)
    permissions.ended(3)
    permissions.begun(4, GET)
    assert.deepEqual(said, ['ask 3'])
  })
})
