// A user's signature names the key space: always-writable or ordered. So a node that forwards a
// request cannot redirect it to the object of the same name in the other key space.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { orderedKey } from '@halley/model'
import { createNode } from 'halley'
import { createUser } from '../src/keys.ts'
import { prove } from '../src/user.ts'

test('a proof holds only in the key space that it was made for', async (t) => {
  const node = await createNode({ n: 1, r: 1, w: 1 })
  t.after(() => node.stop())
  const user = await createUser()
  const spaces = [
    { store: node, own: 'who', other: orderedKey('who') },
    { store: node.ordered, own: orderedKey('who'), other: 'who' }
  ]
  for (const { store, own, other } of spaces) {
    await store.put('who', { code: 'export default { onGet({ user }) { return user } }' })
    const get = async (key: string) =>
      store.get('who', { proof: await prove(user, { op: 'get', key }) })
    assert.equal((await get(own)).value, user.id)
    await assert.rejects(get(other), { code: 'PROOF_INVALID' })
  }
})
