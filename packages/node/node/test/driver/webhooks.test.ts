// The HTTP side of webhooks, with receivers on loopback and a resolver that knows only loopback.
import assert from 'node:assert/strict'
import { createHmac } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { decodeValue } from '@halley/model'
import type { Webhook } from '../../src/cores/index.ts'
import { isPublic, type Resolve } from '../../src/driver/webhooks/addresses.ts'
import {
  type DestinationOptions,
  destinationsOf,
  settingsOf
} from '../../src/driver/webhooks/destinations.ts'
import { Poster } from '../../src/driver/webhooks/poster.ts'

const KEYS = [Buffer.alloc(24, 1), Buffer.alloc(64, 2)]
const SECRETS = KEYS.map((key) => `whsec_${key.toString('base64')}`)
const TOKEN = 'sk_0123456789/abcdef'

async function receiver(
  t: TestContext,
  respond: (response: ServerResponse, url: string) => void = (r) => r.end()
) {
  const requests: { method: string; url: string; headers: IncomingHttpHeaders; body: string }[] = []
  const server = createServer(async (request, response) => {
    const { method = '', url = '', headers } = request
    requests.push({ method, url, headers, body: await text(request) })
    respond(response, url)
  }).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  return { requests, port, url: `http://127.0.0.1:${port}` }
}

const LOOPBACK: Resolve = async () => [{ address: '127.0.0.1', family: 4 }]

function posterFor(
  t: TestContext,
  options: Omit<DestinationOptions, 'classes'>,
  resolve = LOOPBACK
) {
  const poster = new Poster(destinationsOf({ shop: { classes: ['*'], ...options } }), resolve)
  t.after(() => poster.close())
  return async (
    webhook: Partial<Webhook> = {},
    now?: () => number
  ): Promise<Record<string, unknown>> => {
    const usual = {
      id: 'msg_1',
      from: 'a',
      destination: 'shop',
      method: 'POST',
      path: '',
      timeoutMs: 60_000
    }
    const result = await poster.post({ ...usual, ...webhook }, now)
    return 'body' in result && result.body ? { ...result, body: decodeValue(result.body) } : result
  }
}

test('the timestamp and the date of a retry go by the time of the cluster', async (t) => {
  const time = Date.UTC(2001, 0, 1)
  const { url, requests } = await receiver(t, (response) =>
    response.writeHead(503, { 'retry-after': new Date(time + 7_000).toUTCString() }).end()
  )
  const { retryAfterMs } = await posterFor(t, { url })({}, () => time)
  assert.deepEqual(
    [requests[0]?.headers['webhook-timestamp'], retryAfterMs],
    [String(time / 1_000), 7_000]
  )
})

test('a request has its id, the credentials, and a signature for each secret', async (t) => {
  const { url, requests } = await receiver(t)
  const post = posterFor(t, {
    url: `${url}/v1/?key=k`,
    secret: SECRETS,
    headers: { Authorization: `Bearer ${TOKEN}` }
  })
  const body = '{"name":"Zoë"}'
  const result = await post({
    path: '/charges/ä b?x=1',
    body: Buffer.from(body),
    contentType: 'application/json'
  })
  assert.equal(result.status, 200)
  const { headers, ...request } = requests[0]!
  assert.deepEqual(request, { method: 'POST', url: '/v1/charges/%C3%A4%20b?key=k&x=1', body })
  const timestamp = headers['webhook-timestamp']
  assert.match(String(timestamp), /^\d{10}$/)
  const signatures = KEYS.map(
    (key) => `v1,${createHmac('sha256', key).update(`msg_1.${timestamp}.${body}`).digest('base64')}`
  )
  assert.deepEqual(
    ['idempotency-key', 'webhook-id', 'webhook-signature', 'authorization', 'content-type'].map(
      (name) => headers[name]
    ),
    ['msg_1', 'msg_1', signatures.join(' '), `Bearer ${TOKEN}`, 'application/json']
  )
})

test('a destination has its own time-out, and may want its key in quotes', async (t) => {
  const { url, requests } = await receiver(t)
  await posterFor(t, { url, quoteKey: true })()
  const { headers } = requests[0]!
  assert.deepEqual([headers['idempotency-key'], headers['webhook-id']], ['"msg_1"', 'msg_1'])
  const usual = { url, classes: ['*'] }
  const all = destinationsOf({
    a: usual,
    b: { ...usual, timeout: '2m' },
    c: { ...usual, timeout: 500 }
  })
  assert.deepEqual([...settingsOf(all).destinationTimeouts!.values()], [undefined, 120_000, 500])
})

