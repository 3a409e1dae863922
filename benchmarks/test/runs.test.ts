// Suites that get their spread from several runs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { repeated } from '../src/runs.ts'
import { show } from '../src/suites/shares.ts'

test('a suite runs three times, one after the other, and once with --short', async () => {
  const events: string[] = []
  const bench = repeated(async (input) => {
    events.push('begun')
    await Promise.resolve()
    return `${input} ${events.push('ended')}`
  })
  assert.deepEqual(await bench('x'), ['x 2', 'x 4', 'x 6'])
  assert.deepEqual(await bench('y', true), ['y 8'])
})

test('a row has the median of its runs with their spread, and all their failures', () => {
  const run = (p50: number, failed: number) => ({
    quiet: { p50: 1, p99: 2, failed: 0 },
    floods: [{ flood: 'small' as const, p50, p99: 20, failed, burstMs: 30, taken: 40, refused: 50 }]
  })
  const shown = show([run(9, 0), run(3, 7), run(4, 0)])
  assert.match(shown, /median of 3 rounds/)
  assert.match(shown, /\| ordinary calls +\| +4 ± 3 \| +20 \| +7 \|/)
  assert.match(show([run(9, 0)]), /a single round/)
})
