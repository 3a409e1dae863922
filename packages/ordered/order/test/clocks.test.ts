// Promises that depend on a group's two clocks (objects/group-clock.ts), under wrong clocks and
// across a change of leader.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Page } from '../src/questions.ts'
import { Cluster, NODES } from './cluster.ts'
import { PUT } from './odd-messages.ts'

test('a retry gets the first answer although the clocks of the group are damaged', () => {
  const cluster = new Cluster({ receiptMs: 10_000 })
  cluster.request('a', PUT)
  cluster.pass(25_000)
  const first = cluster.request('a', PUT, 'once')
  cluster.pass(1_500)
  for (const node of NODES) {
    // This key holds the clocks of group 0 (`KEYS.clocks` in objects/format.ts).
    assert.ok(cluster.disks.get(node)?.values.has('G\0dc'))
    cluster.disks.get(node)?.values.set('G\0dc', new Uint8Array(0))
    cluster.start(node)
  }
  assert.ok(first.ok)
  assert.deepEqual(cluster.request('b', PUT, 'once'), first)
})

test('an object that a listing has shown as expired stays so under a leader with a slower clock', () => {
  const cluster = new Cluster()
  cluster.request('a', { ...PUT, expiresAt: cluster.aheadMs + 60_000 })
  cluster.pass(1_000)
  cluster.aheadMs += 100_000
  const listing = { prefix: '', after: '', limit: 5, withRecords: false }
  const page = cluster.answer<unknown>('a', (core, done) =>
    core.ask({ kind: 'list', group: 0, ...listing }, done)
  )
  assert.deepEqual((page as Page).objects, [])
  cluster.stop('a')
  cluster.aheadMs -= 100_000
  const response = cluster.request('b', { op: 'get', key: PUT.key })
  assert.ok(response.ok && response.op === 'get')
  assert.deepEqual(response.replies, [])
})

const HOUR = 3_600_000

/** Takes a lock with a lifetime, through a node. */
function lock(cluster: Cluster, node: string, ttlMs: number): void {
  assert.ok(cluster.request(node, { ...PUT, expiresAt: cluster.wall(node) + ttlMs }).ok)
}

function isLocked(cluster: Cluster): boolean {
  const response = cluster.request('b', { op: 'get', key: PUT.key })
  assert.ok(response.ok && response.op === 'get')
  return response.replies.length > 0
}

// `a` is the first leader.
for (const wrong of NODES)
  for (const byMs of [2 * HOUR, -2 * HOUR, 50_000, -50_000])
    for (const when of ['from the start', 'before the put', 'after the put'])
      for (const failsOver of [false, true])
        test(`a lifetime ends on time with ${wrong} off by ${byMs} ms ${when}${failsOver ? ', under a new leader' : ''}`, () => {
          const cluster = new Cluster()
          if (when === 'from the start') cluster.skews.set(wrong, byMs)
          cluster.request('b', PUT)
          cluster.pass(1_000)
          if (when === 'before the put') cluster.skews.set(wrong, byMs)
          const end = cluster.now + 15_000
          lock(cluster, wrong, 15_000)
          cluster.skews.set(wrong, byMs)
          if (failsOver) cluster.stop('a')
          assert.ok(isLocked(cluster))
          cluster.pass(end - 1_000 - cluster.now)
          assert.ok(isLocked(cluster))
          cluster.pass(2_500)
          assert.ok(!isLocked(cluster))
        })

test('a very fast clock at the leader ends no lifetime, and does not stop the group', () => {
  const cluster = new Cluster()
  lock(cluster, 'b', HOUR)
  for (let minutes = 1; minutes < 100; minutes++) {
    cluster.skews.set('a', minutes * 60_000)
    assert.ok(isLocked(cluster))
    cluster.pass(50)
  }
})

test('clocks that are wrong one after the other make no majority', () => {
  const cluster = new Cluster()
  lock(cluster, 'b', HOUR)
  for (const node of [...NODES, ...NODES.toReversed()]) {
    cluster.skews.clear()
    cluster.skews.set(node, 2 * HOUR)
    assert.ok(isLocked(cluster))
    cluster.pass(1_000)
  }
})

for (const changed of ['abc', 'ab', 'bc'])
  test(`the time follows the clocks of ${changed}`, () => {
    const cluster = new Cluster()
    lock(cluster, 'b', HOUR)
    cluster.pass(30_000)
    for (const node of changed) cluster.skews.set(node, 2 * HOUR)
    // The leader notices its own jump at once, and those of others with its next heartbeat.
    if (!changed.includes('a')) cluster.pass(10_500)
    assert.ok(!isLocked(cluster))
  })
