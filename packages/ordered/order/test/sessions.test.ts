// Numbered requests take effect once, although their group keeps only the answers that the sender
// may lack (objects/sessions.ts).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Attempt,
  type Caller,
  type ClientResponse,
  encodeValue,
  NO_USAGE,
  type NodeId,
  Numbering
} from '@halley/model'
import { LOST } from '../src/disk/layout.ts'
import { RESERVED_BYTES } from '../src/objects/receipt-room.ts'
import { SESSION_SLOTS } from '../src/objects/sessions.ts'
import { altered, BORN, Cluster, NODES, run } from './cluster.ts'
import { PUT } from './odd-messages.ts'

const MINUTE = 60_000

/**
 * A group whose gets stand for the calls of a counter. The answer is the count, with `padding`
 * bytes.
 */
function counter(nodes = NODES) {
  const quorum = { n: nodes.length, r: 1, w: 1 }
  const cluster = new Cluster({ storageBytes: RESERVED_BYTES, receiptMs: MINUTE, quorum }, nodes)
  const method = { count: 0, padding: 0 }
  const via = nodes.at(-1) as NodeId
  cluster.run = (event) => {
    const value = encodeValue([++method.count, new Uint8Array(method.padding)])
    const replies = [{ value, dot: { actor: BORN, counter: 1 } }]
    const usage = { ...NO_USAGE, instructions: 1 }
    const end = (): void =>
      event.end({ ok: true, op: 'get', coordinator: 'a', usage, context: {}, replies })
    run(altered(event, { request: PUT, end }))
  }
  const send = (caller: Partial<Caller>): ClientResponse =>
    cluster.answer(via, (core, done) =>
      core.request({ op: 'get', key: PUT.key }, { id: via, ...caller }, done)
    )
  const call = (
    id: string,
    more: Partial<Attempt> = {},
    caller: Partial<Caller> = {}
  ): ClientResponse =>
    send({ address: '10.0.0.1', ...caller, attempt: { id, scope: '', elapsedMs: 0, ...more } })
  const retry = (id: string, ms = 1): ClientResponse => call(id, { elapsedMs: ms })
  const stored = (): string[] => {
    cluster.pass(2_000)
    return [...(cluster.disks.get(via)?.values.keys() ?? [])].filter((key) =>
      key.startsWith('G\0dr')
    )
  }
  const restart = (): void => {
    for (const node of nodes) cluster.start(node)
  }
  return { cluster, method, send, call, retry, stored, restart }
}

const sessionOf = (digit: number): Numbering => new Numbering(digit.toString(16).padStart(32, '0'))

const outcomeOf = (response: ClientResponse): string =>
  response.ok ? 'ok' : String(response.failure.details?.outcome ?? response.failure.code)

test('a new leader repeats the answers above the mark, and refuses the numbers below it', () => {
  const { cluster, method, call, retry, stored } = counter()
  const session = sessionOf(1)
  const ids = Array.from({ length: 50 }, () => {
    const { id, number } = session.begin()
    assert.equal(outcomeOf(call(id)), 'ok')
    session.finish(number)
    return id
  })
  const [lost, unsent, later] = [session.begin().id, session.begin().id, session.begin().id]
  const answers = [call(lost), call(later)]
  assert.equal(stored().length, 2)
  cluster.stop('a')
  assert.deepEqual([retry(lost), retry(later)], answers)
  // A first attempt that was delayed.
  for (const id of ids) assert.equal(outcomeOf(call(id)), 'unknown')
  assert.equal(method.count, 52)
  assert.equal(outcomeOf(retry(unsent)), 'ok')
  assert.equal(method.count, 53)
})

test('requests without an id leave one stored answer', () => {
  const { send, stored } = counter()
  send({})
  const before = stored().length
  for (let count = 0; count < 50; count++)
    assert.equal(outcomeOf(send({ user: `user ${count}` })), 'ok')
  assert.equal(stored().length, before + 1)
})

