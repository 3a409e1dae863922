// Races, cancellations and restarts of drawn workflows agree with the reference.
// `npm run differential -- --workflows` runs more seeds.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { compareRuns } from './run.ts'

for (const seed of [0, 3])
  test(`Halley and the reference agree with seed ${seed}`, () => compareRuns(seed))

/**
 * Planted faults, which show that the comparison can fail. Each changes the compiled workflow, and
 * names a seed that reveals it.
 */
const PLANTED: Record<string, [seed: number, plant: (code: string) => string]> = {
  'takes no task for cleanup': [0, (code) => code.replaceAll('comet.cleanup(', '(task=>task())(')],
  'lets a lost wait listen': [
    3,
    (code) => code.replaceAll(/comet\.receive\("\w"\)/g, '$&.then(v=>v)')
  ]
}

for (const [name, [seed, plant]] of Object.entries(PLANTED))
  test(`the comparison reveals an engine that ${name} [release]`, () =>
    assert.rejects(compareRuns(seed, plant), { message: /^seed \d+\nHalley: / }))
