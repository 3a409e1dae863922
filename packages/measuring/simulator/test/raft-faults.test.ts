// Plants each textbook fault of Raft, and runs the tests of Raft's rules
// (packages/ordered/order/test/raft.test.ts) against it.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { test } from 'node:test'
import { RAFT } from './mutations/table.ts'

/** For each fault, one of the tests that it fails. */
const FAILS: Readonly<Record<string, string>> = {
  'votes for a shorter log': 'is refused to a shorter log',
  'acknowledges entries before they are durable': 'new entries',
  'commits beyond the matched index': 'commits no entry that it has not matched',
  'votes twice in a term': 'is refused by a candidate of the same term',
  'sends its vote before it is durable': 'a vote'
}

const quoted = (path: string): string => JSON.stringify(new URL(path, import.meta.url))

for (const mutation of RAFT)
  test(`a member that ${mutation.what} fails a test of the rules`, () => {
    const program = `import { plant } from ${quoted('./mutations/plant.ts')}
      plant(${JSON.stringify(mutation)})
      await import(${quoted('../../../ordered/order/test/raft.test.ts')})`
    const { stdout, stderr } = spawnSync(
      process.execPath,
      ['--test-reporter=tap', '--input-type=module', '--eval', program],
      // With this variable, the child would report to the test runner in its binary format.
      { encoding: 'utf8', env: { ...process.env, NODE_TEST_CONTEXT: undefined }, timeout: 120_000 }
    )
    assert.match(stdout, new RegExp(`not ok \\d+ - ${FAILS[mutation.what]}\n`), stderr)
  })
