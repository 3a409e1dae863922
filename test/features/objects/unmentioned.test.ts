// Tests that a change keeps what it does not mention: a deploy the other fields of the state, a put
// the other numbers of the quorum, and `share` the other rules of an owned key. Also when a deploy
// adds or removes the periodic tick.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createUser, ownedKeys } from '@halley/client'
import { createTestNetwork, type TestNode } from '../../../packages/measuring/testing/src/index.ts'

const RENAMING = `export default {
  title: '', credits: 10, likes: crdt.counter(),
  onUpgrade(previous) { this.title = previous.name; delete this.name },
  onUpdate() { this.likes++ }
}`
const FORMER = `export default { name: '', credits: 10, likes: crdt.counter(), onUpdate() { this.likes++ } }`

for (const kind of ['always-writable', 'ordered'])
  test(`the onUpgrade of an ${kind} object starts from the old state`, async () => {
    await using network = await createTestNetwork({ nodes: 3 })
    const node = network.nodes[0] as TestNode
    const store = kind === 'ordered' ? node.ordered : node
    await store.put('k', { code: FORMER, value: { name: 'Ann', credits: 500, undeclared: [1] } })
    await store.put('k', { value: {}, update: true })
    await store.deploy('k', { code: RENAMING })
    assert.deepEqual((await store.get('k')).value, {
      title: 'Ann',
      credits: 500,
      likes: 1,
      undeclared: [1]
    })
  })

test('a write that has missed the deploy keeps its fields too', async () => {
  await using network = await createTestNetwork({ nodes: 6 })
  const [here, there] = [network.nodes[0], network.nodes[5]] as [TestNode, TestNode]
  await here.put('k', { code: FORMER, value: { name: 'Ann', credits: 500 }, n: 6, r: 2, w: 2 })
  await network.advance('5s')
  network.partition(network.nodes.slice(3))
  await network.advance('30s')
  await here.deploy('k', { code: RENAMING })
  for (const node of [here, there]) await node.put('k', { value: {}, update: true })
  network.heal()
  await network.advance('5m')
  assert.deepEqual((await there.get('k')).value, { title: 'Ann', credits: 500, likes: 2 })
})

test('a deploy gives and takes the periodic tick by the text of the new code', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0] as TestNode
  const timersWith = async (more: string) => {
    await node.deploy('k', { code: `export default { onTimer() {}, ${more} }` })
    return (await node.inspect('k')).versions[0]?.timers?.map(({ name }) => name)
  }
  const setting = `onGet() { comet.setTimer('own', { after: '1h' }) }`
  assert.equal(await timersWith(setting), undefined)
  assert.deepEqual(await timersWith(''), ['tick'])
  assert.equal(await timersWith(`onUpgrade() { comet.clearTimer('tick') }`), undefined)
  assert.equal(await timersWith('isStillCleared: true'), undefined)
  await node.delete('k')
  assert.deepEqual(await timersWith(''), ['tick'])
  assert.equal(await timersWith(setting), undefined)
  await node.get('k')
  assert.deepEqual(await timersWith(''), ['own'])
})

for (const isSigned of [false, true])
  test(`a ${isSigned ? 'signed ' : ''}put changes only the numbers of the quorum that it names`, async () => {
    await using network = await createTestNetwork({ nodes: 6 })
    const signing = isSigned ? { user: await createUser() } : {}
    const node = network.nodes[0] as TestNode
    for (const [named, expected] of [
      [{ n: 5, r: 3, w: 4 }, [5, 3, 4]],
      [{ w: 3 }, [5, 3, 3]],
      [{ n: 2 }, [2, 2, 2]],
      [{ w: 3 }, [3, 2, 3]]
    ] as const) {
      await node.put('k', { value: 1, ...named, ...signing })
      const { n, r, w } = (await node.inspect('k')).quorum
      assert.deepEqual([n, r, w], expected)
    }
  })

test('share changes the settings that it names, and null clears one', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0] as TestNode
  const [ann, bob, eve] = [await createUser(), await createUser(), await createUser()]
  const [owner, key] = [ownedKeys(node, { user: ann }), `${ann.id}/book`]
  const validator = 'export default { onValidate: () => true }'
  for (const changes of [{}, { writers: undefined }, { guestBytes: 1 }, { writer: null } as object])
    await assert.rejects(owner.share(key, changes), { code: 'REQUEST_INVALID' })
  await owner.share(key, { validator, guestBytes: 999, banned: [eve.id] })
  await ownedKeys(node, { user: await createUser() }).add(key, 'hello')
  await owner.share(key, { writers: [bob.id], validator: undefined })
  const { rules, entries } = await owner.get(key)
  assert.deepEqual(rules, { validator, guestBytes: 999, banned: [eve.id], writers: [bob.id] })
  assert.equal(entries.length, 1)
  await owner.share(key, { validator: null, banned: null })
  assert.deepEqual((await owner.get(key)).rules, { writers: [bob.id] })
})
