// No voluntary step lowers the number of failures that a group survives, and a disk that was rolled
// back costs no write.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeValue, encodeValue, type NodeId, orderedKey } from '@halley/model'
import type { GroupView } from '../src/origin/status-poll.ts'
import { Cluster } from './cluster.ts'

const key = orderedKey('k')
const put = (value: string) => ({ op: 'put', key, value: encodeValue(value) }) as const

function formed(nodes: string, options = {}): Cluster {
  const cluster = new Cluster({ placement: 'ring', ...options }, [...nodes])
  assert.ok(cluster.request('a', put('free')).ok)
  cluster.pass(5_000)
  return cluster
}

function membersAfter(cluster: Cluster, ms: number, at: NodeId = 'a'): string {
  cluster.pass(ms)
  const [group] = cluster.answer<readonly GroupView[]>(at, (core, done) => core.statusPoll(done))
  return (group?.members.map(({ node }) => node) ?? []).sort().join('')
}

test('a node that leaves keeps its vote while its successor is paused', () => {
  const cluster = formed('abcd')
  cluster.stop('d')
  cluster.left.add('c')
  assert.equal(membersAfter(cluster, 200_000), 'abc')
  cluster.start('d')
  assert.equal(membersAfter(cluster, 25_000), 'abd')
})

test('it also keeps it while it is paused itself', () => {
  const cluster = formed('abcd')
  for (const node of 'cd') cluster.stop(node)
  cluster.left.add('c')
  assert.equal(membersAfter(cluster, 30_000), 'abc')
})

test('of two nodes that leave at once, only one is let go if there is one successor', () => {
  const cluster = formed('abcd')
  for (const node of 'bc') cluster.left.add(node)
  assert.match(membersAfter(cluster, 30_000), /^a[bc]d$/)
})

test('a member that is down and removed goes at once if the ring has no successor', () => {
  const cluster = formed('abc')
  cluster.stop('c')
  cluster.left.add('c')
  assert.equal(membersAfter(cluster, 15_000), 'ab')
})

test('four members shrink to three, which survive as many failures', () => {
  const cluster = formed('abcd', { quorum: { n: 5, r: 3, w: 3 } })
  cluster.left.add('d')
  assert.equal(membersAfter(cluster, 15_000), 'abc')
})

test('a node that is started with a smaller N than the others does not cut the group down', () => {
  const cluster = formed('abc')
  cluster.misfits.add('a')
  cluster.start('a', { quorum: { n: 1, r: 1, w: 1 } })
  assert.equal(membersAfter(cluster, 30_000, 'b'), 'abc')
})

test('a new group serves although all its members have another N than the cluster', () => {
  const cluster = new Cluster({ placement: 'ring' }, [...'abcd'])
  for (const node of 'abc') cluster.misfits.add(node)
  for (const value of ['first', 'second']) {
    assert.ok(cluster.request('d', put(value)).ok)
    cluster.pass(20_000)
  }
})

test('two members with another N pass the leadership on to the third, which replaces a member', () => {
  const cluster = formed('abcde')
  for (const node of 'ab') cluster.misfits.add(node)
  cluster.left.add('a')
  assert.equal(membersAfter(cluster, 60_000, 'c'), 'bcd')
})

test('a member on a snapshot of its disk elects nobody who lacks a write that a running member has', () => {
  for (const [rolledBack, lagging, holder] of ['abc', 'acb', 'bca', 'cba'])
    for (let starts = 0; starts < 5; starts++) {
      const cluster = formed('abc')
      const { values } = cluster.disks.get(rolledBack as string) ?? assert.fail()
      const snapshot = new Map(values)
      cluster.stop(lagging as string)
      assert.ok(cluster.request(holder as string, put('sold')).ok)
      values.clear()
      for (const [name, value] of snapshot) values.set(name, value)
      // Each start draws other election timeouts.
      for (let start = 0; start <= starts; start++) for (const node of 'abc') cluster.start(node)
      const got = cluster.request(lagging as string, { op: 'get', key })
      const value = got.ok && got.op === 'get' && got.replies[0]?.value
      assert.equal(
        value && decodeValue(value),
        'sold',
        `${rolledBack} is rolled back, and ${lagging} lags`
      )
    }
})

test('a majority that has restarted serves within 3 s without the third member', () => {
  for (let starts = 0; starts < 10; starts++) {
    const cluster = formed('abc')
    cluster.stop('a')
    for (let start = 0; start <= starts; start++) for (const node of 'bc') cluster.start(node)
    const since = cluster.now
    assert.ok(cluster.request('b', put('sold')).ok)
    assert.ok(cluster.now - since < 3_000, `${cluster.now - since} ms`)
  }
})
