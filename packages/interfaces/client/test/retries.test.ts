// Tests that a call takes effect exactly once if its request or its answer is lost on the way to a
// real node. packages/dht/request-path/test/repeats.test.ts has nodes that fail.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { on, once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import { type Gateway, startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import { WebSocket } from 'ws'
import { type Client, createClient, createUser } from '../src/index.ts'
import { startProxy } from './proxy.ts'

const COUNTER = `export default {
  count: 0,
  onUpdate() { comet.answer(++this.count) },
  onGet({ payload, capability }) { if (payload) this.count++; if (!capability) return this.count },
  onDelete() { comet.answer(++this.count); return true }
}`

let folder: string
let node: HalleyNode
let gateway: Gateway

before(async () => {
  folder = await mkdtemp(join(tmpdir(), 'halley-retries-'))
  const tokens = join(folder, 'tokens')
  await writeFile(tokens, 'write token-of-ann\nwrite token-of-ben\n')
  node = await createNode({ n: 1, r: 1, w: 1 })
  gateway = await startGateway(node, { host: '127.0.0.1', port: 0, tokens })
})

after(async () => {
  await gateway.stop()
  await node.stop()
  await rm(folder, { recursive: true })
})

/**
 * Each kind of call that can change an object. Each adds 1 to the COUNTER, and returns the count.
 */
const CALLS: Record<
  string,
  (client: Client, key: string, context: string) => Promise<{ value?: unknown }>
> = {
  put: (client, key) => client.put(key, { value: 1, update: true }),
  context: (client, key, context) => client.put(key, { value: 1, context, update: true }),
  ifMatch: (client, key, ifMatch) => client.put(key, { value: 1, ifMatch, update: true }),
  exists: (client, key) => client.put(key, { value: 1, ifMatch: '*', update: true }),
  set: (client, key) => client.set(key, 1, { update: true, ttl: 'keep' }),
  get: (client, key) => client.get(key, { payload: 1 }),
  delete: (client, key) => client.delete(key)
}

test('a call has one effect and its answer, whether its request or its answer is lost', async (t) => {
  const proxy = await startProxy(t, gateway.url)
  for (const user of [undefined, await createUser()]) {
    const client = createClient({
      nodes: proxy.url,
      token: 'token-of-ann',
      timeoutMs: 60_000,
      ...(user && { user })
    })
    t.after(() => client.close())
    for (const loses of ['request', 'answer'] as const)
      for (const [name, call] of Object.entries(CALLS)) {
        const key = `${name}, ${loses} lost, ${user?.id}`
        const { context } = await client.put(key, { code: COUNTER })
        proxy.loses = loses
        assert.equal((await call(client, key, context)).value, 1, key)
        assert.deepEqual(
          [proxy.loses, (await node.get(key)).value],
          [undefined, name === 'delete' ? undefined : 1],
          key
        )
      }
  }
})

test('a get whose later reply would go to a lost connection fails, and is not taken twice', async (t) => {
  const proxy = await startProxy(t, gateway.url)
  const client = createClient({ nodes: proxy.url, token: 'token-of-ann' })
  t.after(() => client.close())
  await client.put('waits', { code: COUNTER })
  proxy.loses = 'answer'
  await assert.rejects(client.get('waits', { payload: 1, wait: 50 }), { code: 'TIMEOUT' })
  assert.equal((await node.get('waits')).value, 1)
})