test('an answer outlives its generation, and a retry in an expired session has an unknown outcome', () => {
  const { cluster, method, call, retry, stored } = counter(['a'])
  const session = sessionOf(1)
  const [first, second] = [session.begin().id, session.begin().id]
  const answer = call(first)
  cluster.pass(MINUTE)
  call(second)
  assert.deepEqual(retry(first, MINUTE), answer)
  cluster.pass(2.5 * MINUTE)
  assert.deepEqual(stored(), [])
  assert.equal(outcomeOf(retry(first, 3.5 * MINUTE)), 'unknown')
  assert.equal(method.count, 2)
})

test('another user or token that knows a session neither reads its answers nor moves its mark', () => {
  const { call, retry } = counter(['a'])
  const [own, copy] = [sessionOf(1), sessionOf(1)]
  const { id } = own.begin()
  const answer = call(id)
  for (let count = 0; count < 3; count++) {
    const stolen = copy.begin()
    assert.notDeepEqual(call(stolen.id, {}, { user: 'mallory' }), answer)
    assert.notDeepEqual(call(stolen.id, { scope: 'other' }), answer)
    copy.finish(stolen.number)
  }
  assert.deepEqual(retry(id), answer)
  assert.equal(outcomeOf(call(own.begin().id)), 'ok')
})

test('a call runs only after its predecessor, whether that is numbered or not', () => {
  const { call } = counter(['a'])
  const session = sessionOf(1)
  const [first, second] = [session.begin().id, session.begin().id]
  assert.equal(outcomeOf(call(second, { after: first })), 'PRECONDITION_FAILED')
  assert.equal(outcomeOf(call(first, { after: 'plain' })), 'PRECONDITION_FAILED')
  const answers = [call('plain'), call(first, { after: 'plain' }), call(second, { after: first })]
  assert.deepEqual([...answers, call('last', { after: second })].map(outcomeOf), [
    'ok',
    'ok',
    'ok',
    'ok'
  ])
})

test('a session whose mark never moves continues with receipts, and none of its calls runs twice', () => {
  const { method, call, restart } = counter(['a'])
  const session = sessionOf(1)
  const ids = Array.from({ length: SESSION_SLOTS + 5 }, () => session.begin().id)
  const answers = ids.map((id) => call(id))
  assert.deepEqual([...new Set(answers.map(outcomeOf))], ['ok'])
  restart()
  for (const at of [0, SESSION_SLOTS - 1, SESSION_SLOTS, SESSION_SLOTS + 4])
    assert.deepEqual(call(ids[at] as string), answers[at])
  assert.equal(method.count, ids.length)
})

test('an address that hoards answers or sessions is refused, while one that moves its mark never is', () => {
  const { method, call } = counter(['a'])
  method.padding = 90_000
  const [hoarder, honest] = [sessionOf(1), sessionOf(2)]
  const outcomes = (next: (count: number) => ClientResponse): string[] => [
    ...new Set(Array.from({ length: 30 }, (_, count) => outcomeOf(next(count))))
  ]
  assert.deepEqual(
    outcomes(() => call(hoarder.begin().id)),
    ['ok', 'BUSY']
  )
  assert.deepEqual(
    outcomes((count) => call(sessionOf(10 + count).begin().id, {}, { address: '10.0.0.2' })),
    ['ok', 'BUSY']
  )
  const answered = (): ClientResponse => {
    const { id, number } = honest.begin()
    honest.finish(number)
    return call(id, {}, { address: '10.0.0.3' })
  }
  assert.deepEqual(outcomes(answered), ['ok'])
})

test('a lost page fails the retries of its session, but not its new calls', () => {
  const { cluster, method, call, retry, stored, restart } = counter(['a'])
  const session = sessionOf(1)
  const { id } = session.begin()
  call(id)
  for (const key of stored()) cluster.disks.get('a')?.values.set(key, LOST)
  restart()
  assert.equal(outcomeOf(call(session.begin().id)), 'ok')
  assert.equal(outcomeOf(retry(id)), 'STORAGE_FAILED')
  assert.equal(method.count, 2)
})
