// A client that reads slowly keeps its connection, however long an answer takes. One that has
// stopped loses it.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import fs from 'node:fs/promises'
import { get, type IncomingMessage } from 'node:http'
import { syncBuiltinESMExports } from 'node:module'
import { test } from 'node:test'
import { gzipSync } from 'node:zlib'
import { WebSocket } from 'ws'
import { until } from '../../../../test/support/wait.ts'
import { GATEWAY_LIMITS } from '../src/limits.ts'
import { GOT } from './fake-node.ts'
import { connected, fileOf, opened, type Served, served } from './served.ts'

const MB = 1_000_000

/** Lets the key have this value, and never change. */
function store({ node }: Served, value: string): void {
  node.getting = async () => ({ ...GOT, value })
  node.watching = async function* (signal) {
    yield { ...GOT, value }
    if (signal?.aborted === false) await once(signal, 'abort')
  }
}

for (const [what, path] of [
  ['a get', '/v1/objects/k'],
  ['a watch', '/v1/objects/k/watch']
]) {
  test(`a WebSocket stays open while its client reads the answer to ${what} for ten minutes`, async (t) => {
    t.mock.timers.enable({ apis: ['setInterval'] })
    let nowMs = performance.now()
    t.mock.method(performance, 'now', () => nowMs)
    const serving = await served(t)
    // Fragments end in the middle of these characters.
    const value = '語'.repeat(MB / 4)
    store(serving, value)
    const url = `${serving.gateway.url.replace('http', 'ws')}/v1/socket`
    const socket = new WebSocket(url, { autoPong: false })
    try {
      const answers: { id: number; body: { value?: string } }[] = []
      let pingsInAnswer = 0
      socket.on('ping', () => answers.length === 0 && pingsInAnswer++)
      socket.on('message', (data) => answers.push(JSON.parse(String(data))))
      await once(socket, 'open')
      socket.send(JSON.stringify({ id: 1, path }))
      await until(() => answers.length === 1)
      assert.equal(answers[0]?.body.value, value)
      // The node sees only the pongs, so this client is as slow as one that reaches a ping every
      // 30 s.
      for (let check = 0; check < 20; check++) {
        if (check < pingsInAnswer) await new Promise((resolve) => socket.pong('', true, resolve))
        // The pong arrives before a later connection does.
        await serving.ask('GET', '/healthz')
        nowMs += GATEWAY_LIMITS.socketCheckMs
        t.mock.timers.tick(GATEWAY_LIMITS.socketCheckMs)
      }
      socket.send(JSON.stringify({ id: 2, path: '/healthz' }))
      await until(() => answers.length === 2 || socket.readyState !== socket.OPEN)
      assert.equal(answers[1]?.id, 2)
    } finally {
      socket.terminate()
    }
  })
}

test('short answers on a WebSocket have pings between them too', async (t) => {
  const serving = await served(t)
  store(serving, 'x'.repeat(10_000))
  const socket = new WebSocket(`${serving.gateway.url.replace('http', 'ws')}/v1/socket`)
  try {
    let pings = 0
    socket.on('ping', () => pings++)
    await once(socket, 'open')
    for (let id = 0; id < 10; id++) {
      socket.send(JSON.stringify({ id, path: '/v1/objects/k' }))
      await once(socket, 'message')
    }
    assert.equal(pings, 3)
  } finally {
    socket.terminate()
  }
})

test('pongs do not add up to a message that is too long for the token of a page', async (t) => {
  const token = 'page-0123456789abcdef'
  const { gateway } = await served(t, {}, { tokens: await fileOf(t, `call:Board ${token}\n`) })
  const { socket, ask, next, send, closed } = await opened(gateway.url)
  await ask({ id: 1, token, path: '/healthz' })
  for (let bytes = 0; bytes < 4 * MB; bytes += 125) socket.pong(Buffer.alloc(125))
  send({ id: 2, path: '/healthz' })
  assert.equal((await next()).status, 200)

  // Between the fragments of a message, they do not hide its size.
  for (let bytes = 0; bytes < 4 * MB; bytes += 10_000) {
    socket.send('x'.repeat(10_000), { fin: false })
    socket.pong()
  }
  assert.equal((await closed)[1], 'BODY_TOO_LARGE')
})

test('a WebSocket that asks for 100 large values at once gets them all', async (t) => {
  const serving = await served(t)
  store(serving, 'x'.repeat(MB))
  const { socket, send } = await opened(serving.gateway.url)
  let answers = 0
  socket.on('message', () => answers++).pause()
  for (let id = 0; id < 100; id++) send({ id, path: '/v1/objects/k' })
  await until(() => serving.node.asked.length === 100)
  socket.resume()
  await until(() => answers === 100 || socket.readyState !== socket.OPEN)
  assert.deepEqual([answers, serving.notices], [100, []])
})

test('server-sent events go on while a long one is read slowly, and end when nothing is read', async (t) => {
  const serving = await served(t)
  const { gateway, notices, ask } = serving
  // Far more than the kernel buffers.
  store(serving, 'x'.repeat(100 * MB))
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const [response] = (await once(get(`${gateway.url}/v1/objects/k/watch`), 'response')) as [
    IncomingMessage
  ]
  try {
    const chunks = response.on('error', () => {})[Symbol.asyncIterator]()
    for (let round = 0; round < 3; round++) {
      for (let bytes = 0; bytes < 15 * MB;) bytes += (await chunks.next()).value.length
      t.mock.timers.tick(9 * 60_000)
      assert.deepEqual(notices, [])
    }
    for (let minutes = 0; notices.length === 0; minutes += 10) {
      assert.ok(minutes < 1_000, 'the connection stays open')
      await ask('GET', '/healthz')
      t.mock.timers.tick(10 * 60_000)
    }
    assert.match(notices.join(), /does not read the states/)
  } finally {
    t.mock.timers.reset()
    response.destroy()
  }
})

test('unread files of the console count towards the memory of their address', async (t) => {
  const { memoryBytes } = GATEWAY_LIMITS
  const compressed = gzipSync(Buffer.alloc(20 * MB))
  // The sources of a checkout have no built console.
  t.mock.method(fs, 'readdir', async () => ['main.js.gz'])
  t.mock.method(fs, 'readFile', async () => compressed)
  syncBuiltinESMExports()
  Object.assign(GATEWAY_LIMITS, { memoryBytes: 50 * MB })
  t.after(() => {
    Object.assign(GATEWAY_LIMITS, { memoryBytes })
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
  const { gateway, notices } = await served(t)
  for (let client = 0; client < 3; client++)
    (await connected(gateway.url)).socket
      .pause()
      .write('GET /console/main.js HTTP/1.1\r\nHost: localhost\r\n\r\n')
  await until(() => notices.length > 0)
  assert.match(notices.join(), /share of the memory/)
})
