// The same seed always gives exactly the same run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runSeed } from '../src/run/run.ts'
import { hashOf } from '../src/world/trace-text.ts'

function assertDeterministic(seeds: readonly string[]): void {
  const traces = new Set<string>()
  for (const seed of seeds) {
    const [first, second] = [runSeed(seed), runSeed(seed)]
    assert.ok(first.trace.events.length > 1_000)
    assert.equal(hashOf(first.trace.events), hashOf(second.trace.events))
    assert.deepEqual(first.violations, second.violations)
    traces.add(hashOf(first.trace.events))
  }
  assert.equal(traces.size, seeds.length)
}

test('a seed gives the same trace twice, and another seed gives another trace', () =>
  assertDeterministic(['1', '2']))

test('so do further seeds [release]', () => assertDeterministic(['1', '3']))
