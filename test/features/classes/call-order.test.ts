// The calls of `node.object` on one instance, in simulated networks: they keep their order, and are
// pipelined all the way.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { type Counter, counterCode, MERGING } from '../../support/class-code.ts'
import { forReleaseIf } from '../../support/release.ts'

const CALLS = 50

const TIMED = `timedAdd() { return { count: this.add(), time: Date.now() } }
  timedRead() { return { count: this.count, time: Date.now() } }`
type TimedCounter = Record<'timedAdd' | 'timedRead', () => { count: number; time: number }>

for (const [kind, members] of Object.entries({ ordered: '', 'always-writable': MERGING })) {
  test(`${kind}: many calls take hardly longer than a few`, async () => {
    await using network = await createTestNetwork({ latencyMs: 10, story: false })
    await network.nodes[0]!.classes.deploy('counter', { code: await counterCode(1, members) })
    for (const node of network.nodes) {
      const counter = node.object<Counter>('counter', node.id)
      await counter.add()
      const timeOf = async (calls: number) => {
        const start = network.now
        await Promise.all(Array.from({ length: calls }, () => counter.add()))
        return network.now - start
      }
      const [one, all] = [await timeOf(1), await timeOf(CALLS)]
      assert.ok(all <= 6 * one, `${CALLS} calls took ${all} ms, and one ${one} ms`)
    }
  })

  for (const seed of 'abc')
    test(
      forReleaseIf(
        seed !== 'a',
        `${kind}: calls keep their order while messages are lost (${seed})`
      ),
      async () => {
        await using network = await createTestNetwork({ seed, latencyMs: 5, story: false })
        await network.nodes[0]!.classes.deploy('counter', {
          code: await counterCode(1, `${members}\n${TIMED}`)
        })
        await network.advance('5s')
        network.drop(0.02)
        await Promise.all(
          network.nodes.map(async (node) => {
            const counter = node.object<TimedCounter>('counter', node.id)
            const isRead = (at: number) => at % 3 === 2
            const calls = Array.from({ length: CALLS }, (_, at) =>
              isRead(at) ? counter.timedRead() : counter.timedAdd()
            )
            let before = { count: 0, time: 0 }
            for (const [at, result] of (await Promise.allSettled(calls)).entries()) {
              if (result.status === 'rejected') continue
              const { count, time } = result.value
              // After a failover, a sloppy quorum may miss the call before, and make a sibling.
              // Then only the time shows the order.
              const isLater = kind === 'always-writable' && time > before.time
              assert.ok(
                isLater || count >= before.count + Number(!isRead(at)),
                `call ${at} of ${node.id} has overtaken`
              )
              before = result.value
            }
            assert.ok(before.count > 0)
          })
        )
      }
    )
}
