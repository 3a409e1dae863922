// Tests that a put with `owned` creates an object under the same guarantees as one with `ifAbsent`.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createOperatorKey } from 'halley'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const owner = createOperatorKey()
const creation = {
  code: `export default { holder: '', onDelete: () => false }`,
  owned: true,
  ownerKey: owner.privateKey
}

test("an owner's put does not grant a taken key while its homes are down", async () => {
  await using network = await createTestNetwork({ open: true, nodes: 6 })
  const first = network.nodes[0]!
  await first.put('k', { ...creation, value: { holder: 'ann' } })
  await network.advance('5s')
  const { replicas } = await first.inspect('k')
  const isHome = ({ id }: TestNode) => replicas.some(({ node }) => node === id)
  const homes = network.nodes.filter(isHome)
  const other = network.nodes.find((node) => !isHome(node))!
  for (const home of homes) home.crash()
  await network.advance('20s')
  const again = { ...creation, value: { holder: 'ben' } }
  await assert.rejects(other.put('k', again), { code: 'READ_QUORUM_UNMET' })
  for (const home of homes) home.restart()
  await network.advance('20s')
  await assert.rejects(other.put('k', again), {
    code: 'PRECONDITION_FAILED',
    message: /a deploy gives/
  })
  assert.deepEqual((await other.get('k')).value, { holder: 'ann' })
})

test("a user can sign an owner's put, and its other guards keep their errors", async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await assert.rejects(node.put('k', { ...creation, update: true }), { code: 'NOT_FOUND' })
  await node.as('ann').put('k', creation)
  const pinned = { ...creation, pin: 'a'.repeat(64) }
  await assert.rejects(node.put('k', pinned), { code: 'PIN_MISMATCH' })
  await assert.rejects(node.put('k', { ...pinned, ifAbsent: true }), {
    code: 'PRECONDITION_FAILED'
  })
  await assert.rejects(node.put('k', { ...creation, value: { holder: 'ben' }, ifMatch: '*' }), {
    code: 'PRECONDITION_FAILED'
  })
  const ownedBy = createOperatorKey().publicKey
  await assert.rejects(node.put('k', { ...creation, ownedBy }), { code: 'OWNER_MISMATCH' })
})

test("only one of two owner's puts succeeds, even if one of them cannot reach the first home", async () => {
  await using network = await createTestNetwork({ open: true, nodes: 3 })
  const visitors = [await network.join({ visitor: true }), await network.join({ visitor: true })]
  network.cut(visitors[0]!, network.nodes[0]!)
  await network.advance('20s')
  for (let key = 0; key < 20; key++) {
    const puts = await Promise.allSettled(
      visitors.map((node) => node.put(`k${key}`, { ...creation, value: { holder: node.id } }))
    )
    const outcomes = puts.map((put) => (put.status === 'fulfilled' ? 'created' : put.reason.code))
    assert.deepEqual(outcomes.sort(), ['PRECONDITION_FAILED', 'created'])
  }
})
