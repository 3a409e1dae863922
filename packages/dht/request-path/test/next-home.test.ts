// What happens when a coordinator leaves a request to the next home. A, B and C are the homes of every key, and A is the coordinator.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { FORMS } from '@halley/model'
import { Cluster } from '../../../../test/support/cluster.ts'
import { told } from './words.ts'

const code = 'export default { onTimer () {} }'

for (const [on, whileLent] of [
  ['primary', 0],
  ['replica', 1]
] as const)
  it(`a ${on} tick ${whileLent === 0 ? 'waits' : 'runs'} while the next home has the key’s lock`, () => {
    let ticks = 0
    const cluster = new Cluster('ABC', {
      coordinatorTimeoutMs: 20_000,
      handlers: ({ event }, node) => {
        if (event === 'timer' && node === 'A') ticks++
        const timers = [{ type: 'set', name: 'beat', after: 2_000, on } as const]
        return { handlers: ['onTimer'], ...(event === 'put' && { timers }) }
      }
    })
    assert.equal(told(cluster.put('A', 'k', {}, { code })), 'ok')
    cluster.forge('B', 'A', { type: 'lock', id: 1, key: 'k' })
    cluster.rest(8_000)
    assert.equal(ticks, whileLent)
    cluster.forge('B', 'A', { type: 'unlock', id: 1, key: 'k' })
    cluster.rest(100)
    assert.equal(ticks, 1)

    cluster.traffic.length = 0
    cluster.forge('B', 'A', { type: 'lock', id: 2, key: 'k' })
    assert.deepEqual(cluster.traffic, ['A>B confirmed'], 'the tick has released the lock')
  })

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
      cluster.feed('A', { type: 'peer.connected', peer, version: { version: '0.4.0', forms: FORMS.fields } })
    const response = cluster.put('D', 'k', {}, { code, ...options })
    assert.equal(response.ok && response.coordinator, coordinator)
  })
