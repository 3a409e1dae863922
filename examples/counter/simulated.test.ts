// Tests the counter in a simulated network: partitions, crashes, and requests with unknown
// outcomes.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { createTestNetwork, type TestNetwork, type TestNode } from 'halley-dht/testing'

const code = await readFile(new URL('./crdt-counter.aso.js', import.meta.url), 'utf8')

/** The count, which all nodes must agree on. */
async function count({ nodes }: TestNetwork): Promise<number> {
  const [first, ...others] = await Promise.all(
    nodes.map(async (node) => (await node.get('count')).value)
  )
  for (const other of others) assert.equal(other, first)
  return first as number
}

const add = (node: TestNode, by: number) => node.put('count', { value: { add: by }, update: true })
/** For a side of a split that may have no copy. */
const putAndAdd = (node: TestNode, by: number) =>
  node.put('count', { code }).then(() => add(node, by))

test('after a split, the counts of both sides are added once', async () => {
  for (const seed of ['1', '2', '3']) {
    await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1, seed })
    const { nodes, advance } = network
    await nodes[0]!.put('count', { code })
    let expected = 0
    for (let round = 0; round < 3; round++) {
      // A different partition each round, so that a replica meets older versions of its own share.
      network.partition(nodes.filter((_, at) => at % 3 === round || at === round))
      await Promise.all(nodes.map((node, at) => putAndAdd(node, at % 2 === 0 ? at + 1 : -1)))
      expected += 1 + 3 + 5 - 3
      network.heal()
      await advance(round === 1 ? '200ms' : '1m')
    }
    await advance('2m')
    assert.equal(await count(network), expected)
  }
})

test('an update counts without any replica, once the code is put again', async () => {
  await using network = await createTestNetwork({ nodes: 9 })
  const { nodes, advance } = network
  await putAndAdd(nodes[0]!, 1)
  const homes = network.replicas('count').map(({ node }) => node)
  const [here, there] = [true, false].map((isHome) =>
    nodes.filter(({ id }) => homes.includes(id) === isHome)
  )
  network.partition(here!)
  await advance('30s')
  await putAndAdd(here![0]!, 10)
  for (const node of there!) await putAndAdd(node, 100)
  network.heal()
  await advance('2m')
  assert.equal(await count(network), 11 + 100 * there!.length)
})

test('despite crashes, acknowledged counts are kept, and none is counted twice', async () => {
  let neverKnown = 0
  for (const seed of ['4', '5']) {
    await using network = await createTestNetwork({ nodes: 5, seed })
    const { nodes, advance } = network
    await nodes[0]!.put('count', { code })
    let [acknowledged, unknown] = [0, 0]
    for (let round = 0; round < 6; round++) {
      const crashing = nodes[1 + (round % 4)]!
      const adds = nodes.map((node, at) =>
        add(node, 10 ** at).then(
          () => {
            acknowledged += 10 ** at
          },
          () => {
            unknown += 10 ** at
          }
        )
      )
      await advance(2 + round)
      crashing.crash()
      await Promise.all(adds)
      crashing.restart()
      await advance('5s')
    }
    await advance('2m')
    const total = await count(network)
    neverKnown += unknown
    assert.ok(
      total >= acknowledged && total <= acknowledged + unknown,
      `${acknowledged} ${total} ${unknown}`
    )
    // Each node adds to its own decimal digit. No digit may exceed that node's number of requests.
    for (let at = 0, left = total; at < nodes.length; at++, left = Math.floor(left / 10))
      assert.ok(left % 10 <= 6)
  }
  assert.ok(neverKnown > 0)
})

test('only integers are accepted', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  await network.nodes[0]!.put('count', { code })
  for (const by of [0.5, '1', null, 2 ** 53 - 1]) {
    await assert.rejects(network.nodes[0]!.put('count', { value: { add: by }, update: true }), {
      code: 'REFUSED'
    })
  }
})
