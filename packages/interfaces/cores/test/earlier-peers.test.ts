// A node of 0.4.0 would show what it does not know to its handlers and its clients, so it is sent none of that.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { LEVELS, type Message } from '@halley/model'
import { actor } from '../../../dht/model/test/words.ts'
import { NODE_DEFAULTS, Node } from '../src/index.ts'
import type { Input } from '../src/inputs.ts'

const PUT = { op: 'put', key: 'k', value: Uint8Array.of(1) } as const

/** Node A, whose peer C has this protocol level. Returns a function that steps it, and returns what it sends to C. */
function beside(forms: number): (input: Input) => Message[] {
  const node = new Node({ self: 'A', actor: actor('a'), boot: 0, secret: 'A', options: NODE_DEFAULTS })
  node.step({ type: 'peer.connected', peer: 'C', version: { version: '0.4.0', forms } }, 0)
  return (input) =>
    node
      .step(input, 0)
      .flatMap((effect) => (effect.type === 'message.send' && effect.to === 'C' ? effect.message : []))
}

for (const [forms, fields] of [
  [LEVELS.fields, []],
  [LEVELS.release05, ['isInDoubt', 'quorum']]
] as const)
  it(`a coordinator of level ${forms} gets ${fields.length} new fields of a caller`, () => {
    const step = beside(forms)
    step({ type: 'client.request', id: 1, request: PUT, caller: { id: 'A' } })
    step({ type: 'placement.found', key: 'k', list: ['B', 'C', 'D'] })
    const sent = step({ type: 'peer.lost', peer: 'B' }).find((message) => message.type === 'request')
    assert.deepEqual(
      Object.keys(sent?.caller ?? assert.fail('C was not asked')).filter((name) => name !== 'coordinates'),
      ['id', ...fields]
    )
  })

for (const [forms, mark] of [
  [LEVELS.fields, undefined],
  [LEVELS.release05, '']
] as const)
  it(`an origin of level ${forms} gets ${mark === undefined ? 'no' : 'the'} mark of a decline`, () => {
    const step = beside(forms)
    step({ type: 'cluster.misfit', reason: 'it is outvoted' })
    const message = { type: 'request', id: 1, request: PUT, caller: { id: 'C' } } as const
    const sent = step({ type: 'message.received', from: 'C', message }).find((one) => one.type === 'response')
    assert.ok(sent?.response.ok === false)
    assert.deepEqual(
      [sent.response.failure.code, sent.response.failure.details?.declined],
      ['CLUSTER_MISMATCH', mark]
    )
  })
