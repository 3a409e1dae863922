// What a modified node can ask of a coordinator on an open network. The homes are A, B and C.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { encodeValue } from '@halley/model'
import { Cluster } from '../../../../test/support/cluster.ts'
import { told } from './words.ts'

it('a node that is no replica, and never returns a lock, delays one write, and is then lent no lock', () => {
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

it('the coordinator refuses a login that another node claims, unless all nodes are trusted', () => {
  const usersSeen = (isOpenNetwork: boolean): string[] => {
    const seen: string[] = []
    const cluster = new Cluster('ABCDE', {
      isOpenNetwork,
      handlers: (invocation) => {
        if ('caller' in invocation && invocation.caller.user) seen.push(invocation.caller.user)
        return { handlers: ['onGet'] }
      }
    })
    cluster.request('A', { op: 'put', key: 'k', code: 'export default {}', value: encodeValue({}) })
    const caller = { id: 'E', login: { user: 'boss' } }
    cluster.forge('E', 'A', { type: 'request', id: 100, request: { op: 'get', key: 'k' }, caller })
    cluster.rest(1_000)
    return seen
  }
  assert.deepEqual([usersSeen(false), usersSeen(true)], [['boss'], []])
})

it('only a node near an object may call in its name, unless all nodes are trusted', () => {
  const callersSeen = (isOpenNetwork: boolean): string[] => {
    const seen: string[] = []
    const cluster = new Cluster('ABCDE', {
      isOpenNetwork,
      handlers: (invocation) => {
        if ('caller' in invocation && invocation.caller.object === 'bank')
          seen.push(invocation.caller.id)
        return { handlers: ['onGet'] }
      }
    })
    cluster.placementChanged('ABCD')
    const code = 'export default {}'
    assert.equal(
      told(cluster.request('A', { op: 'put', key: 'k', code, value: encodeValue({}) })),
      'ok'
    )
    for (const [id, from] of [...'DE'].entries())
      for (const via of [undefined, 'checked'] as const)
        cluster.forge(from, 'A', {
          type: 'request',
          id: 2 * id + (via ? 101 : 100),
          request: { op: 'get', key: 'k' },
          caller: { id: from, object: 'bank' },
          ...(via && { via })
        })
    cluster.rest(10_000)
    assert.equal(cluster.open, 0)
    return [...new Set(seen)].sort()
  }
  assert.deepEqual([true, false].map(callersSeen), [['D'], ['D', 'E']])
})
