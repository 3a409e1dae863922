// What a modified node may ask the leader of a group in which it has no member. Group 0 has the
// members a, b and c, and group 1 has d, e and f. The node x is far from both.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { spanOfRows } from '@halley/class-model'
import {
  type ClientResponse,
  EMPTY_RECORD,
  encodeValue,
  type Key,
  type NodeId,
  orderedKey
} from '@halley/model'
import { groupOf } from '../src/groups/group-of.ts'
import { stagingToken } from '../src/objects/imports.ts'
import { serialOf } from '../src/outbox/format.ts'
import { NodeTransport } from '../src/outbox/transport.ts'
import { CUT_STEPS, type Question, type RowsPage } from '../src/questions.ts'
import { altered, BORN, Cluster, run, SENDER } from './cluster.ts'
import { PUT } from './odd-messages.ts'

const nameIn = (group: number): string =>
  [...'klmnopqr'].find((name) => groupOf(orderedKey(name), 2) === group) as string

const MEMBERS = ['abc', 'def']

function started(destinations = {}): Cluster {
  const cluster = new Cluster({ orderedGroups: 2, destinations }, [...'abcdefx'])
  cluster.isOpen = true
  cluster.listOf = (group) => [...(MEMBERS[group] as string)]
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(15_000)
  return cluster
}

/** The code of the failure, or else the answer. */
function ask(cluster: Cluster, node: NodeId, question: Question) {
  const answer = cluster.answer<object>(node, (core, done) => core.ask(question, done))
  return 'code' in answer ? answer.code : answer
}

test('only a member of a group delivers messages in the name of its objects', () => {
  const cluster = started()
  let [runs, serials] = [0, 0]
  cluster.mailFailure = () => void runs++
  /** Whether an object of group 0 runs the message. */
  const isRun = (node: NodeId, group: number, from: string): boolean => {
    const [before, serial] = [runs, serialOf(++serials, 0)]
    const letters = [
      { serial, from, isInstance: true, method: 'pay', allowance: 0, args: encodeValue([]) }
    ]
    const delivery = { key: orderedKey(nameIn(0)), group, floor: serial, letters }
    cluster.answer(node, (core, done) => core.transport.deliver(delivery, done))
    return runs > before
  }
  assert.equal(isRun('x', 0, nameIn(0)), false)
  assert.equal(isRun('x', 1, nameIn(1)), false)
  assert.equal(isRun('b', 1, nameIn(1)), false)
  assert.equal(isRun('e', 1, nameIn(0)), false)
  assert.equal(isRun('e', 1, nameIn(1)), true)
  assert.equal(isRun('b', 0, nameIn(0)), true)
  for (const node of 'def') cluster.stop(node)
  cluster.pass(40_000)
  assert.equal(isRun('x', 1, nameIn(1)), false)
  cluster.isOpen = false
  assert.equal(isRun('x', 1, nameIn(1)), true)
})

/** A put that restores an object with the rows that were staged under `born`. */
function restore(key: Key, born = BORN) {
  const version = { kind: 'value', dot: { actor: BORN, counter: 1 }, born, writtenAt: 0 } as const
  const restored = {
    ...EMPTY_RECORD,
    context: { [BORN]: 1 },
    siblings: [{ ...version, state: encodeValue(1) }]
  }
  return { op: 'put', key, restored, conditions: {} } as const
}

/** Has the stand-in for the objects core store imports too. */
function takeImports(cluster: Cluster): void {
  cluster.run = (event) =>
    run(
      altered(event, {
        request: 'restored' in event.request ? { ...PUT, key: event.request.key } : event.request
      })
    )
}

test('a stranger can neither add sends to an outbox nor take them out', () => {
  const cluster = started()
  const group = groupOf(SENDER, 2)
  const member = MEMBERS[group]?.[1] as NodeId
  // Without a pause, the webhook would fail at once, because the nodes have no destinations.
  ask(cluster, member, { kind: 'step', group, cut: BORN, step: 'importing', leaseMs: 600_000 })
  assert.ok(cluster.request('x', { ...PUT, key: SENDER }).ok)
  const cancel = { kind: 'cancel', key: SENDER, withMessages: true } as const
  const serials = [serialOf(1, 0)]
  for (const question of [
    cancel,
    { kind: 'resend', group, sends: [] },
    { kind: 'keep', group, letters: [] },
    { kind: 'revive', group, serials, withNewIds: true },
    { kind: 'discard', group, serials }
  ] as const)
    assert.equal(ask(cluster, 'x', question), 'NOT_A_HOME', question.kind)
  // Here an import sends a webhook too. That of an operator would also cancel the first one.
  takeImports(cluster)
  assert.ok(cluster.request('x', restore(SENDER)).ok)
  assert.deepEqual(ask(cluster, member, cancel), { kind: 'count', count: 2 })
})

