// Deployed code that waits and resumes in the caller's thread, and moves to a worker when it
// outgrows that.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { encodeValue } from '@halley/model'
import type { Outcome, StoredOutcome } from '../src/contract.ts'
import { MAXIMAL_LIMITS } from '../src/limits.ts'
import { Machine } from '../src/machine/machine.ts'
import { Lanes } from '../src/pool/lanes.ts'
import { createSandbox } from '../src/sandbox.ts'

const sandbox = await createSandbox({ workers: 1, attempts: true, deployedLimits: MAXIMAL_LIMITS })
after(() => sandbox.close())

const code = `export default {
  async onGet() {
    const seen = [Math.random()]
    for (let at = 0; at < 3; at++) {
      const { turns = 0, text = '', fails } = await comet.get('part ' + at)
      for (let turn = 0; turn < turns; turn++);
      if (fails) throw new Error('no')
      comet.log(at)
      seen.push(text.length, Math.random())
    }
    return seen
  }
}`

type Answer = { turns?: number; text?: string; fails?: boolean }

async function begin(key: string, resumesInline: boolean): Promise<Outcome | StoredOutcome> {
  const outcomes: StoredOutcome[] = []
  await sandbox.run({
    ...{ code, key, resumesInline, isDeployed: true, state: encodeValue({}) },
    events: [{ event: { type: 'get', caller: { id: 'alice' }, time: 1, seed: 'seed' } }],
    take: (outcome) => outcomes.push(outcome) > 0
  })
  return outcomes[0] ?? assert.fail()
}

/** What callers can see of a run whose second call gets this answer. */
async function run(key: string, resumesInline: boolean, second: Answer) {
  const asked: unknown[] = []
  let outcome = await begin(key, resumesInline)
  while (outcome.ok && outcome.chain !== undefined) {
    const value = asked.push(outcome.actions) === 2 ? second : {}
    outcome = await sandbox.resume(
      outcome.chain,
      outcome.actions.map(({ id }) => ({ id, ok: true, value }))
    )
  }
  return { asked, ...outcome, usage: { ...outcome.usage, microseconds: 0 } }
}

for (const [name, answer, needsWorker] of [
  ['short', {}, false],
  ['throwing', { fails: true }, false],
  ['long', { turns: 100_000 }, true],
  ['large', { text: 'x'.repeat(200_000) }, true]
] as const)
  test(`a ${name} run has the same outcome as on a worker`, async (t) => {
    const { mock } = t.mock.method(Lanes.prototype, 'run')
    const inline = await run(name, true, answer)
    assert.equal(mock.callCount() > 0, needsWorker)
    assert.equal(inline.ok, name !== 'throwing')
    assert.deepEqual(inline, await run(name, false, answer))
  })

test('after a long run, workers get the next ones, until enough of them were short', async (t) => {
  await run('changing', true, { turns: 100_000 })
  const { mock } = t.mock.method(Lanes.prototype, 'run')
  await run('changing', true, {})
  assert.equal(mock.callCount(), 4)
  for (let turn = 0; turn < 20; turn++) await run('changing', true, {})
  mock.resetCalls()
  await run('changing', true, {})
  assert.equal(mock.callCount(), 0)
})

test('a run that waits in this thread can be dropped', async (t) => {
  const { mock } = t.mock.method(Machine.prototype, 'run')
  const outcome = await begin('dropped', true)
  sandbox.drop((outcome.ok && outcome.chain) || assert.fail())
  assert.equal((mock.calls[0]?.this as Machine | undefined)?.kept.chains, 0)
})
