// Tests that `npm test` ends and names the culprit, whatever hangs.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { globSync } from 'node:fs'
import { PassThrough } from 'node:stream'
import { text } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { run } from './step.ts'

const HANGING = 'test/limits/hanging'

/** The limit in these tests. It is long enough to start a process on a busy machine. */
const SECONDS = 15

// These run at the same time, because they mostly wait.
describe('what hangs is ended with a message', { concurrency: true }, () => {
  it('a test file, in every way in which it can hang', async () => {
    // With this variable, the inner runner would report to the outer one.
    const { NODE_TEST_CONTEXT: _, ...env } = process.env
    const runner = spawn(process.execPath, ['test/unit.ts', ...globSync(`${HANGING}/*.ts`).sort()], {
      env: { ...env, TEST_FILE_SECONDS: String(SECONDS) },
      stdio: ['ignore', 'pipe', 'inherit']
    })
    const said = await text(runner.stdout)
    const faults = [
      `blocked.ts was ended: nothing came of it for ${SECONDS} s, in the test "blocks its thread"`,
      'held-output.ts has ended, but a process that it started holds its output',
      'left-open.ts went on after its last test. What it left open: .*TCPServerWrap',
      `never-settles.ts was ended: nothing came of it for ${SECONDS} s, in the test "waits for what never comes" > "deep inside"`
    ]
    for (const fault of faults) assert.match(said, new RegExp(`${HANGING}/${fault}`))
    assert.match(said, /AssertionError.*: the fault itself/)
    assert.match(said, /^ℹ fail 5$/m)
    const last = said.slice(said.indexOf('the failed tests\n'))
    assert.match(last, /^test\/limits\/hanging\/.*\n {4}the fault itself$/m)
  })

  it('a step of npm test, with its child processes', async () => {
    const script = `
      console.log('begun')
      require('node:child_process').spawn(process.execPath, ['-e', 'setTimeout(() => {}, 600_000)'], { stdio: 'inherit' })`
    const output = new PassThrough()
    const [said, { fault }] = await Promise.all([
      text(output),
      run({ name: 'hangs', command: ['-e', script], minutes: SECONDS / 60 }, output)
    ])
    assert.deepEqual([said, fault], ['begun\n', `ended after ${SECONDS / 60} minutes`])
  })
})
