// Tests watching objects through the library. The real cores, driver and sandbox run on nodes whose
// network and storage are in memory.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { Change } from '@halley/local-client'
import { clusters, type Member } from '../../support/memory-cluster.ts'

const clusterOf = clusters()

/** The next change, which has to come soon. */
async function next(changes: AsyncGenerator<Change, void, void>): Promise<Change> {
  const { value } = await changes.next()
  return value ?? assert.fail('the watch has ended')
}

/** Follows an object until the condition holds for a state. Returns the values on the way. */
async function until(
  changes: AsyncGenerator<Change, void, void>,
  isLast: (change: Change) => boolean
) {
  const seen: unknown[] = []
  for (;;) {
    const change = await next(changes)
    seen.push(change.found ? change.value : null)
    if (isLast(change)) return seen
  }
}

describe('a watcher', () => {
  it('gets the current state, each later one, and the deletion, at every node', async (t) => {
    const cluster = clusterOf(t, {})
    await cluster.member(0).client.put('k', { value: 1 })
    const all = [0, 1, 2].map((at) => cluster.member(at).client.watch('k'))
    for (const changes of all) assert.equal((await next(changes)).value, 1)
    const { context } = await cluster.member(1).client.get('k')
    await cluster.member(2).client.put('k', { value: 2, context })
    for (const changes of all) {
      const { found, value, context } = await next(changes)
      assert.deepEqual([found, value], [true, 2])
      assert.equal(context, (await cluster.member(0).client.get('k')).context)
    }
    await cluster.member(0).client.delete('k')
    for (const changes of all) assert.equal((await next(changes)).found, false)
    for (const changes of all) await changes.return()
    for (const at of [0, 1, 2]) assert.equal(cluster.member(at).node.watchers, 0)
  })

  it('sees an object made, and a lifetime end', async (t) => {
    const { client } = clusterOf(t, {}).member(0)
    const changes = client.watch('k')
    assert.equal((await next(changes)).found, false)
    await client.put('k', { value: 'short', ttl: 300 })
    assert.equal((await next(changes)).value, 'short')
    assert.equal((await next(changes)).found, false)
    await changes.return()
  })

  it('that reads slowly misses states, but never the last one', async (t) => {
    const { client } = clusterOf(t, {}).member(0)
    const changes = client.watch('k')
    await next(changes)
    let context: string | undefined
    for (let value = 1; value <= 30; value++)
      context = (await client.put('k', { value, ...(context && { context }) })).context
    const seen = await until(changes, ({ value }) => value === 30)
    assert.ok(seen.length < 10, `${seen.length} states`)
    await changes.return()
  })
})

describe('an object with onGet', () => {
  it('that deletes itself when it is read shows nothing to a watcher, and is still there for a get', async (t) => {
    const { client } = clusterOf(t, {}).member(0)
    await client.put('k', {
      code: `export default { onGet() { comet.deleteSelf(); return 'secret' } }`
    })
    const changes = client.watch('k')
    const { value, error } = await next(changes)
    assert.deepEqual([value, error?.code], [undefined, 'METHOD_WRITES'])
    assert.equal((await client.get('k')).value, 'secret')
    assert.equal((await next(changes)).error, undefined)
    await changes.return()
  })

  it('that fails is a change with the error, and the watch continues', async (t) => {
    const { client } = clusterOf(t, {}).member(0)
    const code = `export default { on: true, onGet() { if (!this.on) throw new Error('off'); return 'on' }, onUpdate(incoming) { this.on = incoming.on } }`
    await client.put('k', { code })
    const changes = client.watch('k')
    assert.equal((await next(changes)).value, 'on')
    await client.put('k', { value: { on: false }, update: true })
    const { error, value } = await next(changes)
    assert.deepEqual([error?.code, value], ['HANDLER_THREW', 'on'])
    await client.put('k', { value: { on: true }, update: true })
    assert.equal((await next(changes)).error, undefined)
    await changes.return()
  })
})

describe('a watch', () => {
  it('survives the end of the coordinator, whichever node that is', async (t) => {
    const cluster = clusterOf(t, {})
    const here = cluster.member(0)
    await here.client.put('k', { value: 0 })
    const { replicas } = await here.client.inspect('k')
    const first = replicas.map(({ node }) => node).find((node) => node !== here.id) as string
    const changes = here.client.watch('k')
    await next(changes)
    const at = Number(first.slice(-1))
    // Of the nodes 1 and 2, the one that survives.
    const other = cluster.member(3 - at)
    cluster.kill(at)
    const { context } = await other.client.get('k')
    await other.client.put('k', { value: 1, context })
    await until(changes, ({ value }) => value === 1)
    await changes.return()
  })

  it('ends with its node, its signal and its loop', async (t) => {
    const cluster = clusterOf(t, {})
    const { client, node, driver }: Member = cluster.member(0)
    const left = new AbortController()
    const byReturn = client.watch('k')
    const [bySignal, byStop] = [client.watch('k', { signal: left.signal }), client.watch('k')]
    const all = [byReturn, bySignal, byStop]
    await Promise.all(all.map(next))
    const waiting = all.map((changes) => changes.next())
    assert.equal(node.watchers, 3)
    await byReturn.return()
    left.abort()
    assert.deepEqual(
      [(await waiting[0])?.done, (await waiting[1])?.done, node.watchers],
      [true, true, 1]
    )
    await driver.stop()
    assert.equal((await waiting[2])?.done, true)
    assert.throws(() => client.watch(''), { code: 'KEY_INVALID' })
  })
})
