// The demo's requests, against a server that fails as a node on a busy machine does.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import test, { type TestContext } from 'node:test'
import { create, get, request } from '../src/demo/requests.ts'

/** Answers in turn with each body, or with the error of each code. */
async function answering(t: TestContext, ...answers: (string | object)[]) {
  const asked: IncomingMessage[] = []
  const server = createServer((incoming, response) => {
    const answer = answers[asked.push(incoming) - 1]
    response.statusCode = typeof answer === 'string' ? 503 : 200
    response.end(
      JSON.stringify(
        typeof answer === 'string' ? { error: { code: answer, message: answer } } : answer
      )
    )
  })
  t.after(() => server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const ids = () => new Set(asked.map(({ headers }) => headers['idempotency-key']))
  return { http: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, asked, ids, server }
}

test('a request of the demo is retried after each transient error', async (t) => {
  const node = await answering(
    t,
    'TIMEOUT',
    'BUSY',
    'WRITE_QUORUM_UNMET',
    'CHAIN_TIMEOUT',
    'WALL_CLOCK_EXCEEDED',
    { value: 7 }
  )
  assert.deepEqual(await get(node, 'a'), { value: 7 })
  assert.equal(node.ids().size, 6)
})

test('an ordered request keeps its id, so it takes effect once', async (t) => {
  const node = await answering(t, 'NO_MAJORITY', 'FOUNDER_UNREACHABLE', { value: 1 })
  assert.deepEqual(await request(node, { method: 'PUT', path: '/v1/ordered/a', body: {} }), {
    value: 1
  })
  assert.match([...node.ids()].join(), /^[\da-f-]{36}$/)
  assert.deepEqual(
    node.asked.map(({ headers }) => Number(headers['halley-elapsed']) > 0),
    [false, true, true]
  )
})

test('a put whose answer was lost is not stored twice', async (t) => {
  const inspected = { versions: [{ version: 'a:1' }], coordinator: 'A' }
  const node = await answering(t, 'TIMEOUT', 'PRECONDITION_FAILED', inspected)
  assert.deepEqual(await create(node, 'a', 'export default {}'), {
    versions: ['a:1'],
    coordinator: 'A'
  })
  assert.equal(node.asked[1]?.url, '/v1/objects/a?ifNoneMatch=*')
})

test('a permanent error ends the demo at once, and so does a node that has ended', async (t) => {
  const node = await answering(t, 'CODE_INVALID')
  await assert.rejects(get(node, 'a'), { code: 'CODE_INVALID' })
  await once(node.server.close(), 'close')
  await assert.rejects(get(node, 'a'), { code: 'NODE_UNREACHABLE' })
})
