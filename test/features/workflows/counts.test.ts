// The metrics of runs follow from their states before and after an event.
// packages/tools/cli/test/runs.test.ts reads them from a real node.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countRunEvent } from '@halley/classes'
import { encodeValue, type Value } from '@halley/model'

const waiting = { state: 'waiting', startedAt: 1, steps: 2 }
const failed = { ...waiting, state: 'failed', endedAt: 5 }
const cancelled = { ...waiting, state: 'cancelled', endedAt: 5 }
const cleanupError = { code: 'NO' }

/** For each event: the run's state before and after it, and the counters that it must increment. */
const EVENTS: Record<string, [before: object | undefined, after: object, counted: string]> = {
  start: [undefined, waiting, 'runSteps runSteps runsStarted'],
  status: [{ ...cancelled, cleanupError }, { ...cancelled, cleanupError }, ''],
  completion: [waiting, { ...failed, state: 'completed' }, 'runsCompleted'],
  'a clean cancellation': [waiting, cancelled, 'runsCancelled'],
  'a failed refund': [waiting, { ...failed, cleanupError }, 'runCleanupsFailed runsFailed'],
  'a failed void': [waiting, { ...cancelled, cleanupError }, 'runCleanupsFailed runsCancelled'],
  'a resumed cleanup': [{ ...cancelled, cleanupError }, waiting, 'runsResumed'],
  'a cleanup that fails again at once': [
    { ...cancelled, cleanupError },
    { ...cancelled, cleanupError, endedAt: 6 },
    'runsResumed runCleanupsFailed runsCancelled'
  ],
  'a run that fails again at once': [failed, { ...failed, endedAt: 6 }, 'runsResumed runsFailed'],
  'the cancellation of a failed run': [
    failed,
    { ...cancelled, cleanupError, endedAt: 6 },
    'runCleanupsFailed runsCancelled'
  ],
  'that of a failed refund': [
    { ...failed, cleanupError },
    { ...cancelled, cleanupError },
    'runsCancelled'
  ],
  'a new run in place of an expired one': [
    { ...failed, cleanupError },
    { ...waiting, startedAt: 9 },
    'runsStarted'
  ]
}

test('each event of a run is counted once', () => {
  for (const [event, [before, after, expected]] of Object.entries(EVENTS)) {
    const counted: string[] = []
    const add = (name: string, count = 1) => void counted.push(...Array(count).fill(name))
    countRunEvent({ add }, before && encodeValue(before as Value), encodeValue(after as Value))
    assert.equal(counted.join(' '), expected, event)
  }
})
