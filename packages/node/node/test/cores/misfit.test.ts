// A node that does not fit into its cluster coordinates nothing, because others would not see what
// it writes.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { encodeValue } from '@halley/model'
import { actor } from '../../../../dht/model/test/words.ts'
import type { Effect } from '../../src/cores/effects.ts'
import type { Input } from '../../src/cores/inputs.ts'
import { Node } from '../../src/cores/node.ts'
import { NODE_DEFAULTS } from '../../src/cores/options.ts'

function isAnswer({ type }: Effect): boolean {
  return type !== 'placement.find'
}

it('a node that does not fit refuses its clients and its peers, until it fits again', () => {
  const options = { ...NODE_DEFAULTS, quorum: { n: 1, r: 1, w: 1 } }
  const node = new Node({ self: 'A', actor: actor('a'), boot: 4_096, secret: 'A', options })
  const feed = (input: Input): Effect[] => node.step(input, 1_000)
  const request = { op: 'put', key: 'k', value: encodeValue('y') } as const
  const putByClient = (id: number): Effect[] => [
    // The node remembers the list of the key after the first request.
    ...feed({ type: 'client.request', id, request, caller: { id: 'A' } }).filter(isAnswer),
    ...feed({ type: 'placement.found', key: 'k', list: ['A'] })
  ]
  const codeOf = ([effect]: readonly Effect[]): string | undefined => {
    if (effect?.type === 'client.respond')
      return effect.response.ok ? 'ok' : effect.response.failure.code
    if (effect?.type !== 'message.send' || effect.message.type !== 'response') return effect?.type
    return effect.message.response.ok ? 'ok' : effect.message.response.failure.code
  }
  feed({ type: 'cluster.misfit', reason: 'its placement is another' })
  assert.equal(codeOf(putByClient(1)), 'CLUSTER_MISMATCH')
  const handedOver = { type: 'request', request, caller: { id: 'B' } } as const
  const answer = feed({ type: 'message.received', from: 'B', message: { ...handedOver, id: 1 } })
  assert.equal(codeOf(answer), 'CLUSTER_MISMATCH')
  feed({ type: 'cluster.misfit', reason: undefined })
  assert.equal(codeOf(putByClient(2)), 'storage.load')
})
