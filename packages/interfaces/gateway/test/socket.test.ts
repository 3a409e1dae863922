// Requests over a WebSocket, as any client may send them: messages of JSON on real connections.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import test from 'node:test'
import { setTimeout as after } from 'node:timers/promises'
import { HalleyError } from 'halley'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import { ABSENT, GOT, WRITTEN } from './fake-node.ts'
import { connected, fileOf, JSON_BODY, opened, served } from './served.ts'

test('answers come in the order in which they are ready', async (t) => {
  const { gateway, node } = await served(t)
  const { send, next } = await opened(gateway.url)
  const { promise, resolve } = Promise.withResolvers<void>()
  node.getting = () => promise.then(() => ABSENT)
  send({ id: 1, path: '/v1/objects/slow' })
  send({ id: 2, method: 'PUT', path: '/v1/objects/fast', body: { value: 1 } })
  assert.equal((await next()).id, 2)
  resolve()
  const { id, status, body } = await next()
  assert.deepEqual([id, status, body.error.code], [1, 404, 'NOT_FOUND'])
})

test('only requests for objects are carried', async (t) => {
  const { gateway, node } = await served(t)
  const { ask } = await opened(gateway.url)
  for (const [method, path] of [
    ['GET', '/v1/status'],
    ['GET', '/metrics'],
    ['GET', '/v1/copy'],
    ['POST', '/v1/leave']
  ]) {
    const { status, body } = await ask({ id: 1, method, path, body: {} })
    assert.deepEqual([status, body.error.code], [404, 'ROUTE_UNKNOWN'], path)
  }
  assert.deepEqual(node.asked, [])
})

test('an address that is not for operators deploys nothing', async (t) => {
  const admin = { host: '127.0.0.1', port: 0 }
  const { gateway, node } = await served(t, {}, { admin })
  const message = {
    id: 1,
    method: 'POST',
    path: '/v1/objects/k/code',
    body: { code: 'export default {}' }
  }
  const refused = await (await opened(gateway.url)).ask(message)
  assert.deepEqual([refused.status, refused.body.error.code, node.asked], [403, 'ADMIN_ONLY', []])
  assert.equal((await (await opened(gateway.adminUrl as string)).ask(message)).status, 200)
})

test('what would be lost in a message is an error', async (t) => {
  const { gateway, node } = await served(t)
  const { send, next } = await opened(gateway.url)
  for (const [headers, value, code] of [
    ['{}', '9007199254740993', 'JSON_INVALID'],
    ['{}', '{"a":1,"a":2}', 'JSON_INVALID'],
    ['{"if-macth":"x"}', '1', 'REQUEST_INVALID'],
    ['{"if-match":7}', '1', 'REQUEST_INVALID']
  ]) {
    send(
      `{"id":3,"method":"PUT","path":"/v1/objects/k","headers":${headers},"body":{"value":${value}}}`
    )
    const { id, status, body } = await next()
    assert.deepEqual([id, status, body.error.code], [3, 400, code])
  }
  assert.deepEqual(node.asked, [])
})

test('a message that is no request ends the connection, with the reason', async (t) => {
  const { gateway } = await served(t)
  for (const [text, code] of [
    ['nonsense', 'JSON_INVALID'],
    ['[1]', 'REQUEST_INVALID'],
    ['{"id":"1"}', 'REQUEST_INVALID'],
    ['{"id":1,"boddy":{}}', 'REQUEST_INVALID'],
    ['{"token":7}', 'REQUEST_INVALID'],
    ['{"__proto__":1}', 'REQUEST_INVALID']
  ] as const) {
    const { send, next, closed } = await opened(gateway.url)
    send(text)
    const { id, status, body } = await next()
    assert.deepEqual([id, status, body.error.code], [undefined, 400, code], text)
    assert.deepEqual(await closed, [1008, code])
  }
  const { send, closed } = await opened(gateway.url)
  send('x'.repeat(GATEWAY_LIMITS.bodyBytes + GATEWAY_LIMITS.headerBytes + 1))
  assert.equal((await closed)[0], 1009)
})

test('an id may not be used twice at a time', async (t) => {
  const { gateway, node } = await served(t)
  const { send, next } = await opened(gateway.url)
  const { promise, resolve } = Promise.withResolvers<void>()
  t.after(() => resolve())
  node.getting = () => promise.then(() => ABSENT)
  send({ id: 1, path: '/v1/objects/k' })
  send({ id: 1, path: '/v1/objects/k' })
  const { message, outcome } = (await next()).body.error
  assert.match(message, /the request 1 is still in flight/)
  assert.equal(outcome, 'unknown')
})

