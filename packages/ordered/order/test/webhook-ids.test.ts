// A group that continues from a copy of its disks numbers its sends as it did before. A destination
// must not take a new one for a duplicate.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ResultOf } from '../src/questions.ts'
import { Cluster, NODES, SENDER } from './cluster.ts'
import { PUT } from './odd-messages.ts'

function recover(cluster: Cluster): void {
  for (const node of ['b', 'c']) cluster.stop(node)
  cluster.pass(5_000)
  cluster.answer('a', (core, done) => core.recover(done))
  cluster.pass(5_000)
}

/** Twice restores the disks as they are now, and sends a webhook. */
function sendTwice(cluster: Cluster, prepare: () => void): void {
  const copies = [...cluster.disks.values()].map(({ values }) => [values, new Map(values)] as const)
  const [first, second] = [0, 1].map(() => {
    for (const [values, copy] of copies) {
      values.clear()
      for (const [key, value] of copy) values.set(key, value)
    }
    for (const node of NODES) cluster.start(node)
    prepare()
    assert.ok(cluster.request('a', { ...PUT, key: SENDER }).ok)
    const page = cluster.answer<unknown>('a', (core, done) =>
      core.ask({ group: 0, kind: 'sends' }, done)
    )
    return (page as ResultOf<'sends'>).sends[0] ?? assert.fail()
  })
  assert.equal(first?.serial, second?.serial)
  assert.notEqual(first?.id, second?.id)
}

test('a webhook gets a new id after all disks were restored', () => {
  const cluster = new Cluster()
  cluster.request('a', PUT)
  cluster.pass(5_000)
  sendTwice(cluster, () => cluster.pass(5_000))
})

test('a webhook gets a new id after a recovery from the same copy as an earlier one', () => {
  const cluster = new Cluster()
  cluster.request('a', PUT)
  cluster.pass(5_000)
  recover(cluster)
  for (const node of ['b', 'c']) cluster.start(node)
  cluster.pass(30_000)
  sendTwice(cluster, () => recover(cluster))
})
