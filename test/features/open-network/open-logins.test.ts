// On an open network only a signature proves a user, because any node could claim a login.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'

const code = 'export default { onGet({ user }) { return user ?? null } }'
const REFUSAL = { code: 'SIGN_IN_UNSUPPORTED', message: /"user".*secret/ }

test('on an open network no login reaches a handler, but a user who signs does', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  await network.nodes[0]!.put('who', { code })
  await network.nodes[0]!.ordered.put('who', { code })
  for (const node of network.nodes) {
    await assert.rejects(node.get('who', { actAs: { user: 'boss' } }), REFUSAL)
    await assert.rejects(node.ordered.get('who', { actAs: { user: 'boss' } }), REFUSAL)
    assert.equal(typeof (await node.as('ann').get('who')).value, 'string')
  }
})
