// A coordinator with its own tuning leaves a request to the next home, if that one would get to run it.
// A, B and C are the homes of every key, and A is the coordinator.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { LEVELS } from '@halley/model'
import { Cluster } from '../../../../test/support/cluster.ts'

const code = 'export default { onTimer () {} }'

for (const [what, earlier, options, coordinator] of [
  ['a put', '', {}, 'C'],
  ['the put of an origin of 0.4.0', 'D', {}, 'A'],
  ['a put whose other homes run 0.4.0', 'BC', {}, 'C'],
  ['a put with conditions', '', { conditions: { noneMatch: '*' } }, 'C'],
  ['a put with conditions whose other homes run 0.4.0', 'BC', { conditions: { noneMatch: '*' } }, 'A']
] as const)
  it(`if all homes have their own tuning, ${coordinator} runs ${what}`, () => {
    const handlers = () => ({ handlers: ['onTimer'] })
    const cluster = new Cluster('ABCD', { isOpenNetwork: true, timerEveryMs: 1e9, handlers })
    for (const peer of earlier)
      cluster.feed('A', { type: 'peer.connected', peer, version: { version: '0.4.0', forms: LEVELS.fields } })
    const response = cluster.put('D', 'k', {}, { code, ...options })
    assert.equal(response.ok && response.coordinator, coordinator)
  })
