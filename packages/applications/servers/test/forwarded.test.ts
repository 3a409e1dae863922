// The applications behind a proxy that ends TLS, and with their own certificates: their links, and
// what they take the client to be.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import {
  createServer,
  type IncomingHttpHeaders,
  type IncomingMessage,
  type RequestListener,
  request
} from 'node:http'
import { request as secureRequest } from 'node:https'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { type TestContext, test } from 'node:test'
import { certify, NO_OPENSSL } from '../../../../test/support/certificate.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { LAUNCHER, Programs } from '../../../../test/support/program.ts'
import { serveAlone } from '../../../../test/support/served.ts'
import {
  clientOf,
  forwardedFor,
  originOf,
  type Proxied,
  proxiesOf
} from '../src/common/forwarded.ts'

const LISTED = ['--http-proxy', '127.0.0.1']
/** The headers of a proxy that has taken a request for https://www.example from 192.0.2.7. */
const PROXIED = {
  'x-forwarded-for': '198.51.100.1, 192.0.2.7',
  'x-forwarded-proto': 'https',
  'x-forwarded-host': 'www.example'
}

async function ask(url: string, method = 'GET', headers = {}, body = '', ca?: Buffer) {
  const asking = ca
    ? secureRequest(url, { method, headers, ca, checkServerIdentity: () => undefined })
    : request(url, { method, headers })
  const [response] = (await once(asking.end(body), 'response')) as [IncomingMessage]
  return { status: response.statusCode, headers: response.headers, text: await text(response) }
}

async function listening(t: TestContext, answer: RequestListener): Promise<number> {
  const server = createServer(answer).listen(0, '127.0.0.1')
  await once(server, 'listening')
  t.after(() => server.close().closeAllConnections())
  return (server.address() as AddressInfo).port
}

/** A site that redirects to HTTPS, and lets caches keep that. It never answers `/silent`. */
async function redirecting(t: TestContext): Promise<string[]> {
  const port = await listening(t, ({ url, headers }, response) => {
    const status = headers['x-forwarded-proto'] === 'https' ? 200 : 301
    if (url !== '/silent')
      response
        .writeHead(status, { location: 'https://www.example/', 'cache-control': 'max-age=600' })
        .end()
  })
  return ['--site', `www.example=http://127.0.0.1:${port}`]
}

test('only listed proxies are believed about the client, and strangers about the URL only if none is listed', () => {
  const forwarded = 'for=198.51.100.1;proto=https;host="www.example:8443", For="[2001:db8::1]:4711"'
  // Each request comes from 10.0.0.1. `expected` is the client and the origin of its URL.
  for (const [listed, socket, headers, expected] of [
    [['10.0.0.0/8'], {}, PROXIED, '192.0.2.7 https://www.example'],
    [
      ['10.0.0.1', '192.0.2.7'],
      { remoteAddress: '::ffff:10.0.0.1' },
      PROXIED,
      '198.51.100.1 https://www.example'
    ],
    [['10.0.0.1'], {}, { forwarded }, '2001:db8::1 https://www.example:8443'],
    [
      ['10.0.0.1'],
      {},
      { 'x-real-ip': '192.0.2.7:80', 'x-forwarded-proto': 'HTTPS, http' },
      '192.0.2.7 https://inner'
    ],
    [
      ['10.0.0.1'],
      {},
      { 'x-forwarded-for': 'unknown', 'x-forwarded-host': 'a/b' },
      'undefined http://inner'
    ],
    [['10.0.0.2'], {}, PROXIED, '10.0.0.1 http://inner'],
    [[], {}, PROXIED, '10.0.0.1 https://www.example'],
    [[], { encrypted: true }, { 'x-forwarded-proto': 'http' }, '10.0.0.1 https://inner']
  ] as const) {
    const incoming = {
      proxies: proxiesOf(listed),
      socket: { remoteAddress: '10.0.0.1', ...socket },
      headers: { host: 'inner', ...headers }
    } as unknown as Proxied
    assert.equal(`${clientOf(incoming)} ${originOf(incoming)}`, expected)
  }
  assert.throws(() => proxiesOf(['proxy.example']), /neither an address nor a range/)
})

