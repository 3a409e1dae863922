// A request that the leader's version could not read is refused before it is sent.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { orderedKey } from '@halley/model'
import { Cluster, NODES } from './cluster.ts'

test('only the leader itself serves a request that it could not read from others', () => {
  const cluster = new Cluster()
  const get = { op: 'get', key: orderedKey('k') } as const
  cluster.request('a', get)
  cluster.pass(5_000)
  cluster.refusal = { code: 'SIGN_IN_UNSUPPORTED', message: '' }
  cluster.sent.length = 0
  const outcomes = NODES.map((node) => cluster.request(node, get)).map((one) =>
    one.ok ? 'ok' : one.failure.code
  )
  assert.deepEqual(outcomes.sort(), ['SIGN_IN_UNSUPPORTED', 'SIGN_IN_UNSUPPORTED', 'ok'])
  assert.ok(cluster.sent.every(({ note }) => note.type !== 'ask'))
})
