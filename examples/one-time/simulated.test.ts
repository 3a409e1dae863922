// Tests the one-time value in a simulated network: crashes do not bring it back, and extra reads in a partition are counted.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork, type TestNetwork, type TestNode } from 'halley-dht/testing'

const code = await readFile(new URL('./one-time.aso.js', import.meta.url), 'utf8')
const SECRET = 'burn after reading'

/** Reads through each node in order, and counts the reads that get the secret. */
async function answered(nodes: readonly TestNode[], key = 'once'): Promise<number> {
  let count = 0
  for (const node of nodes) if ((await node.get(key)).value === SECRET) count++
  return count
}

/** The object's replicas on the disks, as JSON. */
function onDisks(network: TestNetwork): string {
  return JSON.stringify(network.replicas('once'))
}

test('only one of many concurrent clients gets the value, and then it is on no disk', async () => {
  await using network = await createTestNetwork()
  const { nodes, advance } = network
  await nodes[0]!.put('once', { code, value: { value: SECRET } })
  assert.ok(onDisks(network).includes(SECRET))
  const replies = await Promise.all(nodes.map((node) => node.get('once')))
  assert.equal(replies.filter(({ value }) => value === SECRET).length, 1)
  await advance('2m')
  assert.ok(!onDisks(network).includes(SECRET))
})

test('the value does not come back after a crash of the node that answered', async () => {
  for (const seed of ['1', '2', '3']) {
    await using network = await createTestNetwork({ seed })
    const { nodes, advance } = network
    await nodes[0]!.put('once', { code, value: { value: SECRET } })
    const { coordinator } = await nodes[0]!.get('once')
    const crashed = nodes.find(({ id }) => id === coordinator)!
    crashed.crash()
    assert.equal(await answered(nodes.filter((node) => node !== crashed)), 0)
    crashed.restart()
    await advance('10s')
    assert.equal(await answered(nodes), 0)
  }
})

test('watchers who were there before the value are not shown it', async () => {
  await using network = await createTestNetwork()
  const watches = network.nodes.map((node) => node.watch('once'))
  await Promise.all(watches.map((watch) => watch.next()))
  await network.nodes[0]!.put('once', { code, value: { value: SECRET } })
  for (const watch of watches) assert.equal((await watch.next()).value?.value, null)
  assert.equal(await answered(network.nodes), 1)
})

test('each side of a split answers by itself, and the reads are added up afterwards', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const { nodes, advance } = network
  const [here, there] = [nodes.slice(0, 3), nodes.slice(3)]
  await nodes[0]!.put('once', { code, value: { value: SECRET, limit: 3 } })
  await advance('1m')
  network.partition(here)
  assert.deepEqual([await answered([here[0]!]), await answered([there[0]!])], [1, 1])
  network.heal()
  await advance('2m')
  assert.equal(await answered(nodes), 1)

  await nodes[0]!.put('twice', { code, value: { value: SECRET } })
  await advance('1m')
  network.partition(here)
  assert.deepEqual([await answered(here, 'twice'), await answered(there, 'twice')], [1, 1])
  network.heal()
  await advance('2m')
  assert.equal(await answered(nodes, 'twice'), 0)
  assert.ok(!JSON.stringify(network.replicas('twice')).includes(SECRET))
})
