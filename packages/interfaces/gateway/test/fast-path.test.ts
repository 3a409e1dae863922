// The fast path (../src/adapters/fast-path.ts) serves simple gets and puts without fastify. These
// tests check when it is taken, and that its answers, guards and order of requests equal fastify's.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { Agent, get as getSecurely } from 'node:https'
import { type AddressInfo, connect } from 'node:net'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import test, { type TestContext } from 'node:test'
import { Quota } from '@halley/model'
import { fastify } from 'fastify'
import { type GetResult, HalleyError } from 'halley'
import { certify, NO_OPENSSL } from '../../../../test/support/certificate.ts'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { eventually, until } from '../../../../test/support/wait.ts'
import { serveFastPath } from '../src/adapters/fast-path.ts'
import { Connections } from '../src/connections/connections.ts'
import { Incidents } from '../src/connections/incidents.ts'
import { objectRoutes } from '../src/routes/objects.ts'
import { RouteTable } from '../src/routes/table.ts'
import { ABSENT, conflictOf, FakeNode, GOT, WRITTEN } from './fake-node.ts'
import { connected as connectedRaw, served } from './served.ts'

/** Sends a get over the connection, and resolves to the bytes of the answer. */
type Get = (path: string, headers?: Record<string, string>) => Promise<string>

/** A connection that stays open. */
async function connected(t: TestContext, port: number): Promise<Get> {
  const socket = connect(port, '127.0.0.1').setEncoding('latin1')
  t.after(() => socket.destroy())
  await once(socket, 'connect')
  return async (path, headers = {}) => {
    const lines = Object.entries({ Host: '127.0.0.1', ...headers }).map(
      (pair) => `${pair.join(': ')}\r\n`
    )
    socket.write(`GET ${path} HTTP/1.1\r\n${lines.join('')}\r\n`)
    let text = ''
    while (!isWhole(text)) text += (await once(socket, 'data'))[0]
    return text
  }
}

function isWhole(text: string): boolean {
  const [head, body] = text.split('\r\n\r\n')
  return (
    body !== undefined &&
    body.length >= Number(/content-length: (\d+)/.exec(head as string)?.[1] ?? 0)
  )
}

/** Removes the values that differ in each answer, the request id and the date. */
function lasting(answer: string): string {
  return answer.replace(/(x-request-id|Date): .*/g, '$1')
}

test('the fast path answers exactly as fastify does, byte for byte', async (t) => {
  const { node, gateway } = await served(t)
  const port = Number(new URL(gateway.url).port)
  const siblings = ['one', 'two'].map((value) => ({ value, version: `${value}:1` }))
  const answers: Record<number, () => Promise<GetResult>> = {
    200: async () => ({ ...GOT, value: new Uint8Array([1, 2, 3]) }),
    300: async () => conflictOf(siblings),
    404: async () => ABSENT,
    429: () => Promise.reject(new HalleyError('BUSY', 'é', { retryAfterMs: 1_500 })),
    503: () => Promise.reject(new HalleyError('READ_QUORUM_UNMET', 'too few')),
    500: () => Promise.reject(new TypeError('a fault'))
  }
  for (const [status, getting] of Object.entries(answers)) {
    node.getting = getting
    const get = await connected(t, port)
    const first = await get('/v1/objects/k')
    assert.ok(first.startsWith(`HTTP/1.1 ${status} `), first)
    assert.equal(lasting(await get('/v1/objects/k')), lasting(first))
  }
  const { asked, names } = node
  assert.deepEqual(asked[1], asked[0])
  assert.equal(new Set(names.map(({ requestId }) => requestId)).size, names.length)
  const counted =
    /request_duration_seconds_count\{route="\/v1\/objects\/:key",method="GET",status="404"\} 2\n/
  assert.match(await (await connected(t, port))('/metrics'), counted)
})

test('only a simple get with the same headers bypasses fastify', async (t) => {
  let hooked = 0
  const [app, node] = [fastify(), new FakeNode()]
  t.after(() => app.close())
  app.addHook('onRequest', (_, reply, done) => {
    hooked++
    reply.header('cache-control', 'no-store').header('x-request-id', 'a')
    done()
  })
  app.get('/v1/objects/:key', async () => 'the usual way')
  let isStopping = false
  const connections = new Connections(app.server, {
    counts: { connections: 0, allowed: 1, refused: 0 },
    needsToken: false,
    isProxy: () => false,
    memory: new Quota(1_000_000),
    errors: new Incidents(assert.fail),
    drops: new Incidents(assert.fail),
    notice: assert.fail
  })
  const serve = serveFastPath(app, {
    routes: new RouteTable(objectRoutes('/v1/objects/:key', node, node.id)),
    connections,
    metrics: { answered: () => {} },
    tokens: undefined,
    checkPage: () => undefined,
    isPublic: false,
    isStopping: () => isStopping,
    nextId: () => 'b',
    failed: (error) => assert.fail(error as Error),
    onFault: (error) => assert.fail(error as Error)
  })
  app.server.off('request', app.routing).on('request', serve)
  await app.listen({ port: 0, host: '127.0.0.1' })
  const get = await connected(t, (app.server.address() as AddressInfo).port)
  const isHooked = async (path: string, headers?: Record<string, string>) => {
    const before = hooked
    await get(path, headers)
    return hooked > before
  }
  assert.equal(await isHooked('/v1/objects/k'), true)
  assert.equal(await isHooked('/v1/objects/k'), false)
  assert.equal(await isHooked('/v1/objects/other.key'), false)
  for (const path of [
    '/v1/objects/k?payload=1',
    '/v1/objects/%6b',
    '/v1/objects/k/inspect',
    '/v1/objects/'
  ])
    assert.equal(await isHooked(path), true, path)
  const headers = { Origin: 'https://foreign.example' }
  assert.equal(await isHooked('/v1/objects/k', headers), true)
  for (const name of ['If-None-Match', 'X-Request-Id'])
    for (const _ of [1, 2])
      assert.equal(await isHooked('/v1/objects/k', { [name]: 'x' }), true, name)
  assert.equal(await isHooked('/v1/objects/k'), true)
  assert.equal(await isHooked('/v1/objects/k'), false)
  isStopping = true
  assert.equal(await isHooked('/v1/objects/k'), true, 'the gateway stops')
})

