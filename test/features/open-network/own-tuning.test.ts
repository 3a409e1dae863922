// One node of an open network has its own tuning. The objects that it coordinates behave as
// everywhere else.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { NodeOptions } from '@halley/node/cores'
import { clusters } from '../../support/memory-cluster.ts'

const cluster = clusters()

/**
 * A client's get makes three calls to a home. It answers `done`, or the code of the first error.
 */
const CALLER = `export default {
  async onGet ({ object }) {
    if (object) return
    const [home] = await comet.lookup()
    try { for (let calls = 0; calls < 3; calls++) await comet.get(comet.getASOKey(), [home.id]) } catch ({ code }) { return code }
    return 'done'
  }
}`

/** The first `tuned` nodes have the tuning, and the very first coordinates the key. */
async function network(t: TestContext, tuning: Partial<NodeOptions>, tuned = 1) {
  const { id, client } = cluster(t, (at) => ({
    isOpenNetwork: true,
    ...(at < tuned && tuning)
  })).member(0)
  let key = 'k'
  while ((await client.inspect(key)).replicas[0]?.node !== id) key += '+'
  return { id, client, key }
}

for (const tuning of [
  { operations: 1 },
  { ownerOperations: 1 },
  { operationsMs: 1e9 },
  { chainMs: 1 }
])
  test(`a home with ${JSON.stringify(tuning)} leaves a handler that calls to the next`, async (t) => {
    const { id, client, key } = await network(t, tuning)
    await client.put(key, { code: CALLER })
    const { value, coordinator } = await client.get(key)
    assert.equal(value, 'done')
    assert.notEqual(coordinator, id)
  })

test('a tuning that all homes share applies', async (t) => {
  const { client, key } = await network(t, { operations: 1 }, 3)
  await client.put(key, { code: CALLER })
  assert.equal((await client.get(key)).value, 'OPERATIONS_EXCEEDED')
})

for (const [tuned, every] of [
  [1, 600_000],
  [3, 1e9]
])
  test(`the default timer ticks every ${every} ms if ${tuned} of 3 homes have another interval`, async (t) => {
    const { client, key } = await network(t, { timerEveryMs: 1e9 }, tuned)
    await client.put(key, { code: 'export default { onTimer () {} }' })
    assert.equal((await client.inspect(key)).versions[0]?.timers?.[0]?.every, every)
  })
