// Among strangers, a node that is no member has no power over a group. The members are a, b and c;
// d is a client's node, and x lies.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ClientResponse, decodeValue, encodeValue, type NodeId } from '@halley/model'
import { membersOn } from '../src/disk/members.ts'
import type { GroupMessage, GroupMessageBody } from '../src/group-messages.ts'
import type { GroupView } from '../src/origin/status-poll.ts'
import { BORN, Cluster, NODES } from './cluster.ts'
import { PUT } from './odd-messages.ts'

const GET = { op: 'get', key: PUT.key } as const
const LIAR = `${BORN}x`
const FAR = { term: 99, index: 1_000 }
const ALONE = { voters: [LIAR] }

function started(isOpen: boolean): Cluster {
  const cluster = new Cluster({}, [...NODES, 'd', 'x'])
  cluster.isOpen = isOpen
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(5_000)
  cluster.stop('x')
  return cluster
}

function answerIn(response: ClientResponse | undefined): unknown {
  if (!response?.ok) return response?.failure.code
  return response.op === 'get' && response.replies[0]
    ? decodeValue(response.replies[0].value)
    : 'not found'
}

/** The id of the member at `node`. It is no secret: any node that asks is told it. */
function memberAt(cluster: Cluster, node: NodeId): string {
  const { message } = cluster.sent.findLast(
    ({ from, message }) => from === node && message.type === 'raft'
  )!
  return (message as GroupMessage & { type: 'raft' }).from
}

/** The liar repeats its messages, for longer than any node waits for witnesses. */
function insist(
  cluster: Cluster,
  nodes: readonly NodeId[],
  lie: (to: NodeId) => GroupMessageBody
): void {
  const lies = nodes.map((to) => [to, { group: 0, epoch: 0, ...lie(to) }] as const)
  for (let times = 0; times < 30; times++) {
    for (const [to, message] of lies) cluster.inject('x', to, message)
    cluster.pass(250)
  }
}

const emptySnapshot = (cluster: Cluster) => (node: NodeId) =>
  ({
    type: 'raft',
    from: LIAR,
    to: memberAt(cluster, node),
    rpc: {
      type: 'snapshot',
      term: FAR.term,
      round: 1,
      checkpoint: { ...FAR, members: { voters: NODES.map((one) => memberAt(cluster, one)) } },
      after: '',
      pairs: [],
      isLast: true
    }
  }) as const

const ATTACKS: Record<string, (cluster: Cluster) => void> = {
  'replace the state': (cluster) => insist(cluster, NODES, emptySnapshot(cluster)),
  'replace it during an election': (cluster) => {
    cluster.stop('a')
    insist(cluster, ['b', 'c'], emptySnapshot(cluster))
  },
  'replace it while the group has no majority': (cluster) => {
    for (const node of 'ab') cluster.stop(node)
    const lie = emptySnapshot(cluster)('c')
    for (let left = 2; left > 0; left--) insist(cluster, ['c'], () => lie)
    for (const node of 'ab') cluster.start(node)
  },
  'dismiss the members': (cluster) =>
    insist(cluster, NODES, (node) => ({
      type: 'dismiss',
      member: memberAt(cluster, node),
      term: FAR.term
    })),
  'announce a later epoch': (cluster) =>
    insist(cluster, NODES, () => ({ type: 'find', creates: false, epoch: 7 })),
  'pose as the leader': (cluster) => {
    const leading = { isServing: true, isFresh: true, states: [] }
    const status = { member: LIAR, term: FAR.term, last: FAR, members: ALONE, leader: 'x', leading }
    insist(cluster, ['d'], () => ({ type: 'found', status }))
  }
}

for (const [what, attack] of Object.entries(ATTACKS))
  test(`a node that is no member cannot ${what}, as it can where all nodes are trusted`, () => {
    const [guarded, trusting] = [true, false].map((isOpen) => {
      const cluster = started(isOpen)
      attack(cluster)
      return answerIn(cluster.request('d', GET))
    })
    assert.equal(guarded, 'v')
    assert.notEqual(trusting, 'v')
  })

test('it cannot depose the leader, nor begin a recovery during an election', () => {
  const cluster = started(true)
  const count = (is: (message: GroupMessage) => boolean) =>
    cluster.sent.filter(({ message }) => is(message)).length
  const isVote = (message: GroupMessage) => message.type === 'raft' && message.rpc.type === 'vote'
  const votes = count(isVote)
  insist(cluster, NODES, () => ({ type: 'invite', term: FAR.term }))
  insist(cluster, NODES, () => ({
    type: 'find',
    creates: false,
    stray: { member: LIAR, term: FAR.term }
  }))
  assert.equal(count(isVote), votes)
  cluster.stop('a')
  insist(cluster, ['b', 'c'], () => ({ type: 'recover', epoch: 7 }))
  assert.equal(
    count(({ epoch }) => epoch > 0),
    0
  )
})

