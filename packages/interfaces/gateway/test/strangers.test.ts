// What a client gets before it has shown a token: a few kilobytes and a few seconds, and nobody
// else's connection.
import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import type { GatewayOptions } from '../src/start.ts'
import { bearer, connected, fileOf, opened, served } from './served.ts'

const { strangerMs, strangerPollMs, strangerBytes, strangersReserveBytes } = GATEWAY_LIMITS

/** A gateway with the token `known`, whose time for strangers passes only when the test says so. */
async function guarded(t: TestContext, options: Partial<GatewayOptions> = {}) {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const serving = await served(t, {}, { ...options, tokens: await fileOf(t, 'operate known') })
  const connections = async (): Promise<number> =>
    (await serving.ask('GET', '/v1/status', { headers: bearer('known') })).json.http.connections - 1
  return { ...serving, connections }
}

test('a connection has a few seconds to show its token, whatever else it does', async (t) => {
  const { gateway, connections } = await guarded(t)
  const slow = await Promise.all(
    [
      '',
      'GET /healthz HTTP/1.1\r\nHost: loc',
      'PUT /v1/objects/k HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\n{'
    ].map(async (bytes) => {
      const client = await connected(gateway.url)
      client.socket.write(bytes)
      return client
    })
  )
  const [unknown, known] = [await opened(gateway.url, bearer('known')), await opened(gateway.url)]
  await unknown.ask({ id: 1, path: '/healthz' })
  await known.ask({ token: 'known', id: 1, path: '/healthz' })
  t.mock.timers.tick(strangerMs - strangerPollMs)
  await until(async () => (await connections()) === 5)
  t.mock.timers.tick(strangerPollMs)
  await Promise.all(slow.map(({ closed }) => closed))
  assert.deepEqual(await unknown.closed, [1008, 'TOKEN_INVALID'])
  assert.equal((await known.ask({ id: 2, path: '/v1/objects/k' })).status, 200)
})

test('a request without a token gets one answer, and cannot keep its connection', async (t) => {
  const { raw } = await guarded(t)
  const answers = await raw('GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n'.repeat(3))
  assert.deepEqual(answers.match(/HTTP\/1\.1 \d+|connection: \w+/gi), [
    'HTTP/1.1 200',
    'connection: close'
  ])
})

test('a WebSocket may send large messages only after its token', async (t) => {
  const { gateway } = await guarded(t)
  const stranger = await opened(gateway.url)
  stranger.socket.send('x'.repeat(strangerBytes), { fin: false })
  assert.deepEqual(await stranger.closed, [1008, 'TOKEN_INVALID'])
  const { send, ask } = await opened(gateway.url)
  send({ token: 'known' })
  const put = {
    id: 1,
    method: 'PUT',
    path: '/v1/objects/k',
    body: { value: 'x'.repeat(1_000_000) }
  }
  assert.equal((await ask(put)).status, 200)
})

test('unfinished headers share a small reserve, and a long URL with a token is still served', async (t) => {
  const { gateway, ask, connections } = await guarded(t)
  const url = `/v1/objects/k?payload=%22${'%61'.repeat(60_000)}%22`
  const fitting = Math.ceil(strangersReserveBytes / (url.length - strangerBytes))
  const strangers = await Promise.all(
    Array.from({ length: 2 * fitting }, () => connected(gateway.url))
  )
  for (const { socket } of strangers) socket.write(`GET ${url}`)
  await until(async () => (await connections()) <= fitting)
  t.mock.timers.tick(strangerMs)
  await Promise.all(strangers.map(({ closed }) => closed))
  assert.equal((await ask('GET', url, { headers: bearer('known') })).status, 200)
})

test('strangers do not take the connections of clients with a token', async (t) => {
  const { gateway, ask } = await guarded(t, { connections: 1 })
  const nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  for (let count = 0; count < 3; count++)
    await Promise.all([connected(gateway.url), opened(gateway.url)])
  const first = await opened(gateway.url)
  assert.equal((await first.ask({ token: 'known', id: 1, path: '/v1/objects/k' })).status, 200)
  const second = await opened(gateway.url)
  second.send({ token: 'known' })
  assert.deepEqual(await second.closed, [1008, 'CONNECTIONS_FULL'])
  assert.equal((await ask('GET', '/v1/objects/k')).status, 401)
})

test('a request without a token is read only up to the size of the largest body', async (t) => {
  const { gateway } = await guarded(t)
  const part = Buffer.alloc(65_536)
  const head = (line: string) =>
    `${line} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9999999999\r\n\r\n`
  for (const start of [head('PUT /v1/objects/k'), head('GET /healthz'), 'not HTTP\r\n\r\n']) {
    const { socket } = await connected(gateway.url)
    socket.write(start)
    while (!socket.destroyed) await new Promise((resolve) => socket.write(part, resolve))
    // The kernel's buffers take some megabytes more than the node reads.
    assert(socket.bytesWritten < GATEWAY_LIMITS.drainBytes / 4, `${start}: ${socket.bytesWritten}`)
  }
  const body = Buffer.alloc(GATEWAY_LIMITS.bodyBytes)
  assert.equal((await fetch(`${gateway.url}/v1/objects/k`, { method: 'PUT', body })).status, 401)
})
