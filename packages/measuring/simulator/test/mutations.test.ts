// The mutation check: every fault in mutations/table.ts can be planted, and the simulator catches a sample of them. The release tier
// tries them all (mutations/main.ts).
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { WAYS } from '../src/cli/report.ts'
import { describe, Judge, SEEDS } from './mutations/judge.ts'
import { MUTATIONS } from './mutations/table.ts'

/** The faults of the ways of a request, and every third of the others. */
const SAMPLE = MUTATIONS.filter(({ caughtBy }) => caughtBy !== undefined).filter(
  ({ way }, at) => way !== undefined || at % 3 === 0
)

const judge = new Judge()
after(() => judge.close())

for (const mutation of SAMPLE)
  test(`a node that ${mutation.what} is caught`, async (t) => {
    const verdict = await judge.judge(mutation)
    assert.ok(verdict !== undefined, `the fault survives ${SEEDS} seeds`)
    if (verdict.by !== mutation.caughtBy) t.diagnostic(describe(mutation, verdict))
  })

test('each way of a request has a fault that this file catches', () => {
  assert.deepEqual(
    WAYS.filter((way) => !SAMPLE.some((mutation) => mutation.way === way)),
    []
  )
})
