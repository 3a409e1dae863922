// A class behaves as in plain Node.js, apart from what docs/build/packages.md lists. many.test.ts
// runs more seeds.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { DIFFERENCES } from './differences.ts'
import { compare } from './run.ts'

test('the manual lists each difference that the reference excuses', () => {
  const page = readFileSync(new URL('../../../docs/build/packages.md', import.meta.url), 'utf8')
  for (const name of DIFFERENCES) assert.ok(page.includes(`<a id="${name}">`), name)
})

for (const seed of [0, 1])
  test(`Halley and Node.js agree with seed ${seed}`, async () => void (await compare(seed)))
