// Tests the methods that a node of the test network shares with a real one, beyond objects and
// classes.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createUser, ownedKeys } from '@halley/client'
import { createTestNetwork, type TestNode } from '../src/index.ts'

type Nodes = [TestNode, TestNode, TestNode]

test('owned keys have real signatures and validators', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 4 })
  const [owner, guest] = [await createUser(), await createUser()]
  const own = ownedKeys(network.nodes[0]!, { user: owner })
  const guests = ownedKeys(network.nodes[1]!, { user: guest })
  const key = `${owner.id}/book`
  await own.put(key, 'hello')
  assert.equal((await guests.get(key)).value, 'hello')
  await own.share(key, {
    validator: `export default { onValidate: ({ value }) => value === 'kind' }`
  })
  await guests.add(key, 'kind')
  await assert.rejects(guests.add(key, 'rude'), { code: 'REFUSED' })
  const [entry] = await network.nodes[2]!.owned.read(key)
  await assert.rejects(network.nodes[2]!.owned.write(key, [{ ...entry!, seq: entry!.seq + 9 }]), {
    code: 'SIGNATURE_INVALID'
  })
})

test('a node lists, finds, repairs, exports and imports objects, and has logs and releases', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes as Nodes
  for (const key of ['b/2', 'a', 'b/3', 'b/1']) await node.set(key, key)
  await node.delete('b/3')
  await node.put('c', { code: `export default { onPut() { comet.log('born') } }` })
  await network.advance('1s')

  const first = await node.keys({ prefix: 'b/', limit: 1 })
  const second = await node.keys({ prefix: 'b/', limit: 1, after: first.next! })
  assert.deepEqual(
    [first.keys[0]?.key, second.keys[0]?.key, second.next],
    ['b/1', 'b/2', undefined]
  )
  assert.deepEqual(
    await node.lookup('a'),
    (await node.inspect('a')).replicas.map((one) => one.node)
  )
  assert.partialDeepStrictEqual(await node.repair('a'), { homes: 3 })
  assert.deepEqual(
    network.nodes.flatMap((one) => one.logs('c').lines.map(({ text }) => text)),
    ['born']
  )
  assert.deepEqual((await node.export()).objects.map(({ key }) => key).sort(), [
    'a',
    'b/1',
    'b/2',
    'c'
  ])
  await node.import('d', (await node.exportOne('a')).objects[0]!.versions)
  assert.equal((await node.get('d')).value, 'a')
  await node.releases.add({ classes: [] })
  assert.equal((await node.releases.list()).length, 1)
})
