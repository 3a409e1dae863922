// A leader looks for the saved values of ended snapshots only while there may be some.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { under } from '@halley/model'
import { groupKeys } from '../src/disk/layout.ts'
import { KEYS } from '../src/objects/format.ts'
import { Cluster } from './cluster.ts'
import { PUT } from './odd-messages.ts'

test('the values that a snapshot has saved stay until its lease ends, and are removed then', () => {
  const cluster = new Cluster()
  const saved = () => cluster.disks.get('a')?.scan(under(groupKeys(0).state + KEYS.saved)).length
  cluster.request('a', PUT)
  for (const cut of ['0'.repeat(16), '1'.repeat(16)]) {
    cluster.pass(2_000)
    for (const step of ['paused', 'marked', 'kept'] as const)
      cluster.answer('a', (core, done) =>
        core.ask({ group: 0, kind: 'step', cut, step, leaseMs: 5_000 }, done)
      )
    assert.ok(cluster.request('a', PUT).ok)
    cluster.pass(3_000)
    assert.notEqual(saved(), 0)
    cluster.pass(5_000)
    assert.equal(saved(), 0)
  }
})
