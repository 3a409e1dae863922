// Some nodes of an open network have a wrong clock, a slow link or low limits. The requests of the
// others succeed, and their answers are right.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  createTestNetwork,
  type TestNetwork
} from '../../../packages/measuring/testing/src/index.ts'
import { type Counter, counterCode } from '../../support/class-code.ts'

const KEYS = Array.from({ length: 16 }, (_, at) => `key ${at}`)

test('a node whose clock is a day fast opens no time lock', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true, probationMs: 0 })
  const fast = await network.join({ clockAheadMs: 86_400_000 })
  await network.advance('1m')
  const code = `export default { onGet () { return Date.now() < ${network.time + 3_600_000} ? 'locked' : 'open' } }`
  for (const key of KEYS) await network.nodes[0]!.put(key, { code })
  assert.ok(KEYS.some((key) => network.replicas(key).some(({ node }) => node === fast.id)))
  for (const node of network.nodes)
    for (const key of KEYS)
      assert.equal((await node.get(key))?.value, 'locked', `${key} at ${node.id}`)
})

test('the client of a node whose clock is a day slow counts lifetimes from the agreed time', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true, probationMs: 0 })
  const slow = await network.join({ clockAheadMs: -86_400_000 })
  await network.advance('1m')
  await slow.as('ada').put('key', { value: 1, ttl: '1h' })
  assert.equal((await network.nodes[0]!.get('key'))?.value, 1)
  await network.advance('2h')
  assert.equal((await network.nodes[0]!.get('key'))?.found, false)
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

test('a leader that allows few instructions hands over for a timer', async () => {
  await using network = await createTestNetwork({ nodes: 3, open: true, probationMs: 0 })
  const { ordered } = network.nodes[0]!
  const { id } = await network.join({ limits: { instructions: 2_000 } })
  const code = `export default {
    onPut () { comet.setTimer('work', { after: '1m' }) },
    onTimer () { for (this.done = 0; this.done < 1000; ) this.done++ },
    onGet () { return this.done }
  }`
  for (const key of KEYS) await ordered.put(key, { code })
  await network.advance('30s')
  const before = await leadersOf(network)
  await network.advance('1m')
  for (const key of KEYS) assert.equal((await ordered.get(key))?.value, 1000, key)
  const after = await leadersOf(network)
  assert.deepEqual(
    new Set(before.filter((leader, group) => leader !== after[group])),
    new Set([id])
  )
})

test('a home that allows few instructions leaves timers and merges to the next', async () => {
  await using network = await createTestNetwork({
    nodes: 3,
    n: 4,
    r: 1,
    w: 1,
    open: true,
    probationMs: 0
  })
  const [a, b] = [network.nodes[0]!, network.nodes[1]!]
  await network.join({ limits: { instructions: 2_000 } })
  const code = `export default {
    work () { let done = 0; while (done < 1000) done++; return done },
    onPut () { comet.setTimer('work', { every: '30s' }) },
    onUpdate (by) { this.by = by },
    onTimer () { this.ticked = this.work() },
    onMerge () { this.merged = this.work() },
    onGet () { return [this.ticked, this.merged] }
  }`
  for (const key of KEYS) await a.put(key, { code })
  await network.advance('1s')
  network.partition([a])
  await network.advance('20s')
  for (const key of KEYS)
    for (const node of [a, b]) await node.put(key, { value: node.id, update: true })
  network.heal()
  await network.advance('1m')
  for (const key of KEYS) assert.deepEqual((await a.get(key)).value, [1000, 1000], key)
})

test('each group has a member with the limits of most nodes, also after one has died', async () => {
  await using network = await createTestNetwork({ nodes: 5, open: true, probationMs: 0 })
  const { ordered } = network.nodes[0]!
  const strict = new Set<string>()
  for (const odd of [
    { limits: { stateBytes: 4 } },
    { storageBytes: 100 },
    { limits: { stateBytes: 4 } }
  ])
    strict.add((await network.join(odd)).id)
  const keys = Array.from({ length: 60 }, (_, at) => `key ${at}`)
  for (const dead of [undefined, network.nodes[1]]) {
    dead?.crash({ forGood: true })
    await network.advance('20s')
    for (const key of keys) await ordered.set(key, 'x'.repeat(200))
    const members = (await ordered.groups()).map(({ members }) =>
      members.filter(({ node }) => strict.has(node))
    )
    assert.equal(Math.max(...members.map(({ length }) => length)), 2)
  }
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
  assert.deepEqual(
    new Set(groups.flatMap(({ members }) => members.map(({ node }) => node))),
    new Set(fast)
  )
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
      const ends = (await Promise.allSettled(puts)).map((end) =>
        'reason' in end ? end.reason.code : 'ok'
      )
      assert.deepEqual(ends.sort(), [...Array(3).fill('PRECONDITION_FAILED'), 'ok'], key)
      await others[0]!.set(key, 'last')
      assert.equal((await others[1]!.get(key))?.value, 'last')
    }
  })
