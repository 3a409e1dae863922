// A job of several events in the short lane (../src/pool/lanes.ts) leaves no suspended handler that
// its caller does not know of.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeValue } from '@halley/model'
import { type BatchParts, BatchRun } from '../src/batch.ts'
import { LimitSets } from '../src/limits.ts'
import { runInTurn } from '../src/machine/in-turn.ts'
import { Machine } from '../src/machine/machine.ts'
import type { MachineReply } from '../src/machine/outcome.ts'
import { type Executor, failed } from '../src/pool/job.ts'
import { TranslationCache } from '../src/translation/cache.ts'
import { meteredInterpreter } from '../src/wasm/interpreter-binary.ts'
import { event, object } from './support.ts'

const CODE = object(
  'async onGet ()',
  "while (Date.now() === 1); if (Date.now() === 2) await comet.get('other')"
)

/**
 * Runs the batch's first job, in which the event with the time 1 exceeds its limits, and the next
 * one awaits its host.
 */
async function firstJob(isShort: boolean): Promise<{ replies: string[]; isHolding: boolean }> {
  const machine = new Machine(await meteredInterpreter(), 1e6)
  let reply: MachineReply | undefined
  const run: Executor['run'] = (job, _, answer) => {
    const limits = isShort ? { ...job.limits, isShort } : job.limits
    reply ??= runInTurn((request) => machine.run(request), { ...job, limits })
    answer(failed('CLOSED', 'only the first job runs'))
  }
  const parts: BatchParts = {
    executor: { run, close: async () => undefined },
    attempts: undefined,
    translations: new TranslationCache(),
    nextChain: () => 1,
    suspend: () => assert.fail('the batch sees no event wait'),
    giveUp: () => assert.fail('the batch sees no event wait')
  }
  const events = [0, 1, 2].map((time) => ({ event: event('get', { time }) }))
  const batch = { code: CODE, state: encodeValue({}), events, take: () => true }
  await new BatchRun(batch, parts, 'hash', new LimitSets(undefined).of(undefined, true)).run()
  const replies = [reply!, ...(reply!.following ?? [])].map((one) =>
    one.ok ? one.decision : one.error.code
  )
  return { replies, isHolding: machine.holds(1) }
}

test('a short run ends its job at the event that outgrows it, so no later handler stays suspended', async () => {
  assert.deepEqual(await firstJob(true), {
    replies: ['keep', 'INSTRUCTIONS_EXCEEDED'],
    isHolding: false
  })
})

test('with its own limits, an event that exceeds them does not end the job', async () => {
  const replies = ['keep', 'INSTRUCTIONS_EXCEEDED', 'wait']
  assert.deepEqual(await firstJob(false), { replies, isHolding: true })
})
