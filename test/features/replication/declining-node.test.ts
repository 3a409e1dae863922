// One of three nodes declines some or all requests. The others serve them, and no two nodes decide
// about one object at once.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { OBJECT_LIMITS } from '@halley/model'
import type { NodeOptions } from '@halley/node/cores'
import { type Cluster, clusters } from '../../support/memory-cluster.ts'
import { until } from '../../support/wait.ts'

const clusterOf = clusters()
const LARGE = 'x'.repeat(3_000)
const COUNTER = `export default {
  count: 0,
  onGet () { return this.count },
  onUpdate () { this.count++ },
  onDelete () { return true }
}`

/**
 * Starts three nodes, of which node 0 has the `odd` options. Also returns `count` keys that node 0
 * coordinates.
 */
async function withOddNode(t: TestContext, odd: Partial<NodeOptions>, count: number) {
  const cluster = clusterOf(t, (at) => (at === 0 ? odd : {}))
  const { client, node } = cluster.member(1)
  await until(() => node.peers.versions.hasMet('node-0'), 'the nodes to meet')
  const keys: string[] = []
  for (let at = 0; keys.length < count; at++)
    if ((await client.inspect(`key-${at}`)).coordinator === 'node-0') keys.push(`key-${at}`)
  return { cluster, keys }
}

/** The reasons for which a node declines requests. */
const ODD: Record<string, Partial<NodeOptions> & { prepare?: (cluster: Cluster) => void }> = {
  'another quorum': {
    prepare: (cluster) =>
      cluster.member(0).driver.feed({ type: 'cluster.misfit', reason: 'N is 1 here' })
  },
  'lower limits': { limits: { ...OBJECT_LIMITS, stateBytes: 1_000, codeBytes: 50 } },
  'little storage': { storageBytes: 100 },
  'no share of the CPU': { handlerPercent: 1e-6 },
  'tiny budgets': { objectCpuMs: 1e-3, ownerCpuMs: 1e-3 },
  'no room for events': { turns: 1 }
}

for (const [what, { prepare, ...odd }] of Object.entries(ODD))
  describe(`the first node has ${what}`, () => {
    it('and every kind of request is served, through each node', async (t) => {
      const { cluster, keys } = await withOddNode(t, odd, 3)
      prepare?.(cluster)
      for (const [at, key] of keys.entries()) {
        const { client } = cluster.member(at)
        await client.put(key, { value: LARGE, ifAbsent: true })
        await client.set(key, `${LARGE}y`)
        await client.put(key, { value: LARGE, ifMatch: (await client.get(key)).context })
        await client.delete(key)
        await client.put(key, { code: COUNTER })
        await Promise.all(
          [LARGE, 1, LARGE, 2].map((value) => client.put(key, { value, update: true }))
        )
        const { value, siblings } = await client.get(key)
        assert.deepEqual([value, siblings], [4, undefined])
        await client.delete(key)
      }
    })

    it('and a condition has one winner, whichever requests that node serves', async (t) => {
      const { cluster, keys } = await withOddNode(t, odd, 4)
      prepare?.(cluster)
      for (const [round, key] of keys.entries()) {
        const puts = Array.from({ length: 12 }, (_, at) => {
          const object =
            (at + round) % 2 === 0 ? { value: { at, LARGE }, code: COUNTER } : { value: at }
          return cluster.member(at % 3).client.put(key, { ...object, ifAbsent: true })
        })
        const ends = (await Promise.allSettled(puts)).map((end) =>
          'reason' in end ? end.reason.code : 'ok'
        )
        assert.deepEqual(ends.sort(), [...Array(11).fill('PRECONDITION_FAILED'), 'ok'])
      }
    })
  })

it('a limit that all nodes have is the answer, and the handler has run once', async (t) => {
  const { cluster, keys } = await withOddNode(t, {}, 1)
  const key = keys[0] as string
  await cluster.member(0).client.put(key, { code: 'export default { onUpdate () { for (;;); } }' })
  await assert.rejects(
    cluster.member(0).client.put(key, { value: 1, update: true }),
    (error: { code: string; details: object }) => {
      assert.deepEqual([error.code, 'declined' in error.details], ['INSTRUCTIONS_EXCEEDED', false])
      return true
    }
  )
  const runs = [0, 1, 2].map((at) => cluster.member(at).counters.all().overInstructions)
  assert.deepEqual(runs, [1, 0, 0])
})
