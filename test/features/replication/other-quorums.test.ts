// Nodes with another N, R and W neither weaken nor stop a network.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type JoinOptions,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

const KEYS = Array.from({ length: 12 }, (_, at) => `key ${at}`)

async function joinMany(
  network: TestNetwork,
  count: number,
  options: JoinOptions
): Promise<TestNode[]> {
  // Each joins through the one before.
  for (let left = count; left > 0; left--)
    await network.join({ ...options, bootstrap: network.nodes.at(-1)! })
  return network.nodes.slice(-count)
}

/** The fewest copies that a key had at the moment of its acknowledgement. */
async function fewestCopies(network: TestNetwork, node: TestNode): Promise<number> {
  const copies = []
  for (const key of KEYS) {
    await node.set(`${node.id} ${key}`, 1)
    copies.push(network.replicas(`${node.id} ${key}`).length)
  }
  return Math.min(...copies)
}

for (const quorum of [{ n: 1 }, { n: 7, r: 7, w: 7 }])
  test(`a majority of newcomers with ${JSON.stringify(quorum)} stores nothing`, async () => {
    await using network = await createTestNetwork({ nodes: 3, open: true })
    const [here, , last] = network.nodes
    const newcomers = await joinMany(network, 5, quorum)
    if (quorum.n === 1) last!.crash()
    await network.advance('2m')
    assert.ok((await fewestCopies(network, here!)) >= 2)
    assert.deepEqual(new Set(newcomers.map(({ role }) => role)), new Set(['probation']))
    last!.restart()
    await network.advance('2m')
    for (const key of KEYS) assert.equal(network.replicas(`n0 ${key}`).length, 3)
  })

test('a write waits for the copies that its own node wants, or fails', async () => {
  await using network = await createTestNetwork({ nodes: 3, n: 1, open: true })
  assert.equal(await fewestCopies(network, await network.join({ n: 2, w: 2 })), 2)
  await assert.rejects((await network.join({ n: 4, w: 4 })).set('key', 1), {
    code: 'WRITE_QUORUM_UNMET'
  })
})

test('a first node with one copy acknowledges the writes of its newcomers with two', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1, open: true })
  const newcomers = await joinMany(network, 3, { n: 3, r: 2, w: 2 })
  assert.ok((await fewestCopies(network, newcomers[2]!)) >= 2)
})

test('newcomers with another quorum take over from homes that leave', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  const founders = [...network.nodes]
  for (const key of KEYS) await founders[0]!.set(key, key)
  const newcomers = await joinMany(network, 5, { n: 5, r: 3, w: 3 })
  for (const founder of founders) {
    await founder.stop({ leave: true })
    await network.advance('1m')
  }
  await network.until(() => KEYS.every((key) => network.replicas(key).length === 5), '5m')
  for (const key of KEYS) assert.equal((await newcomers[0]!.get(key))?.value, key)
})

for (const how of ['leave', 'crash'])
  test(`a newcomer with a lower N serves as a full replica after two of three homes ${how}`, async () => {
    await using network = await createTestNetwork({ nodes: 3, open: true })
    const [here, ...others] = network.nodes as [TestNode, ...TestNode[]]
    for (const key of KEYS) await here.set(key, key)
    const newcomer = await network.join({ n: 1 })
    for (const node of others) {
      if (how === 'leave') await node.stop({ leave: true })
      else node.crash({ forGood: true })
      await network.advance('90s')
    }
    assert.equal(newcomer.role, undefined)
    for (const key of KEYS) {
      assert.equal((await here.get(key))?.value, key)
      await here.set(key, 'changed')
      await here.put(`free ${key}`, { value: 1, ifAbsent: true })
    }

    // It also takes the copies of keys to which two other homes are nearer.
    await network.join()
    await network.advance('30s')
    await fewestCopies(network, here)
    await network.advance('1s')
    for (const key of KEYS) assert.equal(network.replicas(`${here.id} ${key}`).length, 3)
  })
