// Several invocations of one object as one job of the sandbox, in the node's thread and on a
// worker.
import assert from 'node:assert/strict'
import { after, describe, test } from 'node:test'
import { decodeValue, encodeValue, type Key, NO_ATTACHMENTS, type Value } from '@halley/model'
import type { Invocation, Outcome, Waiting } from '@halley/objects'
import { createSandbox } from '@halley/sandbox'
import { evaluateBatch } from '../../src/driver/handlers/evaluate.ts'

// The nth event of a batch has the caller n and the time n. Its payload says what else the handler
// does. The usual reply is the callers so far, the calls that this heap has seen, and the time.
const SOURCE = `globalThis.calls = 0
export default {
  async onGet ({ id, payload }) {
    this.log.push(id)
    calls++
    if (payload === 'row') comet.rows.put(id, comet.rows.count())
    if (payload === 'count') return comet.rows.count()
    if (payload === 'local') return local.seen = (local.seen ?? 0) + 1
    if (payload === 'throw') { comet.rows.put(id, 0); throw new Error('no') }
    if (payload === 'loop') for (;;);
    if (payload === 'timer') comet.setTimer('never', {})
    if (payload === 'wait') await comet.get('other')
    if (payload === 'delete') comet.deleteSelf()
    if (payload === 'work') for (let round = 0; round < 3; round++) 'ab'.repeat(12000).indexOf('c')
    return [this.log.join(''), calls, Date.now()]
  }
}`

const NODE = { id: 'node', address: '127.0.0.1' }

function invocationsOf(payloads: readonly Value[]): Invocation[] {
  return payloads.map((payload, index) => ({
    key: 'list' as Key,
    source: SOURCE,
    hash: 'hash',
    event: 'get',
    caller: { id: String(index % 10) },
    payload: encodeValue(payload),
    state: encodeValue({ log: [] }),
    attachments: NO_ATTACHMENTS,
    time: index,
    seed: () => String(index)
  }))
}

function shown(outcome: Outcome | Waiting): Value {
  if (!outcome.ok) return outcome.failure.code
  return 'chain' in outcome ? 'waits' : decodeValue(outcome.reply as Uint8Array)
}

for (const [place, options] of [
  ['inline', { attempts: true, workers: 1 }],
  ['on a worker', { workers: 1 }]
] as const) {
  const sandbox = await createSandbox(options)
  after(() => sandbox.close())
  const outcomesOf = (...payloads: Value[]) => evaluateBatch(sandbox, invocationsOf(payloads), NODE)
  const run = async (...payloads: Value[]) => (await outcomesOf(...payloads)).map(shown)

  describe(`a batch ${place}`, () => {
    test('gives each event its caller, its time, a fresh heap and the last state', async () => {
      const outcomes = await outcomesOf(0, 0)
      assert.deepEqual(outcomes.map(shown), [
        ['0', 1, 0],
        ['01', 1, 1]
      ])
      assert.deepEqual(
        outcomes.map((outcome) => 'state' in outcome && decodeValue(outcome.state)),
        [{ log: ['0'] }, { log: ['0', '1'] }]
      )
    })

    test('passes on rows and local', async () => {
      assert.deepEqual((await run('row', 'local', 'row', 'local', 'count')).slice(3), [2, 2])
    })

    test('discards the output of a failed event, also if only the node refuses it', async () => {
      assert.deepEqual(await run(0, 'throw', 'timer', 'count', 'loop', 0), [
        ['0', 1, 0],
        'HANDLER_THREW',
        'TIMER_INVALID',
        0,
        'INSTRUCTIONS_EXCEEDED',
        ['035', 1, 5]
      ])
    })

    test('runs an event that awaits the host alone', async () => {
      assert.deepEqual(await run(0, 'wait', 0), [['0', 1, 0]])
      assert.deepEqual(await run('wait', 0), ['waits'])
    })

    test('ends with the object, and after a fixed number of steps', async () => {
      assert.equal((await run(0, 'delete', 0)).length, 2)
      const { length } = await run(...Array(60).fill('work'))
      assert.ok(length > 1 && length < 60, `${length} events ran`)
    })
  })
}
