// What few.test.ts and many.test.ts share: the assertion that the test network agrees with the
// model of merging. model/terms.ts defines the terms.
import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { check, type Result, summarize } from './check.ts'
import { drawWorld, type World } from './histories.ts'

/**
 * A few histories that reach every outcome. If the generator changes, `npm run merges` names
 * others.
 */
export const SAMPLE = [
  drawWorld(1, [2, 4, 12, 16, 34, 44, 46]),
  drawWorld(2, [0, 41]),
  drawWorld(3, [9, 29]),
  drawWorld(4, [36])
]

export async function assertAgreement(t: TestContext, worlds: readonly World[]): Promise<void> {
  const results: Result[] = []
  for (const world of worlds) results.push(...(await check(world)))
  const { lines, missing } = summarize(results)
  for (const line of lines) t.diagnostic(line)
  const failures = results.flatMap(({ failure }) => failure ?? [])
  assert.equal(failures.length, 0, failures.slice(0, 3).join('\n\n'))
  assert.deepEqual(missing, [], 'no history has reached these outcomes')
}
