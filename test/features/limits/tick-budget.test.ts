// A timer's tick is charged for the bytes of the copies that it sends to replicas. The history in
// those copies, such as the record of timers that have ended, is not charged.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'

test('timers that have ended cost later ticks nothing', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  const node = network.nodes[0]!
  const spentWith = async (ended: number): Promise<number> => {
    const code = `export default {
      onPut() { for (let at = 0; at < ${ended}; at++) comet.setTimer('t' + at, { after: '1h' }) },
      onUpdate() {
        for (let at = 0; at < ${ended}; at++) comet.clearTimer('t' + at)
        comet.setTimer('last', { at: Date.now() + 5000 })
      },
      onTimer() {}
    }`
    const key = `k${ended}`
    await node.put(key, { code })
    await node.put(key, { value: 1, update: true })
    await network.advance('6s')
    return (await node.inspect(key)).spent.bytes.spent
  }
  const usual = await spentWith(1)
  assert.ok((await spentWith(9)) < 1.05 * usual)
})