test('two pings with one id are both answered, even if they arrive together', async (t) => {
  const { gateway } = await served(t)
  const { send, next } = await opened(gateway.url)
  send({ id: 0, path: '/healthz' })
  send({ id: 0, path: '/healthz' })
  assert.deepEqual([(await next()).id, (await next()).id], [0, 0])
})

test('a client may have many requests in flight, but not any number', async (t) => {
  const { gateway, node } = await served(t)
  const { send, next } = await opened(gateway.url)
  const { promise, resolve } = Promise.withResolvers<void>()
  node.getting = () => promise.then(() => ABSENT)
  for (let id = 0; id <= GATEWAY_LIMITS.socketRequests; id++) send({ id, path: '/v1/objects/k' })
  const { id, status, body } = await next()
  assert.deepEqual([id, status, body.error.code], [GATEWAY_LIMITS.socketRequests, 429, 'BUSY'])
  resolve()
})

test('watches have a limit of their own, which all WebSockets share', async (t) => {
  const limits: { socketWatches: number } = GATEWAY_LIMITS
  t.mock.property(limits, 'socketWatches', 5)
  const { gateway, node } = await served(t)
  node.watching = async function* (signal) {
    yield GOT
    if (!signal?.aborted) await once(signal as AbortSignal, 'abort')
  }
  const [first, second] = [await opened(gateway.url), await opened(gateway.url)]
  const path = '/v1/objects/k/watch'
  for (let id = 1; id <= 4; id++) assert.equal((await first.ask({ id, path })).status, 200)
  const { error } = (await second.ask({ id: 1, path })).body
  assert.deepEqual([error.code, error.allowed], ['BUSY', 5])
  first.send({ cancel: 1 })
  assert.equal((await first.ask({ id: 5, path: '/v1/objects/k' })).status, 200)
  assert.equal((await second.ask({ id: 2, path })).status, 200)
})

test('each request needs the right of its route', async (t) => {
  const tokens = await fileOf(t, 'read aaaa\nwrite bbbb\n')
  const { gateway } = await served(t, {}, { tokens, onNotice: () => {} })
  const { ask, send } = await opened(gateway.url)
  const codeOf = async (method: string) =>
    (
      await ask({
        id: 1,
        method,
        path: '/v1/objects/k',
        ...(method === 'PUT' && { body: { value: 1 } })
      })
    ).body.error?.code
  assert.equal(await codeOf('GET'), 'TOKEN_INVALID')
  send({ token: 'cccc' })
  assert.equal(await codeOf('GET'), 'TOKEN_INVALID')
  send({ token: 'aaaa' })
  assert.equal(await codeOf('GET'), undefined)
  assert.equal(await codeOf('PUT'), 'RIGHT_MISSING')
})

test('a write that its client gave up is aborted, or not begun', async (t) => {
  const { gateway, node } = await served(t)
  const signals: (AbortSignal | undefined)[] = []
  const put = node.put.bind(node)
  const begun = Promise.withResolvers<void>()
  node.put = (key, options) => {
    signals.push(options.signal)
    begun.resolve()
    return put(key, options)
  }
  node.putting = () => new Promise(() => {})
  const { send, ask, socket } = await opened(gateway.url)
  send({ id: 1, method: 'PUT', path: '/v1/objects/k', body: { value: 1 } })
  await begun.promise
  send({ cancel: 1 })
  send({ id: 2, method: 'PUT', path: '/v1/objects/k', body: { value: 2 } })
  send({ cancel: 2 })
  assert.equal((await ask({ id: 3, path: '/v1/objects/k' })).id, 3)
  assert.deepEqual(
    signals.map((signal) => signal?.aborted),
    [true]
  )
  send({ id: 4, method: 'PUT', path: '/v1/objects/k', body: { value: 3 } })
  while (signals.length < 2) await after(1)
  socket.terminate()
  while (signals[1]?.aborted !== true) await after(1)
})

test('a stop answers what is in flight, and refuses the rest', async (t) => {
  const { gateway, node } = await served(t)
  const { send, next, closed } = await opened(gateway.url)
  const idle = await opened(gateway.url)
  const { promise, resolve } = Promise.withResolvers<void>()
  node.putting = () => promise.then(() => WRITTEN)
  send({ id: 1, method: 'PUT', path: '/v1/objects/k', body: { value: 1 } })
  while (node.asked.length === 0) await after(1)
  const stopped = gateway.stop()
  assert.deepEqual(await idle.closed, [1001, 'STOPPING'])
  send({ id: 2, path: '/v1/objects/k' })
  assert.equal((await next()).body.error.code, 'STOPPING')
  resolve()
  assert.deepEqual([(await next()).status, await closed], [200, [1001, 'STOPPING']])
  await stopped
})

