// Further seeds of the differential test. `npm run differential` runs any number.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DIFFERENCES } from './differences.ts'
import { compare } from './run.ts'

for (const seed of [2, 3, 4, 5])
  test(`Halley and Node.js agree with seed ${seed}`, async () => void (await compare(seed)))

test('Halley and Node.js agree with 30 seeds, which need each of the excuses [release]', async () => {
  const needed = new Set<string>()
  for (let seed = 2; seed < 32; seed++)
    for (const difference of await compare(seed)) needed.add(difference)
  assert.deepEqual([...needed].sort(), DIFFERENCES.toSorted())
})
