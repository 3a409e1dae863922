// Tests that a node says "not found" only if that is true, and never grants a taken key as free,
// however nodes stop and return. While all homes of a key are missing, a request for it fails
// instead. Nodes that have handed their data over, or were replaced one after the other, leave no
// such doubt.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

const keysOf = (name: string): string[] => Array.from({ length: 30 }, (_, at) => `${name} ${at}`)
// `stored` writes KEYS, each with its own name as the value. FREE are not written.
const KEYS = keysOf('key')
const FREE = keysOf('free')
/** The error of a request whose node cannot know whether the key exists. */
const UNKNOWN = 'READ_QUORUM_UNMET'

/** The different results of getting the keys. */
async function answers(node: TestNode, keys: readonly string[]): Promise<string[]> {
  const all = keys.map((key) =>
    node.get(key).then(
      (got) => (got?.value === key ? 'found' : 'not found'),
      ({ code }) => code
    )
  )
  return [...new Set(await Promise.all(all))].sort()
}

async function stored(nodes: number, open = true): Promise<TestNetwork> {
  const network = await createTestNetwork({ nodes, open, ...(open && { probationMs: 20_000 }) })
  await network.advance('30s')
  await Promise.all(KEYS.map((key) => network.nodes[0]!.set(key, key)))
  await network.advance('1s')
  return network
}

async function assertAnswersAll(node: TestNode): Promise<void> {
  assert.deepEqual(
    [await answers(node, KEYS), await answers(node, FREE)],
    [['found'], ['not found']]
  )
}

/**
 * All homes of a key stop together, and the overlay forgets them. The first node is not among them.
 */
async function withoutHomes(network: TestNetwork) {
  const [node] = network.nodes as [TestNode]
  const key = KEYS.find((key) => network.replicas(key).every((copy) => copy.node !== node.id))!
  const homes = network.nodes.filter(({ id }) =>
    network.replicas(key).some((copy) => copy.node === id)
  )
  await Promise.all(homes.map((home) => home.stop()))
  await network.advance('3m')
  return { node, key, homes }
}

test('a private cluster waits for lost homes too, and names the one command that ends the wait', async () => {
  await using network = await stored(7, false)
  const { node, key } = await withoutHomes(network)
  await assert.rejects(node.get(key), { code: UNKNOWN, message: /halley recover/ })
  await node.ordered.recover()
  await network.advance('1s')
  await Promise.all([key, ...FREE].map((key) => node.put(key, { value: key, ifAbsent: true })))
})

for (const open of [true, false])
  test(`a set goes ahead without the homes, unless it has a condition, and loses nothing, with open: ${open}`, async () => {
    await using network = await stored(7, open)
    const { node, key, homes } = await withoutHomes(network)
    for (const condition of [{ ifAbsent: true }, { update: true }, { pin: '0'.repeat(64) }])
      await assert.rejects(node.set(key, 'mine', condition), { code: UNKNOWN })
    await Promise.all([key, ...FREE].map((key) => node.set(key, 'mine')))
    for (const home of homes) home.restart()
    await network.advance('2m')
    assert.deepEqual((await node.get(key))?.siblings?.map(({ value }) => value).sort(), [
      key,
      'mine'
    ])
  })

for (const [open, nodes] of [
  [true, 7],
  [true, 5],
  [false, 5]
] as const)
  test(`newcomers inherit the doubt about missing homes, among ${nodes} nodes with open: ${open}`, async () => {
    await using network = await stored(nodes, open)
    const { key, homes } = await withoutHomes(network)
    let present = network.nodes.filter((node) => !homes.includes(node))
    for (const count of [12, 4]) {
      const newcomers = await Promise.all(Array.from({ length: count }, () => network.join()))
      await network.advance('45s')
      await Promise.all(present.map((node) => node.stop({ leave: true })))
      present = newcomers
      assert.deepEqual(await answers(present[0]!, KEYS), [UNKNOWN, 'found'])
      assert.deepEqual(await answers(present[0]!, FREE), [UNKNOWN, 'not found'])
    }
    const refused = present[1]!.put(key, { value: 'mine', ifAbsent: true })
    for (const { id } of homes)
      await assert.rejects(refused, {
        code: UNKNOWN,
        message: new RegExp(`\\b${id}\\b.*halley recover.* 24 h`)
      })
    homes[0]!.restart()
    for (let seconds = 0; seconds < 70; seconds += 5) {
      assert.notDeepEqual(await answers(present[0]!, [key]), ['not found'])
      await network.advance('5s')
    }
    await assertAnswersAll(present[0]!)
  })

