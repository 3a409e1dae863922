// Tests Comet's three programs (seed.test.ts) while nodes come and go, and across partitions. Each
// runs in two forms: unchanged from the paper, and ported as docs/build/objects/host.md shows, with
// a line that says how it merges.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createTestNetwork, type TestNetwork, type TestNode } from '@halley/testing'
import { pageOf, sectionWith } from '../../manual/pages/blocks.ts'

type Programs = Readonly<Record<'counter' | 'replication' | 'monitor', string>>

const blocks = sectionWith(pageOf('docs/build/objects/host.md'), 'comet.systemTime()')
const [counter, replication, monitor] = blocks.map(({ text }) => text) as [string, string, string]
const PORTED: Programs = { counter, replication, monitor }
const UNCHANGED: Programs = {
  counter: counter.replace('crdt.counter()', '0'),
  replication,
  monitor: monitor.replace(/^ *onMerge .*\n/m, '')
}

type Count = [greeting: string, gets: number]
type Monitor = { neighbors: Record<string, unknown[]> }

/** Differs by node, so that the sides of a partition record different times. */
const latencyMs = (from: string) => 1 + Number(from.slice(1))

async function start(programs: Programs): Promise<TestNetwork> {
  const network = await createTestNetwork({ nodes: 8, latencyMs, coordinates: false, story: false })
  for (const [key, code] of Object.entries(programs)) await network.nodes[0]!.put(key, { code })
  await network.advance('1m')
  return network
}

/**
 * Puts one home of each object on one side, and the others on the other. Resolves to a node of
 * each.
 */
async function splitHomes(network: TestNetwork): Promise<[TestNode, TestNode]> {
  const { nodes } = network
  const homes = await Promise.all(Object.keys(PORTED).map((key) => nodes[0]!.lookup(key)))
  for (let bits = 1; bits < 2 ** nodes.length; bits++) {
    const west = nodes.filter((_, at) => bits & (1 << at))
    const isWest = (id: string) => west.some((node) => node.id === id)
    const isSplit = (ids: readonly string[]) => new Set(ids.slice(0, 3).map(isWest)).size === 2
    if (west.length !== nodes.length / 2 || !homes.every(isSplit)) continue
    network.partition(west)
    await network.advance('30s')
    return [west[0]!, nodes.find(({ id }) => !isWest(id))!]
  }
  assert.fail('no partition splits the homes of all three objects')
}

for (const [name, programs] of Object.entries({ unchanged: UNCHANGED, ported: PORTED }))
  describe(`Comet's three programs, ${name}`, () => {
    it('keep working while nodes restart and all are replaced', async (t) => {
      t.mock.method(console, 'warn', () => {})
      await using network = await start(programs)
      const up = [...network.nodes]
      let gets = 0
      const count = async () =>
        assert.deepEqual((await up.at(-1)!.get('counter')).value, ['Hello world!', ++gets])
      for (const founder of [...up]) {
        const { coordinator } = await up.at(-1)!.get('monitor')
        const restarting = up.slice(0, -1).find(({ id }) => id === coordinator)
        restarting?.crash()
        await count()
        await network.advance('10m')
        restarting?.restart()
        await count()
        up.push(await network.join())
        up.shift()
        founder.crash({ forGood: true })
        await count()
        await network.advance('10m')
      }
      const { neighbors } = (await up[0]!.get<Monitor>('monitor')).value!
      assert.equal(Object.keys(neighbors).length, 16)
      assert.deepEqual((await up[0]!.get('replication')).value, {})
      const copies = network
        .replicas('replication')
        .filter(({ node }) => up.some(({ id }) => id === node))
      assert.ok(copies.length >= 5, `${copies.length} copies`)
    })
  })

describe("Comet's three programs after a partition with gets and ticks on both sides", () => {
  async function partition(network: TestNetwork): Promise<TestNode> {
    const [west, east] = await splitHomes(network)
    for (const node of [west, east, east]) await node.get('counter')
    await network.advance('21m')
    network.heal()
    await network.advance('3m')
    assert.deepEqual((await west.get('replication')).value, {})
    return west
  }

  it('ported, they have one value with the changes of both sides', async () => {
    await using network = await start(PORTED)
    const node = await partition(network)
    assert.deepEqual((await node.get('counter')).value, ['Hello world!', 4])
    const { neighbors } = (await node.get<Monitor>('monitor')).value!
    assert.equal(Object.keys(neighbors).length, 4)
  })

  it('unchanged, they keep running, and each sibling has the changes of its side', async (t) => {
    t.mock.method(console, 'warn', () => {})
    await using network = await start(UNCHANGED)
    const node = await partition(network)
    const counted = await node.get<Count>('counter')
    assert.throws(() => counted.value, { code: 'CONFLICT' })
    assert.deepEqual(counted.siblings?.map(({ value }) => value[1]).sort(), [2, 3])
    // The periodic tick continues in one sibling.
    await network.advance('10m')
    const { siblings } = await node.get<Monitor>('monitor')
    assert.deepEqual(
      siblings?.map(({ value }) => Object.keys(value.neighbors).length),
      [2, 3]
    )
  })
})
