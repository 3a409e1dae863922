// While a majority is slow, a request reaches its leader many times: the client hedges at each
// gateway, and each gateway sends it again.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ClientResponse, encodeValue, orderedKey } from '@halley/model'
import { Cluster, NODES } from './cluster.ts'

const PUT = { op: 'put', key: orderedKey('k'), value: encodeValue(1) } as const

function formed() {
  const cluster = new Cluster()
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(2_000)
  const answers: ClientResponse[] = []
  const send = (node: string, id: string) => {
    const caller = { id: node, attempt: { id, scope: '', elapsedMs: 1 } }
    cluster.at(node, (core) => core.request(PUT, caller, (response) => answers.push(response)))
  }
  return { cluster, answers, send }
}

test('the repeats of 230 requests leave room for others', () => {
  const { cluster, answers, send } = formed()
  // The followers answer heartbeats, but get no entries.
  cluster.isCut = (_from, _to, messages) =>
    messages.some(
      (one) => one.type === 'raft' && one.rpc.type === 'append' && one.rpc.entries.length > 0
    )
  for (const node of NODES) for (let call = 0; call < 230; call++) send(node, `call ${call}`)
  cluster.pass(4_000)
  send('a', 'another')
  assert.deepEqual(answers, [])
  cluster.isCut = () => false
  cluster.pass(3_000)
  assert.deepEqual(
    answers.map(({ ok }) => ok),
    Array(3 * 230 + 1).fill(true)
  )
})

test('too many attempts at one request are not reported as a full group', () => {
  const { cluster, answers, send } = formed()
  cluster.isStuck = true
  for (let attempt = 0; attempt < 18; attempt++) send('a', 'one')
  assert.deepEqual(
    answers.map((answer) => !answer.ok && [answer.failure.code, answer.failure.details]),
    [['BUSY', { allowed: 16 }]]
  )
})
