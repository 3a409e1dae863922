// A topic depends on no single node's budget, and each node's use of topics is bounded.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { BUCKET_PIN as pin } from '@halley/model'
import { signEntry } from '../../../packages/node/topics/src/entries.ts'
import { NodeTopics } from '../../../packages/node/topics/src/topics.ts'
import { keyOf, ROOT } from '../../../packages/node/topics/test/world.ts'
import { clusters, type Member } from '../../support/memory-cluster.ts'

const start = clusters()

/**
 * Announces a new peer through the member. A busy machine may cause retries, but a budget that is
 * used up must not be waited out.
 */
async function announce({ client }: Member, name: string, topic = 'chat'): Promise<void> {
  const put: typeof client.put = (key, options) =>
    client.put(key, options).catch((error) => {
      throw error.code === 'BUDGET_EXCEEDED' ? new Error(error.message) : error
    })
  const topics = new NodeTopics({
    client: { put, get: client.get.bind(client) },
    key: await keyOf(name),
    idOf: (peer) => peer,
    addresses: () => [],
    coordinates: () => undefined,
    now: Date.now,
    sleep: (ms) => setTimeout(ms, undefined, { ref: ms < 2_000 }),
    warn: (_, error) => assert.fail(error)
  })
  await topics.announce(topic).finally(() => topics.abandon())
}

/** Repeats the request until it fails, which must be with this code and within 1,000 attempts. */
async function untilRefused(
  code: string,
  request: (count: number) => Promise<unknown>
): Promise<void> {
  await assert.rejects(
    async () => {
      for (let count = 0; count < 1_000; count++) await request(count)
    },
    { code }
  )
}

/** Writes a new entry of Eve's to a topic's bucket. */
async function rewrite({ client }: Member, key: string): Promise<void> {
  await client.put(key, {
    value: await signEntry(await keyOf('eve'), key, Date.now(), ''),
    update: true,
    pin
  })
}

test('a node whose objects have used up its CPU keeps nobody out of its topic, not even itself', async (t) => {
  const cluster = start(t, { ownerCpuMs: 30 })
  const [ann, ben] = [cluster.member(0), cluster.member(1)]
  await announce(ann, 'ann')
  const { coordinator } = await ann.client.get(ROOT)
  const code = 'export default { onUpdate() { for (let i = 0; i < 5000; i++) this.n = i } }'
  let key = ''
  // Each coordinator has its own accounts.
  for (let count = 0; key === ''; count++)
    if ((await ann.client.inspect(`work ${count}`)).coordinator === coordinator)
      key = `work ${count}`
  await ann.client.put(key, { code })
  await untilRefused('BUDGET_EXCEEDED', () => ann.client.put(key, { value: 1, update: true }))
  for (const [at, member] of [ben, ann, ann].entries()) await announce(member, `peer ${at}`)
})

for (const budget of ['objectCpuMs', 'ownerCpuMs'])
  test(`a node that floods a topic uses up only its own ${budget}`, async (t) => {
    const cluster = start(t, { [budget]: 10 })
    const [ann, eve] = [cluster.member(0), cluster.member(1)]
    await announce(eve, 'eve')
    await untilRefused('BUDGET_EXCEEDED', () => rewrite(eve, ROOT))
    await announce(ann, 'ann')
  })

test('a bucket counts against the storage of its last writer', async (t) => {
  const cluster = start(t, { ownerStorageBytes: 20_000 })
  const [ann, ben] = [cluster.member(0), cluster.member(1)]
  await announce(ann, 'ann')
  await untilRefused('STORAGE_EXCEEDED', (count) => announce(ann, 'ann', `topic ${count}`))
  await untilRefused('STORAGE_EXCEEDED', (count) => announce(ann, `peer ${count}`))
  await announce(ben, 'ben')
  assert.equal((await ben.client.inspect(ROOT)).versions[0]?.owner, ben.id)
})
