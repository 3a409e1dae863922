// Tests what the runner needs of node:test. This file is in the quick tier, so that it runs on
// every version of Node that CI covers.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { temporaryFolder } from '../support/folder.ts'
import { jobOfFiles, runJob } from './job.ts'

const pathOf = (sample: string) => `test/runner/samples/${sample}.ts`

function run(t: TestContext, samples: readonly string[], tests?: Parameters<typeof jobOfFiles>[1]) {
  const job = { ...jobOfFiles(samples.map(pathOf), tests), env: { SAMPLE_CHANGED: 'original' } }
  return runJob(job, join(temporaryFolder(t), 'log'), t.signal)
}

test('no file sees the hooks, servers, mocks, environment or folder of another, and each is charged its own time', async (t) => {
  const samples = ['tidy', 'unloadable', 'untidy', 'tidy-again']
  const { passed, failures, costs } = await run(t, samples)
  assert.deepEqual(failures, [
    { where: `${pathOf('unloadable')}: outside of its tests`, message: 'cannot be loaded' }
  ])
  assert.equal(passed, 3)
  assert.deepEqual(
    costs.map(({ name }) => name),
    samples.map(pathOf)
  )
})

test('a file may load other files, whose hooks stay their own', async (t) => {
  const { passed, failures } = await run(t, ['loads-others'])
  assert.deepEqual([passed, failures], [3, []])
})

test('tests are selected by name in a later file, and a file without a selected test closes what it has opened', async (t) => {
  const { passed, failures } = await run(t, ['untidy', 'tagged'], ['a small case'])
  assert.deepEqual([passed, failures], [1, [{ where: pathOf('untidy'), message: 'ran no test' }]])
})

test('each test runs either with a change or with a release', async (t) => {
  const ran = async (tests: 'untagged' | 'tagged') => {
    const { output, failures, skips } = await run(t, ['tagged'], tests)
    assert.deepEqual([failures, skips], [[], []])
    return output().match(/(?<=✔ )(for each|further|its subtest|a small|a large)/g)
  }
  assert.deepEqual(await ran('untagged'), ['for each', 'a small'])
  assert.deepEqual(await ran('tagged'), ['its subtest', 'further', 'a large'])
})

test('each failure and skip is reported once, with its line', async (t) => {
  const { passed, failures, skips } = await run(t, ['nested'])
  const at = (place: string) => `${pathOf('nested')}:${place}`
  assert.deepEqual(failures, [
    { where: at('8 fails'), message: 'deep inside' },
    { where: at('14 fails too'), message: 'in a test' },
    { where: at('12 cannot clean up'), message: 'in its hook' },
    { where: at('17 cannot be declared'), message: 'in its function' }
  ])
  assert.deepEqual(skips, [{ where: at('19 is skipped'), reason: 'for a reason' }])
  assert.equal(passed, 1)
})
