// Groups without requests send few heartbeats. That must delay neither a failover nor the news of a
// silent member.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue, orderedKey } from '@halley/model'
import { ORDER_DEFAULTS } from '../src/options.ts'
import type { GroupView } from '../src/origin/status-poll.ts'
import { Cluster } from './cluster.ts'

const { restMs } = ORDER_DEFAULTS
const PUT = { op: 'put', key: orderedKey('k'), value: encodeValue(1) } as const

/** The leader is `a`. */
function quiesced(lifetimeMs?: number): Cluster {
  const cluster = new Cluster()
  const lifetime = lifetimeMs === undefined ? {} : { expiresAt: cluster.aheadMs + lifetimeMs }
  assert.ok(cluster.request('b', { ...PUT, ...lifetime }).ok)
  cluster.pass(3 * restMs + 1_000)
  return cluster
}

function messagesWithin(cluster: Cluster, ms: number): number {
  const before = cluster.sent.length
  cluster.pass(ms)
  return cluster.sent.length - before
}

test('a quiescent group sends each follower one heartbeat in `restMs`, and keeps its leader', () => {
  assert.equal(messagesWithin(quiesced(), 10 * restMs), 10 * 2 * 2)
})

test('a request is answered within 3 s although the quiescent leader has fallen silent', () => {
  for (let phase = 0; phase < restMs; phase += 950) {
    const cluster = quiesced()
    cluster.pass(phase)
    cluster.stop('a')
    const since = cluster.now
    assert.ok(cluster.request('c', PUT).ok)
    assert.ok(cluster.now - since < 3_000, `${cluster.now - since} ms`)
  }
})

test('a silent leader is replaced without any request', () => {
  const cluster = quiesced()
  cluster.stop('a')
  const before = cluster.sent.length
  cluster.pass(restMs + 3_000)
  assert.ok(
    cluster.sent
      .slice(before)
      .some(({ message }) => message.type === 'raft' && message.rpc.type === 'append')
  )
})

test('a status poll names the member that fell silent while the group was quiescent', () => {
  const cluster = quiesced()
  cluster.stop('c')
  const [group] = cluster.answer<readonly GroupView[]>('b', (core, done) => core.statusPoll(done))
  assert.equal(group?.members.find(({ node }) => node === 'c')?.state, 'silent')
  assert.equal(group?.members.find(({ node }) => node === 'b')?.state, 'current')
})

test('a group stops quiescent well before one of its objects is due', () => {
  const cluster = quiesced(10 * restMs)
  assert.equal(messagesWithin(cluster, 4 * restMs), 4 * 2 * 2)
  cluster.pass(2 * restMs)
  assert.ok(messagesWithin(cluster, 2_000) >= 4 * 2)
})