test('it cannot recover a group in a partition, as a member can', () => {
  const cluster = started(true)
  const isRecovered = () =>
    cluster.sent.some(({ from, message }) => from === 'c' && message.epoch > 0)
  for (const node of 'ab') cluster.stop(node)
  insist(cluster, ['c'], () => ({ type: 'recover', epoch: 7 }))
  assert.equal(isRecovered(), false)
  cluster.at('c', (core) => core.recover(() => {}))
  cluster.pass(10_000)
  assert.equal(answerIn(cluster.request('d', GET)), 'v')
})

test('nor can a former member, such as the creator of the group', () => {
  const cluster = new Cluster({}, [...'abcd'])
  cluster.isOpen = true
  cluster.listOf = () => [...'bcda']
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(30_000)
  for (const node of 'bc') cluster.stop(node)
  cluster.pass(60_000)
  cluster.at('a', (core) => core.recover(() => {}))
  cluster.pass(30_000)
  assert.ok(cluster.sent.some(({ from, message }) => from === 'a' && message.type === 'recover'))
  assert.ok(!cluster.sent.some(({ from, message }) => from === 'd' && message.epoch > 0))
})

test('while all members are down, it takes a modified node near the group to begin it again', () => {
  const outcomeOf = (list: string, modified: NodeId[]) => {
    const cluster = new Cluster({}, [...'abcdex'])
    cluster.isOpen = true
    cluster.listOf = () => [...list]
    cluster.modified = modified
    assert.ok(cluster.request('a', PUT).ok)
    cluster.pass(601_000)
    for (const node of NODES) cluster.stop(node)
    cluster.at('x', (core) => core.recover(() => {}))
    cluster.pass(30_000)
    const meanwhile = answerIn(cluster.request('d', GET))
    for (const node of NODES) cluster.start(node)
    cluster.pass(30_000)
    return [meanwhile, answerIn(cluster.request('d', GET))]
  }
  assert.deepEqual(outcomeOf('abcdex', []), ['NO_MAJORITY', 'v'])
  assert.deepEqual(outcomeOf('abcde', ['x']), ['NO_MAJORITY', 'v'])
  assert.deepEqual(outcomeOf('abcdex', ['x']), ['not found', 'not found'])
})

const FOUR = { quorum: { n: 4, r: 3, w: 3 } }

/**
 * The only voter, a, is lost before its learners have votes. Of these, b and c have its log, and y
 * has nothing.
 */
function withOnlyLearners(
  cluster: Cluster,
  begin: () => void,
  named = ['x']
): GroupView | undefined {
  cluster.listOf = () => [...'abcyx']
  cluster.isCut = (_, to, messages) => to === 'y' && messages.some(({ type }) => type === 'raft')
  begin()
  cluster.pass(10_000, () => [...'bcy'].every((node) => membersAt(cluster, node) === 1))
  cluster.pass(300)
  cluster.stop('a')
  cluster.isOpen = true
  cluster.named = named
  cluster.isCut = () => false
  cluster.pass(30_000)
  for (const node of 'bcy') assert.equal(membersAt(cluster, node), 1)
  const [group] = cluster.answer<readonly GroupView[]>('x', (core, done) => core.recover(done))
  assert.equal(group?.state, 'lost')
  return group
}

test('a named node begins a group again whose creator was lost before it had formed', () => {
  const cluster = new Cluster(FOUR, [...'abcyx'])
  const group = withOnlyLearners(cluster, () =>
    cluster.at('a', (core) => core.request(PUT, { id: 'a' }, () => {}))
  )
  assert.deepEqual([group?.survivor, group?.revision], [undefined, 0])
  cluster.pass(30_000)
  assert.ok(cluster.request('b', PUT).ok)
  for (const node of 'bcyx') assert.equal(answerIn(cluster.request(node, GET)), 'v')
})

test('but not one whose learners hold the objects of an earlier epoch', () => {
  const cluster = new Cluster(FOUR, [...'adefbcyx'])
  assert.ok(cluster.request('a', PUT).ok)
  cluster.pass(5_000)
  for (const node of 'def') cluster.stop(node)
  cluster.pass(10_000)
  const group = withOnlyLearners(cluster, () => cluster.at('a', (core) => core.recover(() => {})))
  assert.match(group?.survivor ?? 'none', /^[bc]$/)
})

function afterSingleVoter(named: NodeId[]): GroupView | undefined {
  const cluster = new Cluster({ quorum: { n: 1, r: 1, w: 1 } }, [...'abcyx'])
  assert.ok(cluster.request('a', PUT).ok)
  const restart = () => {
    for (const node of 'abcyx') cluster.start(node, FOUR)
  }
  return withOnlyLearners(cluster, restart, named)
}

