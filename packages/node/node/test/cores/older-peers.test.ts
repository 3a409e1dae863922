// A peer of the previous release is sent no form that it would refuse.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OLDEST_PEER, ownPeerVersion } from '@halley/membership'
import { isConflict } from '@halley/model'
import { Cluster } from '../../../../../test/support/cluster.ts'

test('only a peer of this release learns which siblings yield', () => {
  const cluster = new Cluster('AB', { quorum: { n: 1, r: 1, w: 1 } })
  cluster.list = ['B']
  cluster.cut('A', 'B')
  cluster.put('B', 'k', 'earlier')
  cluster.list = ['A']
  cluster.put('A', 'k', 'later')
  cluster.heal('A', 'B')
  cluster.rest(5_000)
  cluster.forge('B', 'A', { type: 'write', id: 1, key: 'k', record: cluster.held('B', 'k') })

  // A has two siblings, of which the earlier yields. A peer that is not told so sees a conflict.
  const isConflictAtB = [ownPeerVersion('new'), OLDEST_PEER].map((version) => {
    cluster.feed('A', { type: 'peer.connected', peer: 'B', version })
    // A retry goes to the coordinator.
    const attempt = { id: version.version, scope: '' }
    const response = cluster.request('B', { op: 'get', key: 'k' }, { id: 'B', attempt })
    assert.ok(response.ok && response.op === 'get')
    assert.deepEqual([response.coordinator, response.replies.length], ['A', 2])
    return isConflict(response.replies)
  })
  assert.deepEqual(isConflictAtB, [false, true])
})
