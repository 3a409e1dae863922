// Web pages of strangers: what their browsers send, on real connections.
import assert from 'node:assert/strict'
import { isIP } from 'node:net'
import test from 'node:test'
import * as fc from 'fast-check'
import { normalizeHost } from '../src/access/proxies.ts'
import { startGateway } from '../src/start.ts'
import { FakeNode } from './fake-node.ts'
import { ask, CODE_BODY, JSON_BODY, served } from './served.ts'

test('every request with a foreign host name is refused', async (t) => {
  const { node, ask, gateway } = await served(t)
  const { port } = new URL(gateway.url)
  for (const host of [
    'evil.example',
    `evil.example:${port}`,
    'localhost.evil.example',
    '127.0.0.1.evil.example',
    '127.evil.example',
    'evil.localhost',
    '192.0.2.1',
    '[2001:db8::1]',
    '0.0.0.0'
  ]) {
    for (const [method, path] of [
      ['GET', '/v1/objects/k'],
      ['PUT', '/v1/objects/k'],
      ['POST', '/v1/leave'],
      ['GET', '/v1/status'],
      ['GET', '/metrics'],
      ['GET', '/nowhere']
    ] as const) {
      const { status, json } = await ask(method, path, { headers: { host } })
      assert.deepEqual(
        [status, json.error.code],
        [403, 'HOST_FOREIGN'],
        `${method} ${path} at ${host}`
      )
    }
  }
  assert.deepEqual(node.asked, [])
})

test('the names of this machine are accepted, with any port', async (t) => {
  const { ask } = await served(t)
  for (const host of [
    '127.0.0.1',
    '127.0.0.1:1',
    'localhost:7070',
    'LOCALHOST',
    'localhost.',
    '127.1.2.3',
    '[::1]:7070'
  ])
    assert.equal((await ask('GET', '/healthz', { headers: { host } })).status, 200, host)
})

test('names given by the operator are accepted, and so is the address listened on', async (t) => {
  const { ask: asked } = await served(t, {}, { names: ['Node7.example', 'halley.internal'] })
  for (const host of ['node7.example', 'NODE7.EXAMPLE:80', 'halley.internal'])
    assert.equal((await asked('GET', '/healthz', { headers: { host } })).status, 200, host)
  const everywhere = await startGateway(new FakeNode(), {
    host: '0.0.0.0',
    port: 0,
    insecure: true
  })
  t.after(() => everywhere.stop())
  const { port } = new URL(everywhere.url)
  const got = await ask(`http://127.0.0.1:${port}`, 'GET', '/healthz', {
    headers: { host: '127.0.0.1' }
  })
  assert.equal(got.status, 200)
})

test('a foreign page is refused by its Origin or by Sec-Fetch-Site', async (t) => {
  const { node, ask, gateway } = await served(t)
  const { host, port } = new URL(gateway.url)
  const foreign: Record<string, string>[] = [
    { origin: 'https://evil.example' },
    { origin: 'null' },
    { origin: '' },
    { origin: 'nonsense' },
    { origin: `http://localhost:${port}` },
    { origin: 'http://127.0.0.1:1' },
    { origin: `http://${host}.evil.example` },
    { 'sec-fetch-site': 'cross-site' },
    { 'sec-fetch-site': 'same-site' },
    { origin: `http://${host}`, 'sec-fetch-site': 'cross-site' }
  ]
  for (const headers of foreign) {
    for (const [method, path, sent] of [
      ['GET', '/v1/objects/k?payload=1', { headers }],
      [
        'PUT',
        '/v1/objects/k',
        { headers: { ...headers, ...CODE_BODY }, body: 'export default {}' }
      ],
      ['POST', '/v1/repair', { headers: { ...headers, ...JSON_BODY }, body: '{"all":true}' }],
      ['OPTIONS', '/v1/objects/k', { headers }]
    ] as const) {
      const { status, json } = await ask(method, path, sent)
      assert.deepEqual(
        [status, json.error.code],
        [403, 'ORIGIN_FOREIGN'],
        JSON.stringify([method, headers])
      )
    }
  }
  assert.deepEqual(node.asked, [])
})

test('pages of the gateway itself, typed addresses and other programs are served', async (t) => {
  const { ask, gateway } = await served(t)
  const { host } = new URL(gateway.url)
  for (const headers of [
    {},
    { origin: `http://${host}` },
    { origin: `http://${host}`, 'sec-fetch-site': 'same-origin' },
    { 'sec-fetch-site': 'none' }
  ])
    assert.equal(
      (await ask('GET', '/v1/objects/k', { headers })).status,
      200,
      JSON.stringify(headers)
    )
})

