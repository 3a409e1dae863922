// Tests how the client's `Connection` retries and fails over when nodes fail. The nodes are fake:
// WebSocket servers that answer each message as the test says.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { type TestContext, test } from 'node:test'
import { setTimeout as after } from 'node:timers/promises'
import { steadyMs } from '@halley/clock'
import { type WebSocket, WebSocketServer } from 'ws'
import { createClient } from '../src/client.ts'
import { Connection, type Reply } from '../src/connection.ts'
import { Link, TIMEOUTS } from '../src/link.ts'

/** A message from the client: a request, its token, or the cancellation of a request. */
interface Message {
  readonly id: number
  readonly method?: string
  readonly path?: string
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: { readonly ttl?: unknown }
  readonly token?: string
  readonly cancel?: number
}

/** Short versions of `TIMEOUTS`, in milliseconds. */
const QUICK = { tick: 5, connect: 200, silent: 50, pong: 100 }
const GET = { method: 'GET', path: '/v1/objects/k' } as const
const PUT = { method: 'PUT', path: '/v1/objects/k', body: { value: 1 } } as const
// The options of a request that must not be repeated after a lost answer, and of one that may be.
const ONCE = { isRepeatable: false, timeoutMs: 5_000, signal: undefined }
const AGAIN = { ...ONCE, isRepeatable: true }

/**
 * Starts a fake node. `taken` lists the messages that it has received, without pings.
 * @param take is called with each of those messages, and returns the answer, or nothing for none
 * @param lives whether the node answers a ping
 */
async function serve(
  t: TestContext,
  take: (message: Message, socket: WebSocket) => object | undefined,
  lives: () => boolean = () => true
) {
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  t.after(() => {
    for (const client of server.clients) client.terminate()
    server.close()
  })
  const taken: Message[] = []
  server.on('connection', (socket) =>
    socket.on('message', (data) => {
      const message = JSON.parse(String(data))
      const isSign = message.path === '/healthz'
      if (!isSign) taken.push(message)
      const answer = isSign ? lives() && {} : take(message, socket)
      if (answer) socket.send(JSON.stringify({ id: message.id, status: 200, body: {}, ...answer }))
    })
  )
  await once(server, 'listening')
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, taken, server }
}

function connect(t: TestContext, ...nodes: { readonly url: string }[]): Connection {
  const connection = new Connection(
    nodes.map(({ url }) => url),
    undefined,
    QUICK
  )
  t.after(() => connection.close())
  return connection
}

function failing(code: string, details: object = {}): object {
  return { status: 503, body: { error: { code, message: code, ...details } } }
}

test('a late ordered write is retried with its id, and its outcome stays unknown if no attempt succeeds', async (t) => {
  const late = { ...failing('TIMEOUT'), status: 504 }
  const busy = { ...failing('BUSY'), status: 429 }
  let answers = [late, busy, { status: 200, body: { versions: ['a:2'], revision: 2 } }]
  const node = await serve(t, () => answers.shift() ?? busy)
  const client = createClient({ nodes: [node.url], timeoutMs: 3_000 })
  t.after(() => client.close())
  assert.equal((await client.ordered.set('k', 1)).revision, 2)
  const [id, ...retried] = node.taken.map(({ headers }) => headers?.['idempotency-key'])
  assert.ok(id)
  assert.deepEqual(retried, [id, id])
  answers = [late]
  await assert.rejects(client.ordered.set('k', 2), {
    code: 'TIMEOUT',
    details: { outcome: 'unknown' }
  })
})

test('if the answer to a request is lost, it is repeated only if that is harmless', async (t) => {
  let lost = 0
  const node = await serve(t, (_, socket) => {
    if (lost++ % 2 === 1) return {}
    socket.terminate()
    return undefined
  })
  const connection = connect(t, node)
  assert.equal((await connection.ask(GET, AGAIN)).status, 200)
  await assert.rejects(connection.ask(PUT, ONCE), { code: 'TIMEOUT', message: /may or may not/ })
  assert.equal(node.taken.length, 3)
  lost = 0
  assert.equal((await connection.ask(PUT, AGAIN)).status, 200)
})

test('a condition that fails only after a lost answer says nothing, so the outcome is unknown', async (t) => {
  const refused = { status: 412, body: { error: { code: 'PRECONDITION_FAILED', message: '' } } }
  const node = await serve(t, (_, socket) => {
    if (node.taken.length > 1) return refused
    socket.terminate()
    return undefined
  })
  const connection = connect(t, node)
  await assert.rejects(connection.ask(PUT, AGAIN), { code: 'TIMEOUT' })
  assert.equal((await connection.ask(PUT, AGAIN)).status, 412)
})

