// Tests when a visiting node counts copies, which makes it dial idle homes.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Counters, Timings } from '@halley/local-client'
import { DEFAULT_QUORUM } from '@halley/model'
import { DiskHealth } from '../../src/health/disk-health.ts'
import { Health } from '../../src/health/health.ts'

test('a visitor dials idle homes for a count only while it reports missing copies', (t) => {
  let now = performance.now()
  t.mock.method(performance, 'now', () => now)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const copies = {
    last: { objects: 1, short: [] as number[], unknown: 0 },
    check: t.mock.fn(async () => copies.last)
  }
  const stop = new Health(new DiskHealth(undefined, new Timings()), () => {}).begin({
    node: {
      standing: { isVisitor: () => true },
      addCountsTo() {},
      isDown: () => false,
      stalls: { bySymptom: () => ({}) },
      clockAhead: () => 0,
      storageUsed: () => 0
    },
    network: { peers: () => [{ id: 'home', idle: true, connected: true }] },
    counters: new Counters(),
    quorum: DEFAULT_QUORUM,
    requests: { surveyInBackground: async () => [] },
    copies
  } as never)
  const countsAfterAMinute = () => {
    for (let second = 0; second < 60; second++) {
      now += 1_000
      t.mock.timers.tick(1_000)
    }
    return copies.check.mock.callCount()
  }
  const whole = countsAfterAMinute()
  copies.last.short.push(1)
  const short = countsAfterAMinute()
  stop()
  t.mock.reset()
  assert.deepEqual([whole, short], [0, 1])
})
