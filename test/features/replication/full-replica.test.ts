// On an open network, a full replica refuses copies that grow. It must take those that only gain
// the metadata of merges.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createOperatorKey } from 'halley'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'

const COUNTER = `export default {
  count: 1000,
  onPut() { comet.setTimer('count', { every: '5m' }) },
  onUpdate() { this.count++ },
  onTimer() { this.count++ },
  onGet() { return this.count }
}`

test('a full replica takes updates and ticks of the same size', async () => {
  await using network = await createTestNetwork({
    open: true,
    nodes: 2,
    n: 3,
    r: 1,
    w: 2,
    story: false
  })
  const small = await network.join({ storageBytes: 6_000 })
  await network.advance('1m')
  const node = network.nodes[0]!
  const keys = Array.from({ length: 12 }, (_, at) => `counter-${at}`)
  for (const key of keys) await node.put(key, { code: COUNTER })
  await network.advance('1s')
  const copyOf = (key: string) => network.replicas(key).find((replica) => replica.node === small.id)
  const held = keys.filter((key) => copyOf(key) !== undefined)
  assert.ok(held.length > 5 && held.length < keys.length, `it holds ${held.length}`)
  for (const key of held) await node.put(key, { value: 1, update: true })
  await network.advance('6m')
  // 1,000, one update and one tick. The count starts so high that its encoding keeps its size.
  for (const key of held)
    assert.deepEqual(
      copyOf(key)?.versions.map(({ state }) => state),
      [{ count: 1002 }]
    )
})

test('an object takes no more room when its owner creates it again', async () => {
  const asOwner = { owned: true, ownerKey: createOperatorKey().privateKey }
  await using network = await createTestNetwork({
    open: true,
    nodes: 1,
    n: 1,
    r: 1,
    w: 1,
    story: false
  })
  const create = () =>
    network.nodes[0]!.put('k', {
      code: 'export default { onDelete: () => false }',
      ttl: '1m',
      ...asOwner
    })
  await create()
  const { objectBytes } = (await network.nodes[0]!.inspect('k')).spent.storage
  await network.advance('2m')
  await create()
  assert.equal((await network.nodes[0]!.inspect('k')).spent.storage.objectBytes, objectBytes)
})
