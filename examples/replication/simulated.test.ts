// Tests the self-replicating object in a simulated network: loss of its homes, a partition, and
// deletion.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'

// The object copies itself on a tick every ten minutes. So the tests wait 12 minutes for one tick.
const code = await readFile(new URL('./replication.aso.js', import.meta.url), 'utf8')

test('the object survives the loss of all its homes', async () => {
  await using network = await createTestNetwork({ nodes: 12 })
  const { nodes, advance } = network
  await nodes[0]!.put('letter', { code, value: { value: 'one' } })
  const homes = network.replicas('letter').map(({ node }) => node)
  await advance('12m')
  assert.equal(network.replicas('letter').length, 12)
  for (const node of nodes) if (homes.includes(node.id)) node.crash()
  const alive = nodes.find(({ id }) => !homes.includes(id))!
  await advance('1m')
  assert.equal((await alive.get('letter')).value, 'one')
})

for (const [first, later] of [
  [0, 7],
  [7, 0]
] as const)
  test(`after a split, the later value reaches all copies, here that of n${later}`, async () => {
    await using network = await createTestNetwork({ nodes: 8, r: 1, w: 1 })
    const { nodes, advance } = network
    await nodes[0]!.put('letter', { code, value: { value: 'one' } })
    await advance('12m')
    network.partition(nodes.slice(0, 4))
    await nodes[first]!.put('letter', { value: { value: 'two' }, update: true })
    await nodes[first]!.put('letter', { value: { value: 'three' }, update: true })
    await advance('12m')
    await nodes[later]!.put('letter', { value: { value: 'four' }, update: true })
    await advance('12m')
    network.heal()
    await advance('25m')
    assert.equal((await nodes[1]!.get('letter')).value, 'four')
    const copies = network.replicas('letter')
    assert.equal(copies.length, 8)
    for (const { node, versions } of copies) {
      assert.equal(versions.length, 1, node)
      assert.deepEqual(versions[0]?.state, { value: 'four' }, node)
    }
  })

test('after a deletion no copy stays or comes back', async () => {
  await using network = await createTestNetwork({ nodes: 12 })
  const { nodes, advance } = network
  await nodes[0]!.put('letter', { code, value: { value: 'one' } })
  await advance('12m')
  await nodes[0]!.delete('letter')
  await advance('45m')
  assert.deepEqual(
    network
      .replicas('letter')
      .flatMap(({ versions }) => versions.filter(({ state }) => state !== undefined)),
    []
  )
  assert.equal((await nodes[0]!.get('letter')).value, undefined)
})
