// Tests conditional puts and deletes through the library, on nodes whose network and storage are in
// memory.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusters } from '../../support/memory-cluster.ts'

const clusterOf = clusters()
const FAILED = { code: 'PRECONDITION_FAILED' }

describe('of 30 clients at three nodes that create one object at once', () => {
  for (const [what, code] of [
    ['a value', undefined],
    [
      'an object that decides about updates',
      'export default { onUpdate (incoming) { return incoming } }'
    ]
  ] as const)
    it(`exactly one does: ${what}`, async (t) => {
      const cluster = clusterOf(t, {})
      for (const key of ['a', 'b', 'c', 'd']) {
        const puts = Array.from({ length: 30 }, (_, at) =>
          cluster
            .member(at % 3)
            .client.put(key, { value: { at }, ifAbsent: true, ...(code && { code }) })
        )
        const ends = await Promise.allSettled(puts)
        const winners = ends.flatMap(({ status }, at) => (status === 'fulfilled' ? [at] : []))
        const { value, siblings } = await cluster.member(0).client.get(key)
        assert.deepEqual([winners, siblings], [[(value as { at: number }).at], undefined])
        for (const end of ends)
          if (end.status === 'rejected') assert.equal(end.reason.code, FAILED.code)
      }
    })
})

describe('clients that count together, each from what it read', () => {
  it('lose no step and leave no siblings', async (t) => {
    const cluster = clusterOf(t, {})
    await cluster.member(0).client.put('count', { value: 0, ifAbsent: true })
    const step = async (at: number): Promise<void> => {
      const { client } = cluster.member(at % 3)
      const { value, context } = await client.get('count')
      try {
        await client.put('count', { value: (value as number) + 1, ifMatch: context })
      } catch (error) {
        if ((error as { code: string }).code !== FAILED.code) throw error
        await step(at)
      }
    }
    await Promise.all(Array.from({ length: 12 }, (_, at) => step(at)))
    const { value, siblings } = await cluster.member(1).client.get('count')
    assert.deepEqual([value, siblings], [12, undefined])
  })
})

describe('a node that takes another one for down', () => {
  it('cannot win beside it, if others can hear it', async (t) => {
    const cluster = clusterOf(t, {})
    const { client, driver } = cluster.member(1)
    const orders = await Promise.all(
      Array.from({ length: 20 }, async (_, at) => ({
        key: `k${at}`,
        ...(await client.inspect(`k${at}`))
      }))
    )
    // A key for which this node is the last of the three homes. Only this node is then told that
    // the first home is lost.
    const { key, replicas } = orders.find(
      ({ replicas }) => replicas[2]?.node === 'node-1'
    ) as (typeof orders)[0]
    const first = replicas[0]?.node as string
    driver.feed({ type: 'peer.lost', peer: first })
    const rival = cluster.member(Number(first.at(-1))).client
    const puts = [client, rival].map((one, value) => one.put(key, { value, ifAbsent: true }))
    const ends = (await Promise.allSettled(puts)).map((end) =>
      'reason' in end ? end.reason.code : 'ok'
    )
    assert.deepEqual(ends.sort(), [FAILED.code, 'ok'])
  })
})

describe('a condition', () => {
  it('counts a deleted and an expired object as absent', async (t) => {
    const { client } = clusterOf(t, {}).member(0)
    const { context } = await client.put('k', { value: 1, ifAbsent: true })
    await assert.rejects(client.put('k', { value: 2, ifAbsent: true }), FAILED)
    await client.delete('k', { ifMatch: context })
    await assert.rejects(client.delete('k', { ifMatch: context }), FAILED)
    await client.put('k', { value: 3, ifAbsent: true, ttl: 1 })
    while ((await client.get('k')).found);
    await client.put('k', { value: 4, ifNoneMatch: '*' })
    assert.equal((await client.get('k')).value, 4)
  })

  it('is refused before anybody is asked where it makes no sense', async (t) => {
    const { client } = clusterOf(t, {}).member(0)
    await assert.rejects(client.put('k', { value: 1, ifMatch: 'x' }), { code: 'CONTEXT_INVALID' })
    await assert.rejects(client.put('k', { value: 1, ifAbsent: true, update: true }), {
      code: 'REQUEST_INVALID'
    })
    const { context } = await client.put('k', { value: 1 })
    await assert.rejects(client.delete('k', { ifMatch: Array(17).fill(context) }), {
      code: 'REQUEST_INVALID'
    })
  })
})

describe('a signal that is aborted already', () => {
  it('prevents the write', async (t) => {
    const { client } = clusterOf(t, {}).member(0)
    const signal = AbortSignal.abort()
    await client.put('k', { value: 1 })
    await assert.rejects(client.put('k', { value: 2, signal }), { code: 'TIMEOUT' })
    await assert.rejects(client.delete('k', { signal }), { code: 'TIMEOUT' })
    assert.equal((await client.get('k')).value, 1)
  })
})