test('archive and topics link to the URL that the client has used', async (t) => {
  const archive = await serveAlone(t, 'archive', ...LISTED)
  const stored = await ask(
    `${archive}/file`,
    'PUT',
    { ...PROXIED, origin: 'https://www.example' },
    'x'
  )
  assert.match(stored.text, /^https:\/\/www.example\/\w{64}\n$/)
  const topics = await serveAlone(t, 'topics', ...LISTED)
  const published = await ask(`${topics}/news`, 'PUT', { ...PROXIED, filename: 'a.txt' }, 'x')
  assert.match(JSON.parse(published.text).attachment.url, /^https:\/\/www.example\//)
  const stream = await fetch(`${topics}/news/json`)
  await stream.body?.cancel()
  assert.equal(stream.headers.get('x-accel-buffering'), 'no')
})

test('rendezvous tells a listener who has sent a webhook, and never leads a name to a proxy', async (t) => {
  const got: IncomingHttpHeaders[] = []
  const port = await listening(t, ({ headers }, response) => {
    got.push(headers)
    response.end()
  })
  const listen = (url: string) =>
    ask(`${url}/hook?to=http:${port}`, 'PUT', {
      'x-forwarded-for': '127.0.0.1',
      authorization: `Basic ${btoa('ann:one')}`
    })
  assert.equal((await listen(await serveAlone(t, 'rendezvous'))).status, 403)
  const url = await serveAlone(t, 'rendezvous', ...LISTED)
  assert.equal((await listen(url)).status, 200)
  // Web frameworks would combine these with the others into a URL that nobody has used.
  const sent = { ...PROXIED, 'x-forwarded-port': '1', 'x-forwarded-ssl': 'off' }
  await ask(`${url}/hook`, 'POST', sent)
  assert.deepEqual(
    Object.keys(sent).map((name) => got[0]?.[name]),
    ['192.0.2.7', 'https', 'www.example', undefined, undefined]
  )
})

test('web-cache tells the site the client, in whichever header a listed proxy names it', async (t) => {
  const port = await listening(t, ({ headers }, response) =>
    response.end(headers['x-forwarded-for'])
  )
  const url = await serveAlone(
    t,
    'web-cache',
    '--site',
    `www.example=http://127.0.0.1:${port}`,
    ...LISTED
  )
  for (const named of [
    { 'x-forwarded-for': '192.0.2.7' },
    { 'x-real-ip': '192.0.2.7' },
    { forwarded: 'for=192.0.2.7' }
  ])
    assert.equal(
      (await ask(url, 'POST', { host: 'www.example', ...named })).text,
      '192.0.2.7, 127.0.0.1'
    )
  const stranger = { socket: { remoteAddress: '10.0.0.1' }, headers: { 'x-real-ip': '192.0.2.7' } }
  assert.equal(forwardedFor(stranger as unknown as Proxied), '10.0.0.1')
})

test('web-cache keeps the redirect for HTTP apart from the page for HTTPS, and lets no stranger purge through a proxy', async (t) => {
  const url = await serveAlone(t, 'web-cache', ...(await redirecting(t)), ...LISTED)
  const answers: string[] = []
  for (const protocol of ['http', 'https', 'http', 'https']) {
    const { status, headers } = await ask(url, 'GET', { ...PROXIED, 'x-forwarded-proto': protocol })
    answers.push(`${status} ${headers['cache-status']}`)
  }
  assert.deepEqual(answers, [
    '301 halley; fwd=miss',
    '200 halley; fwd=miss',
    '301 halley; hit',
    '200 halley; hit'
  ])
  assert.equal((await ask(url, 'PURGE', PROXIED)).status, 403)
})

test('web-cache gives up on a silent site after its time-out', { timeout: 55_000 }, async (t) => {
  const url = await serveAlone(
    t,
    'web-cache',
    ...(await redirecting(t)),
    '--timeout-seconds',
    '0.2'
  )
  assert.equal((await ask(`${url}/silent`, 'POST', { host: 'www.example' })).status, 504)
})

test('web-cache with its own certificate tells the site that the client uses HTTPS', {
  skip: NO_OPENSSL
}, async (t) => {
  const programs = new Programs()
  t.after(() => programs.stop('SIGTERM'))
  const { cert, key } = certify(t)
  const node = [
    '--data',
    temporaryFolder(t),
    '--http',
    '127.0.0.1:0',
    '--n',
    '1',
    '--workers',
    '1',
    '--json'
  ]
  const words = [
    'serve',
    'web-cache',
    '--address',
    '127.0.0.1:0',
    '--tls-cert',
    cert,
    '--tls-key',
    key,
    ...node
  ]
  const program = programs.start(process.execPath, [LAUNCHER, ...words, ...(await redirecting(t))])
  const { application } = JSON.parse(await program.says('"started"'))
  assert.equal(
    (await ask(application, 'GET', { host: 'www.example' }, '', readFileSync(cert))).status,
    200
  )
})
