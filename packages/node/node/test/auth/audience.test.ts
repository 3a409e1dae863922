// Tests which clusters accept each other's audience: the name of a cluster in a request that a user
// has signed. packages/interfaces/client/test/user.test.ts has clusters with different ids.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Audience } from '../../src/auth/audience.ts'

test('clusters with one id differ by name or secret, but not while they get one', () => {
  const node = (secrets: string[], more: { name?: string; secretOptional?: boolean } = {}) =>
    Object.assign(new Audience({ secrets, secretOptional: false, ...more }), {
      kept: { id: 'none', former: [] }
    })
  const accepts = (one: Audience, other: Audience) => other.names.some((name) => one.includes(name))
  const [open, old, both, fresh] = [node([]), node(['old']), node(['new', 'old']), node(['new'])]
  const [optional, named] = [node(['old'], { secretOptional: true }), node([], { name: 'shop' })]
  for (const [one, other] of [
    [open, optional],
    [optional, old],
    [old, both],
    [both, fresh],
    [open, named]
  ] as const)
    assert.ok(accepts(one, other) && accepts(other, one))
  for (const [one, other] of [
    [old, fresh],
    [open, old],
    [named, node([], { name: 'test' })]
  ] as const)
    assert.ok(!accepts(one, other))
})