test('a connection that may get may not do so with another token, host or page', async (t) => {
  const folder = temporaryFolder(t)
  const file = join(folder, 'tokens')
  await writeFile(file, 'read 2c26b46b68ffc68ff99b453c\n')
  const { gateway } = await served(t, {}, { tokens: file })
  const get = await connected(t, Number(new URL(gateway.url).port))
  const statusOf = async (headers: Record<string, string>) =>
    (await get('/v1/objects/k', headers)).slice(9, 12)
  const known = { Authorization: 'Bearer 2c26b46b68ffc68ff99b453c' }
  assert.equal(await statusOf(known), '200')
  assert.equal(await statusOf(known), '200')
  assert.equal(await statusOf({ ...known, Origin: 'https://foreign.example' }), '403')
  assert.equal(await statusOf(known), '200')
  const other = await connected(t, Number(new URL(gateway.url).port))
  await other('/v1/objects/k', known)
  assert.match(
    await other('/v1/objects/k', { Authorization: 'Bearer 2c26b46b68ffc68ff99b453d' }),
    /^\S+ 401/
  )
  await writeFile(file, 'read 9f86d081884c7d659a2feaa0\n')
  await gateway.reload()
  assert.equal(await statusOf(known), '401')
})

/** A connection whose next put may take the fast path, and the bytes of that put. */
async function afterPut(t: TestContext) {
  const { node, gateway, ask } = await served(t)
  const client = await connectedRaw(gateway.url)
  const put =
    'PUT /v1/objects/k HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\nContent-Length: 11\r\n\r\n{"value":1}'
  const answers = () => client.got.text.split(/(?=HTTP\/1.1 )/).filter(isWhole)
  client.socket.write(put)
  await until(() => answers().length === 1)
  return { node, gateway, ask, put, answers, ...client }
}

test('puts get the same answer if they are pipelined, or if their body is late', async (t) => {
  const { node, put, answers, socket } = await afterPut(t)
  socket.write(put + put + put.slice(0, -3))
  await until(() => answers().length === 3)
  socket.write(put.slice(-3))
  await until(() => answers().length === 4)
  assert.equal(new Set(answers().map(lasting)).size, 1)
  assert.deepEqual(node.asked, Array(4).fill(node.asked[0]))
})

test('each put of a connection has its own query', async (t) => {
  const { node, put, answers, socket } = await afterPut(t)
  const set = put.replace('/k ', '/k?set=true ')
  socket.write(set + set + put + put)
  await until(() => answers().length === 5)
  const [asPut, asSet] = node.asked
  assert.notDeepEqual(asSet, asPut)
  assert.deepEqual(node.asked, [asPut, asSet, asSet, asPut, asPut])
})

test('the fast path drops a put whose client is gone', async (t) => {
  const { node, put, socket, gateway } = await afterPut(t)
  socket.write(put, () => socket.destroy())
  // This client only closes its sending side. Once it has its answer, the first one is settled too.
  const waiting = await connectedRaw(gateway.url)
  waiting.socket.end(put)
  assert.match(await waiting.closed, /^HTTP\/1.1 200 /)
  assert.equal(node.asked.length, 2)
})

/** Holds the next put at the node. @returns what lets it end */
async function putInFlight({ node, put, socket }: Awaited<ReturnType<typeof afterPut>>) {
  const { promise, resolve } = Promise.withResolvers<void>()
  node.putting = () => promise.then(() => WRITTEN)
  socket.write(put)
  await until(() => node.asked.length === 2)
  return resolve
}

test('a request waits for the one that the fast path serves', async (t) => {
  const client = await afterPut(t)
  const end = await putInFlight(client)
  client.socket.write('GET /v1/objects/k HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n')
  await client.ask('GET', '/healthz')
  assert.equal(client.node.asked.length, 2)
  end()
  await until(() => client.answers().length === 3)
  assert.deepEqual(
    client.answers().map((answer) => answer.includes('hello')),
    [false, false, true]
  )
})

test('a gateway that stops answers the request on the fast path, and then closes its connection', async (t) => {
  const client = await afterPut(t)
  const end = await putInFlight(client)
  const stopped = client.gateway.stop()
  await eventually(() => assert.rejects(client.ask('GET', '/healthz')))
  end()
  await Promise.all([stopped, client.closed])
  assert.match(client.answers()[1] as string, /^HTTP\/1.1 200 .*connection: close/s)
})

test('the fast path sends a large answer whole, also over TLS', { skip: NO_OPENSSL }, async (t) => {
  const { cert, key } = certify(t)
  const { node, gateway } = await served(t, {}, { tls: { cert, key } })
  const value = 'é'.repeat(400_000)
  node.getting = async () => ({ ...GOT, value })
  const agent = new Agent({ ca: readFileSync(cert), keepAlive: true, maxSockets: 1 })
  t.after(() => agent.destroy())
  for (const _ of [1, 2, 3]) {
    const [response] = await once(getSecurely(`${gateway.url}/v1/objects/k`, { agent }), 'response')
    assert.equal(((await json(response)) as GetResult).value, value)
  }
})
