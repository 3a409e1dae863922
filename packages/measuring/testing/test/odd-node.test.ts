// One node of an open network has a wrong clock or a slow link. The requests of the others succeed, and their answers are right.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '../src/index.ts'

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