test('nor one that has served with a single voter', () => {
  assert.match(afterSingleVoter(['x'])?.survivor ?? 'none', /^[bc]$/)
})

test('a named learner without a log is no survivor, so the plan says that the group would begin empty', () => {
  const group = afterSingleVoter(['x', 'y'])
  assert.deepEqual([group?.survivor, group?.revision], [undefined, 0])
})

test('a node far from a group can create it', () => {
  const cluster = new Cluster({}, [...'abcdx'])
  cluster.isOpen = true
  cluster.listOf = () => [...'bcd']
  cluster.stop('a')
  assert.ok(cluster.request('x', PUT).ok)
  assert.equal(answerIn(cluster.request('d', GET)), 'v')
})

test('it cannot answer a query that was sent to another node', () => {
  const cluster = started(true)
  const answered = cluster.request('d', GET)
  assert.ok(answered.ok && answered.op === 'get')
  const answers: ClientResponse[] = []
  cluster.isCut = (from) => from === 'd'
  cluster.at('d', (core) =>
    core.request(GET, { id: 'd' }, (response) => void answers.push(response))
  )
  const { id } = cluster.sent.findLast(({ message }) => message.type === 'ask')!.message as {
    id: number
  }
  const response = {
    ...answered,
    replies: [{ ...answered.replies[0]!, value: encodeValue('forged') }]
  }
  const result = { kind: 'response', response, isRecorded: false } as const
  cluster.inject('x', 'd', { type: 'answer', group: 0, epoch: 0, origin: 'd', id, result })
  cluster.isCut = () => false
  cluster.pass(5_000)
  assert.deepEqual(answers.map(answerIn), ['v'])
})

test('former members that return do not keep the clients from a leader that they have never known', () => {
  const cluster = new Cluster({}, [...'abcdefg'])
  cluster.isOpen = true
  assert.ok(cluster.request('a', PUT).ok)
  for (const node of NODES) {
    cluster.stop(node)
    cluster.pass(25_000)
  }
  for (const node of [...'abg']) cluster.start(node)
  assert.equal(answerIn(cluster.request('g', GET)), 'v')
})

/** While c is down, d takes the place of the list's last node. */
function changedWithoutC(list: string): Cluster {
  const cluster = started(true)
  cluster.stop('c')
  cluster.listOf = () => [...list]
  cluster.pass(10_000)
  const [group] = cluster.answer<readonly GroupView[]>('d', (core, done) => core.statusPoll(done))
  assert.deepEqual(group?.members.map(({ node }) => node).sort(), [...list.slice(0, 3)].sort())
  return cluster
}

const membersAt = (cluster: Cluster, node: NodeId): number => membersOn(cluster.disks.get(node)!)

for (const [role, former, staying] of [
  ['follower', 'b', 'a'],
  ['leader', 'a', 'b']
] as const) {
  const list = `${staying}dc${former}`

  test(`a former ${role} names its successor to a member that has missed the change`, () => {
    const cluster = changedWithoutC(list)
    cluster.stop(staying)
    cluster.start('c')
    cluster.pass(15_000)
    assert.equal(answerIn(cluster.request('d', GET)), 'v')
  })

  test(`a former ${role} is dismissed once that member has caught up`, () => {
    const cluster = changedWithoutC(list)
    cluster.start('c')
    cluster.pass(15_000)
    assert.equal(membersAt(cluster, former), 0)
  })

  test(`a former ${role} is dismissed at once if it leaves, or if all nodes are trusted`, () => {
    for (const isOpen of [true, false]) {
      const cluster = changedWithoutC(list)
      assert.equal(membersAt(cluster, former), 1)
      cluster.isOpen = isOpen
      if (isOpen) cluster.left.add(former)
      cluster.pass(3_000)
      assert.equal(membersAt(cluster, former), 0)
    }
  })
}

test('a former member that is down is not waited for', () => {
  const cluster = started(true)
  cluster.stop('c')
  cluster.sent.length = 0
  cluster.pass(25_000)
  assert.ok(cluster.sent.some(({ to, message }) => to === 'c' && message.type === 'dismiss'))
})

test('a leader that stops while a voter is down does not wait long for its dismissal', () => {
  const cluster = started(true)
  cluster.start('x')
  cluster.stop('c')
  cluster.pass(2_000)
  const askedAt = cluster.now
  assert.equal(
    cluster.answer<number>('a', (core, done) => core.stop(done)),
    0
  )
  assert.ok(cluster.now - askedAt < 4_000, `it took ${cluster.now - askedAt} ms`)
})

test('a former member that has lost its disk is not kept', () => {
  const cluster = changedWithoutC('adcb')
  cluster.disks.get('b')!.values.clear()
  cluster.start('b')
  cluster.sent.length = 0
  cluster.pass(2_000)
  assert.ok(cluster.sent.some(({ to, message }) => to === 'b' && message.type === 'dismiss'))
})
