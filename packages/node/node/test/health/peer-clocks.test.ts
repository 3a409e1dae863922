// The health of a node names the peers whose clocks are off.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { peerClockFindings } from '../../src/health/cluster-problems.ts'

const HOUR = 3_600_000

const peers = ['b', 'c', 'down'].map((id) => ({ id, up: id !== 'down', connected: true }))

function found(wrong: Record<string, number>) {
  const findings = peerClockFindings({ peers }, new Map(Object.entries(wrong)))
  return findings.map(({ kind, nodes, message }) => [kind, nodes, message])
}

test('only the clocks of running peers that store objects are reported', () => {
  assert.deepEqual(found({ down: HOUR, visitor: HOUR }), [])
})

test('one wrong clock is reported with its offset, and several together', () => {
  assert.deepEqual(found({ b: HOUR }), [
    ['clock-off', ['b'], 'the clock of b is 60 min ahead of those of most nodes']
  ])
  assert.deepEqual(found({ c: -3 * HOUR }), [
    ['clock-off', ['c'], 'the clock of c is 3 h behind those of most nodes']
  ])
  assert.deepEqual(found({ b: HOUR, c: -HOUR }), [
    ['clock-off', ['b', 'c'], 'the clocks of b, c differ from those of most nodes']
  ])
})
