// Tests the table of `halley lab comet`. Each number of the paper must be compared with the same
// quantity, and may be called "stated" only if the paper's text has it.
import assert from 'node:assert/strict'
import test from 'node:test'
import { lifetimesPart, memoryPart, throughputPart, trackerPart } from '../src/comet/figures.ts'

/** The numbers that sections 6.2 and 6.3 of the paper state. */
const STATED = [60, 0.3, 13, 27, 3.1, 0.5, 47, 72, 35]

test('each number of the paper has its basis, and stands beside the same quantity', () => {
  const sample = (name: string, ms: number) => ({ name, values: Float64Array.of(ms) })
  const rate = (turns: number | undefined, perSecond: number) => ({ turns, rates: [perSecond] })
  const memory = (isActive: boolean, bytes: number) => ({
    isActive,
    valueBytes: 10,
    emptyBytes: 300,
    steps: [{ objects: 10, bytes }]
  })
  const rows = [
    throughputPart(
      [rate(undefined, 1_000), rate(0, 250), rate(10_000, 20), rate(100_000, 2)],
      [
        { turns: 100, p90Ms: [5] },
        { turns: 1_000_000, p90Ms: [6] }
      ]
    ),
    memoryPart([memory(true, 300), memory(false, 100)]),
    lifetimesPart({ inside: [sample('a', 7_200_000)], outside: [sample('a', 3_600_000)] }),
    trackerPart([sample('proximity', 30), sample('random', 40)])
  ].flatMap(({ compared }) => compared)
  assert.deepEqual(
    rows.flatMap(({ basis, paper }) => (basis === 'stated' ? paper : [])),
    STATED
  )
  const halley = new Map(rows.map(({ paper, low }) => [paper, low]))
  assert.deepEqual(
    [704, 60, 0.3, 13, 27, 1_900, 35].map((paper) => halley.get(paper)),
    [2, 75, 5, 6, 50, 30, 25]
  )
})
