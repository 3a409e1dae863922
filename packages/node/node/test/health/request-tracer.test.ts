// Requests that are followed through the network have a line in the log of each node that they
// touch.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { type ClientRequest, type ClientResponse, orderedKey } from '@halley/model'
import { clusters } from '../../../../../test/support/memory-cluster.ts'
import { nonEmpty } from '../../../../../test/support/non-empty.ts'
import { RequestTracer } from '../../src/health/request-tracer.ts'

const clusterOf = clusters()

test('each node that a traced request touches logs it under its id', async (t) => {
  const cluster = clusterOf(t, {})
  // By then the nodes know each other's versions.
  await cluster.member(0).client.put('other', { value: 1 })
  await cluster.member(0).client.put('k', { value: 1, requestId: 'order-7', traced: true })
  const lines = () => [0, 1, 2].map((at) => cluster.member(at).logged.map(({ message }) => message))
  // The last copy may come after the answer.
  for (let left = 10_000; left > 0 && lines().some((logged) => logged.length === 0); left--)
    await setImmediate()
  for (const logged of lines())
    for (const line of nonEmpty(logged)) assert.match(line, /^request order-7: .* "k"/)
  assert.match(lines()[0]!.at(-1)!, /^request order-7: put "k": answered after \d+ ms$/)
})

test('the key of an ordered object is logged as clients write it', () => {
  const lines: string[] = []
  const tracer = new RequestTracer(({ message }) => lines.push(message))
  const request = { op: 'get', key: orderedKey('probe/b') } as ClientRequest
  const response = {
    ok: false,
    failure: { code: 'TIMEOUT', message: 'too late' }
  } as ClientResponse
  tracer.ended({ id: 'r', isTraced: false }, false, request, response, 0)
  assert.match(lines.join(), /^request r: get "probe\/b": failed with TIMEOUT/)
})

test('a request that succeeds without a trace is logged nowhere', async (t) => {
  const cluster = clusterOf(t, {})
  const { client } = cluster.member(0)
  await client.put('other', { value: 1 })
  await client.put('k', { value: 1, requestId: 'first' })
  await client.get('k', { requestId: 'second' })
  for (const at of [0, 1, 2]) assert.deepEqual(cluster.member(at).logged, [])
})

test('a request that the network fails is logged with its cause', async (t) => {
  const cluster = clusterOf(t, { replicaTimeoutMs: 20 })
  cluster.kill(1)
  cluster.kill(2)
  for (let times = 0; times < 100; times++)
    await assert.rejects(cluster.member(0).client.get('k', { requestId: `r${times}` }), {
      code: 'READ_QUORUM_UNMET'
    })
  const { logged } = cluster.member(0)
  assert.match(logged[0]!.message, /^request r0: get "k": failed with READ_QUORUM_UNMET after/)
  assert.match(logged[0]!.cause!, /^no node that answered|^the read needs/)
  assert.ok(logged.length < 50, `${logged.length} lines`)
})