test('a retry has the id of its request and says how old that is', async (t) => {
  const node = await serve(t, (_, socket) => (node.taken.length > 1 ? {} : void socket.terminate()))
  await connect(t, node).ask(PUT, { ...ONCE, idempotencyKey: 'one' })
  const [first, retry] = node.taken.map(({ headers }) => headers)
  assert.deepEqual(first, { 'idempotency-key': 'one', 'halley-elapsed': '0' })
  assert.equal(retry?.['idempotency-key'], 'one')
  assert.ok(Number(retry?.['halley-elapsed']) > 0)
})

test('a watcher leaves a node that hangs within five seconds, and not one whose answer comes slowly', async (t) => {
  const answer = JSON.stringify({ id: 1, status: 200, body: { value: 'long' }, more: true })
  const node = await serve(
    t,
    () => undefined,
    () => false
  )
  const accepted = once(node.server, 'connection')
  let nowMs = performance.now()
  t.mock.method(performance, 'now', () => nowMs)
  const seen: unknown[] = []
  const { promise: opened, resolve } = Promise.withResolvers<void>()
  const link = new Link(node.url, undefined, {
    opened: resolve,
    begun: () => {},
    answered: () => {},
    closed: () => seen.push('left')
  })
  const [[socket]] = await Promise.all([accepted, opened])
  link.send({ id: 1, endMs: Infinity, onPart: ({ body }) => seen.push(body.value) }, '{"id":1}')
  const pass = (ms: number) => {
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      nowMs += TIMEOUTS.tick
      link.check(steadyMs(), TIMEOUTS)
    }
  }
  // A piece that begins with "+" is continued, and "=" begins the last. A bare "+" shows progress.
  for (const piece of [
    '+',
    `+${answer.slice(0, 9)}`,
    `+${answer.slice(9, 20)}`,
    `=${answer.slice(20)}`
  ]) {
    pass(3_000)
    socket.send(piece)
    // The client answers a ping after it has read what came before.
    socket.ping()
    await once(socket, 'pong')
    await after(0)
  }
  assert.deepEqual(seen, ['long'])
  pass(4_500)
  assert.deepEqual(seen, ['long', 'left'])
})

test('a request that was not begun is sent again, whatever it is', async (t) => {
  const reason = { status: 503, body: { error: { code: 'CONNECTIONS_FULL', message: '' } } }
  for (const refuse of [
    () => failing('STOPPING', { retryAfterMs: 0 }),
    () => failing('BUSY', { retryAfterMs: 1 }),
    (socket: WebSocket) => {
      socket.send(JSON.stringify(reason))
      socket.close(1008)
      return undefined
    }
  ]) {
    const node = await serve(t, (_, socket) => (node.taken.length === 1 ? refuse(socket) : {}))
    assert.equal((await connect(t, node).ask(PUT, refuse.length > 0 ? AGAIN : ONCE)).status, 200)
    assert.equal(node.taken.length, 2)
  }
})

test('a node that is paused is given up, and one that is only slow is not', async (t) => {
  let connections = 0
  const node = await serve(
    t,
    () => (connections === 1 ? undefined : {}),
    () => connections > 1
  )
  node.server.on('connection', () => connections++)
  assert.equal((await connect(t, node).ask(GET, AGAIN)).status, 200)
  const slow = await serve(t, ({ id }, socket) => {
    setTimeout(() => socket.send(JSON.stringify({ id, status: 200, body: {} })), 400)
    return undefined
  })
  assert.equal((await connect(t, slow).ask(PUT, ONCE)).status, 200)
})

test('an error of the node is its answer, unless it may pass', async (t) => {
  const node = await serve(t, () =>
    node.taken.length === 1 ? failing('READ_QUORUM_UNMET') : failing('HANDLER_THREW')
  )
  const connection = connect(t, node)
  const { body } = await connection.ask(GET, AGAIN)
  assert.deepEqual([(body.error as { code: string }).code, node.taken.length], ['HANDLER_THREW', 2])
  const lasting = await serve(t, () => failing('READ_QUORUM_UNMET'))
  await assert.rejects(connect(t, lasting).ask(GET, { ...AGAIN, timeoutMs: 300 }), {
    code: 'READ_QUORUM_UNMET'
  })
})

test('a write that finds no room has an unknown outcome if an earlier attempt may still appear', async (t) => {
  const full = { ...failing('STORAGE_EXCEEDED'), status: 507 }
  let answers = [failing('READ_QUORUM_UNMET'), full]
  const connection = connect(t, await serve(t, () => answers.shift()))
  const put = () => connection.ask(PUT, { ...ONCE, idempotencyKey: 'one' })
  await assert.rejects(put(), { code: 'STORAGE_EXCEEDED', details: { outcome: 'unknown' } })
  answers = [{ ...failing('BUSY'), status: 429 }, full]
  assert.equal((await put()).status, 507)
})

