// Long runs of deployed code have workers of their own, and give the same outcomes as anywhere
// else. The tests compare the order in which runs end, not their times.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { encodeValue } from '@halley/model'
import { createSandbox, type Invocation, type Outcome, type Sandbox } from '../src/index.ts'

const deployedLimits = {
  instructions: 1_000_000_000,
  steps: 2_000_000_000,
  memoryBytes: 64_000_000,
  wallClockMs: 60_000
}
const sandbox = await createSandbox({ workers: 1, deployedLimits })
const plain = await createSandbox({ workers: 0, deployedLimits })
after(() => Promise.all([sandbox.close(), plain.close()]))

const CODE = `export default {
  runs: 0,
  async onGet({ payload: [rounds, how] }) {
    this.runs++
    if (how === 'waits') for (const round of [1, 2]) this.runs += await comet.get('other')
    if (how === 'asks') return comet.remaining()
    if (how === 'holds') return new Uint8Array(rounds).length
    while (rounds-- > 0);
    return this.runs
  }
}`

function call(key: string, rounds: number, how = '', address = '10.0.0.1'): Invocation {
  const event = {
    type: 'get',
    caller: { id: 'n', address, payload: [rounds, how] },
    time: 0,
    seed: ''
  } as const
  return { code: CODE, isDeployed: true, state: { runs: 0 }, event, fairness: key }
}

/** Runs to the end, answering each host call with 10. Zeroes the time, so that outcomes compare. */
async function finish(on: Sandbox, invocation: Invocation): Promise<Outcome> {
  let outcome = await on.invoke(invocation)
  while (outcome.ok && outcome.chain !== undefined)
    outcome = await on.resume(outcome.chain, [{ id: outcome.actions[0]!.id, ok: true, value: 10 }])
  return { ...outcome, usage: { ...outcome.usage, microseconds: 0 } }
}

test('a run that outgrows the short lane has the outcome and the counts of one that ran only once', async () => {
  const calls = [
    call('a', 500_000),
    call('b', 500_000, 'waits'),
    call('c', 1, 'waits'),
    call('d', 0, 'asks'),
    call('e', 30_000_000, 'holds')
  ]
  for (const invocation of [...calls, ...calls]) {
    const outcome = await finish(sandbox, invocation)
    assert.ok(outcome.ok, JSON.stringify(outcome))
    assert.deepEqual(outcome, await finish(plain, invocation))
  }
})

test('a long event in the middle of a batch runs once, after the events before it', async () => {
  const replies: unknown[] = []
  let state = encodeValue({ runs: 0 })
  const events = [0, 0, 500_000, 0].map((rounds) => call('f', rounds))
  while (replies.length < events.length)
    await sandbox.run({
      ...call('f', 0),
      state,
      events: events.slice(replies.length),
      take(outcome) {
        assert.ok(outcome.ok && outcome.chain === undefined, JSON.stringify(outcome))
        replies.push(outcome.reply)
        state = outcome.stored
        return true
      }
    })
  assert.deepEqual(replies, [1, 2, 3, 4])
})

test('endless loops in many objects hold up neither short runs nor the long runs of other callers', async (t) => {
  const busy = await createSandbox({ workers: 1, deployedLimits })
  t.after(() => busy.close())
  const ended: string[] = []
  const loops = Array.from({ length: 8 }, (_, at) =>
    busy
      .invoke(call(`loop ${at}`, 1e15))
      .then((outcome) => ended.push(outcome.ok ? 'ok' : outcome.error.code))
  )
  assert.equal((await finish(busy, call('short', 10))).ok, true)
  assert.equal((await finish(busy, call('long', 500_000, '', '10.0.0.2'))).ok, true)
  // On a slow machine, those that wait for a worker may have been refused by now.
  assert.deepEqual(
    ended.filter((code) => code !== 'BUSY'),
    []
  )
  await busy.close()
  await Promise.all(loops)
  assert.ok(ended.includes('CLOSED'))
})