test('a connection is closed if it is idle, or if its client no longer reads', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const { gateway, node } = await served(t)
  const { promise, resolve } = Promise.withResolvers<void>()
  node.getting = () => promise.then(() => ABSENT)
  const [idle, reading, stuck] = [
    await opened(gateway.url),
    await opened(gateway.url),
    await opened(gateway.url)
  ]
  for (const { send } of [reading, stuck]) send({ id: 1, path: '/v1/objects/k' })
  while (node.asked.length < 2) await after(1)
  stuck.socket.pause()
  const pinged = once(reading.socket, 'ping')
  t.mock.timers.tick(GATEWAY_LIMITS.socketCheckMs)
  await pinged
  // The pong is read before the answer to a later message.
  assert.equal((await reading.ask({ id: 2, path: '/healthz' })).id, 2)
  const now = performance.now.bind(performance)
  t.mock.method(performance, 'now', () => now() + GATEWAY_LIMITS.keepAliveMs)
  t.mock.timers.tick(GATEWAY_LIMITS.socketCheckMs)
  assert.deepEqual(await idle.closed, [1000, 'idle'])
  stuck.socket.resume()
  assert.equal((await stuck.closed)[0], 1006)
  resolve()
  assert.equal((await reading.next()).id, 1)
})

test('a watch sends each state as an answer, and only what its client has room for', async (t) => {
  const { gateway, node } = await served(t)
  let given = 0
  node.watching = async function* (signal) {
    yield { ...GOT, error: new HalleyError('REFUSED', 'no') }
    while (!signal?.aborted) yield { ...GOT, value: 'x'.repeat(50_000), context: `ctx.${given++}` }
  }
  const { socket, send, next } = await opened(gateway.url)
  send({ id: 1, path: '/v1/objects/k/watch', headers: { 'Last-Event-ID': 'ctx.0' } })
  const { status, body, more } = await next()
  assert.deepEqual([status, body.error.code, more], [403, 'REFUSED', true])
  assert.equal((await next()).status, 304)
  assert.equal((await next()).headers['last-event-id'], 'ctx.1')
  socket.pause()
  // The buffers of the system fill.
  for (let before = -1; before !== given; await after(200)) before = given
  assert.ok(given < 1_000, `${given} states`)
  socket.resume()
  send({ cancel: 1 })
  for (let before = -1; before !== given; await after(50)) before = given
})

test('a client that is refused learns why', async (t) => {
  const { gateway } = await served(t, {}, { connections: 1 })
  const foreign = await opened(gateway.url, { origin: 'https://evil.example' })
  const { status, body } = await foreign.next()
  assert.deepEqual(
    [status, body.error.code, body.error.origin],
    [403, 'ORIGIN_FOREIGN', 'https://evil.example']
  )
  assert.deepEqual(await foreign.closed, [1008, 'ORIGIN_FOREIGN'])
  const first = await opened(gateway.url)
  const second = await opened(gateway.url)
  assert.deepEqual(await second.closed, [1008, 'CONNECTIONS_FULL'])
  assert.equal((await first.ask({ id: 1, path: '/v1/objects/k' })).status, 200)
})

test('an opening request that announces a body is dropped, and is no fault of the gateway', async (t) => {
  const { gateway, faults } = await served(t)
  const { socket, got, closed } = await connected(gateway.url)
  socket.write(
    'GET /v1/socket HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n' +
      'Sec-WebSocket-Key: 8fNdPA0pgLVVv6zembH2Sg==\r\nTransfer-Encoding: chunked\r\n\r\n'
  )
  await Promise.race([closed, once(socket, 'data')])
  assert.deepEqual([got.text, faults], ['', []])
})

test('requests that ask for HTTP/2 are answered by HTTP/1.1', async (t) => {
  const { node, ask } = await served(t)
  const headers = { ...JSON_BODY, connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c' }
  assert.equal((await ask('PUT', '/v1/objects/k', { headers, body: '{"value":1}' })).status, 200)
  assert.equal(node.last?.op, 'put')
  const plain = await ask('GET', '/v1/socket')
  assert.deepEqual([plain.status, plain.json.error.code], [400, 'REQUEST_INVALID'])
})