test('a foreign host name is also refused on a connection that is kept alive', async (t) => {
  const { node, raw } = await served(t)
  const first = 'GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n'
  const second = 'GET /v1/objects/k HTTP/1.1\r\nHost: evil.example\r\nConnection: close\r\n\r\n'
  const answers = await raw(first + second)
  assert.match(answers, /^HTTP\/1\.1 200 OK\r\n/)
  assert.match(answers, /HTTP\/1\.1 403 Forbidden\r\n[\s\S]*HOST_FOREIGN/)
  assert.deepEqual(node.asked, [])
  const old = await raw('GET /healthz HTTP/1.0\r\n\r\n')
  assert.match(old, /^HTTP\/1\.1 200 OK\r\n/)
})

test('a node on IPv6 accepts its printed URL, and its address in any spelling', async (t) => {
  const gateway = await startGateway(new FakeNode(), {
    host: '::',
    insecure: true,
    port: 0,
    names: [
      'FD00:0::5',
      '[2001:db8::7]:7070',
      ' http://Node7.example:7070/\n',
      '192.0.2.7',
      '',
      '*'
    ]
  })
  t.after(() => gateway.stop())
  const { host: printed, port } = new URL(gateway.url)
  assert.equal(printed, `[::]:${port}`)
  const status = async (host: string) =>
    (await ask(`http://127.0.0.1:${port}`, 'GET', '/healthz', { headers: { host } })).status
  for (const host of [
    printed,
    `[fd00::5]:${port}`,
    '[FD00:0:0:0:0:0:0:5]',
    '[2001:db8:0::7]',
    '[::ffff:192.0.2.7]:1',
    'node7.example',
    '127.0.0.1'
  ])
    assert.equal(await status(host), 200, host)
  for (const host of ['[fd00::6]', 'fd00', '[fd00::5', '192.0.2.8'])
    assert.equal(await status(host), 403, host)
  for (const host of ['x@127.0.0.1', 'localhost/x']) assert.equal(await status(host), 400, host)
})

test('all spellings of a host have one normal form', async () => {
  const spellings = fc.ipV6().chain((address) => {
    const full = [
      address,
      address.toUpperCase(),
      `[${address}]`,
      `[${address}]:7070`,
      `${address}%eth0`
    ]
    return fc.constantFrom(...full).map((text) => [address, text] as const)
  })
  await fc.assert(
    fc.property(
      spellings,
      fc.domain(),
      fc.ipV4(),
      fc.nat(65_535),
      ([address, text], name, v4, port) => {
        const found = normalizeHost(text)
        assert.equal(found, normalizeHost(address))
        assert.notEqual(isIP(found ?? ''), 0)
        assert.equal(normalizeHost(`${name.toUpperCase()}.:${port}`), name.toLowerCase())
        assert.equal(normalizeHost(`[::ffff:${v4}]:${port}`), v4)
      }
    ),
    { seed: 21, numRuns: 500 }
  )
  await fc.assert(
    fc.property(fc.string({ unit: 'binary' }), (text) => {
      assert.doesNotMatch(normalizeHost(text) ?? '', /[\s/@\\?#[\]]/)
    }),
    { seed: 22, numRuns: 500 }
  )
})

test('pages of an allowed origin are served, and may read the answers', async (t) => {
  const { ask, node } = await served(t, {}, { origins: ['https://app.example'] })
  const origin = 'https://app.example'
  const page = { origin, 'sec-fetch-site': 'cross-site' }
  const put = { headers: { ...page, ...JSON_BODY }, body: '{"value":1}' }
  const { status, headers } = await ask('PUT', '/v1/objects/k', put)
  assert.deepEqual([status, headers['access-control-allow-origin']], [200, origin])
  assert.match(String(headers['access-control-expose-headers']), /Halley-Context/)
  const failed = await ask('GET', '/nowhere', { headers: page })
  assert.deepEqual([failed.status, failed.headers['access-control-allow-origin']], [404, origin])
  const asked = {
    'access-control-request-method': 'PUT',
    'access-control-request-headers': 'if-match'
  }
  const before = await ask('OPTIONS', '/v1/objects/k', { headers: { ...page, ...asked } })
  assert.deepEqual(
    [before.status, before.headers['access-control-allow-headers']],
    [204, 'if-match']
  )
  const others = ['https://evil.example', 'http://app.example', 'https://app.example:8443', 'null']
  for (const other of others) {
    const { status, headers } = await ask('GET', '/v1/objects/k', {
      headers: { origin: other, ...asked }
    })
    assert.deepEqual([status, headers['access-control-allow-origin']], [403, undefined], other)
  }
  // Even an allowed page must not reach the node under a foreign host name that resolves to it (DNS
  // rebinding).
  const rebound = await ask('GET', '/v1/objects/k', { headers: { ...page, host: 'app.example' } })
  assert.equal(rebound.json.error.code, 'HOST_FOREIGN')
  assert.equal(node.asked.length, 1)
})
