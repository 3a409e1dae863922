// Connections that clients keep open. The gateway keeps an idle one longer than proxies do, so that
// they send no request into a connection that is closing. Idle connections never keep new clients
// out.
import assert from 'node:assert/strict'
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { Agent, get } from 'node:http'
import { connect } from 'node:net'
import test, { type TestContext } from 'node:test'
import { until } from '../../../../test/support/wait.ts'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import { GOT } from './fake-node.ts'
import { connected, served, UPGRADE } from './served.ts'

test('the gateway keeps idle connections longer than proxies do', async (t) => {
  const { gateway } = await served(t)
  const reply = await fetch(`${gateway.url}/healthz`)
  await reply.text()
  assert.match(reply.headers.get('keep-alive') ?? '', /^timeout=72$/)
})

test('idle connections make room for new ones', async (t) => {
  const { gateway, ask, notices } = await served(t, {}, { connections: 10 })
  const url = `${gateway.url}/v1/objects/k`
  let nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  const agents = Array.from({ length: 40 }, () => new Agent({ keepAlive: true }))
  t.after(() => {
    for (const agent of agents) agent.destroy()
  })
  for (const agent of agents) {
    const [reply] = await once(get(url, { agent }), 'response')
    assert.equal(reply.statusCode, 200)
    await once(reply.resume(), 'end')
    nowMs += 2 * GATEWAY_LIMITS.idleMs
  }
  const { connections, refused } = (await ask('GET', '/v1/status')).json.http
  assert.deepEqual([connections, refused, notices], [10, 0, []])
})

/** Opens connections that send nothing. */
async function silent(t: TestContext, url: string, count: number) {
  const { hostname, port } = new URL(url)
  const sockets = Array.from({ length: count }, () => connect(Number(port), hostname))
  t.after(() => {
    for (const socket of sockets) socket.destroy()
  })
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))
  return sockets
}

test('clients beyond the limit are told so, and monitors are served', async (t) => {
  const notices: string[] = []
  const options = { connections: 3, onNotice: (line: string) => notices.push(line) }
  const { ask, gateway } = await served(t, {}, options)
  // No connection becomes idle.
  const nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  const sockets = await silent(t, gateway.url, 3)
  for (const path of ['/v1/objects/k', '/v1/objects/k/inspect']) {
    const { status, headers, json } = await ask('GET', path)
    assert.deepEqual([status, json.error.code, json.error.allowed], [503, 'CONNECTIONS_FULL', 3])
    assert.deepEqual([headers['retry-after'], headers.connection], ['1', 'close'])
  }
  assert.equal((await ask('GET', '/healthz')).status, 200)
  const { text, headers } = await ask('GET', '/metrics')
  assert.equal(headers.connection, 'close')
  assert.match(text, /^halley_http_connections 4$/m)
  assert.match(text, /^halley_http_connections_allowed 3$/m)
  assert.match(text, /^halley_http_connections_refused_total 2$/m)
  assert.equal(notices.length, 1)
  assert.match(notices.join(), /^all 3 HTTP connections are in use/)

  for (const socket of sockets) socket.destroy()
  while ((await ask('GET', '/v1/status')).json.http.connections > 1);
  assert.equal((await ask('GET', '/v1/objects/k')).status, 200)
})

const GET = 'GET /v1/objects/k HTTP/1.1\r\nHost: localhost\r\n\r\n'

function statusesIn(text: string): string[] {
  return [...text.matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, status]) => status as string)
}

test('an upgrade waits for the answers to earlier requests', async (t) => {
  const { gateway, notices, faults } = await served(t)
  const { socket, got } = await connected(gateway.url)
  socket.write(GET + GET + UPGRADE)
  await until(() => statusesIn(got.text).length === 3)
  assert.deepEqual([statusesIn(got.text), notices, faults], [['200', '200', '101'], [], []])
})

test('the error for bytes that are not HTTP does not take the place of an earlier answer', async (t) => {
  const { node, raw } = await served(t)
  const head = 'PUT /v1/objects/k HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n'
  const put = (more = '') => `${head}${more}Content-Length: 11\r\n\r\n{"value":1}`
  const broken = `${head}Transfer-Encoding: chunked\r\n\r\nz\r\n`
  assert.deepEqual(statusesIn(await raw(`${put()}${put()}junk\r\n\r\n`)), ['200', '200', '400'])
  assert.deepEqual(statusesIn(await raw(put() + broken)), ['200', '400'])
  assert.deepEqual(statusesIn(await raw(broken)), ['400'])
  assert.deepEqual(statusesIn(await raw(put('Connection: close\r\n') + put())), ['200'])
  assert.equal(node.asked.length, 4)
})

test('connections that fail at any point are counted, share one log line, and leave nothing behind', async (t) => {
  const { gateway, ask, notices, faults } = await served(t)
  const nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  const unmaskedFrame = '\x01\x01x'
  for (const bytes of ['garbage\r\n\r\n', UPGRADE + unmaskedFrame]) {
    const { socket, closed } = await connected(gateway.url)
    socket.write(bytes)
    await closed
  }
  for (const bytes of [
    UPGRADE,
    UPGRADE.replace('GET', 'OPTIONS'),
    UPGRADE.replace('Version: 13', 'Version: 1'),
    UPGRADE.replace('localhost', 'evil.example'),
    'CONNECT localhost:1 HTTP/1.1\r\n\r\n',
    GET.repeat(50)
  ]) {
    const { socket } = await connected(gateway.url)
    socket.write(bytes, () => socket.resetAndDestroy())
  }
  await until(async () => (await ask('GET', '/v1/status')).json.http.connections === 1)
  assert.match((await ask('GET', '/metrics')).text, /^halley_http_connection_errors_total 2$/m)
  assert.deepEqual([notices.length, faults], [1, []])
})

test('pipelined requests are served one at a time, and only a limited number may wait', async (t) => {
  const { gateway, node, raw, notices } = await served(t)
  const open = { now: 0, max: 0 }
  node.getting = async () => {
    open.max = Math.max(open.max, ++open.now)
    await new Promise(setImmediate)
    open.now--
    return GOT
  }
  const answers = await raw(GET.repeat(99) + GET.replace('Host', 'Connection: close\r\nHost'))
  assert.deepEqual([answers.match(/HTTP\/1\.1 200/g)?.length, open.max], [100, 1])

  node.getting = () => new Promise(() => {})
  const { socket, closed } = await connected(gateway.url)
  socket.write(GET.repeat(GATEWAY_LIMITS.socketRequests + 1))
  assert.equal(await closed, '')
  assert.match(notices.join(), /more than 1024 requests without waiting/)
})

test('every address of localhost has the same limits', async (t) => {
  const { gateway } = await served(t, {}, { host: 'localhost' })
  const { port } = new URL(gateway.url)
  let reached = 0
  for (const { address: host } of await lookup('localhost', { all: true })) {
    const socket = connect(Number(port), host)
    t.after(() => socket.destroy())
    const isThere = await once(socket, 'connect').then(Boolean, () => false)
    // A machine without IPv6 may still name ::1.
    if (!isThere) continue
    reached++
    const [answer] = await once(socket.end('garbage\r\n\r\n'), 'data')
    assert.match(String(answer), /HTTP_INVALID/, host)
  }
  assert.ok(reached > 0)
})