test('no path and no redirect leads away from the destination', async (t) => {
  const other = await receiver(t)
  const { url, requests } = await receiver(t, (response) =>
    response.writeHead(307, { location: other.url }).end()
  )
  const post = posterFor(t, { url: `${url}/hooks?tenant=1` })
  const host = `127.0.0.1:${other.port}`
  for (const path of [
    '..',
    'a/%2e%2e/%2E./x',
    `//${host}`,
    other.url,
    `\\\\${host}`,
    '?tenant=2',
    '?t%65nant=2'
  ])
    assert.equal((await post({ path })).isFinal, true, path)
  for (const path of [`@${host}`, '-admin', '']) assert.equal((await post({ path })).status, 307)
  assert.deepEqual(
    requests.map((request) => request.url),
    [`/hooks/@${host}?tenant=1`, '/hooks/-admin?tenant=1', '/hooks?tenant=1']
  )
  assert.deepEqual(other.requests, [])
})

test('a name is connected to a private address only if the operator allows that, and is resolved once', async (t) => {
  const { port, requests } = await receiver(t)
  const url = `http://shop.test:${port}`
  for (const address of ['127.0.0.1', '::ffff:127.0.0.1', '::1']) {
    const post = posterFor(t, { url }, async () => [
      { address, family: address.includes(':') ? 6 : 4 }
    ])
    assert.match(String((await post()).problem), /only to private addresses/)
  }
  assert.equal(requests.length, 0)
  const asked: string[] = []
  const post = posterFor(t, { url, private: true }, (host) => {
    asked.push(host)
    return LOOPBACK(host)
  })
  assert.equal((await post()).status, 200)
  assert.deepEqual([asked, requests[0]?.headers.host], [['shop.test'], `shop.test:${port}`])
})

test('private and reserved addresses are told from public ones', () => {
  // These are only classified. Nothing connects to them.
  const reserved = [
    '0.0.0.0',
    '10.1.2.3',
    '100.64.0.1',
    '127.9.9.9',
    '169.254.0.1',
    '172.31.0.1',
    '192.168.0.1',
    '255.255.255.255'
  ]
  const reserved6 = [
    '::',
    '::1',
    '::ffff:10.0.0.1',
    '64:ff9b::a00:1',
    '2002:a00:1::',
    '2001::1',
    'fd00::1',
    'fe80::1%lo',
    'ff02::1'
  ]
  assert.deepEqual([...reserved, ...reserved6].filter(isPublic), [])
  assert.ok(['172.32.0.0', '100.128.0.0', '223.255.255.255', '2001:200::'].every(isPublic))
})

test('a receiver that hangs costs one attempt, and a status stands whatever becomes of the body', async (t) => {
  const closed: Promise<unknown>[] = []
  const { url } = await receiver(t, (response, path) => {
    closed.push(once(response, 'close'))
    const flood = (): void => void (response.write(Buffer.alloc(4_096)) && setImmediate(flood))
    if (path === '/floods') response.on('drain', flood)
    if (path === '/floods') flood()
    if (path === '/trickles') response.write('a')
    if (path === '/breaks')
      response.writeHead(200, { 'content-length': 9 }).write('a', () => response.destroy())
    if (path === '/switches')
      response.socket?.end('HTTP/1.1 101 Go\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n')
  })
  const post = posterFor(t, { url })
  assert.deepEqual(await post({ path: 'hangs', timeoutMs: 200 }), {
    problem: 'the destination gave no answer within 200 ms'
  })
  assert.match(
    String((await post({ path: 'switches' })).problem),
    /^the connection to the destination failed/
  )
  const head = { status: 200, retryAfterMs: undefined }
  assert.deepEqual(await post({ path: 'trickles', timeoutMs: 1_000 }), {
    ...head,
    missingBody: 'cut-off'
  })
  assert.deepEqual(await post({ path: 'breaks' }), { ...head, missingBody: 'cut-off' })
  assert.deepEqual(await post({ path: 'floods' }), { ...head, missingBody: 'too-large' })
  await Promise.all(closed)
})

