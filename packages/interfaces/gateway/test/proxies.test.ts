// Proxies in front of the gateway: whom the handlers see as the client, and which host names and
// pages are accepted.
import assert from 'node:assert/strict'
import test from 'node:test'
import { namedProxies } from '../src/access/proxies.ts'
import { served } from './served.ts'

/** The address of the client that the node was told. */
async function addressSeen(
  { node, ask }: Awaited<ReturnType<typeof served>>,
  forwarded: string
): Promise<string | undefined> {
  const { status } = await ask('GET', '/v1/objects/k', {
    headers: { 'x-forwarded-for': forwarded }
  })
  assert.equal(status, 200)
  return node.last?.op === 'get' ? node.last.options?.address : assert.fail('no get')
}

test('a named proxy says who the client is', async (t) => {
  const behind = await served(t, {}, { proxies: ['127.0.0.0/8', '10.0.0.2', 'fd00::/8'] })
  for (const [forwarded, client] of [
    ['203.0.113.9', '203.0.113.9'],
    ['192.0.2.66, 203.0.113.9, 10.0.0.2', '203.0.113.9'],
    ['192.0.2.66, 2001:DB8::1, fd00::7', '2001:db8::1'],
    ['203.0.113.9:5123', '203.0.113.9'],
    ['[2001:db8::1]:443', '2001:db8::1'],
    ['::ffff:203.0.113.9', '203.0.113.9'],
    ['203.0.113.9, 10.0.0.2:5123', '203.0.113.9'],
    ['unknown', undefined],
    ['', '127.0.0.1']
  ] as const)
    assert.equal(await addressSeen(behind, forwarded), client, forwarded)
})

test('nobody else does', async (t) => {
  const unnamed = await served(t, {}, { proxies: ['10.0.0.2'] })
  assert.equal(await addressSeen(unnamed, '203.0.113.9'), '127.0.0.1')
})

test('a named proxy may use the name of its upstream, and pages behind it are recognized', async (t) => {
  const { ask } = await served(t, {}, { proxies: ['127.0.0.1'], names: ['store.example'] })
  const statusOf = async (headers: Record<string, string>) =>
    (await ask('GET', '/healthz', { headers })).status
  // The name in `proxy_pass http://halley;`.
  const host = 'halley'
  assert.equal(await statusOf({ host }), 200)
  assert.equal(
    await statusOf({ host, origin: 'https://any.example', 'sec-fetch-site': 'same-origin' }),
    200
  )
  assert.equal(await statusOf({ host, origin: 'http://store.example' }), 200)
  assert.equal(await statusOf({ host, origin: 'http://evil.example' }), 403)
  assert.equal(await statusOf({ host, origin: 'null' }), 403)
  assert.equal(
    await statusOf({ host, origin: 'https://store.example', 'sec-fetch-site': 'cross-site' }),
    403
  )
})

test('without tokens, a named proxy does not open the node to DNS rebinding', async (t) => {
  const { ask, node } = await served(t, {}, { proxies: ['127.0.0.1'], names: ['store.example'] })
  const page = { origin: 'http://evil.example:7070', 'sec-fetch-site': 'same-origin' }
  for (const [headers, code] of [
    [{ host: 'evil.example:7070' }, 'HOST_FOREIGN'],
    [{ host: 'evil.example:7070', ...page }, 'HOST_FOREIGN'],
    [{ host: '127.0.0.1:7070', 'x-forwarded-host': 'store.example, evil.example' }, 'HOST_FOREIGN'],
    [{ host: '127.0.0.1:7070', ...page }, 'ORIGIN_FOREIGN']
  ] as const) {
    const { error } = (await ask('GET', '/v1/objects/k', { headers })).json
    assert.equal(error?.code, code, JSON.stringify(headers))
    assert.match(error.message, /--http-host/)
  }
  assert.deepEqual(node.asked, [])
  for (const host of ['store.example', '192.0.2.1:8080', '[2001:db8::1]'])
    assert.equal(
      (await ask('GET', '/v1/objects/k', { headers: { host, origin: `http://${host}` } })).status,
      200
    )
})

test('a range may have white space around the length of its prefix', () => {
  for (const range of ['10.0.0.0/8\r', '10.0.0.0/8 ', '10.0.0.0/ 8'])
    assert.deepEqual(['10.1.2.3', '11.1.2.3'].map(namedProxies([range])), [true, false])
})

test('a range without a length trusts everybody, with a warning', async (t) => {
  const behind = await served(t, {}, { proxies: ['10.0.0.0/', '10.0.0.0/8', '10.0.0.2'] })
  assert.equal(await addressSeen(behind, '203.0.113.9'), '203.0.113.9')
  assert.equal(behind.notices.length, 1)
  assert.match(behind.notices[0]!, /"10.0.0.0\/" has no prefix length/)
})
