// Races, cancellations and restarts of drawn workflows agree with the reference. `npm run differential -- --workflows` runs more seeds.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RULES, withRules } from '@halley/model'
import { compareRuns } from './run.ts'

for (const seed of [0, 3]) test(`Halley and the reference agree with seed ${seed}`, () => compareRuns(seed))

/** Each changes the bundle, and names one of those seeds that reveals it. */
const PLANTED: Record<string, [seed: number, plant: (code: string) => string]> = {
  'has the rules of 0.3.0': [0, (code) => withRules(code, RULES.first)],
  'loses track of a returned promise': [0, (code) => code.replaceAll(/__frame\d*\.follow\(/g, '(')],
  'takes no block for cleanup': [0, (code) => code.replaceAll(/__frame\d*\.(?:begin|end)\(/g, 'Number(')],
  'lets a batch continue': [3, (code) => code.replaceAll(/__frame\d*\.round\(/g, 'Number(')]
}

for (const [name, [seed, plant]] of Object.entries(PLANTED))
  test(`the comparison reveals an engine that ${name} [release]`, () =>
    assert.rejects(compareRuns(seed, plant), { message: /^seed \d+\nHalley: / }))
