// A coordinator with its own tuning leaves a request to the next home, if that one would get to run
// it. A, B and C are the homes of every key, and A is the coordinator.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { Cluster } from '../../../../test/support/cluster.ts'

const code = 'export default { onTimer () {} }'

for (const [what, options] of [
  ['a put', {}],
  ['a put with conditions', { conditions: { noneMatch: '*' } }]
] as const)
  it(`if all homes have their own tuning, the last one runs ${what}`, () => {
    const handlers = () => ({ handlers: ['onTimer'] })
    const cluster = new Cluster('ABCD', { isOpenNetwork: true, timerEveryMs: 1e9, handlers })
    const response = cluster.put('D', 'k', {}, { code, ...options })
    assert.equal(response.ok && response.coordinator, 'C')
  })
