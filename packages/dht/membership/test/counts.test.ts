// Tests the counters of the failure detector, `Liveness`.
import assert from 'node:assert/strict'
import { it } from 'node:test'
import { MEMBERSHIP_DEFAULTS } from '../src/options.ts'
import { Liveness } from '../src/peers/liveness.ts'

it('liveness counts suspicions, probes, recoveries and forgotten peers', () => {
  const liveness = new Liveness({ ...MEMBERSHIP_DEFAULTS, downAtMost: 1 }, () => {})
  liveness.heard('B')
  liveness.suspect('B', 0)
  liveness.suspect('B', 0)
  liveness.tick(250)
  liveness.heard('B')
  // Only one peer may be down, so D makes the node forget C.
  liveness.suspect('C', 1_000)
  liveness.suspect('D', 1_000)
  assert.deepEqual(liveness.counts.all(), {
    suspicions: 3,
    recoveries: 1,
    probes: 1,
    peersForgotten: 1
  })
})
