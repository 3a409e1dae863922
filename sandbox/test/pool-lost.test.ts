// Tests the loss of workers: every invocation is still answered, and only the one that was running
// fails.
import assert from 'node:assert/strict'
import { createRequire, syncBuiltinESMExports } from 'node:module'
import { afterEach, beforeEach, type TestContext, test } from 'node:test'
import type { Worker, WorkerOptions } from 'node:worker_threads'
import { until } from '../../test/support/wait.ts'
import { createSandbox, type Sandbox } from '../src/index.ts'
import { ReplyReceiver } from '../src/pool/replies.ts'
import { code, get } from './support.ts'

const threads = createRequire(import.meta.url)('node:worker_threads') as { Worker: typeof Worker }
const Genuine = threads.Worker
const started: Worker[] = []
/** Scripts that the next workers run instead of their own. */
const instead: string[] = []
/** In place of a script: the system refuses the thread. */
const REFUSED = 'refused'

// Intercepts the workers that sandboxes start.
beforeEach(() => {
  started.length = 0
  instead.length = 0
  threads.Worker = class extends Genuine {
    constructor(script: string | URL, options: WorkerOptions) {
      const other = instead.shift()
      if (other === REFUSED)
        throw Object.assign(new Error('EAGAIN'), { code: 'ERR_WORKER_INIT_FAILED' })
      super(other ?? script, other === undefined ? options : { ...options, eval: true })
      started.push(this)
    }
  }
  syncBuiltinESMExports()
})

afterEach(() => {
  threads.Worker = Genuine
  syncBuiltinESMExports()
})

const ENDLESS = {
  limits: { instructions: 1_000_000_000, steps: 2_000_000_000, wallClockMs: 60_000 }
}

/** One invocation that does not end, ten that wait behind it, and ten of another object. */
function ask(sandbox: Sandbox) {
  const endless = get(sandbox, 'for (;;);', ENDLESS)
  const order: number[] = []
  const others = Array.from({ length: 20 }, async (_, index) => {
    const outcome = await get(sandbox, index < 10 ? 'return 1' : 'return 2')
    order.push(index)
    return outcome.ok ? 'ok' : outcome.error.code
  })
  return { endless, others: Promise.all(others), order }
}

test('a worker that dies is replaced, and only the invocation that it ran fails', async () => {
  const sandbox = await createSandbox({ workers: 1 })
  const { endless, others, order } = ask(sandbox)
  await started[0]!.terminate()
  const outcome = await endless
  assert.ok(!outcome.ok)
  assert.equal(outcome.error.code, 'SANDBOX_FAULT')
  assert.deepEqual(await others, Array(20).fill('ok'))
  const first = (from: number) => order.filter((index) => index >= from && index < from + 10)
  for (const from of [0, 10])
    assert.deepEqual(
      first(from),
      first(from).toSorted((a, b) => a - b)
    )
  assert.equal(started.length, 2)
  await sandbox.close()
})

test('a worker that dies with nothing to do is replaced as quietly', async () => {
  const sandbox = await createSandbox({ workers: 1 })
  await started[0]!.terminate()
  assert.ok((await get(sandbox, 'return 1')).ok)
  await sandbox.close()
})

test('when the successor cannot start either, whatever waits is answered, and what comes later', async () => {
  const sandbox = await createSandbox({ workers: 1 })
  instead.push("throw new Error('no memory')")
  const { endless, others } = ask(sandbox)
  await started[0]!.terminate()
  await endless
  assert.deepEqual(await others, Array(20).fill('SANDBOX_FAULT'))
  const later = await get(sandbox, 'return 1')
  assert.ok(!later.ok)
  assert.equal(later.error.code, 'SANDBOX_FAULT')
  await sandbox.close()
})

test('other workers continue without one that cannot be started again', async () => {
  const sandbox = await createSandbox({ workers: 2 })
  instead.push("throw new Error('no memory')")
  await started[0]!.terminate()
  const outcomes = await Promise.all(Array.from({ length: 20 }, () => get(sandbox, 'return 1')))
  assert.ok(outcomes.every(({ ok }) => ok))
  await sandbox.close()
})

