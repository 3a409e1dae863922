// The HTTP side of a workflow's `fetch`, with servers on loopback.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import type { ResponseHead } from '@halley/model'
import { route } from '@halley/order'
import type { HttpRequest } from '../../src/cores/index.ts'
import {
  closedPaths,
  type DestinationOptions,
  destinationsOf,
  settingsOf
} from '../../src/driver/webhooks/destinations.ts'
import { Poster } from '../../src/driver/webhooks/poster.ts'

const TOKEN = 'sk_0123456789abcdef'

/**
 * Starts a server, and a poster whose destination `shop` it is. `send` makes one request, and
 * `requests` has those that the server has received.
 */
async function start(
  t: TestContext,
  respond: (response: ServerResponse) => void,
  options: (port: number) => Partial<DestinationOptions> = () => ({})
) {
  const requests: IncomingMessage[] = []
  const server = createServer((request, response) => {
    requests.push(request.resume())
    respond(response)
  }).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const usual = {
    url: `http://127.0.0.1:${port}/v1`,
    classes: ['*'],
    headers: { Authorization: `Bearer ${TOKEN}` }
  }
  const destinations = destinationsOf({ shop: { ...usual, ...options(port) } })
  const poster = new Poster(destinations, async () => [{ address: '127.0.0.1', family: 4 }])
  t.after(() => poster.close())
  let sent = 0
  const send = (more: Partial<HttpRequest> = {}, onChunk = () => {}) =>
    new Promise<{ head?: ResponseHead; body: string; problem?: string; isFinal?: boolean }>(
      (resolve) => {
        const request = {
          id: 'k1',
          from: 'a/b',
          destination: 'shop',
          method: 'POST',
          url: '',
          path: '',
          headers: []
        }
        const got = { body: '' }
        poster.request(++sent, { ...request, ...more }, 0, (event) => {
          if (!('chunk' in event)) Object.assign(got, event)
          else got.body += Buffer.from(event.chunk)
          if ('chunk' in event) onChunk()
          if ('isEnd' in event || 'problem' in event) resolve(got)
        })
      }
    )
  return { requests, send, poster, port }
}

test('a URL belongs to the narrowest destination that it lies below', () => {
  const { destinationUrls, destinations } = settingsOf(
    destinationsOf({
      api: { url: 'https://api.test/v1/?key=secret', classes: ['agent', 'audit'] },
      admin: { url: 'https://api.test/v1/admin', classes: ['audit'] },
      chat: { url: 'https://hooks.test/T0/secret', alias: 'https://chat.test', classes: ['*'] }
    })
  )
  const found = (url: string, sender = 'agent') =>
    Object.values(route(new URL(url).href, destinationUrls, destinations, sender) ?? {}).join(' ')
  assert.equal(found('https://API.test:443/v1/a?b'), 'api /a?b')
  assert.equal(found('https://api.test/v1/admin/x', 'audit'), 'admin /x')
  assert.equal(found('https://chat.test'), 'chat /')
  for (const path of [
    '/v1/admin/x',
    '/v10',
    '/v1/../x',
    '/v1/%2e%2e/x',
    '.evil.test/v1/',
    ':444/v1/'
  ])
    assert.equal(found(`https://api.test${path}`), '', path)
  assert.equal(found('http://api.test/v1/') + found('https://hooks.test/T0/secret'), '')
  assert.equal(found('https://api.test/v1/a', 'other'), '')
})

/** Spellings of a path that some servers read as `refunds`. */
const REFUNDS = [
  'refunds',
  '%72efunds',
  'refu%6eds',
  'refu%6Eds',
  '%2572efunds',
  '%u0072efunds',
  'REFUNDS',
  '/refunds',
  '%2Frefunds',
  '%5crefunds',
  './refunds',
  '.%2Frefunds',
  'x/%2e%2e/refunds',
  'x%2F..%2Frefunds',
  'refunds;a=1',
  ';a/refunds',
  'refunds.',
  'refunds%20',
  'refunds%00',
  'refunds/'
]

/**
 * The destination of the URL, and the path below it; empty if the sender may not use the URL. The
 * class `agent` may use the destination `wide`, and only `audit` may use `narrow`.
 */