test('a stranger can neither pause a group, nor end the pause of a member', (t) => {
  const cluster = started({ shop: ['*'] })
  const group = groupOf(SENDER, 2)
  const member = MEMBERS[group]?.[1] as NodeId
  const step = (node: NodeId, step: (typeof CUT_STEPS)[number], leaseMs: number, cut = BORN) =>
    (ask(cluster, node, { kind: 'step', group, cut, step, leaseMs }) as { count: number }).count
  const posts = t.mock.method(NodeTransport.prototype, 'post')
  /** Whether a new webhook is held back. */
  const isPaused = (): boolean => {
    const before = posts.mock.callCount()
    assert.ok(cluster.request('x', { ...PUT, key: SENDER }).ok)
    cluster.pass(500)
    ask(cluster, member, { kind: 'cancel', key: SENDER, withMessages: true })
    return posts.mock.callCount() === before
  }
  // The stranger's import continues, and its backup learns that it has no snapshot.
  for (const name of CUT_STEPS) {
    assert.equal(step('x', name, 600_000), name === 'importing' ? 1 : 0)
    assert.equal(isPaused(), false, name)
  }
  step(member, 'importing', 600_000)
  step('x', 'kept', 0)
  // A group keeps only a few snapshots.
  for (const digit of '12345') step('x', 'paused', 900_000, digit.repeat(16))
  assert.equal(isPaused(), true)
  assert.equal(step(member, 'importing', 0), 1)
  assert.equal(isPaused(), false)
  assert.ok(
    step('x', 'paused', 0, '0000010000000000') >= 2 ** 40,
    'an import still raises the revisions'
  )
})

test('a stranger cannot make a request in the name of an object, nor end a connection', () => {
  const cluster = started()
  const callers: unknown[] = []
  cluster.run = (event) => {
    callers.push(event.caller.object)
    run(event)
  }
  const request = { op: 'get', key: orderedKey(nameIn(0)) } as const
  const send = () =>
    cluster.answer<ClientResponse>('x', (core, done) =>
      core.request(request, { id: 'x', object: 'bank/1' }, done)
    )
  const refused = send()
  assert.equal(refused.ok || refused.failure.code, 'CALLER_UNPROVEN')
  // Nor through a follower.
  const query = { kind: 'request', request, caller: { id: 'x', object: 'bank/1' } } as const
  for (const [id, node] of [...'abc'].entries())
    cluster.inject('x', node, { type: 'ask', group: 0, epoch: 0, origin: 'x', id, query })
  const leave = { id: 'x', connection: { id: BORN, event: 'leave' } } as const
  cluster.answer('x', (core, done) => core.request(request, leave, done))
  assert.deepEqual(callers, [])
  cluster.isOpen = false
  assert.ok(send().ok)
  assert.deepEqual(callers, ['bank/1'])
})

test("a stranger cannot replace the rows of another node's import", () => {
  const cluster = started()
  takeImports(cluster)
  const [key, token] = [orderedKey(nameIn(0)), stagingToken('7', 0)]
  const stage = (node: NodeId, name: string) =>
    ask(cluster, node, {
      kind: 'stage',
      key,
      after: undefined,
      token,
      rows: [{ key: name, value: encodeValue(1) }]
    })
  for (const importer of ['b', 'd']) {
    stage(importer, importer)
    stage('x', 'forged')
    assert.ok(cluster.request(importer, restore(key, token)).ok)
    const page = ask(cluster, 'b', { kind: 'rows', key, span: spanOfRows({}), limit: 10 })
    assert.deepEqual(
      (page as RowsPage).rows.map((row) => row.key),
      [importer]
    )
  }
})

test('an answer with a later epoch makes no member resign', () => {
  const cluster = started()
  const result = { kind: 'elsewhere', mayHaveRun: false } as const
  for (const node of 'abc')
    cluster.inject('x', node, { type: 'answer', group: 0, epoch: 7, origin: 'x', id: 1, result })
  assert.ok(cluster.request('d', { ...PUT, key: orderedKey(nameIn(0)) }).ok)
})
