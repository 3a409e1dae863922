// What an origin does about a coordinator that is late or down.
// A coordinator gets a ping after 250 ms, and counts as silent if that is unanswered 1,000 ms
// later.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type ClientRequest, type ClientResponse, EMPTY_RECORD, NO_USAGE } from '@halley/model'
import { REPLICATION_DEFAULTS, Replication } from '@halley/replication'
import { actor } from '../../../../dht/model/test/words.ts'
import { NODE_DEFAULTS, Node } from '../../src/cores/index.ts'
import type { Input } from '../../src/cores/inputs.ts'

const OK: ClientResponse = {
  ok: true,
  op: 'get',
  coordinator: 'B',
  context: {},
  usage: NO_USAGE,
  replies: []
}

/** A get that needs its coordinator. */
const GET: ClientRequest = { op: 'get', key: 'k', source: true }

/**
 * Node A has forwarded a request to B. `at` sets the time, `answer` and `confirm` deliver a peer's
 * response and its request for permission, and `again` makes a second request. Each returns what A
 * then sends to peers, and `answer` if it responds to its client.
 */
function forwarded(request: ClientRequest, list: readonly string[], down?: string) {
  const node = new Node({
    self: 'A',
    actor: actor('a'),
    boot: 0,
    secret: 'A',
    options: NODE_DEFAULTS
  })
  const asked = new Map<string, number>()
  let now = 0
  const step = (input: Input): string[] =>
    node.step(input, now).flatMap((effect) => {
      if (effect.type !== 'message.send') return effect.type === 'client.respond' ? ['answer'] : []
      if (effect.message.type === 'request') asked.set(effect.to, effect.message.id)
      return [`${effect.message.type} to ${effect.to}`]
    })
  if (down !== undefined) step({ type: 'peer.lost', peer: down })
  step({ type: 'client.request', id: 1, request, caller: { id: 'A' } })
  assert.deepEqual(step({ type: 'placement.found', key: 'k', list }), ['request to B'])
  return {
    node,
    again: (list: readonly string[]) => {
      step({
        type: 'client.request',
        id: 2,
        request: { ...request, key: 'l' },
        caller: { id: 'A' }
      })
      return step({ type: 'placement.found', key: 'l', list })
    },
    at: (ms: number) => {
      now = ms
      return step({ type: 'time.reached' })
    },
    answer: (from: string) =>
      step({
        type: 'message.received',
        from,
        message: { type: 'response', id: asked.get(from) ?? 0, response: OK }
      }),
    confirm: (from: string) =>
      step({
        type: 'message.received',
        from,
        message: { type: 'confirm', id: 1, request: asked.get(from) ?? 0 }
      })
  }
}

describe('a coordinator that is late', () => {
  for (const request of [GET, { op: 'delete', key: 'k' } as const]) {
    it(`gets one ping, and no other node gets the same ${request.op}`, () => {
      const { node, at, answer } = forwarded(request, ['B', 'C'])
      assert.deepEqual([at(249), at(250), at(1_200)], [[], ['ping to B'], ['ping to C']])
      assert.deepEqual(answer('B'), ['answer'])
      assert.equal(node.load.routes, 0)
    })
  }

  it('is replaced by the next one that is up if it is silent, and then it is ignored', () => {
    const { at, answer, confirm } = forwarded(GET, ['B', 'D', 'C'], 'D')
    at(250)
    assert.deepEqual(
      at(1_250).filter((line) => line.startsWith('request')),
      ['request to C']
    )
    assert.deepEqual([confirm('B'), answer('B'), answer('C')], [['failed to B'], [], ['answer']])
  })

  it('is skipped together with the other homes that are silent', () => {
    const { at } = forwarded(GET, ['B', 'C', 'D', 'E'])
    assert.deepEqual([at(250), at(500)], [['ping to B'], ['ping to C', 'ping to D']])
    const requests = [...at(1_250), ...at(1_500)].filter((line) => line.startsWith('request'))
    assert.equal(requests.at(-1), 'request to E')
  })

  it('casts no suspicion on a home whose last answer came in time', () => {
    const { at, answer, again } = forwarded(GET, ['B', 'C', 'D'])
    at(250)
    assert.deepEqual(
      at(1_250).filter((line) => line.startsWith('request')),
      ['request to C']
    )
    answer('C')
    assert.deepEqual(again(['E', 'C', 'F']), ['request to E'])
    assert.deepEqual(
      [at(1_500), at(1_750)].map((sent) => sent.filter((line) => line !== 'ping to B')),
      [['ping to E'], ['ping to F']]
    )
  })

  it('gets no ping once it has permission to write, which is given once', () => {
    const { at, confirm } = forwarded(GET, ['B', 'C'])
    assert.deepEqual(
      [confirm('B'), confirm('B'), at(250)],
      [['confirmed to B'], ['failed to B'], []]
    )
  })
})

it('membership is told each time that an operation has to do without a node that is down', () => {
  const missed: string[] = []
  const core = new Replication({
    self: 'A',
    actor: actor('a'),
    epoch: 0,
    uptime: undefined,
    boot: 0,
    options: REPLICATION_DEFAULTS,
    wall: () => 0,
    emit: (effect) => {
      if (effect.type === 'missed') missed.push(effect.peer)
    }
  })
  const request = (id: number): void => {
    core.read(id, 'k', { everyone: false, maybeNew: false, narrow: false }, 0)
    core.located('k', ['B', 'C', 'D'], 0)
    core.loaded('k', { record: EMPTY_RECORD, local: null }, 0)
  }
  request(1)
  assert.deepEqual(missed, [])
  core.down('B', 0)
  request(2)
  assert.deepEqual([...new Set(missed)], ['B'])
  core.up('B', 0)
  missed.length = 0
  request(3)
  assert.deepEqual(missed, [])
})
