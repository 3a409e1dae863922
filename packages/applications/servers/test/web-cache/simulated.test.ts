// Tests the pages that proxies share, in a simulated network.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { createTestNetwork, type TestNetwork } from 'halley-dht/testing'
import { Copy } from '../../src/web-cache/copy.ts'
import { Pages } from '../../src/web-cache/pages.ts'
import { Policy } from '../../src/web-cache/policy.ts'
import { LEAST_BYTES, Shelves } from '../../src/web-cache/shelves.ts'

/** A cacheable page that repeats `text`, in the variant for a request with these header fields. */
function copyOf(text: string, { bytes = 200_000, request = [] as string[] } = {}): Copy {
  const fields = ['Cache-Control', 'max-age=3600', 'Vary', 'Accept-Language']
  const policy = new Policy({ status: 200, fields, askedAt: Date.now(), answeredAt: Date.now() })
  return new Copy(policy, Buffer.alloc(bytes, text), policy.variantOf(request), 0)
}

/** The pages of one site, as the proxy at each node has them. */
async function proxiesOf(t: TestContext, network: TestNetwork): Promise<Pages[]> {
  const stopping = new AbortController()
  t.after(() => stopping.abort())
  const all = network.nodes.map(
    (node) => new Pages('www', node, new Shelves(node, 1e9), stopping.signal)
  )
  await network.advance('1s')
  return all
}

test('one proxy fetches, the others get the page, and a purge on one side of a split counts on both', async (t) => {
  await using network = await createTestNetwork({ nodes: 6, r: 1, w: 1 })
  const all = await proxiesOf(t, network)
  const [here, there] = [all[0]!, all[5]!]
  const release = await here.lease('/')
  assert.ok(release !== undefined)
  const waiting = there.lease('/')
  await network.advance('1s')
  await here.keep('/', copyOf('a'), here.now)
  await release()
  assert.equal(await waiting, undefined)
  assert.deepEqual((await there.find('/', []))?.body, copyOf('a').body)

  network.partition(network.nodes.slice(0, 3))
  await here.purge('/')
  assert.equal(here.remembered('/', []), undefined)
  assert.ok(there.remembered('/', []) !== undefined)
  await there.purge('/other')
  network.heal()
  await network.advance('2m')
  for (const pages of all) assert.equal(await pages.find('/', []), undefined)
})

test('purges and changes still count if two releases have created their lists apart', async (t) => {
  await using network = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 1 })
  const [here, there] = (await proxiesOf(t, network)) as [Pages, Pages]
  network.partition([network.nodes[0]!])
  await network.advance('20s')
  for (const list of ['purges', 'changes']) {
    const code = await readObject(new URL(`../../src/web-cache/${list}.aso.ts`, import.meta.url))
    for (const node of network.nodes)
      await node.put(`web-cache/${list}/www`, { code: `${code}// ${node.id}` })
  }
  network.heal()
  await network.advance('2m')
  for (const path of ['/purged', '/changed'])
    await there.keep(path, copyOf('a', { bytes: 2 }), there.now)
  await network.nodes[0]!.put('web-cache/purges/www', { value: { path: '/purged' }, update: true })
  here.changed('/changed')
  await network.advance('5s')
  for (const path of ['/purged', '/changed'])
    assert.equal(there.remembered(path, []), undefined, path)
})

test('a change removes all variants of its page at all proxies, and no other page', async (t) => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [here, there, third] = (await proxiesOf(t, network)) as [Pages, Pages, Pages]
  const requests = ['en', 'de'].map((language) => ['Accept-Language', language])
  for (const path of ['/changed', '/other'])
    for (const request of requests)
      await here.keep(path, copyOf(request[1]!, { bytes: 2, request }), here.now)
  for (const request of requests)
    assert.equal(`${(await there.find('/changed', request))?.body}`, request[1])
  const before = third.now
  here.changed('/changed')
  await network.advance('1s')
  await third.keep('/changed', copyOf('was in flight', { request: requests[0] }), before)
  for (const pages of [here, there, third])
    for (const request of requests) assert.equal(await pages.find('/changed', request), undefined)
  // More changes than the list holds.
  for (let page = 0; page < 600; page++) here.changed(`/posted/${page}`)
  await network.advance('1m')
  for (const request of requests)
    assert.equal(`${(await there.find('/other', request))?.body}`, request[1])
})

test('a proxy that has lost the others keeps its pages to itself', async (t) => {
  await using network = await createTestNetwork({ nodes: 3 })
  const [alone] = (await proxiesOf(t, network)) as [Pages]
  t.mock.method(console, 'error', () => {})
  network.partition(network.nodes.slice(0, 1))
  assert.equal(await alone.find('/', []), undefined)
  assert.equal(await alone.lease('/'), undefined)
  await alone.keep('/', copyOf('a'), alone.now)
  assert.deepEqual((await alone.find('/', []))?.body, copyOf('a').body)
})

test('the shelves hold no more than their room, and never give a wrong page', async () => {
  const slots = new Map<string, string | Uint8Array>()
  let written = 0
  const store = {
    get: async (key: string) => ({ value: slots.get(key) }),
    set: async (key: string, value: string | Uint8Array) => {
      written += value.length
      slots.set(key, value)
    }
  } as unknown as ConstructorParameters<typeof Shelves>[0]
  const [writer, reader] = [new Shelves(store, LEAST_BYTES), new Shelves(store, LEAST_BYTES)]
  const pageOf = (at: number) => copyOf(`${at} `, { bytes: 10 * 4 ** (at % 9) })
  for (let at = 0; at < 600; at++) await writer.write(`/${at}`, pageOf(at))
  assert.ok(written > 3 * LEAST_BYTES)
  assert.ok(slots.values().reduce((sum, { length }) => sum + length, 0) <= LEAST_BYTES)
  let found = 0
  for (let at = 0; at < 600; at++) {
    const copy = await reader.read(`/${at}`, [])
    if (copy === undefined) continue
    assert.ok(copy.body.equals(pageOf(at).body))
    found++
  }
  // The slots of variants are random, so the number varies around 106, by about 4.
  assert.ok(found > 70 && found < 600, `${found} pages are left`)

  const largest = copyOf('x', { bytes: 8 * 1024 * 1024 })
  await writer.write('/largest', largest)
  const before = written
  await writer.write('/largest', new Copy(largest.policy, largest.body, largest.variant, 0))
  assert.ok(written - before < 2_000, 'a page that the site has confirmed is not written again')
  assert.ok((await reader.read('/largest', []))?.body.equals(largest.body))
})

test('a purge that the network does not answer fails, and still empties the memory of its proxy', async (t) => {
  await using network = await createTestNetwork({ nodes: 1, n: 1 })
  const node = network.nodes[0]!
  const stopping = new AbortController()
  t.after(() => stopping.abort())
  const mute = { ...node, put: () => new Promise<never>(() => {}) }
  const pages = new Pages('www', mute, new Shelves(node, 1e9), stopping.signal, 50)
  for (const path of ['/a?q', '/b']) await pages.keep(path, copyOf('a', { bytes: 1 }), pages.now)
  await assert.rejects(pages.purge('/a'), /no answer within 50 ms/)
  assert.equal(pages.remembered('/a?q', []), undefined)
  assert.ok(pages.remembered('/b', []) !== undefined)
})
