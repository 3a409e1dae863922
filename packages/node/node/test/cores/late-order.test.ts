// A node that gets the core of ordered objects after its start gives that core the inputs that came
// earlier.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { encodeValue, orderedKey } from '@halley/model'
import { Order } from '@halley/order/core'
import { actor } from '../../../../dht/model/test/words.ts'
import type { Input } from '../../src/cores/inputs.ts'
import { Node } from '../../src/cores/node.ts'
import { NODE_DEFAULTS } from '../../src/cores/options.ts'

const MAKER: Input = { type: 'order.creationFacts', creator: 'A', isAlone: true }

/**
 * Whether a lone node begins to create its groups for a put, if it gets these inputs before the
 * core.
 */
function createsGroups(...early: Input[]): boolean {
  const options = { ...NODE_DEFAULTS, quorum: { n: 1, r: 1, w: 1 } }
  const node = new Node({ self: 'A', actor: actor('a'), boot: 4_096, secret: 'A', options })
  for (const input of early) node.step(input, 0)
  node.addOrder(Order)
  const request = { op: 'put', key: orderedKey('seat'), value: encodeValue(1) } as const
  const effects = [
    ...node.step({ type: 'client.request', id: 1, request, caller: { id: 'A' } }, 0),
    ...[1_000, 2_000, 3_000].flatMap((now) => [...node.step({ type: 'time.reached' }, now)])
  ]
  return effects.some(({ type }) => type === 'order.write')
}

it('a node that has yet to reach its cluster creates no groups', () => {
  assert.equal(createsGroups(MAKER), true)
  assert.equal(createsGroups({ type: 'order.creationFacts', isAlone: true }), false)
})

it('a node that has abandoned its groups writes nothing until the driver has removed them', () => {
  assert.equal(createsGroups(MAKER, { type: 'order.abandon' }), false)
  assert.equal(createsGroups(MAKER, { type: 'order.abandon' }, { type: 'order.reopen' }), true)
})
