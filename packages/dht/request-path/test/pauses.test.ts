// A node that was paused writes nothing for a request that is over. A, B and C are the homes of
// every key, and A is the coordinator.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { encodeValue } from '@halley/model'
import { Cluster } from '../../../../test/support/cluster.ts'
import { told, values } from './words.ts'

describe('after a pause, a coordinator does not write', () => {
  it('a put that the next coordinator has made, however long it then waits for its lock', () => {
    const cluster = new Cluster('ABCD', { coordinatorTimeoutMs: 20_000, requestTimeoutMs: 30_000 })
    cluster.forge('B', 'A', { type: 'lock', id: 1, key: 'k' })
    cluster.pause('A', 3_000)
    assert.equal(told(cluster.put('D', 'k', 'once')), 'ok')
    assert.equal(told(cluster.delete('D', 'k')), 'ok')
    cluster.rest(10_000)
    cluster.forge('B', 'A', { type: 'unlock', id: 1, key: 'k' })
    cluster.rest(100)
    assert.deepEqual(values(cluster.get('D', 'k')), [])
  })

  it('a put of its own client that has timed out meanwhile', () => {
    const cluster = new Cluster('ABC')
    cluster.put('A', 'k', 'earlier')
    // The answers to the put's read arrive during the pause, so A handles them before the timeout.
    for (const home of 'BC') cluster.pause(home, 20)
    const id = cluster.begin('A', { op: 'put', key: 'k', value: encodeValue('late') })
    cluster.rest(10)
    cluster.pause('A', 10_000)
    cluster.rest(11_000)
    assert.deepEqual(
      [told(cluster.response(id)), values(cluster.get('A', 'k'))],
      ['TIMEOUT', ['earlier']]
    )
  })
})
