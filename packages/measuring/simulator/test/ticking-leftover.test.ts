// A node that has stood in for a home for longer than the grace time drops its copy in the end,
// even if a timer gives the homes newer versions between any two sweeps.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue } from '@halley/model'
import { createSimulation } from '../src/scenario.ts'
import { type Program, sourceOf } from '../src/world/programs.ts'

const KEY = 'ticking'
const GRACE_MS = 60_000
const SWEEP_MS = 10_000

const TICKS: Readonly<Record<string, Program>> = {
  'change nothing': 'sentry',
  'always fail': 'broken'
}

for (const [what, program] of Object.entries(TICKS))
  test(`a stand-in drops its old copy of an object whose ticks ${what}`, () => {
    const simulation = createSimulation({
      nodes: 4,
      options: {
        placement: 'ring',
        graceMs: GRACE_MS,
        sweepEveryMs: SWEEP_MS,
        timerEveryMs: 2_000
      },
      story: false
    })
    const holders = () => simulation.nodes.filter((node) => simulation.keys(node).includes(KEY))
    simulation.advance(20_000)
    const put = simulation.put('n0', { key: KEY, code: sourceOf(program), value: encodeValue({}) })
    assert.ok(simulation.answer(put).ok)
    const homes = simulation.lookup('n0', KEY).slice(0, 3)

    simulation.crash(homes[2]!)
    simulation.advance(2 * GRACE_MS)
    assert.equal(holders().length, 4)
    simulation.restart(homes[2]!)
    simulation.advance(2 * GRACE_MS)
    assert.deepEqual(holders(), homes.toSorted())
  })
