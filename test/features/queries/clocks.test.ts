// The code of a class that runs at a client's node sees the time of the majority, as its methods do
// (docs/build/timers.md#wrong-clocks).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createTestNetwork } from '@halley/testing'
import { PeerClocks } from '../../../packages/dht/membership/src/peers/clocks.ts'
import { classCode } from '../../support/class-code.ts'

const bid = (members = '') =>
  classCode(`import { indexes } from 'halley-dht/object'
  export default class Bid {
    at = 0
    static indexes = indexes({ all: { key: ['at'] } })
    static async now() { return Date.now() }
    place() { this.at = 1 }
    ${members}
  }`)

const [FIRST, STAMPING] = await Promise.all([bid(), bid('onUpgrade() { this.at = Date.now() }')])

const HOUR = 3_600_000

for (const clockAheadMs of [HOUR, 20_000, -HOUR])
  test(`a clock that is ${clockAheadMs} ms ahead affects no query function, watch or upgraded copy`, async () => {
    await using network = await createTestNetwork({ nodes: 2, story: false })
    const [right, odd] = [network.nodes[0]!, await network.join({ clockAheadMs })]
    const assertNow = async (read: () => Promise<unknown>) => {
      const before = network.time
      const time = Number(await read())
      assert.ok(time > before - 500 && time < network.time + 500, `${time - before} ms ahead`)
    }
    await right.classes.deploy('bid', { code: FIRST })
    await right.classes.call('bid', 'ann', 'place')
    for (const node of [right, odd]) await assertNow(() => node.queries('bid').now!())
    await assertNow(async () => {
      await using watch = odd.classes.watchQuery('bid', 'now')
      return (await watch.next()).value?.value
    })
    await assertNow(async () => {
      await odd.classes.deploy('bid', { code: STAMPING, percent: 1 })
      return (await odd.classes.query('bid', 'all')).items[0]?.fields.at
    })
    odd.crash()
    await network.advance('10s')
    odd.restart()
    await assertNow(() => odd.queries('bid').now!())
  })

test('neither slow replies nor a clock that leaps move the time', () => {
  const clocks = new PeerClocks(() => {})
  // The arguments are the monotonic time and the wall time. The wall clock starts at one hour.
  clocks.check(0, HOUR)
  // Each peer's reading lies within its round trip of a second, so it agrees with this clock.
  for (const peer of ['a', 'b'])
    clocks.heard(peer, { wall: HOUR + 900, askedAt: 0, heardAt: 1_000 })
  assert.equal(clocks.majorityTime(1_000, HOUR + 1_000), HOUR + 1_000)
  // The wall clock leaps by about an hour, while only a second passes.
  assert.ok(Math.abs(clocks.majorityTime(2_000, 2 * HOUR) - (HOUR + 2_000)) <= 500)
})
