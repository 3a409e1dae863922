// Promises that depend on a group's two clocks (objects/store.ts), across a change of leader.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Page } from '../src/notes.ts'
import { Cluster, NODES } from './cluster.ts'
import { PUT } from './odd-notes.ts'

test('a retry gets the first answer although the clocks of the group are damaged', () => {
  const cluster = new Cluster({ receiptMs: 10_000 })
  cluster.request('a', PUT)
  cluster.pass(25_000)
  const first = cluster.request('a', PUT, 'once')
  cluster.pass(1_500)
  for (const node of NODES) {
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
  const page = cluster.answer<unknown>('a', (core, done) => core.list(0, listing, done))
  assert.deepEqual((page as Page).objects, [])
  cluster.stop('a')
  cluster.aheadMs -= 100_000
  const response = cluster.request('b', { op: 'get', key: PUT.key })
  assert.ok(response.ok && response.op === 'get')
  assert.deepEqual(response.replies, [])
})
