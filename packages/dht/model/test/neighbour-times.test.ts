// Tests that the timeouts in neighbour-times.ts keep the order that their comments rely on. Each
// list in ASCENDING has to be sorted.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as times from '../src/peers/neighbour-times.ts'

const { ARRIVAL_MS, HANDOVER_MS, MEETING_MS, SHORTAGE_MS, TRANSITION_MS, VIEW_MS } = times

const ASCENDING = {
  'a silent home is replaced, then forgotten, and awaited that long': [
    times.STAND_IN_MS,
    times.FORGET_MS,
    MEETING_MS
  ],
  'a former home can meet the new ones and hand over': [
    MEETING_MS + HANDOVER_MS.most + times.CLOCK_SKEW_MS,
    TRANSITION_MS,
    times.OUTAGE_MS
  ],
  'founders need no probation': [ARRIVAL_MS, MEETING_MS, times.ESTABLISHED_AFTER * TRANSITION_MS],
  'a new home is not expected back': [TRANSITION_MS, times.FIXTURE_AFTER * TRANSITION_MS],
  'a newcomer looks for homes before it steps in': [
    times.EXPLORE_MS.short,
    SHORTAGE_MS.least,
    SHORTAGE_MS.most
  ],
  'a successor steps in before the handover is given up': [
    2 * times.SUCCESSION_MS.most,
    HANDOVER_MS.lonely,
    HANDOVER_MS.stalled,
    HANDOVER_MS.most
  ],
  'successors meet before the handover is given up': [times.INTRODUCTION_MS, HANDOVER_MS.lonely],
  'a view stays open for the changes that share it': [VIEW_MS.together, VIEW_MS.every],
  'advice comes before a doubt is passed on, which is judged twice': [
    VIEW_MS.transit,
    ARRIVAL_MS,
    times.CLAIM_MS / 2
  ]
}

for (const [rule, chain] of Object.entries(ASCENDING))
  test(rule, () =>
    assert.deepEqual(
      chain,
      chain.toSorted((a, b) => a - b)
    )
  )

test('a longer wait for a stand-in puts off the forgetting, up to a day', () => {
  // A node is forgotten after 60 s, plus whatever the wait exceeds the default of 10 s by.
  const waits = [1, times.STAND_IN_MS, 120_000, 2 * times.OUTAGE_MS]
  assert.deepEqual(waits.map(times.forgetAfter), [60_000, 60_000, 170_000, times.OUTAGE_MS])
})
