// The metrics of the event loop's lag (../src/monitoring/lag.ts).
import assert from 'node:assert/strict'
import test from 'node:test'
import { LoadMeter } from '@halley/clock'
import { served } from './served.ts'

test('the lag of the event loop is how late its timers were since the last scrape', async (t) => {
  let nowMs = Math.ceil(performance.now())
  t.mock.method(performance, 'now', () => nowMs)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const load = new LoadMeter()
  t.after(() => load.stop())
  const { ask } = await served(t, { load } as never)
  const lagsAfter = async (...lateMs: number[]) => {
    for (const ms of lateMs) {
      load.wake()
      nowMs += 100 + ms
      t.mock.timers.tick(100)
    }
    const { text } = await ask('GET', '/metrics')
    const gauges = text.matchAll(/^nodejs_eventloop_lag_(\w+)_seconds (.*)$/gm)
    return Object.fromEntries(
      gauges.map(([, name, seconds]) => [name, Math.round(Number(seconds) * 1_000)])
    )
  }
  const none = { min: 0, max: 0, mean: 0, stddev: 0, p50: 0, p90: 0, p99: 0 }
  assert.deepEqual(await lagsAfter(0, 0), none)
  assert.deepEqual(await lagsAfter(90, 10, 20), {
    min: 10,
    max: 90,
    mean: 40,
    stddev: 36,
    p50: 20,
    p90: 90,
    p99: 90
  })
  assert.deepEqual(await lagsAfter(), none)
})
