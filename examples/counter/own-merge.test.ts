// Tests what counter.aso.js does that a crdt field would not.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'

const code = await readFile(new URL('./counter.aso.js', import.meta.url), 'utf8')

test('a deploy keeps the shares that the object has stored', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  await node.deploy('count', { code: 'export default { ups: { a: 9 }, downs: { a: 2 } }' })
  await node.deploy('count', { code })
  assert.equal((await node.get('count')).value, 7)
})

test('on an open network, an update counts without any replica, once the code is put again', async () => {
  await using network = await createTestNetwork({ nodes: 9, open: true })
  const { nodes, advance } = network
  const add = async (node: TestNode, by: number) => {
    await node.put('count', { code })
    await node.put('count', { value: { add: by }, update: true })
  }
  await add(nodes[0]!, 1)
  const homes = network.replicas('count').map(({ node }) => node)
  network.partition(nodes.filter(({ id }) => homes.includes(id)))
  await advance('30s')
  await add(nodes.find(({ id }) => !homes.includes(id))!, 100)
  network.heal()
  await advance('5m')
  assert.equal((await nodes[0]!.get('count')).value, 101)
})