test('over HTTP, an Idempotency-Key names one request of one token', async () => {
  await node.put('http', { code: COUNTER })
  const put = async (token: string, headers: Record<string, string>, value = 1) => {
    const response = await fetch(`${gateway.url}/v1/objects/http`, {
      method: 'PUT',
      headers: {
        ...headers,
        authorization: `Bearer ${token}`,
        'halley-update': 'true',
        'content-type': 'application/json'
      },
      body: JSON.stringify({ value })
    })
    const body = (await response.json()) as { value?: number; error?: { code: string } }
    return body.value ?? `${response.status} ${body.error?.code}`
  }
  const key = { 'idempotency-key': 'one' }
  assert.equal(await put('token-of-ann', key), 1)
  assert.equal(await put('token-of-ann', { 'idempotency-key': '"one"', 'halley-elapsed': '5' }), 1)
  assert.equal(await put('token-of-ann', key, 2), '422 IDEMPOTENCY_KEY_REUSED')
  assert.equal(await put('token-of-ben', key), 2)
  assert.equal(
    await put('token-of-ann', { 'idempotency-key': 'old', 'halley-elapsed': '86400000' }),
    '504 TIMEOUT'
  )
  for (const wrong of [
    { 'idempotency-key': '' },
    { 'idempotency-key': 'x'.repeat(256) },
    { ...key, 'halley-elapsed': '-1' },
    { 'halley-elapsed': '0' }
  ])
    assert.equal(await put('token-of-ann', wrong), '400 REQUEST_INVALID')
})

test('over a WebSocket, too, each token has ids of its own', async (t) => {
  await node.put('socket', { code: COUNTER })
  const socket = new WebSocket(`${gateway.url.replace('http', 'ws')}/v1/socket`)
  t.after(() => socket.close())
  await once(socket, 'open')
  const answers: unknown[] = []
  for (const [id, token] of ['token-of-ann', 'token-of-ben', 'token-of-ann'].entries()) {
    const headers = { 'Idempotency-Key': 'same' }
    socket.send(JSON.stringify({ token, id, path: '/v1/objects/socket?payload=1', headers }))
    const [data] = await once(socket, 'message')
    answers.push(JSON.parse(data).body.value)
  }
  // Ben's request runs, although it has Ann's id. Ann's repeat gets her first answer.
  assert.deepEqual(answers, [1, 2, 1])
})

test('a client works under the path prefix of a proxy, and through its 502s', async (t) => {
  const proxy = await startProxy(t, gateway.url, '/apps/halley')
  const client = createClient({ nodes: `${proxy.url}/`, token: 'token-of-ann', timeoutMs: 60_000 })
  t.after(() => client.close())
  proxy.badGateways = 2
  await client.set('colour', 'blue')
  const states = client.watch('colour')
  assert.equal((await states.next()).value?.value, 'blue')
  Object.assign(proxy, { badGateways: 2, loses: 'answer' })
  await node.set('colour', 'green')
  assert.equal((await states.next()).value?.value, 'green')
  // Twice: two connections that get a 502, and one that works.
  assert.equal(proxy.connections, 6)
})

test('a node shows progress while a long request arrives, and sends a long answer in pieces', async (t) => {
  const socket = new WebSocket(`${gateway.url.replace('http', 'ws')}/v1/socket`, 'halley.pieces')
  t.after(() => socket.terminate())
  const messages = on(socket, 'message')
  const next = async () => String((await messages.next()).value?.[0])
  // A bare "+" reports progress. In a long answer, "+" begins each piece but the last.
  assert.equal(await next(), '+')
  const value = `${'😀'.repeat(9_000)}a${'😀'.repeat(9_000)}`
  socket.send(JSON.stringify({ token: 'token-of-ann' }))
  socket.send('{"id": 1, "method": "PUT", "path": "/v1/objects/long", ', { fin: false })
  const trickle = setInterval(() => socket.send(' ', { fin: false }), 50)
  assert.equal(await next().finally(() => clearInterval(trickle)), '+')
  socket.send(`"body": {"value": "${value}"}}`)
  while ((await next()) === '+');
  socket.send(JSON.stringify({ id: 2, path: '/v1/objects/long' }))
  const pieces = [await next()]
  while (pieces.at(-1)?.startsWith('+')) pieces.push(await next())
  assert.ok(pieces.length >= 5)
  assert.ok(JSON.parse(pieces.map((piece) => piece.slice(1)).join('')).body.value === value)
})
