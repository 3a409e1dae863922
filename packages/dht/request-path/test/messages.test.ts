// How many messages each kind of request takes among five nodes, with N = 3 and R = W = 2. Messages are most of a request's cost.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ClientResponse, encodeValue, type NodeId } from '@halley/model'
import { Cluster } from '../../../../test/support/cluster.ts'
import { sourceOf } from '../../model/test/words.ts'

type Request = (cluster: Cluster, origin: NodeId) => ClientResponse

const get =
  (key: string): Request =>
  (cluster, origin) =>
    cluster.get(origin, key)
const put =
  (key: string): Request =>
  (cluster, origin) =>
    cluster.put(origin, key, 1)
const set =
  (key: string): Request =>
  (cluster, origin) =>
    cluster.put(origin, key, 1, { over: 'set', conditions: {} })

/** The coordinator, another home, and a node that is no home. */
const ORIGINS = ['A', 'B', 'E']

function messagesOf(request: Request, origin: NodeId, isRepeated: boolean): number {
  let runs = 0
  const cluster = new Cluster('ABCDE', {
    handlers: ({ event }) => ({
      handlers: ['onGet', 'onUpdate'],
      reply: encodeValue(0),
      ...(event === 'update' && {
        decision: 'keep',
        state: encodeValue({ runs: ++runs }),
        stateChanged: true
      })
    })
  })
  cluster.put('A', 'value', 0)
  cluster.put('A', 'object', {}, { code: sourceOf('get') })
  if (isRepeated) request(cluster, origin)
  cluster.settle()
  cluster.traffic.length = 0
  assert.equal(request(cluster, origin).ok, true)
  cluster.settle()
  return cluster.traffic.length
}

describe('the messages of', () => {
  for (const [name, request, first, repeated] of [
    ['a get of a value', get('value'), [2, 2, 4], [2, 2, 4]],
    ['a put of a value', put('value'), [6, 6, 8], [6, 6, 8]],
    ['a set', set('value'), [6, 8, 10], [6, 8, 10]],
    ['a set of a new key', set('new'), [12, 14, 16], [6, 8, 10]],
    ['a get of an object', get('object'), [2, 2, 8], [2, 2, 4]],
    ['an update of an object', put('object'), [6, 10, 10], [6, 8, 10]]
  ] as const)
    it(name, () => {
      const counts = (isRepeated: boolean) => ORIGINS.map((origin) => messagesOf(request, origin, isRepeated))
      assert.deepEqual({ first: counts(false), repeated: counts(true) }, { first, repeated })
    })
})