function routed(wide: string, narrow: string, url: string, sender = 'agent'): string {
  const { destinationUrls, destinations } = settingsOf(
    destinationsOf({
      wide: { url: wide, classes: ['agent'] },
      narrow: { url: narrow, classes: ['audit'] }
    })
  )
  return Object.values(route(new URL(url).href, destinationUrls, destinations, sender) ?? {}).join(
    ' '
  )
}

test('a narrower destination is closed in every spelling, of the code and of the operator', () => {
  const api = 'https://api.test/v1'
  const hosts = ['https://API.test:443', 'https://api.test.'].map((host) => `${host}/v1/refunds`)
  const spellings = [...REFUNDS.map((path) => `${api}/${path}`), ...hosts]
  for (const closed of spellings) {
    for (const url of [...spellings, `${api}/;a%2Fb/refunds`])
      for (const rest of ['', '/7', '%2F7', '?a'])
        assert.equal(routed(api, closed, url + rest), '', `${closed} ${url}${rest}`)
    for (const path of [
      '/refunds2',
      '/charges/refunds',
      '/a%2Fb',
      '//%63harges;a',
      '/x?to=/v1/refunds',
      '/100%'
    ])
      assert.equal(routed(api, closed, api + path), `wide ${path}`, closed)
  }
})

test('a class is warned of the destinations that close a part of its own', () => {
  const all = destinationsOf({
    crm: { url: 'https://a.test/api/', classes: ['order', 'audit'] },
    billing: { url: 'https://a.test/api/invoices', alias: 'https://b.test', classes: ['audit'] },
    other: { url: 'https://a.test/other', classes: ['audit'] }
  })
  assert.match(
    closedPaths(all, 'order').join('|'),
    /^webhooks of order to crm [^|]* billing;[^|]*$/
  )
  assert.deepEqual([closedPaths(all, 'audit'), closedPaths(all, 'stranger')], [[], []])
})

test('only an equivalent URL gets the credentials of a destination', () => {
  const api = 'https://api.test/v1'
  assert.equal(routed(api, `${api}/refunds`, `${api}/%72efunds/%61?b`, 'audit'), 'narrow /%61?b')
  assert.equal(routed(api, `${api}/%72efunds%2fa`, `${api}/refunds%2Fa/7`, 'audit'), 'narrow /7')
  assert.equal(routed(api, `${api}/refunds`, `${api}/Refunds`, 'audit'), '')
})

test('the narrowest destination decides, also inside a closed one and among those that share a URL', () => {
  const api = 'https://api.test/v1'
  const { destinationUrls, destinations } = settingsOf(
    destinationsOf({
      wide: { url: api, classes: ['agent', 'audit'] },
      refunds: { url: `${api}/refunds`, classes: ['audit'] },
      reasons: { url: `${api}/refunds/reasons`, classes: ['agent'] },
      theirs: { url: `${api}/notes`, classes: ['audit'] },
      ours: { url: `${api}/%6Eotes/`, classes: ['agent'] }
    })
  )
  const found = (path: string) =>
    ['agent', 'audit'].map(
      (sender) => route(api + path, destinationUrls, destinations, sender)?.destination
    )
  assert.deepEqual(found('/refunds/%72easons/1'), ['reasons', undefined])
  assert.deepEqual(found('/refunds/Reasons'), [undefined, undefined])
  assert.deepEqual(found('/Refunds'), [undefined, 'wide'])
  assert.deepEqual(found('/notes/1'), ['ours', 'theirs'])
})

