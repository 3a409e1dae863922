// Tests that a node keeps waiting for the leader of a Raft group while the bytes of its request are
// still crossing a slow line. `find` is the message with which it seeks the leader again. `npm run
// nat -- slow-requests` has a real line.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { encodeValue, orderedKey } from '@halley/model'
import { decodePacket, encodePackets } from '@halley/order'
import { Order } from '@halley/order/core'
import { actor } from '../../../../dht/model/test/words.ts'
import type { Input } from '../../src/cores/inputs.ts'
import { Node } from '../../src/cores/node.ts'
import { NODE_DEFAULTS } from '../../src/cores/options.ts'

/**
 * Node A has sent a put to the leader B. Returns a function that gives A an input, and returns the
 * types of its messages to B's group.
 */
function withPutInFlight(): (input: Input, now: number) => string[] {
  const options = { ...NODE_DEFAULTS, isClosed: true }
  const node = new Node({ Order, self: 'A', actor: actor('a'), boot: 0, secret: 'A', options })
  const step = (input: Input, now: number): string[] =>
    node.step(input, now).flatMap((effect) => {
      if (effect.type !== 'message.send' || effect.message.type !== 'ordered') return []
      return decodePacket(effect.message.body)!.messages.map(({ type }) => type)
    })
  const member = `${actor('b')}B`
  const status = {
    member,
    term: 1,
    last: { index: 1, term: 1 },
    members: { voters: [member] },
    leader: 'B',
    leading: { isServing: true, isFresh: true, states: ['current' as const] }
  }
  const groupSet = { id: actor('c'), groups: 1 }
  const [body] = encodePackets({
    groupSet,
    messages: [{ type: 'found', group: 0, epoch: 0, status }]
  })
  const request = { op: 'put', key: orderedKey('seat'), value: encodeValue(1) } as const
  step({ type: 'order.creationFacts', creator: 'B', isAlone: false }, 0)
  step({ type: 'client.request', id: 1, request, caller: { id: 'A' } }, 0)
  const sent = step(
    { type: 'message.received', from: 'B', message: { type: 'ordered', id: 0, body: body! } },
    0
  )
  assert.ok(sent.includes('ask'))
  return step
}

for (const [peer, suspects] of [
  ['B', false],
  ['C', true]
] as const)
  it(`a silent leader is ${suspects ? 'sought again although bytes move to another peer' : 'awaited while bytes move to it'}`, () => {
    const step = withPutInFlight()
    step({ type: 'peer.transferring', peer }, 100)
    assert.equal(step({ type: 'time.reached' }, 1_000).includes('find'), suspects)
    assert.ok(step({ type: 'time.reached' }, 2_000).includes('find'), 'no receipt has followed')
  })
