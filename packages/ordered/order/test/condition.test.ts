// Tests the condition of the groups, which the metrics show: it reflects faults, and measuring it
// does not wake a quiescent group.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue, orderedKey } from '@halley/model'
import type { Condition } from '../src/condition.ts'
import { ORDER_DEFAULTS } from '../src/options.ts'
import type { GroupView } from '../src/origin/status-poll.ts'
import { Cluster } from './cluster.ts'

const { restMs } = ORDER_DEFAULTS
const PUT = { op: 'put', key: orderedKey('k'), value: encodeValue('x'.repeat(1_000)) } as const

function conditionAt(cluster: Cluster, node: string): Condition {
  return cluster.answer(node, (core, done) => done(core.condition))
}

test('a quiescent group is whole and keeps quiescent, and is short once a member is silent', () => {
  const cluster = new Cluster()
  assert.ok(cluster.request('b', PUT).ok)
  cluster.pass(3 * restMs + 1_000)
  const before = cluster.sent.length
  for (let second = 0; second < restMs / 1_000; second++) {
    assert.equal(conditionAt(cluster, 'a').short, 0)
    cluster.pass(1_000)
  }
  assert.equal(cluster.sent.length - before, 4, 'one heartbeat to each follower, and its answer')
  cluster.stop('c')
  cluster.pass(restMs + 3_000)
  assert.equal(conditionAt(cluster, 'a').short, 1)
})

test('a follower counts the stored bytes too', () => {
  const cluster = new Cluster({ storageBytes: 2_000 })
  assert.ok(cluster.request('b', PUT).ok)
  cluster.pass(2_000)
  const { storedBytes, storageUsed } = conditionAt(cluster, 'c')
  assert.ok(storedBytes > 1_000)
  assert.equal(storageUsed, storedBytes / 2_000)
})

test('an object that is due and has not been woken is late', () => {
  const cluster = new Cluster()
  assert.ok(cluster.request('b', { ...PUT, expiresAt: cluster.aheadMs + 60_000 }).ok)
  cluster.pass(2_000)
  assert.equal(conditionAt(cluster, 'a').lateMs, 0)
  // Time passes without a tick of the cores, as in a node that is stuck.
  cluster.now += 120_000
  assert.ok(conditionAt(cluster, 'a').lateMs > 50_000)
})

test('a status poll does not take a member for current that has stopped a moment ago', () => {
  const cluster = new Cluster()
  assert.ok(cluster.request('b', PUT).ok)
  cluster.pass(2_000)
  cluster.stop('c')
  const [group] = cluster.answer<readonly GroupView[]>('b', (core, done) => core.statusPoll(done))
  assert.equal(group?.members.find(({ node }) => node === 'c')?.state, 'silent')
})
