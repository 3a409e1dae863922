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
 * A high wall-clock limit. That limit is not deterministic, so it must not end a handler on a busy
 * machine.
 */
const PATIENT_MS = 60_000

// With `--print`, this file prints its outcomes, computed in reverse order. The test starts it as a
// process, and compares these with its own.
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
