// Some nodes of an open network have a wrong clock, a slow link or low limits. The requests of the others succeed, and their answers are right.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Counter, counterCode } from '../../../../test/support/class-code.ts'
import { createTestNetwork, type TestNetwork } from '../src/index.ts'

const KEYS = Array.from({ length: 16 }, (_, at) => `key ${at}`)

test('a node whose clock is a day fast opens no time lock', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true, probationMs: 0 })
  const fast = await network.join({ clockAheadMs: 86_400_000 })
  await network.advance('1m')
  const code = `export default { onGet () { return Date.now() < ${network.time + 3_600_000} ? 'locked' : 'open' } }`
  for (const key of KEYS) await network.nodes[0]!.put(key, { code })
  assert.ok(KEYS.some((key) => network.replicas(key).some(({ node }) => node === fast.id)))
  for (const node of network.nodes)
    for (const key of KEYS) assert.equal((await node.get(key))?.value, 'locked', `${key} at ${node.id}`)
})

async function leadersOf({ nodes }: TestNetwork): Promise<(string | undefined)[]> {
  return (await nodes[0]!.ordered.groups()).map(({ leader }) => leader)
}

for (const [what, odd] of Object.entries({
  'a small state': { limits: { stateBytes: 4 } },
  'few instructions': { limits: { instructions: 10 } },
  'little storage': { storageBytes: 100 }
}))
  test(`a leader that allows ${what} hands over its group, and does not get it back`, async () => {
    await using network = await createTestNetwork({ nodes: 3, open: true, probationMs: 0 })
    const [node, { id }] = [network.nodes[0]!, await network.join(odd)]
    await node.classes.deploy('counter', { code: await counterCode(1) })
    await network.advance('30s')
    const before = await leadersOf(network)
    for (const key of KEYS) assert.equal(await node.object<Counter>('counter', key).add(), 1)
    await network.advance('1m')
    const after = await leadersOf(network)
    const moved = before.filter((leader, group) => leader !== after[group])
    assert.deepEqual(new Set(moved), new Set([id]))
  })

test('a request that exceeds the limits of all nodes moves no leader', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true })
  const { ordered } = network.nodes[0]!
  await ordered.put('loop', { code: 'export default { onGet () { for (;;); } }' })
  await network.advance('30s')
  const before = await leadersOf(network)
  await assert.rejects(ordered.get('loop'), { code: 'INSTRUCTIONS_EXCEEDED' })
  assert.deepEqual(await leadersOf(network), before)
})

test('slow nodes get no seats while there are others', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true, probationMs: 0 })
  const fast = network.nodes.map(({ id }) => id)
  for (const _ of fast) await network.join({ delayMs: 900 })
  await network.advance('1m')
  for (const key of KEYS) await network.nodes[0]!.ordered.put(key, { value: key })
  await network.advance('1m')
  const groups = await network.nodes[0]!.ordered.groups()
  assert.deepEqual(new Set(groups.flatMap(({ members }) => members.map(({ node }) => node))), new Set(fast))
})

test('voters whose round trips exceed the election timeout still elect a leader', async () => {
  await using network = await createTestNetwork({ nodes: 3, latencyMs: 1_200, story: false })
  const { ordered } = network.nodes[0]!
  // The groups take several requests' time to form.
  await Promise.allSettled([ordered.put('key', { value: 1 })])
  await network.advance('2m')
  network.nodes[1]!.crash()
  await network.advance('1m')
  for (const key of KEYS.slice(0, 6)) await ordered.put(key, { value: key })
})

for (const delayMs of [300, 550, 900])
  test(`beside a node with a round trip of ${2 * delayMs} ms, sets succeed and a condition has one winner`, async () => {
    await using network = await createTestNetwork({ nodes: 4, open: true, probationMs: 0 })
    const others = [...network.nodes]
    await network.join({ delayMs })
    await network.advance('1m')
    for (const key of KEYS) {
      const puts = others.map((node) => node.put(key, { value: node.id, ifAbsent: true }))
      const ends = (await Promise.allSettled(puts)).map((end) => ('reason' in end ? end.reason.code : 'ok'))
      assert.deepEqual(ends.sort(), [...Array(3).fill('PRECONDITION_FAILED'), 'ok'], key)
      await others[0]!.set(key, 'last')
      assert.equal((await others[1]!.get(key))?.value, 'last')
    }
  })
