// The chat room in a simulated network: each message is there once, and in the same order for everybody.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'

const code = await readObject(new URL('./chat-room.aso.ts', import.meta.url))

const print = (node: TestNode, text: string, id = text) =>
  node.put('room', { value: { id, name: node.id, text }, update: true })

async function heard(node: TestNode): Promise<string[]> {
  const { value } = await node.get<{ messages: { text: string }[] }>('room')
  return value!.messages.map(({ text }) => text)
}

test('what is said at once at all nodes is heard once, in one order', async () => {
  await using network = await createTestNetwork({ nodes: 6 })
  const { nodes } = network
  await nodes[0]!.put('room', { code })
  await Promise.all(
    nodes.flatMap((node) => ['good', 'morning'].map((word) => print(node, `${word} ${node.id}`)))
  )
  await print(nodes[1]!, 'good n1') // sent again, because the answer was lost
  const all = await heard(nodes[0]!)
  assert.equal(new Set(all).size, 12)
  assert.equal(all.length, 12)
  for (const node of nodes) assert.deepEqual(await heard(node), all)
})

test('both sides of a partition keep talking, and have all messages afterwards', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there] = [nodes[0]!, nodes[5]!]
  await here.put('room', { code })
  await print(here, 'before')
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  for (const word of ['one', 'two']) {
    await print(here, `${word} here`)
    await advance('1s')
    await print(there, `${word} there`)
    await advance('1s')
  }
  network.heal()
  await advance('2m')
  for (const node of nodes)
    assert.deepEqual(await heard(node), ['before', 'one here', 'one there', 'two here', 'two there'])
})

test('a full room forgets the oldest, and still merges', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there] = [nodes[0]!, nodes[5]!]
  await here.put('room', { code })
  for (let at = 0; at < 70; at++) await print(here, `${at}`)
  assert.deepEqual([(await heard(here)).length, (await heard(here))[0]], [50, '20'])
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  // Uses the characters with the longest encoding.
  const fill = async (node: TestNode) => {
    for (let at = 0; at < 50; at++) await print(node, '漢'.repeat(115), `${node.id} ${at}`)
    for (let at = 0; at < 2; at++) await print(node, '漢'.repeat(1_000), `${node.id} long ${at}`)
  }
  await fill(here)
  await fill(there)
  network.heal()
  await advance('2m')
  for (const { versions } of network.replicas('room')) assert.equal(versions.length, 1)
  const characters = (await heard(there)).join('').length
  assert.ok(characters > 5_000 && characters < 6_000, `${characters}`)
})

test('invalid messages and deletes are refused', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [node] = network.nodes
  await node!.put('room', { code })
  const wrong = [
    null,
    5,
    'hello',
    {},
    { id: 'a', name: ' ', text: 'x' },
    { id: 'a', name: 'b', text: 'x'.repeat(1_001) }
  ]
  for (const value of wrong) await assert.rejects(node!.put('room', { value }), { code: 'REFUSED' })
  await assert.rejects(node!.delete('room'), { code: 'REFUSED' })
  assert.deepEqual(await heard(node!), [])
})