test('a sandbox can be closed while a successor starts', async () => {
  const sandbox = await createSandbox({ workers: 1 })
  const { endless, others } = ask(sandbox)
  await started[0]!.terminate()
  await sandbox.close()
  assert.ok(!(await endless).ok)
  assert.deepEqual(await others, Array(20).fill('CLOSED'))
})

test('a sandbox whose worker cannot start is not created', async () => {
  instead.push("throw new Error('no memory')")
  await assert.rejects(createSandbox({ workers: 2 }), /no memory/)
})

const BLOCKS = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)'
const READY = "require('node:worker_threads').parentPort.postMessage('ready')"

/** A sandbox that reports its stalls. */
async function supervised(t: TestContext, workers = 1) {
  const reports: boolean[] = []
  const sandbox = await createSandbox({
    workers,
    attempts: true,
    onStalled: (is) => reports.push(is)
  })
  t.after(() => sandbox.close())
  return { sandbox, reports }
}

for (const [what, workers, scripts] of [
  ['hang in their start', 1, [BLOCKS]],
  ['answer nothing', 2, Array(3).fill(`${READY}; ${BLOCKS}`)]
] as const)
  test(`a sandbox whose workers ${what} is stalled, and recovers by itself`, async (t) => {
    instead.push(...scripts, ...Array(100).fill(BLOCKS))
    const { sandbox, reports } = await supervised(t, workers)
    const first = get(sandbox, 'return 1', ENDLESS)
    await until(() => reports.length > 0)
    assert.ok(!(await first).ok)
    assert.equal(await code(sandbox, 'return 1'), 'SANDBOX_FAULT')
    instead.length = 0
    await until(() => reports.length > 1)
    assert.deepEqual(reports, [true, false])
    assert.ok((await get(sandbox, 'return 1', ENDLESS)).ok)
  })

test('a job that costs its worker does not stall the sandbox', async (t) => {
  const { sandbox, reports } = await supervised(t)
  const limits = { ...ENDLESS.limits, wallClockMs: 50 }
  assert.equal(await code(sandbox, 'for (;;);', { limits }), 'WALL_CLOCK_EXCEEDED')
  assert.ok((await get(sandbox, 'return 1', ENDLESS)).ok)
  assert.deepEqual(reports, [])
})

test('a stall ends with its sandbox', async (t) => {
  instead.push("throw new Error('no memory')")
  const { sandbox, reports } = await supervised(t)
  assert.equal(await code(sandbox, 'return 1'), 'SANDBOX_FAULT')
  await sandbox.close()
  assert.deepEqual(reports, [true, false])
})

test('a refused first thread fails the invocation, and stalls the sandbox', async (t) => {
  instead.push(REFUSED)
  const { sandbox, reports } = await supervised(t)
  const outcome = await get(sandbox, 'return 1')
  assert.equal(!outcome.ok && outcome.error.message, 'no worker could be started: EAGAIN')
  assert.deepEqual(reports, [true])
})

test('a refused thread for a long run fails only that run', async (t) => {
  const { sandbox } = await supervised(t)
  assert.ok((await get(sandbox, 'return 1', ENDLESS)).ok)
  instead.push(REFUSED)
  assert.equal(await code(sandbox, 'for (;;);', { ...ENDLESS, isDeployed: true }), 'SANDBOX_FAULT')
  assert.ok((await get(sandbox, 'return 1', ENDLESS)).ok)
})

test('a worker that is slow to start keeps the process alive', async (t) => {
  instead.push(BLOCKS)
  const unref = t.mock.method(Genuine.prototype, 'unref')
  const polls = t.mock.method(ReplyReceiver.prototype, 'rearm')
  const { sandbox } = await supervised(t)
  void get(sandbox, 'return 1')
  await until(() => polls.mock.callCount() > 0)
  assert.ok(unref.mock.calls.every((call) => call.this !== started.at(-1)))
})
