// The chat room in a simulated network: each message is there once, and in the same order for
// everybody.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNode } from 'halley-dht/testing'
import { nonEmpty } from '../../test/support/non-empty.ts'
import type ChatRoom from './chat-room.ts'

const code = await readObject(new URL('./chat-room.ts', import.meta.url))

const room = (node: Pick<TestNode, 'object'>) => node.object<ChatRoom>('chat-room', 'lobby')
const say = (node: TestNode, text: string, id = text) => room(node).say(id, node.id, text)
const heard = async (node: TestNode) => (await room(node).read()).map(({ text }) => text)

test('what is said at once at all nodes is heard once, in one order', async () => {
  await using network = await createTestNetwork({ nodes: 6 })
  const { nodes } = network
  await nodes[0]!.classes.deploy('chat-room', { code })
  await Promise.all(
    nodes.flatMap((node) => ['good', 'morning'].map((word) => say(node, `${word} ${node.id}`)))
  )
  await say(nodes[1]!, 'good n1') // sent again, because the answer was lost
  const all = await heard(nodes[0]!)
  assert.equal(new Set(all).size, 12)
  assert.equal(all.length, 12)
  for (const node of nodes) assert.deepEqual(await heard(node), all)
})

test('both sides of a partition keep talking, and have all messages afterwards', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there] = [nodes[0]!, nodes[5]!]
  await here.classes.deploy('chat-room', { code })
  await say(here, 'before')
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  for (const word of ['one', 'two']) {
    await say(here, `${word} here`)
    await advance('1s')
    await say(there, `${word} there`)
    await advance('1s')
  }
  network.heal()
  await advance('2m')
  for (const node of nodes)
    assert.deepEqual(await heard(node), [
      'before',
      'one here',
      'one there',
      'two here',
      'two there'
    ])
})

test('a full room forgets the oldest, and still merges', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there] = [nodes[0]!, nodes[5]!]
  await here.classes.deploy('chat-room', { code })
  for (let at = 0; at < 70; at++) await say(here, `${at}`)
  assert.deepEqual([(await heard(here)).length, (await heard(here))[0]], [50, '20'])
  await advance('1m')
  network.partition(nodes.slice(0, 3))
  // Uses the characters with the longest encoding.
  const fill = async (node: TestNode) => {
    for (let at = 0; at < 50; at++) await say(node, '漢'.repeat(115), `${node.id} ${at}`)
    for (let at = 0; at < 2; at++) await say(node, '漢'.repeat(1_000), `${node.id} long ${at}`)
  }
  await fill(here)
  await fill(there)
  network.heal()
  await advance('2m')
  for (const { versions } of nonEmpty(network.replicas('chat-room/lobby')))
    assert.equal(versions.length, 1)
  const characters = (await heard(there)).join('').length
  assert.ok(characters > 5_000 && characters < 6_000, `${characters}`)
})

test('invalid messages are refused, and so is the name of another user', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await node.classes.deploy('chat-room', { code })
  await room(node.as('ann')).say('a', 'Ann', 'hello')
  await assert.rejects(
    room(node.as('eve')).say('b', ' Ann ', 'a fake'),
    /another user has the name/
  )
  for (const text of [' ', 'x'.repeat(1_001)])
    await assert.rejects(say(node, text, 'c'), /1 to 1,000/)
  await room(node.as('eve')).say('a', 'Eve', 'the same id')
  assert.deepEqual(await heard(node), ['hello', 'the same id'])
})
