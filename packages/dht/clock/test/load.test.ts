// Tests how the load meter measures stalls, pauses and the waits in queues.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { steadyMs } from '../src/clocks.ts'
import { LoadMeter } from '../src/load.ts'

/** A working meter whose timer never fires by itself, as during a stall. */
function stalled(t: TestContext, ms: number) {
  let now = 0
  t.mock.method(performance, 'now', () => now)
  // A resting meter samples at each half second, which must not come before the first working
  // sample.
  now = 1_010 - (steadyMs() % 500)
  const meter = new LoadMeter()
  t.after(() => meter.stop())
  meter.wake()
  const pass = (more: number): void => {
    now += more
  }
  pass(100 + ms)
  return { meter, pass }
}

test('a stall shows before the overdue timer has fired', (t) => {
  assert.equal(stalled(t, 700).meter.waitMs, 700)
})

test('catching up reports a stall once', (t) => {
  const { meter } = stalled(t, 700)
  const samples: number[] = []
  meter.onSample((lateMs) => samples.push(lateMs))
  meter.catchUp()
  meter.catchUp()
  assert.deepEqual(samples, [700])
})

test('a pause of an hour is forgotten a second after its end', (t) => {
  const { meter, pass } = stalled(t, 3_600_000)
  for (let sample = 0; sample <= 10; sample++) {
    meter.wake()
    meter.catchUp()
    pass(101)
  }
  assert.ok(meter.waitMs < 20, `${meter.waitMs} ms`)
})

test('the wait in a queue counts while the queue is included', (t) => {
  const { meter } = stalled(t, 0)
  const remove = meter.include(() => 250)
  assert.equal(meter.waitMs, 250)
  remove()
  assert.equal(meter.waitMs, 0)
})

test('the meter remembers when a pause of over a second ended', (t) => {
  const { meter, pass } = stalled(t, 700)
  meter.catchUp()
  assert.equal(meter.sincePauseMs, Number.POSITIVE_INFINITY)
  pass(8_000)
  assert.equal(meter.sincePauseMs, 0)
  meter.catchUp()
  pass(200)
  meter.catchUp()
  assert.equal(Math.round(meter.sincePauseMs), 200)
})
