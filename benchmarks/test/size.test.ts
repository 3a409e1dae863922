// The suite `size`, with 2,000 keys: its nodes open the filled databases, and every duty runs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bench, show } from '../src/suites/size.ts'

test('an input that is no number of keys is refused', async () => {
  for (const input of ['100k', '10', '2000.5,./filled'])
    await assert.rejects(bench(input), RangeError)
})

const ON_LINUX = { skip: process.platform !== 'linux' && 'this machine has no /proc' }

test('three nodes run every duty beside the requests', ON_LINUX, async () => {
  const result = await bench(undefined, true)
  const { phases, duties } = result.runs[0]!
  for (const [duty, times] of Object.entries(duties)) assert.ok(times > 0, duty)
  for (const { name, stallCpuMs, stallWallMs, anonymousMb } of phases)
    assert.ok(stallCpuMs > 0 && stallWallMs > 0 && anonymousMb > 0, name)
  // Gets would fail with 404 if the nodes could not read what was filled in.
  const { answered, failures } = phases.at(-1)!
  assert.ok(answered > 0 && !('404' in failures), JSON.stringify(failures))
  assert.match(show(result), /^\| compaction +\|/m)
})
