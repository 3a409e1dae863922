// One address cannot take all connections or all memory. The addresses here are those that a named
// proxy forwards.
import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import type { GatewayOptions } from '../src/start.ts'
import { GOT } from './fake-node.ts'
import { connected, JSON_BODY, opened, served } from './served.ts'

const from = (address: string) => ({ 'x-forwarded-for': address })

function proxied(t: TestContext, options: Partial<GatewayOptions> = {}) {
  // No connection becomes idle.
  const nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  return served(t, {}, { ...options, proxies: ['127.0.0.1'] })
}

function lower(t: TestContext, name: keyof typeof GATEWAY_LIMITS, limit: number): void {
  const before = GATEWAY_LIMITS[name]
  Object.assign(GATEWAY_LIMITS, { [name]: limit })
  t.after(() => void Object.assign(GATEWAY_LIMITS, { [name]: before }))
}

test('one /64 may use all connections, until another address needs its share', async (t) => {
  const { gateway, notices } = await proxied(t, { connections: 6 })
  const open = async (address: string) => {
    const client = await opened(gateway.url, from(address))
    const { status } = await client.ask({ id: 1, path: '/v1/objects/k' })
    return { ...client, status }
  }
  const many = []
  for (let host = 1; host <= 7; host++) many.push(await open(`2001:db8:0:1:${host}::1`))
  const others = []
  for (let count = 0; count < 4; count++) others.push(await open('2001:db8:0:2::1'))
  assert.deepEqual(
    [many, others].map((clients) => clients.map(({ status }) => status)),
    [
      [200, 200, 200, 200, 200, 200, 503],
      [200, 200, 200, 503]
    ]
  )
  await Promise.all(many.slice(0, 3).map(({ closed }) => closed))
  assert.match(notices.join('\n'), /^closed a connection from 2001:db8:0:1::\/64: it has 6 of 6/m)
})

test('a full lobby makes room for a newcomer', async (t) => {
  lower(t, 'lobby', 3)
  const { gateway, ask } = await proxied(t, { connections: 1 })
  const clients = []
  for (let count = 0; count < 4; count++) clients.push(await connected(gateway.url))
  assert.equal((await ask('GET', '/healthz')).status, 200)
  await clients[1]?.closed
})

const MB = 1_000_000
const HEAD = 'HTTP/1.1\r\nHost: localhost\r\nX-Forwarded-For: 192.0.2.1\r\n'

/** Ways to make the gateway hold some megabytes with one connection. */
const HOGS: Record<string, (url: string) => Promise<unknown>> = {
  'unfinished bodies': async (url) => {
    const { socket } = await connected(url)
    const head = `PUT /v1/objects/k ${HEAD}Content-Type: application/json\r\nContent-Length: ${6 * MB}\r\n\r\n`
    socket.write(head + ' '.repeat(5 * MB))
  },
  'unfinished messages': async (url) =>
    (await opened(url, from('192.0.2.1'))).socket.send(' '.repeat(5 * MB), { fin: false }),
  'unread answers': async (url) =>
    (await connected(url)).socket.pause().write(`GET /v1/objects/k ${HEAD}\r\n`.repeat(9)),
  'unread states': async (url) =>
    (await connected(url)).socket.pause().write(`GET /v1/objects/k/watch ${HEAD}\r\n`),
  'unread answers on WebSockets': async (url) => {
    const { socket, send } = await opened(url, from('192.0.2.1'))
    socket.pause()
    for (let id = 0; id < 2; id++) send({ id, path: '/v1/objects/k' })
  }
}

for (const [what, hog] of Object.entries(HOGS)) {
  test(`an address whose ${what} fill the memory loses connections, and others are served`, async (t) => {
    lower(t, 'memoryBytes', 12 * MB)
    const { gateway, node, ask, notices, faults } = await proxied(t)
    // Each character takes three bytes, and the limit is about bytes.
    const large = { ...GOT, value: '語'.repeat(1.7 * MB) }
    node.getting = async () => large
    node.watching = async function* (signal) {
      while (!signal?.aborted) yield large
    }
    const other = await opened(gateway.url, from('192.0.2.2'))
    await Promise.all([1, 2, 3].map(() => hog(gateway.url)))
    await until(() => notices.length > 0)
    assert.match(notices.join(), /^closed a connection from 192\.0\.2\.1: .* share of the memory/)
    const body = { value: 'x'.repeat(100_000) }
    assert.equal(
      (await other.ask({ id: 1, method: 'PUT', path: '/v1/objects/k', body })).status,
      200
    )
    const sent = { headers: { ...JSON_BODY, ...from('192.0.2.2') }, body: JSON.stringify(body) }
    assert.equal((await ask('PUT', '/v1/objects/k', sent)).status, 200)
    assert.deepEqual(faults, [])
  })
}

test('memory is given back, so a client that reads its answers may move any amount', async (t) => {
  lower(t, 'memoryBytes', MB)
  const { gateway, node, notices } = await proxied(t)
  const value = 'x'.repeat(100_000)
  node.getting = async () => ({ ...GOT, value })
  const { ask } = await opened(gateway.url)
  const path = '/v1/objects/k'
  for (let round = 0; round < 30; round++) {
    for (const sent of [
      {},
      { method: 'PUT', headers: JSON_BODY, body: JSON.stringify({ value }) }
    ]) {
      const reply = await fetch(gateway.url + path, sent)
      assert.equal(reply.status, 200, await reply.text())
    }
    for (const sent of [{}, { method: 'PUT', body: { value } }])
      assert.equal((await ask({ id: 1, path, ...sent })).status, 200)
  }
  assert.deepEqual(notices, [])
})