test('every request ends, also without any node', async (t) => {
  const gone = await serve(t, () => undefined)
  gone.server.close()
  await assert.rejects(connect(t, gone).ask(PUT, { ...ONCE, timeoutMs: 100 }), {
    code: 'NODE_UNREACHABLE'
  })
  const silent = await serve(t, () => undefined)
  const connection = connect(t, silent)
  await assert.rejects(connection.ask(PUT, { ...ONCE, timeoutMs: 100 }), { code: 'TIMEOUT' })
  while (silent.taken.length < 2) await after(5)
  assert.equal(silent.taken[1]?.cancel, silent.taken[0]?.id, 'the node learns that nobody waits')
  await assert.rejects(connection.ask(PUT, { ...ONCE, signal: AbortSignal.timeout(50) }), {
    name: 'TimeoutError'
  })
  const closed = assert.rejects(connection.ask(PUT, ONCE), { code: 'STOPPING' })
  connection.close()
  await closed
  await assert.rejects(connection.ask(PUT, ONCE), { code: 'STOPPING' })
})

test('the error that ends a connection is no verdict on a write', async (t) => {
  const closing = (status: number, body: object) =>
    serve(t, ({ headers }, socket) => {
      if (headers?.['halley-elapsed'] !== '0') return {}
      socket.send(JSON.stringify({ status, body }))
      return void socket.close(1008)
    })
  const terms = { ...ONCE, idempotencyKey: 'one' }
  for (const body of [{ error: { code: 'REQUEST_INVALID', message: '' } }, { from: 'a proxy' }])
    assert.equal((await connect(t, await closing(400, body)).ask(PUT, terms)).status, 200)
  const revoking = await closing(401, { error: { code: 'TOKEN_INVALID', message: '' } })
  await assert.rejects(connect(t, revoking).ask(PUT, terms), {
    code: 'TOKEN_INVALID',
    details: { outcome: 'unknown' }
  })
})

test('a page that a node refuses learns why at once', async (t) => {
  const reason = {
    status: 403,
    body: { error: { code: 'ORIGIN_FOREIGN', message: '', origin: 'https://a.example' } }
  }
  const node = await serve(t, () => undefined)
  node.server.on('connection', (socket) => {
    socket.send(JSON.stringify(reason))
    socket.close(1008)
  })
  await assert.rejects(connect(t, node).ask(GET, AGAIN), {
    code: 'ORIGIN_FOREIGN',
    details: { origin: 'https://a.example' }
  })
})

test('many requests are sent a part at a time', async (t) => {
  let open = 0
  let max = 0
  const node = await serve(t, ({ id }, socket) => {
    max = Math.max(max, ++open)
    setImmediate(() => {
      open--
      socket.send(JSON.stringify({ id, status: 200, body: {} }))
    })
    return undefined
  })
  const connection = connect(t, node)
  const replies: Reply[] = await Promise.all(
    Array.from({ length: 2_000 }, () => connection.ask(GET, AGAIN))
  )
  assert.equal(replies.length, 2_000)
  // MAX_IN_FLIGHT in src/connection.ts.
  assert.ok(max <= 256, `${max} at once`)
})

test('addresses of nodes are checked', () => {
  for (const nodes of [[], 'ftp://node', ''])
    assert.throws(() => createClient({ nodes }), { code: 'REQUEST_INVALID' })
  for (const nodes of [
    'localhost:7070',
    'https://node.example',
    'http://[::1]:7070/',
    'node/a/path'
  ])
    createClient({ nodes }).close()
})

test('an answer without a result is no success', async (t) => {
  for (const answer of [
    {},
    { body: undefined },
    { status: 304 },
    { status: 304, body: { value: 1 } }
  ]) {
    const { url } = await serve(t, () => answer)
    const client = createClient({ nodes: url })
    t.after(() => client.close())
    const invalid = { code: 'ANSWER_INVALID', details: { outcome: 'unknown' } }
    await assert.rejects(client.object<{ book(): void }>('inn', 'a').book(), invalid)
    await assert.rejects(client.set('k', 1), invalid)
    await assert.rejects(client.delete('k'), invalid)
  }
  const { url } = await serve(t, () => ({ more: true }))
  const client = createClient({ nodes: url })
  t.after(() => client.close())
  const { value } = await client.object<{ free(): number }>('inn', 'a').free.watch().next()
  assert.equal(value?.error?.code, 'ANSWER_INVALID')
})
