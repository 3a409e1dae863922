// Tests that when one event of a batch makes its worker hang, the batch's other events still run.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeValue, encodeValue } from '@halley/model'
import { type BatchParts, BatchRun } from '../src/batch.ts'
import type { StoredOutcome } from '../src/index.ts'
import { DEFAULT_LIMITS } from '../src/limits.ts'
import { runInTurn } from '../src/machine/in-turn.ts'
import { Machine } from '../src/machine/machine.ts'
import { type Executor, failed } from '../src/pool/job.ts'
import { TranslationCache } from '../src/translation/cache.ts'
import { meteredInterpreter } from '../src/wasm/interpreter-binary.ts'
import { event, object } from './support.ts'

test('after the loss of a worker, only the event that has caused it fails', async () => {
  const machine = new Machine(await meteredInterpreter(), 1e6)
  // The event with the time 1 hangs.
  const run: Executor['run'] = (job, _, answer) =>
    answer(
      [job, ...(job.following ?? [])].some(({ time }) => time === 1)
        ? failed('WALL_CLOCK_EXCEEDED', 'the worker was replaced')
        : runInTurn((request) => machine.run(request), job)
    )
  const parts: BatchParts = {
    executor: { run, close: async () => undefined },
    attempts: undefined,
    translations: new TranslationCache(),
    nextChain: () => 1,
    suspend: () => assert.fail('no event waits'),
    giveUp: () => assert.fail('no event waits')
  }
  const outcomes: unknown[] = []
  const batch = {
    code: object('onGet ()', 'this.times.push(Date.now())'),
    state: encodeValue({ times: [] }),
    events: [0, 1, 2].map((time) => ({ event: event('get', { time }) })),
    take: (outcome: StoredOutcome) =>
      outcomes.push(
        'stored' in outcome ? decodeValue(outcome.stored) : !outcome.ok && outcome.error.code
      ) > 0
  }
  await new BatchRun(batch, parts, 'hash', DEFAULT_LIMITS).run()
  assert.deepEqual(outcomes, [{ times: [0] }, 'WALL_CLOCK_EXCEEDED', { times: [0, 2] }])
})