test('operators can free the keys of lost homes, each at their own node', async () => {
  await using network = await stored(7)
  const { node, key, homes } = await withoutHomes(network)
  await node.ordered.recover()
  assert.deepEqual(await answers(node, [key]), [UNKNOWN])
  for (const other of network.nodes.slice(1))
    if (!homes.includes(other)) await other.ordered.recover()
  await node.put(key, { value: key, ifAbsent: true })
})

test('the keys of nodes that stop together stay taken until they return', async () => {
  await using network = await stored(7)
  const { node, key, homes } = await withoutHomes(network)
  await node.stop()
  node.restart()
  await network.advance('5s')
  assert.deepEqual(await answers(node, KEYS), [UNKNOWN, 'found'])
  assert.deepEqual(await answers(node, FREE), [UNKNOWN, 'not found'])
  await assert.rejects(node.put(key, { value: 'mine', ifAbsent: true }), { code: UNKNOWN })
  homes[0]!.restart()
  await network.advance('1m')
  await assertAnswersAll(node)
})

test('the nodes that stopped first know nothing of what the last ones wrote', async () => {
  await using network = await stored(6)
  const [early, late] = [network.nodes.slice(0, 4), network.nodes.slice(4)]
  for (const node of early) await node.stop()
  await network.advance('90s')
  await Promise.all(FREE.map((key) => late[0]!.put(key, { value: key })))
  for (const node of late) await node.stop()
  for (const node of early) node.restart()
  await network.advance('2m')
  assert.deepEqual(await answers(early[0]!, FREE), [UNKNOWN])
  for (const node of late) node.restart()
  await network.advance('1m')
  assert.deepEqual(await answers(early[0]!, [...KEYS, ...FREE]), ['found'])
  assert.deepEqual(await answers(early[0]!, keysOf('other')), ['not found'])
})

test('nodes that fail one after the other leave no doubt, not even at a node that was off meanwhile', async () => {
  await using network = await stored(8)
  const [sleeper, ...others] = network.nodes as [TestNode, ...TestNode[]]
  await sleeper.stop()
  for (const node of others.slice(0, 4)) {
    await network.advance('20s')
    await node.stop()
  }
  await network.advance('2m')
  sleeper.restart()
  await network.advance('2m')
  for (const node of [sleeper, ...others.slice(4)]) await assertAnswersAll(node)
})

for (const open of [true, false])
  test(`five of eight nodes can leave for good together, with open: ${open}`, async () => {
    await using network = await stored(8, open)
    const [node] = network.nodes as [TestNode]
    await Promise.all(KEYS.map((key) => node.ordered.put(key, { value: key })))
    await Promise.all(network.nodes.slice(3).map((one) => one.stop({ leave: true })))
    await assertAnswersAll(node)
    // Each group has three members again, so it survives one more failure.
    await network.nodes[2]!.stop()
    for (const key of KEYS) assert.equal((await node.ordered.get(key))?.value, key)
  })

test('a machine with many nodes takes along no object, no late write and no group', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true, probationMs: 20_000 })
  const [node] = network.nodes as [TestNode]
  const crowd: TestNode[] = []
  while (crowd.length < 8) crowd.push(await network.join({ address: '192.0.2.1' }))
  await network.advance('1m')
  const deleted = keysOf('deleted')
  await Promise.all([...KEYS, ...deleted].map((key) => node.set(key, key)))
  await Promise.all(KEYS.map((key) => node.ordered.put(key, { value: key })))
  assert.ok(KEYS.some((key) => network.replicas(key).length === 4))
  await network.advance('16m')
  assert.ok(KEYS.some((key) => network.replicas(key).length === 4))
  await Promise.all(deleted.map((key) => node.delete(key)))
  const late = keysOf('late')
  await Promise.all(late.map((key) => node.set(key, key)))
  for (const one of crowd) one.crash()
  await network.advance('90s')
  assert.deepEqual(await answers(node, [...KEYS, ...late]), ['found'])
  assert.deepEqual(await answers(node, [...deleted, ...FREE]), ['not found'])
  for (const key of KEYS) assert.equal((await node.ordered.get(key))?.value, key)
})
