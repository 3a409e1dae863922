// A node of the key's list that borrows its lock again and again, and never gives it back. The homes are A, B and C.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Cluster } from '../../../../test/support/cluster.ts'
import { told } from './words.ts'

it('a node that is no replica delays one write, and is then lent no lock', () => {
  const cluster = new Cluster('ABCDE', { isOpenNetwork: true })
  const waits = [1, 2, 3].map((id) => {
    cluster.forge('E', 'A', { type: 'lock', id, key: 'k' })
    cluster.rest(10)
    const start = cluster.now
    assert.equal(told(cluster.put('A', 'k', id)), 'ok')
    return cluster.now - start > 1_000
  })
  assert.deepEqual(waits, [true, false, false])
})
