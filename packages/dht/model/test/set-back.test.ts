// Timers of versions that were written before the clocks were set back.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { correctForClockRollback } from '../src/record/object-timers.ts'
import { record } from './words.ts'

const HOUR = 3_600_000
const NOW = 1_900_000_000_000

/**
 * A timer is set to run in `wait` ms, and then the clock is set back by `backMs`. Returns in how
 * many milliseconds the timer is due now.
 */
function waitOf(backMs: number, wait: number, every?: number): number {
  const writtenAt = NOW + backMs
  const timer = {
    name: 't',
    due: writtenAt + wait,
    on: 'primary' as const,
    ...(every && { every })
  }
  const versions = record('{a1} a1=x').siblings.map((one) => ({
    ...one,
    writtenAt,
    timers: [timer]
  }))
  return (correctForClockRollback(versions, NOW)[0]?.timers?.[0]?.due as number) - NOW
}

it('a repeating timer ticks at once after the clocks were set back, and then in its usual interval', () => {
  assert.equal(waitOf(8 * HOUR, 1_000, 1_000), 0)
  assert.equal(waitOf(8 * HOUR, -5_000, 1_000), 0, 'its tick was late')
  // This is the version after a tick that did not change the state. It still seems to come from the
  // future.
  const versions = record('{a1} a1=x').siblings.map((one) => ({
    ...one,
    writtenAt: NOW + HOUR,
    timers: [{ name: 't', due: NOW + 2 * HOUR, every: 2 * HOUR, on: 'primary' as const }]
  }))
  assert.equal(correctForClockRollback(versions, NOW)[0]?.timers?.[0]?.due, NOW + 2 * HOUR)
})

it('other timers are not changed', () => {
  assert.equal(waitOf(0, 1_000, 1_000), 1_000)
  assert.equal(waitOf(30_000, 1_000, 1_000), 31_000, 'clocks may differ by a minute')
  assert.equal(waitOf(8 * HOUR, HOUR, 1_000), 9 * HOUR, 'the first tick was to come after an hour')
  assert.equal(waitOf(8 * HOUR, HOUR), 9 * HOUR, 'it runs once')
})

it('a write by a node whose clock is ahead brings no timer forward that was set before', () => {
  assert.equal(waitOf(8 * HOUR, -7 * HOUR), HOUR)
  assert.equal(waitOf(HOUR, -1_000), HOUR - 1_000, 'by the wrong clock, it has just become due')
  assert.equal(waitOf(8 * HOUR, -7 * HOUR, 1_000), HOUR, 'the first tick of a repeating timer')
})
