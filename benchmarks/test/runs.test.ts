// Suites that get their spread from several runs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { across, most, repeated } from '../src/runs.ts'
import { show } from '../src/suites/shares.ts'

test('a suite runs three times, one after the other, and once with --short', async (t) => {
  const log = t.mock.method(process.stderr, 'write', () => true)
  const events: string[] = []
  const bench = repeated(async (input) => {
    events.push('begun')
    await Promise.resolve()
    return `${input} ${events.push('ended')}`
  })
  assert.deepEqual(await bench('x'), ['x 2', 'x 4', 'x 6'])
  assert.deepEqual(await bench('y', true), ['y 8'])
  assert.deepEqual(
    log.mock.calls.map((call) => call.arguments[0]),
    ['"x 2"\n', '"x 4"\n']
  )
})

test('a row has the median of its runs with their spread, and all their failures', () => {
  const run = (p50: number, failed: number) => ({
    quiet: { p50: 1, p99: 2, failed: 0 },
    floods: [{ flood: 'small' as const, p50, p99: 20, failed, burstMs: 30, taken: 40, refused: 50 }]
  })
  const shown = show([run(7, 0), run(3, 7), run(4, 0)])
  assert.match(shown, /median of 3 rounds/)
  assert.match(shown, /\| ordinary calls +\| +4 ± 2 \| +20 \| +7 \|/)
  assert.match(show([run(9, 0)]), /a single round/)
})

test('neither the worst run nor one without a figure is hidden', () => {
  assert.equal(most([2_000, 9_000, 2_050], Number), '9,000')
  assert.equal(across([180, 1_120, 197], Number), '197 (180–1,120)')
  assert.equal(across([Number.NaN, 5, Number.NaN], Number), '5 (in 1 of 3)')
  assert.equal(across([Number.NaN, Number.NaN], Number), '–')
})
