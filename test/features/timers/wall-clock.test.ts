// When the machine's clock is set, or the machine has slept, the time that objects see follows the
// new clock at once. A process that was paused notices that.
import '../../support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createNode } from '../../../packages/interfaces/library/src/index.ts'
import { PauseDetector } from '../../../packages/node/node/src/driver/clock.ts'
import { until } from '../../support/wait.ts'

const HOUR = 3_600_000
const ALONE = { n: 1, r: 1, w: 1 }

test('dates, lifetimes and timers follow the wall clock while the node runs', async (t) => {
  const real = Date.now
  let ahead = 0
  t.mock.method(Date, 'now', () => real() + ahead)
  const node = await createNode(ALONE)
  t.after(() => node.stop())
  const dateOf = async (): Promise<number> => (await node.get('clock')).value as number
  await node.put('clock', { code: 'export default { onGet () { return Date.now() } }' })
  await node.put('short', { value: 1, ttl: '1h' })
  await node.put('long', { value: 1, ttl: '9h' })
  const code = `export default { ticks: 0, onTimer () { this.ticks++ }, onGet () { return this.ticks },
    onPut () { comet.setTimer('once', { after: '2h' }) } }`
  await node.put('timer', { code })

  ahead = 8 * HOUR
  assert.ok(Math.abs((await dateOf()) - Date.now()) < HOUR / 60)
  assert.equal((await node.get('short')).found, false)
  assert.equal((await node.get('long')).found, true)
  await until(async () => (await node.get('timer')).value === 1, 'the timer was due six hours ago')

  // This object is written while the clock is eight hours ahead. The clock is then set back.
  const beat = `export default { ticks: 0, onTimer () { this.ticks++ }, onGet () { return this.ticks },
    onPut () { comet.setTimer('beat', { every: 1000 }) } }`
  await node.put('beat', { code: beat })
  const ticks = async (): Promise<number> => (await node.get('beat')).value as number
  await until(async () => (await ticks()) >= 1, 'its first tick is due after a second')

  ahead = -HOUR
  const before = await ticks()
  await until(
    async () => (await ticks()) >= before + 2,
    'it keeps ticking every second, whatever the clock says'
  )
  assert.ok(Math.abs((await dateOf()) - Date.now()) < HOUR / 60)
  assert.equal((await node.get('short')).found, true, 'by this clock its hour is not over')
})

test('a pause is noticed once, before the next input', (t) => {
  const real = performance.now.bind(performance)
  let stoodMs = 0
  t.mock.method(performance, 'now', () => real() + stoodMs)
  let resumed = 0
  const pauseDetector = new PauseDetector(() => resumed++)
  t.after(() => pauseDetector.stop())
  pauseDetector.check()
  assert.equal(resumed, 0)
  stoodMs = 1_000
  pauseDetector.check()
  pauseDetector.check()
  assert.equal(resumed, 1)
})
