// The same invocation has the same outcome and the same usage: in any worker and in the caller's
// own thread, in any process, whatever ran before. Attacks are compared in the same way by
// attacks/attacks.test.ts.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { createSandbox, type Invocation, type Sandbox } from '../src/index.ts'
import { PROGRAMS } from './programs/all.ts'
import { comparable, event, object } from './support.ts'

const INVOCATIONS: Invocation[] = Object.values(PROGRAMS).map((body) => ({
  code: object('onGet (caller)', body),
  event: event('get'),
  state: { n: 1, list: [1, 2, 3] },
  local: { seen: 'x' }
}))

async function outcomes(sandbox: Sandbox, invocations: readonly Invocation[]): Promise<string[]> {
  return Promise.all(
    invocations.map(async (invocation) => {
      const limits = { ...invocation.limits, wallClockMs: PATIENT_MS }
      return comparable(await sandbox.invoke({ ...invocation, limits }))
    })
  )
}

/**
 * The clock is a backstop and may differ; on a machine that is busy with other work it must not be
 * what ends a handler.
 */
const PATIENT_MS = 60_000

// Started by itself, this file prints what it computes, from the last to the first; the test
// compares that with its own.
if (process.argv.includes('--print')) {
  const sandbox = await createSandbox({ workers: 0 })
  process.stdout.write(JSON.stringify(await outcomes(sandbox, INVOCATIONS.toReversed())))
  await sandbox.close()
} else {
  test('workers, the own thread, order and process make no difference', async () => {
    const sandbox = await createSandbox({ workers: 2 })
    const here = await outcomes(sandbox, INVOCATIONS)
    await sandbox.close()
    const printed = execFileSync(process.execPath, [fileURLToPath(import.meta.url), '--print'], {
      encoding: 'utf8',
      maxBuffer: 1e9
    })
    const there = (JSON.parse(printed) as string[]).toReversed()
    assert.equal(there.length, INVOCATIONS.length)
    for (const [at, outcome] of there.entries())
      assert.equal(outcome, here[at], JSON.stringify(INVOCATIONS[at]?.code))
  })
}
