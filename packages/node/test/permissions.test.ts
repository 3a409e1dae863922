// When the coordinator asks for permission to write, and what the objects core is told.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { KeyHints } from '../src/request/key-hints.ts'
import { Permissions } from '../src/request/permission.ts'

const GET = { op: 'get', key: 'k' } as const

function begun(isIdle = true) {
  const said: string[] = []
  const permissions = new Permissions({
    hints: new KeyHints(),
    ask: (turn) => said.push(`ask ${turn}`),
    onDecision: (turn, granted) => said.push(`${turn} ${granted ? 'may' : 'may not'}`),
    isIdle: () => isIdle
  })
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

  it('is not asked for if the request has to wait, has conditions, or the last one did not need it after all', () => {
    const busy = begun(false)
    busy.permissions.begun(2, GET)
    assert.deepEqual(busy.said, [])

    const { permissions, said } = begun()
    permissions.begun(2, { op: 'delete', key: 'k', conditions: { match: '*' } })
    assert.deepEqual(said, [])
    permissions.begun(3, GET)
    permissions.answered(3, true)
    permissions.ended(3)
    permissions.begun(4, GET)
    assert.deepEqual(said, ['ask 3'])
  })
})
