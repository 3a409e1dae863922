// Tests the shared page store in a partitioned simulated network.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from 'halley-dht/testing'
import CachePolicy from 'http-cache-semantics'
import { type Copy, Pages } from './pages.ts'

const copyOf = (id: string, purges: number): Copy => ({
  id,
  policy: new CachePolicy(
    { method: 'GET', url: '/', headers: { host: 'www' } },
    { status: 200, headers: { 'cache-control': 'max-age=3600' } }
  ),
  status: 200,
  body: Buffer.alloc(200_000, id),
  purges
})

test('one proxy fetches, the others get the page, and a purge on one side of a split counts on both', async () => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const stopping = new AbortController()
  const all = network.nodes.map((node) => new Pages(node, stopping.signal))
  const [here, there] = [all[0]!, all[5]!]
  await Promise.all(all.map((pages) => pages.purges('www')))
  assert.equal(await here.claim('page', 'a', null), true)
  assert.equal(await there.claim('page', 'b', null), false)
  await here.store('page', 'a', copyOf('a', 0))
  assert.equal(await there.claim('page', 'b', null), false, 'it has been fetched since')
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
