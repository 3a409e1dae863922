// The test network merges as the manual says. many.test.ts runs more histories.
import { test } from 'node:test'
import { assertAgreement, SAMPLE } from './agreement.ts'

test('the test network agrees with the model on each kind of merge', (t) =>
  assertAgreement(t, SAMPLE))
