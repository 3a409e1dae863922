// Failures that were found once. Each plan in packages/measuring/simulator/seeds has to run without
// a violation.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { readPlan } from '../src/plan/plan-text.ts'
import { runPlan } from '../src/run/run.ts'

const FOLDER = new URL('../seeds/', import.meta.url)

for (const name of readdirSync(FOLDER).filter((file) => file.endsWith('.txt'))) {
  const text = readFileSync(new URL(name, FOLDER), 'utf8')
  test(`${name}: ${text.split('\n')[0]?.replace(/^# /, '').slice(0, 120)}`, () => {
    assert.deepEqual(runPlan(readPlan(text)).violations, [])
  })
}