test('neither a webhook, an alias nor a redirect leads into a closed destination', async (t) => {
  const reached: unknown[] = []
  const server = createServer(({ url }, response) => {
    reached.push(url)
    response.writeHead(307, { location: '/v1/refunds' }).end()
  }).listen(0, '127.0.0.1')
  t.after(() => server.close().closeAllConnections())
  await once(server, 'listening')
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/v1`
  const poster = new Poster(
    destinationsOf({
      wide: { url, classes: ['*'] },
      narrow: { url: `${url}/refunds`, alias: 'https://refunds.test', classes: ['audit'] }
    })
  )
  t.after(() => poster.close())
  let requests = 0
  const reachedBy = async (sender: string | undefined, path: string) => {
    // An object without a class can have a key that looks like an instance's.
    const sent = { id: 'id', from: 'audit/1', sender, destination: 'wide', method: 'GET', path }
    await poster.post({ ...sent, timeoutMs: 60_000 })
    await new Promise<void>((resolve) =>
      poster.request(++requests, { ...sent, url: url + path, headers: [] }, 0, (event) => {
        if ('isEnd' in event || 'problem' in event) resolve()
      })
    )
    return reached.splice(0)
  }
  for (const sender of ['agent', undefined]) {
    for (const path of [...REFUNDS, '\\refunds', 'x/../refunds'])
      assert.deepEqual(await reachedBy(sender, `/${path}`), [], path)
    assert.deepEqual(await reachedBy(sender, '/%63harges;a'), [
      '/v1/%63harges;a',
      '/v1/%63harges;a'
    ])
  }
  assert.deepEqual(await reachedBy('audit', '/%72efunds'), ['/v1/%72efunds', '/v1/%72efunds'])
  assert.deepEqual(
    await reachedBy('agent', '//charges'),
    ['/v1//charges'],
    'only the path of a webhook would name a host'
  )
})

test('headers go both ways, the operator’s win, and none leads elsewhere', async (t) => {
  const { requests, send, port } = await start(t, (response) =>
    response
      .writeHead(418, `no ${TOKEN}`, {
        'x-echo': `Bearer ${TOKEN}`,
        [TOKEN]: 'name',
        'set-cookie': ['a=1', 'b=2']
      })
      .end(`you sent ${TOKEN}`)
  )
  const dropped = [
    'x-http-method-override',
    'x-original-url',
    'x-forwarded-host',
    'range',
    'upgrade'
  ]
  const headers = ['authorization', 'host', 'accept-encoding', 'x-own', ...dropped].map(
    (name) => [name, 'own'] as const
  )
  const { head, body } = await send({ path: '/a/?b=1', headers })
  const { url, headers: got } = requests[0]!
  assert.deepEqual(
    [
      url,
      got.authorization,
      got.host,
      got['accept-encoding'],
      got['x-own'],
      got['idempotency-key']
    ],
    ['/v1/a/?b=1', `Bearer ${TOKEN}`, `127.0.0.1:${port}`, 'identity', 'own', 'k1']
  )
  assert.deepEqual(
    dropped.filter((name) => name in got),
    []
  )
  assert.deepEqual([head?.status, head?.statusText, body], [418, 'no ***', 'you sent ***'])
  assert.deepEqual(
    head?.headers.slice(0, 4).join(' '),
    'x-echo,Bearer *** ***,name set-cookie,a=1 set-cookie,b=2'
  )
  await send({ headers: [['idempotency-key', 'mine']] })
  assert.equal(requests[1]?.headers['idempotency-key'], 'mine')
})

test('the guards of webhooks hold', async (t) => {
  const redirecting = await start(t, (response) =>
    response.writeHead(302, { location: '/other' }).end()
  )
  assert.equal((await redirecting.send()).head?.status, 302)
  assert.match(
    String((await redirecting.send({ path: '/%252e%252e/x' })).problem),
    /the path of a request has no "\.\."/
  )
  assert.equal(redirecting.requests.length, 1)
  const named = await start(
    t,
    (response) => response.end(),
    (port) => ({ url: `http://shop.test:${port}` })
  )
  assert.match(String((await named.send()).problem), /only to private addresses/)
  assert.equal(named.requests.length, 0)
})

test('a stream is masked across its chunks, and one that breaks off shows no part of a credential', async (t) => {
  let open: ServerResponse | undefined
  const { send } = await start(t, (response) => {
    open = response
    response.write(`one ${TOKEN.slice(0, 8)}`)
  })
  const whole = await send(
    {},
    () => void (open?.writableEnded || open?.end(`${TOKEN.slice(8)} two`))
  )
  assert.deepEqual([whole.body, whole.problem], ['one *** two', undefined])
  const broken = await send({}, () => open?.destroy())
  assert.deepEqual([broken.body, broken.problem], ['one ', 'the response broke off (ECONNRESET)'])
})

test('a response with a malformed head is not a reason to repeat, and disconnecting closes the connection', async (t) => {
  const odd = await start(t, (response) =>
    response.writeHead(200, { large: 'x'.repeat(40_000) }).end()
  )
  assert.equal((await odd.send()).isFinal, true)
  const closed = Promise.withResolvers()
  const { send, poster } = await start(t, (response) =>
    response.on('close', closed.resolve).write('one')
  )
  void send({}, () => poster.disconnect(1))
  await closed.promise
})
