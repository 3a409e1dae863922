// How many messages each kind of request takes among five nodes, with N = 3 and R = W = 2. Messages
// are most of a request's cost.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ClientResponse, encodeValue, type NodeId, type PutRequest } from '@halley/model'
import { Cluster } from '../../../../test/support/cluster.ts'
import { sourceOf } from '../../model/test/words.ts'

type Request = (cluster: Cluster, origin: NodeId) => ClientResponse

const get =
  (key: string): Request =>
  (cluster, origin) =>
    cluster.get(origin, key)
const put =
  (key: string, options: Partial<PutRequest> = {}): Request =>
  (cluster, origin) =>
    cluster.put(origin, key, 1, options)
const update = (key: string): Request => put(key, { update: true, context: {} })
const set =
  (key: string): Request =>
  (cluster, origin) =>
    cluster.put(origin, key, 1, { over: 'set', conditions: {} })

/** The coordinator, another home, and a node that is no home. */
const ORIGINS = ['A', 'B', 'E']

function newCluster(): Cluster {
  let runs = 0
  return new Cluster('ABCDE', {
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
}

/** The messages of one request in a new cluster. `isRepeated`: the same request was made before. */
function messagesOf(request: Request, origin: NodeId, isRepeated: boolean): number {
  const cluster = newCluster()
  cluster.put('A', 'value', 0)
  cluster.put('A', 'object', {}, { code: sourceOf('get') })
  if (isRepeated) request(cluster, origin)
  return count(cluster, request, origin)
}

function count(cluster: Cluster, request: Request, origin: NodeId): number {
  cluster.settle()
  cluster.traffic.length = 0
  assert.equal(request(cluster, origin).ok, true)
  cluster.settle()
  return cluster.traffic.length
}

describe('the messages of', () => {
  // Each row has the counts for the three ORIGINS: of the first such request, and of its
  // repetition. An RPC is two messages. A read needs one RPC to another home, and a write one to
  // each of the two others. Forwarding and permission are one RPC each. For a new key, three more
  // nodes are read. A home that forwards a request sends its versions along, which saves the read.
  for (const [name, request, first, repeated] of [
    ['a get of a value', get('value'), [2, 2, 4], [2, 2, 4]],
    ['a put with a context', put('value', { context: {} }), [6, 6, 8], [6, 6, 8]],
    ['a put without a context', put('value'), [6, 8, 10], [6, 8, 10]],
    ['such a put of a new key', put('new'), [12, 14, 16], [6, 8, 10]],
    ['a set', set('value'), [6, 8, 10], [6, 8, 10]],
    ['a set of a new key', set('new'), [12, 14, 16], [6, 8, 10]],
    ['a get of an object', get('object'), [2, 2, 8], [2, 2, 4]],
    ['an update of an object', put('object', { update: true }), [6, 8, 10], [6, 8, 10]]
  ] as const)
    it(name, () => {
      const counts = (isRepeated: boolean) =>
        ORIGINS.map((origin) => messagesOf(request, origin, isRepeated))
      assert.deepEqual({ first: counts(false), repeated: counts(true) }, { first, repeated })
    })
})

describe('an origin that has met only objects with code', () => {
  /**
   * Makes one request for each of 64 new keys. Returns the median of their messages, and how many
   * the origin has sent to the coordinator.
   */
  function visit(cluster: Cluster, kind: 'object' | 'value', request: typeof get, origin: NodeId) {
    let forwarded = 0
    const messages = Array.from({ length: 64 }, (_, at) => {
      const key = `${kind} ${at}`
      cluster.put('A', key, {}, kind === 'object' ? { code: sourceOf('get') } : {})
      const sent = count(cluster, request(key), origin)
      if (cluster.traffic.some((line) => line.includes('request'))) forwarded++
      return sent
    })
    return { messages: messages.sort((a, b) => a - b)[32], forwarded }
  }

  it('sends the first get of a further key straight to its coordinator, until a sample meets a value', () => {
    const cluster = newCluster()
    assert.deepEqual(visit(cluster, 'object', get, 'E'), { messages: 4, forwarded: 64 })
    // Every 16th request is a sample, which the origin tries to serve itself (decline-streaks.ts).
    assert.deepEqual(visit(cluster, 'value', get, 'E'), { messages: 4, forwarded: 15 })
  })

  it('still answers gets for the keys of which it is a home', () => {
    const cluster = newCluster()
    visit(cluster, 'object', get, 'E')
    cluster.list = [...'AEBCD']
    assert.deepEqual(visit(cluster, 'value', get, 'E'), { messages: 2, forwarded: 0 })
  })

  it('treats updates in the same way, and apart from gets', () => {
    const cluster = newCluster()
    assert.deepEqual(visit(cluster, 'object', update, 'B'), { messages: 8, forwarded: 64 })
    assert.deepEqual(visit(cluster, 'value', get, 'B'), { messages: 2, forwarded: 0 })
  })
})
