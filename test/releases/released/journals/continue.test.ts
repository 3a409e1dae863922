// Runs that a release has left in the midst of their races and cancellations continue with today's
// code. They must end as they did with the release, and each call must take effect once.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork, type TestNode } from '@halley/testing'
import { finish, NETWORK, recordings } from './plays.ts'

for (const [commit, { stop }] of recordings())
  test(`the runs that ${commit} has stopped end as they did there`, async () => {
    const { time, objects, sends, plays } = stop
    await using network = await createTestNetwork({ ...NETWORK, time: time + 60_000 })
    const { ordered, workflow } = network.nodes[0] as TestNode
    const journals = () => Promise.all(plays.map(({ id }) => workflow('races', id).journal()))

    const { id } = await ordered.cut({ isImport: true, leaseMs: 60_000 })
    for (const entry of objects) await ordered.import(entry.key, entry.versions, entry)
    await ordered.importSends(sends)
    const before = await journals()
    await ordered.cut({ id, isImport: true, leaseMs: 0 })

    const endings = await finish(network, plays, time)
    const after = await journals()
    for (const [at, { id, ending }] of plays.entries()) {
      assert.deepEqual({ id, ...endings[at] }, { id, ...ending })
      assert.deepEqual(after[at]?.slice(0, before[at]?.length), before[at], id)
    }
  })
