// Nodes of version 0.1 send a get to a second coordinator when the first is late.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue, HEDGE_DECLINED } from '@halley/model'
import { actor, record } from '../../model/test/words.ts'
import { type Input, NODE_DEFAULTS, Node } from '../src/index.ts'

/** What the only home of `k` answers to such a get. */
function hedge(copy: string) {
  const options = { ...NODE_DEFAULTS, quorum: { n: 1, r: 1, w: 1 } }
  const node = new Node({ self: 'A', actor: actor('a'), boot: 0, secret: 'A', options })
  const request = { op: 'get', key: 'k', payload: encodeValue(1) } as const
  const inputs: Input[] = [
    {
      type: 'message.received',
      from: 'B',
      message: { type: 'request', id: 1, request, caller: { id: 'B' }, via: 'old-hedge' }
    },
    { type: 'placement.found', key: 'k', list: ['A'] },
    { type: 'storage.loaded', key: 'k', copy: { record: record(copy), local: null } }
  ]
  return inputs
    .flatMap((input) => node.step(input, 0))
    .flatMap((effect) =>
      effect.type === 'message.send' && effect.message.type === 'response' ? [effect.message.response] : []
    )
    .map((response) => (response.ok ? 'ok' : response.failure.code))
}

test('a hedged get is answered only if no handler has to run', () => {
  assert.deepEqual([hedge('{a1} a1=x'), hedge('{a1} a1=x!get')], [['ok'], [HEDGE_DECLINED]])
})
