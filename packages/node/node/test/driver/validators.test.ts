// The order in which validators of owned keys run, with a sandbox whose runs end when the test says
// so.
// Each validator first gets a trial within small limits. One that exceeds them waits for a slow
// run. An empty verdict accepts the entry.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ownedKey } from '@halley/model'
import type { Invocation, Outcome } from '@halley/sandbox'
import type { Verdict } from '../../src/cores/index.ts'
import { Validators } from '../../src/driver/handlers/validators.ts'

/** The source `slow` needs a million steps and 10 ms. Any other one needs 1 ms. */
function setUp() {
  const running: (() => void)[] = []
  const verdicts: { readonly from: string; readonly source: string; readonly verdict: Verdict }[] =
    []
  const clock = { now: 0, slowRuns: 0 }
  const invoke = ({ code, limits }: Invocation) =>
    new Promise<Outcome>((resolve) =>
      running.push(() => {
        const isStopped = code === 'slow' && (limits?.steps ?? 0) < 1_000_000
        const isSlow = code === 'slow' && !isStopped
        clock.now += isSlow ? 10 : 1
        clock.slowRuns += Number(isSlow)
        const stopped = { ok: false, error: { code: 'STEPS_EXCEEDED', message: 'too many steps' } }
        resolve((isStopped ? stopped : { ok: true, reply: true }) as Outcome)
      })
    )
  const validators = new Validators({ invoke }, () => clock.now)
  const ask = async (from: string, owner: number, source: string): Promise<void> => {
    const author = `${owner}-`.padEnd(43, 'A')
    const entry = { author, name: 'a', seq: 1, kind: 'value', body: '1', signature: '' } as const
    const key = ownedKey(`${author}/book`)
    const input = await validators.validate({
      type: 'owned.validate',
      id: 0,
      key,
      source,
      entry,
      from
    })
    if (input.type === 'owned.validated') verdicts.push({ from, source, verdict: input.verdict })
  }
  const runUntil = async (isDone: () => boolean): Promise<void> => {
    while (!isDone()) {
      const end = running.shift() ?? assert.fail('nothing runs')
      end()
      await setImmediate()
      await setImmediate()
    }
  }
  /** More slow questions than may wait, each of another owner, until all have had their trial. */
  const flood = async (from: string): Promise<void> => {
    for (let owner = 1; owner <= 400; owner++) void ask(from, owner, 'slow')
    await runUntil(() => running.length === 1)
    for (let owner = 401; owner <= 500; owner++) void ask(from, owner, 'slow')
    await runUntil(() => running.length === 1)
  }
  return { ask, runUntil, flood, verdicts, clock }
}

test('slow validators of made-up owners hardly delay a quick one, even from the same address', async () => {
  const { ask, runUntil, flood, verdicts, clock } = setUp()
  await flood('proxy')
  const [before, quick] = [
    clock.slowRuns,
    () => verdicts.filter(({ source }) => source === 'quick')
  ]
  // The entries of a record are asked one after the other.
  void (async () => {
    for (let entry = 0; entry < 60; entry++) await ask('proxy', 0, 'quick')
  })()
  await runUntil(() => quick().length === 60)
  assert.ok(quick().every(({ verdict }) => Object.keys(verdict).length === 0))
  const slowRuns = clock.slowRuns - before
  assert.ok(slowRuns >= 2 && slowRuns <= 4, `${slowRuns} slow runs took place meanwhile`)
})

test('a slow validator gets its verdict in turn with another sender’s, and only the flood is turned away', async () => {
  const { ask, runUntil, flood, verdicts, clock } = setUp()
  await flood('visitor')
  for (let owner = 501; owner <= 600; owner++) void ask('visitor', owner, 'slow')
  const [before, other] = [clock.slowRuns, () => verdicts.find(({ from }) => from === 'other')]
  void ask('other', 0, 'slow')
  await runUntil(() => other() !== undefined)
  assert.deepEqual(other()?.verdict, {})
  assert.ok(clock.slowRuns - before <= 4, `it took ${clock.slowRuns - before} slow runs`)
  await runUntil(() => verdicts.length === 601)
  assert.ok(verdicts.some(({ verdict }) => 'fault' in verdict))
})