test('a 2xx stands whatever its headers and its encoding', async (t) => {
  const ok = (headers: string, body = 'ok') =>
    `HTTP/1.1 200 OK\r\nConnection: close\r\n${headers}\r\n\r\n${body}`
  const cutOff = { status: 200, missingBody: 'cut-off' }
  const responses = [
    [ok(`X-Trace: ${'x'.repeat(17_000)}`), { status: 200, body: 'ok' }],
    [ok('Content-Encoding: gzip'), { status: 200, body: 'ok' }],
    [ok(`X-Trace: ${'x'.repeat(300_000)}`), cutOff],
    [ok('Transfer-Encoding: chunked', 'ZZ\r\n'), cutOff],
    [ok('Content-Length: 2\r\nTransfer-Encoding: chunked'), cutOff],
    [ok('Content-Length: two'), cutOff],
    [`HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\n${ok('Bad Name: 1')}`, cutOff],
    ['HTTP/1.0 200 OK\nServer: script\n\nok', cutOff]
  ] as const
  const failures = [
    `HTTP/1.1 500 Error\r\nBad Name: 1\r\n\r\n${ok('A: 1')}`,
    'HTTP/1.1 2000\r\n\r\n',
    'hello'
  ]
  const texts = [...responses.map(([text]) => text), ...failures]
  const { url } = await receiver(t, (response, path) =>
    response.socket?.end(texts[Number(path.slice(1))]!)
  )
  const post = (text: string) => posterFor(t, { url })({ path: String(texts.indexOf(text)) })
  for (const [text, expected] of responses)
    assert.partialDeepStrictEqual(await post(text), expected, text.slice(0, 80))
  for (const text of failures) assert.match(String((await post(text)).problem), /failed \(HPE_/)
})

test('a response becomes a value, without the credentials that it repeats', async (t) => {
  const json = { 'content-type': 'application/problem+json; charset=utf-8' }
  const nested = (levels: number) => '['.repeat(levels) + ']'.repeat(levels)
  const responses = [
    [json, '\ufeff{"a":[1]}', { a: [1] }],
    [json, '{"a":', '{"a":'],
    [{}, '\ufeffhello', '\ufeffhello'],
    [
      json,
      '[19.90,0.0,0e0,-1.5E+3,0.30000000000000004,0.10000000000000001]',
      [19.9, 0, 0, -1500, 0.1 + 0.2, 0.1]
    ],
    ...[
      '[12345678901234567.89]',
      '1.000000000000000001',
      '123456789.123456789',
      '\ufeff9007199254740993e0'
    ].map((rounded) => [json, rounded, rounded] as const),
    ...[
      '1e999',
      '[-1e999]',
      '1e-999',
      '{"id":12345678901234567890}',
      '{"a":1,"a":2}',
      '"\\ud800"'
    ].map((lossy) => [json, lossy, lossy] as const),
    [json, nested(30_000), nested(30_000)],
    [json, nested(64), nested(64)],
    [{}, '[1]', '[1]'],
    [{}, Buffer.from([0xff]), new Uint8Array([0xff])],
    [json, `["Bearer ${TOKEN}", "${TOKEN.replace('/', '\\/')}"]`, ['Bearer ***', '***']],
    [{}, 'Cannot POST /services/T0123456789abc', 'Cannot POST /services/***']
  ] as const
  const { url, requests } = await receiver(t, (response) => {
    const [headers, body] = responses[requests.length - 1]!
    response.writeHead(429, { ...headers, 'retry-after': '7' }).end(body)
  })
  const post = posterFor(t, {
    url: `${url}/services/T0123456789abc`,
    headers: { authorization: `Bearer ${TOKEN}` }
  })
  for (const [, , body] of responses)
    assert.deepEqual(await post(), { status: 429, retryAfterMs: 7_000, body })
})

test('credentials come from files and the environment, and no error repeats one', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'halley-webhooks-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'secret')
  process.env.HALLEY_TEST_TOKEN = TOKEN
  const usual = { url: 'https://shop.test', classes: ['order'] }
  const withFile = {
    shop: { ...usual, secret: { file }, headers: { 'X-Key': { env: 'HALLEY_TEST_TOKEN' } } }
  }
  writeFileSync(file, `\ufeff${SECRETS[0]}\r\n`, 'utf16le')
  assert.throws(() => destinationsOf(withFile), /secret is not UTF-8; save it as UTF-8/)
  writeFileSync(file, `\ufeff${SECRETS[0]}\r\n`)
  const shop = destinationsOf(withFile).get('shop')
  assert.deepEqual([shop?.keys, shop?.headers], [[KEYS[0]], { 'x-key': TOKEN }])
  for (const [wrong, message] of [
    [{ url: `ftp://shop.test/${TOKEN}` }, /has to begin with https/],
    [{ url: 'https://user:sk_0123@shop.test' }, /user or a password/],
    ...[30, '30', '1h', null].map(
      (timeout) => [{ timeout }, /"timeout" has to be from 100 ms/] as const
    ),
    [{ mask: ['abc'] }, /at least 6 characters/],
    [{ classes: [] }, /"classes" has to list/],
    [{ class: 'order' }, /no field "class"/],
    [{ secret: TOKEN }, /24 to 64 bytes/],
    [{ secret: { env: 'HALLEY_TEST_UNSET' } }, /HALLEY_TEST_UNSET is empty/],
    [{ secret: { file: join(folder, 'none') } }, /ENOENT/],
    [{ headers: { Host: 'other.test' } }, /sets the header Host itself/],
    [{ headers: { a: `${TOKEN}\nb: c` } }, /HTTP does not allow/]
  ] as const)
    assert.throws(
      () => destinationsOf({ shop: { ...usual, ...wrong } }),
      (error: Error & { code: string }) => {
        assert.match(error.message, message)
        return error.code === 'WEBHOOKS_INVALID' && !error.message.includes('sk_0123')
      }
    )
})
