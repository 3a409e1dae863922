// A failed test fails the run, even if it would pass when run again. Only the files of second-try.ts are exempt.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cp, mkdir, readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import { SECOND_TRY } from '../second-try.ts'
import { temporaryFolder } from '../support/folder.ts'

const DURABILITY = 'packages/storage/test/kill.test.ts'
const LISTED = 'examples/test/readmes.test.ts'

describe('a second try', { concurrency: true }, () => {
  it('is not given to a test of durability', async (t) => {
    const { status, output } = await runWithFailures(t, { [DURABILITY]: 1 })
    assert.equal(status, 1, output)
    assert.match(output, /failure 1/)
    assert.doesNotMatch(output, /second try/)
  })

  it('is given to a listed file, whose first failure is still reported', async (t) => {
    const { status, output } = await runWithFailures(t, { [LISTED]: 1 })
    assert.equal(status, 0, output)
    assert.match(output, /the failed tests\n.*\n {4}failure 1\n/)
  })

  it('is the last one', async (t) => {
    const { status, output } = await runWithFailures(t, { [LISTED]: 2 })
    assert.equal(status, 1, output)
    assert.match(output, /failure 2/)
  })

  it('does not hide the failure of another file', async (t) => {
    const { status, output } = await runWithFailures(t, { [LISTED]: 1, [DURABILITY]: 1 })
    assert.equal(status, 1, output)
  })

  it('is for few files, and for no property test, simulation or test that kills a node', async () => {
    assert.ok(Object.keys(SECOND_TRY).length <= 8)
    for (const file of Object.keys(SECOND_TRY)) {
      assert.doesNotMatch(file, /^(test\/(force|fuzz)|packages\/(storage|simulator|testing))\//)
      assert.doesNotMatch(
        await readFile(file, 'utf8'),
        /fast-check|createTestNetwork|createSimulation|SIGKILL/,
        file
      )
    }
  })
})

/** Runs a copy of the runner on these files, each of which fails this many times and then passes. */
async function runWithFailures(t: TestContext, failures: Record<string, number>) {
  const folder = temporaryFolder(t)
  await writeFile(join(folder, 'package.json'), '{"type":"module"}')
  for (const file of [
    'unit.ts',
    'tiers.ts',
    'second-try.ts',
    'limits/costs.ts',
    'limits/each-file.ts',
    'limits/group.ts'
  ])
    await cp(join('test', file), join(folder, 'test', file))
  for (const [file, times] of Object.entries(failures)) {
    await mkdir(join(folder, dirname(file)), { recursive: true })
    await writeFile(
      join(folder, file),
      `import { appendFileSync, readFileSync } from 'node:fs'
      import { test } from 'node:test'
      test('unsteady', () => {
        appendFileSync(import.meta.filename + '.runs', 'x')
        const runs = readFileSync(import.meta.filename + '.runs').length
        if (runs <= ${times}) throw new Error('failure ' + runs)
      })`
    )
  }
  // With this variable, the inner runner would report to the outer one.
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  const runner = spawn(process.execPath, ['test/unit.ts', ...Object.keys(failures)], {
    cwd: folder,
    env,
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const [output, [status]] = await Promise.all([text(runner.stdout), once(runner, 'close')])
  return { status, output }
}
