// Tests the suite `compare`: its ratios, and a short real run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bench, show } from '../src/suites/compare.ts'

test('a version is compared with the baseline round by round, so drift cancels out', () => {
  const line = { warmingUs: 900, idleMb: 100, loadedMb: 200 }
  const shown = show({
    row: [
      { ...line, version: 'before', cpuUs: [100, 400, 200, 300] },
      { ...line, version: 'after', cpuUs: [110, 480, 240, 390] }
    ]
  })
  assert.match(shown, /after +\| +390 \| +1\.20 \| 1\.20 to 1\.30 \|/)
})

test('both versions are loaded and measured [release]', {
  skip: process.platform !== 'linux'
}, async () => {
  const root = `${import.meta.dirname}/../..`
  const [lines = []] = Object.values(await bench(`${root},${root}`, true))
  assert.deepEqual(
    lines.map(({ cpuUs, loadedMb }) => cpuUs.length === 1 && cpuUs[0]! > 0 && loadedMb > 0),
    [true, true]
  )
})
