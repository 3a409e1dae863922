// A node of 0.6.0 knows no owners of objects. It is never asked to check one, and is sent no response that it could not read.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { type ClientResponse, LEVELS, toResponseOf06 } from '@halley/model'
import { actor } from '../../../dht/model/test/words.ts'
import { NODE_DEFAULTS, Node } from '../src/index.ts'

const ownedBy = 'B'.repeat(43)

for (const forms of [LEVELS.release06, LEVELS.release07])
  it(`a demand for an owner at homes of level ${forms}`, () => {
    const options = { ...NODE_DEFAULTS, isOpenNetwork: true }
    const node = new Node({ self: 'A', actor: actor('a'), boot: 0, secret: 'A', options })
    const list = ['B', 'C', 'D']
    for (const peer of list) node.step({ type: 'peer.connected', peer, version: { version: '', forms } }, 0)
    node.step(
      { type: 'client.request', id: 1, request: { op: 'get', key: 'k', ownedBy }, caller: { id: 'A' } },
      0
    )
    const effects = JSON.stringify(node.step({ type: 'placement.found', key: 'k', list }, 0))
    assert.deepEqual(
      [effects.includes(ownedBy), effects.includes('CONDITIONS_UNSUPPORTED')],
      forms === LEVELS.release07 ? [true, false] : [false, true]
    )
  })

it('a response for 0.6.0 has nothing that it would refuse', () => {
  const timerFailures = [{ timer: 't', at: 0, code: 'HANDLER_THREW' }]
  for (const [parts, earlier] of [
    [
      { op: 'get', replies: [{ silent: true, ownedBy }] },
      { op: 'get', replies: [{ silent: true }] }
    ],
    [{ op: 'put', ttlIgnored: true, warnings: [] }, { op: 'put' }],
    [
      {
        op: 'inspect',
        versions: [{ owner: 'A', ownedBy, handedTo: 'nobody', timerFailures, upgradeFailure: {} }]
      },
      { op: 'inspect', versions: [{ owner: 'A' }] }
    ]
  ])
    assert.deepEqual(toResponseOf06({ ok: true, ...parts } as ClientResponse), { ok: true, ...earlier })
})
