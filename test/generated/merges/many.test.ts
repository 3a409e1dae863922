// Further histories for the model of merging. `npm run merges` runs any number.
import { test } from 'node:test'
import { assertAgreement, SAMPLE } from './agreement.ts'
import { drawWorld } from './histories.ts'

test('the test network agrees with the model on three sides, and on classes', (t) =>
  assertAgreement(t, [...SAMPLE, drawWorld(3), drawWorld(4)]))
