// Ordered objects and users in a simulated network, with handlers in the real sandbox.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

const TICKETS = `export default {
  last: 0,
  onUpdate() { comet.log('ticket', ++this.last) },
  onGet() { return this.last }
}`

async function membersOf(network: TestNetwork, key: string): Promise<TestNode[]> {
  const ids = await network.nodes[0]!.ordered.lookup(key)
  return ids.map((id) => network.nodes.find((node) => node.id === id)!)
}

for (const placement of ['xor', 'ring'] as const)
  test(`in a split the majority serves an ordered object, and the minority refuses (${placement})`, async () => {
    await using network = await createTestNetwork({ nodes: 5, placement })
    await network.nodes[1]!.ordered.put('tickets', { code: TICKETS })
    await network.advance('10s')
    const [leader, follower] = await membersOf(network, 'tickets')
    network.partition([leader!])
    const [refused, served] = await Promise.allSettled(
      [leader!, follower!].map((node) => node.ordered.put('tickets', { value: {}, update: true }))
    )
    assert.equal(refused?.status === 'rejected' && refused.reason.code, 'NO_MAJORITY')
    assert.equal(served?.status, 'fulfilled')
    network.heal()
    await network.advance('1m')
    assert.equal((await leader!.ordered.get('tickets')).value, 1)
    const replicas = network.ordered.replicas<{ last: number }>('tickets')
    assert.deepEqual(
      replicas.map(({ versions }) => versions[0]?.state?.last),
      [1, 1, 1]
    )
  })

test('ordered objects survive a crash of all nodes, and so do the receipts of their requests', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [here, there] = network.nodes
  await here!.ordered.put('tickets', { code: TICKETS })
  const first = await here!.ordered.put('tickets', {
    value: {},
    idempotencyKey: 'mine',
    update: true
  })
  for (const node of network.nodes) node.crash()
  await assert.rejects(here!.ordered.groups(), { code: 'STOPPING' })
  for (const node of network.nodes) node.restart()
  const again = await there!.ordered.put('tickets', {
    value: {},
    idempotencyKey: 'mine',
    update: true
  })
  assert.equal(again.revision, first.revision)
  assert.equal((await there!.ordered.get('tickets')).value, 1)
  assert.equal(network.ordered.logs('tickets').length, 1)
})

test('the two key spaces are apart, and a listing founds no groups', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await node.put('a', { value: 'writable' })
  assert.deepEqual((await node.ordered.keys()).keys, [])
  assert.deepEqual(await node.ordered.groups(), [])
  await node.ordered.put('a', { value: 'ordered' })
  await node.ordered.put('b', { value: 'ordered' })
  assert.deepEqual(
    [(await node.get('a')).value, (await node.ordered.get('a')).value],
    ['writable', 'ordered']
  )
  assert.deepEqual(
    (await node.ordered.keys()).keys.map(({ key }) => key),
    ['a', 'b']
  )
  assert.deepEqual(network.replicas('b'), [])
})

test('handlers see the user that a client acts as, in both key spaces', async () => {
  await using network = await createTestNetwork({ nodes: 5 })
  const code = `export default { onGet(caller) { return caller.user ?? 'nobody' }, onDelete(caller) { return caller.user === 'ann' } }`
  const node = network.nodes[4]!
  const [ann, ben] = [node.as('ann'), node.as({ id: 'ben' })]
  for (const spaces of [
    [node, ann, ben],
    [node.ordered, ann.ordered, ben.ordered]
  ]) {
    const [nobody, asAnn, asBen] = spaces
    await asAnn!.put('who', { code, ttl: '1h' })
    await asAnn!.set('plain', 1, { ttl: 'keep' })
    const seen = await Promise.all(spaces.map(async (space) => (await space.get('who')).value))
    assert.deepEqual(seen, ['nobody', 'ann', 'ben'])
    for await (const { value } of asBen!.watch('who')) {
      assert.equal(value, 'ben')
      break
    }
    await assert.rejects(asBen!.delete('who'), { code: 'REFUSED' })
    await asAnn!.delete('who')
    assert.equal((await nobody!.get('who')).found, false)
  }
})
