// A test acts as a user, with or without claims.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '../src/index.ts'

const WHO = 'export default { onGet: ({ user, claims }) => ({ user, claims }) }'

test('handlers see the user and the claims, through each node and in both key spaces', async () => {
  await using network = await createTestNetwork()
  for (const node of network.nodes) {
    await node.put('who', { code: WHO })
    await node.ordered.put('who', { code: WHO })
    for (const caller of [{ user: 'ann' }, { user: 'ann', claims: { role: node.id } }]) {
      const ann = node.as(caller.user, caller.claims)
      for (const space of [ann, ann.ordered]) {
        assert.deepEqual((await space.get('who')).value, caller)
        await using changes = space.watch('who')
        assert.deepEqual((await changes.next()).value?.value, caller)
      }
    }
    await assert.rejects(node.get('who', { user: 'ann' } as object), { code: 'REQUEST_INVALID' })
  }
})
