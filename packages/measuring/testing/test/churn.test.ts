// Nodes join and leave a test network, and differ from the others in the ways that their options
// say.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNetwork } from '../src/index.ts'

const KEYS = Array.from({ length: 12 }, (_, at) => `key ${at}`)

const holdersIn = (network: TestNetwork): Set<string> =>
  new Set(KEYS.flatMap((key) => network.replicas(key).map(({ node }) => node)))

test('a newcomer stores only after its probation, and a visitor never', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true, probationMs: 60_000 })
  await network.advance('20s')
  const [newcomer, visitor] = [await network.join(), await network.join({ visitor: true })]
  assert.deepEqual([newcomer.role, visitor.role], ['probation', 'visitor'])
  for (const key of KEYS) await visitor.set(key, key)
  assert.deepEqual(holdersIn(network), new Set(['n0', 'n1', 'n2']))

  await network.until(() => holdersIn(network).has(newcomer.id), '3m')
  assert.deepEqual([newcomer.role, visitor.role], [undefined, 'visitor'])
  assert.deepEqual(holdersIn(network), new Set(['n0', 'n1', 'n2', newcomer.id]))
})

for (const options of [{ open: true }, { placement: 'ring' }] as const)
  test(`objects outlive all nodes that leave in turn, with ${JSON.stringify(options)}`, async () => {
    await using network = await createTestNetwork({ nodes: 3, ...options })
    const founders = [...network.nodes]
    for (const key of KEYS) await founders[0]!.set(key, key)
    for (const founder of founders) {
      await network.join()
      await network.advance('1m')
      await founder.stop({ leave: true })
      founder.restart()
      assert.equal(founder.isReachable, false)
    }
    for (const key of KEYS) assert.equal((await network.nodes.at(-1)!.get(key))?.value, key)
  })

test('the last home cannot leave for good, and keeps its copies', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  const [last, ...others] = network.nodes
  for (const key of KEYS) await last!.set(key, key)
  for (const node of others) await node.stop({ leave: true })
  await assert.rejects(last!.stop({ leave: true }), {
    code: 'HANDOVER_INCOMPLETE',
    details: { left: KEYS.length }
  })
  assert.equal(last!.isReachable, false)
  last!.restart()
  const newcomer = await network.join()
  await network.advance('10s')
  for (const key of KEYS) assert.equal((await newcomer.get(key))?.value, key)
})

test('a node that has stopped returns with its copies', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  await node.set('key', 1)
  await node.stop()
  await assert.rejects(node.get('key'), { code: 'STOPPING' })
  await assert.rejects(network.join(), RangeError)
  node.restart()
  assert.equal((await node.get('key'))?.value, 1)
})

test('a node that joins during a partition is on the side of its bootstrap node', async () => {
  await using network = await createTestNetwork({ nodes: 4 })
  const [here, alone] = network.nodes
  await here!.set('key', 1)
  await network.advance('1s')
  network.partition([alone!])
  const newcomer = await network.join({ bootstrap: alone! })
  await here!.set('key', 2)
  await network.advance('2m')
  assert.notEqual((await newcomer.get('key'))?.value, 2)
  network.heal()
  await network.advance('2m')
  assert.equal((await newcomer.get('key'))?.value, 2)
})

test('a node has its own link, limits, storage and clock', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  const slow = await network.join({ visitor: true, delayMs: 200 })
  const begun = network.now
  await slow.set('key', 1)
  assert.ok(network.now - begun >= 400)

  const limited = await network.join({ visitor: true, limits: { codeBytes: 10 } })
  await assert.rejects(limited.put('code', { code: 'export default { a: 1 }' }), {
    code: 'CODE_TOO_LARGE'
  })

  const early = await network.join({ visitor: true, clockAheadMs: 30_000 })
  await early.set('brief', 1, { ttl: '10s' })
  assert.ok(network.replicas('brief')[0]!.versions[0]!.expiresAt! > network.time + 35_000)

  const small = await network.join({ storageBytes: 1 })
  await network.advance('1m')
  for (const key of KEYS) await network.nodes[0]!.set(key, 'x'.repeat(1_000))
  assert.equal(holdersIn(network).has(small.id), false)
})

test('a get knows that a key is free although two of its homes answer only after the timeout', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  for (const _ of [1, 2]) await network.join({ delayMs: 900 })
  await network.advance('1m')
  for (const key of KEYS) assert.equal((await network.nodes[0]!.get(key)).found, false)
})
