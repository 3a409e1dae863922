// Tests gets of an object with an onGet through E, which is no home. E checks the coordinator's
// reply by reading a second home, unless the handler changes the object. Either way it runs once.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { encodeValue } from '@halley/model'
import { Cluster } from '../../../../test/support/cluster.ts'
import { sourceOf } from '../../model/test/words.ts'
import { values } from './words.ts'

for (const [what, isCounting] of [
  ['only answers', false],
  ['counts', true]
] as const) {
  it(`a handler that ${what} runs once for each get`, () => {
    let runs = 0
    const cluster = new Cluster('ABCDE', {
      handlers: ({ event }) => {
        if (event === 'get') runs++
        const changed = isCounting ? { state: encodeValue({ runs }), stateChanged: true } : {}
        return {
          handlers: ['onGet'],
          reply: encodeValue(runs),
          ...(event === 'get' ? changed : {})
        }
      }
    })
    cluster.put('A', 'k', {}, { code: sourceOf('get') })
    cluster.get('E', 'k')
    cluster.traffic.length = 0
    runs = 0
    for (let count = 1; count <= 10; count++)
      assert.deepEqual(values(cluster.get('E', 'k')), [count])
    const checks = cluster.traffic.filter((sent) => /^E>. read/.test(sent)).length
    assert.equal(checks, isCounting ? 0 : 10)
  })
}
