// Tests the shared page store in a partitioned simulated network.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import CachePolicy from 'http-cache-semantics'
import { type Copy, Pages } from './pages.ts'

const copyOf = (text: string, purges: number): Copy => ({
  policy: new CachePolicy(
    { method: 'GET', url: '/', headers: { host: 'www' } },
    { status: 200, headers: { 'cache-control': 'max-age=3600' } }
  ),
  status: 200,
  body: Buffer.alloc(200_000, text),
  purges
})

test('one proxy fetches, the others get the page, and a purge on one side of a split counts on both', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const stopping = new AbortController()
  const all = network.nodes.map((node) => new Pages(node, stopping.signal))
  const [here, there] = [all[0]!, all[5]!]
  await Promise.all(all.map((pages) => pages.purges('www')))
  const release = await here.lease('page')
  assert.ok(release !== undefined)
  const waiting = there.lease('page')
  await network.advance('1s')
  await here.store('page', copyOf('a', 0))
  await release()
  assert.equal(await waiting, undefined)
  assert.deepEqual((await there.find('www', '/', 'page')).copy?.body, copyOf('a', 0).body)

  network.partition(network.nodes.slice(0, 3))
  await here.purge('www', '/')
  assert.equal(await here.remembered('www', '/', 'page'), undefined)
  assert.ok((await there.remembered('www', '/', 'page')) !== undefined)
  await there.purge('www', '/other')
  network.heal()
  await network.advance('2m')
  for (const pages of all) {
    assert.equal(await pages.remembered('www', '/', 'page'), undefined)
    assert.equal((await pages.find('www', '/', 'page')).copy, undefined)
  }
  stopping.abort()
})

test('only one side of a split gets the lease on fetching a page', async () => {
  await using network = await createTestNetwork({ nodes: 3, r: 1, w: 1 })
  const [alone, other] = network.nodes.map((node) => new Pages(node, new AbortController().signal))
  await other!.lease('another page')
  await network.advance('10s')
  network.partition(network.nodes.slice(0, 1))
  await assert.rejects(alone!.lease('page'), { code: 'NO_MAJORITY' })
  assert.ok((await other!.lease('page')) !== undefined)
})
