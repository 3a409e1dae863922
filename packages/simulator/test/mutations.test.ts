// The mutation check: every fault in mutations/table.ts can be planted, and the simulator catches those for which the table records a run.
// `node packages/simulator/test/mutations/main.ts` also searches for the others.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { WAYS } from '../src/cli/report.ts'
import { describe, Judge, SEEDS } from './mutations/judge.ts'
import { MUTATIONS } from './mutations/table.ts'

const RECORDED = MUTATIONS.filter(({ caughtBy }) => caughtBy !== undefined)

const judge = new Judge()
after(() => judge.close())

for (const mutation of RECORDED)
  test(`a node that ${mutation.what} is caught`, async (t) => {
    const verdict = await judge.judge(mutation)
    assert.ok(verdict !== undefined, `the fault survives ${SEEDS} seeds`)
    if (verdict.by !== mutation.caughtBy) t.diagnostic(describe(mutation, verdict))
  })

test('each way of a request has a fault that this file catches', () => {
  assert.deepEqual(
    WAYS.filter((way) => !RECORDED.some((mutation) => mutation.way === way)),
    []
  )
})
