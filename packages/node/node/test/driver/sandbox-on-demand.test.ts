// Tests when the lazy sandbox is created and closed, with fake sandboxes that record their calls.

import assert from 'node:assert/strict'
import test, { type TestContext } from 'node:test'
import {
  createSandbox,
  type Invocation,
  type Outcome,
  type Sandbox,
  type StoredOutcome
} from '@halley/sandbox'
import { SANDBOX_IDLE_MS, SandboxOnDemand } from '../../src/driver/handlers/sandbox-on-demand.ts'

const USAGE = { instructions: 0, steps: 0, memory: 0, microseconds: 0 }
const FAILS: Outcome = {
  ok: false,
  error: { code: 'HANDLER_THREW', message: 'thrown' },
  usage: USAGE
}
const INVOCATION: Invocation = {
  code: 'export default {}',
  event: { type: 'get', time: 0, seed: '' }
}

interface Played {
  readonly late: SandboxOnDemand
  /** What was asked of the sandboxes, by their number: `1 invoke`. */
  readonly asked: string[]
  answer: () => Promise<Outcome>
  create: () => Promise<void>
}

// Sandboxes that note what is asked of them.
function played(t: TestContext): Played {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const asked: string[] = []
  let count = 0
  const sandbox = (number: number): Sandbox => {
    const note = (what: string): Promise<Outcome> => {
      asked.push(`${number} ${what}`)
      return parts.answer()
    }
    return {
      attempt: () => undefined,
      invoke: () => note('invoke'),
      run: async ({ take }) => void take((await note('run')) as StoredOutcome, 0),
      resume: (chain) => note(`resume ${chain}`),
      drop: (chain) => void asked.push(`${number} drop ${chain}`),
      close: async () => void asked.push(`${number} close`)
    }
  }
  const late = new SandboxOnDemand(async () => {
    await parts.create()
    return sandbox(++count)
  })
  const parts: Played = { late, asked, answer: async () => FAILS, create: async () => undefined }
  return parts
}

test('a sandbox begins with the first invocation, once for all that wait for it', async (t) => {
  const parts = played(t)
  const { late, asked } = parts
  assert.deepEqual(asked, [])
  const outcomes = await Promise.all([late.invoke(INVOCATION), late.invoke(INVOCATION)])
  assert.deepEqual(outcomes, [FAILS, FAILS])
  await late.invoke(INVOCATION)
  assert.deepEqual(asked, ['1 invoke', '1 invoke', '1 invoke'])
  await late.close()
  assert.equal(asked.at(-1), '1 close')
})

test('a sandbox that is warmed up is created once, before the first invocation', async (t) => {
  const parts = played(t)
  const create = t.mock.method(parts, 'create')
  parts.late.warmUp()
  assert.equal(create.mock.callCount(), 1)
  await parts.late.invoke(INVOCATION)
  parts.late.warmUp()
  assert.equal(create.mock.callCount(), 1)
  await parts.late.close()
})

test('it ends when nothing was asked for a while, and another begins', async (t) => {
  const { late, asked } = played(t)
  await late.invoke(INVOCATION)
  t.mock.timers.tick(SANDBOX_IDLE_MS)
  assert.deepEqual(asked, ['1 invoke'], 'asked since the last look')
  t.mock.timers.tick(SANDBOX_IDLE_MS)
  assert.deepEqual(asked, ['1 invoke', '1 close'])
  await late.invoke(INVOCATION)
  assert.deepEqual(asked, ['1 invoke', '1 close', '2 invoke'])
})

test('it does not end while something is not answered', async (t) => {
  const parts = played(t)
  const { late, asked } = parts
  const { promise, resolve } = Promise.withResolvers<Outcome>()
  await late.invoke(INVOCATION)
  parts.answer = () => promise
  const open = late.invoke(INVOCATION)
  for (let check = 0; check < 3; check++) t.mock.timers.tick(SANDBOX_IDLE_MS)
  assert(!asked.includes('1 close'))
  resolve(FAILS)
  assert.deepEqual(await open, FAILS)
  t.mock.timers.tick(SANDBOX_IDLE_MS)
  assert.equal(asked.at(-1), '1 close')
})

test('chains continue in the sandbox that holds them, and are lost with it', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const late = new SandboxOnDemand(() => createSandbox({ workers: 0 }))
  t.after(() => late.close())
  const wait = async (): Promise<string> => {
    const code = 'export default { async onGet() { return await comet.get("other") } }'
    const outcome = await late.invoke({ ...INVOCATION, code })
    assert(outcome.ok && outcome.chain !== undefined)
    return outcome.chain
  }
  const resume = async (chain: string) => {
    const outcome = await late.resume(chain, [{ id: 1, ok: true, value: 7 }])
    return outcome.ok ? 'reply' in outcome && outcome.reply : outcome.error.code
  }
  const old = await wait()
  t.mock.timers.tick(2 * SANDBOX_IDLE_MS)
  assert.equal(await resume(old), 'CHAIN_LOST')
  const [kept, dropped] = [await wait(), await wait()]
  late.drop(old)
  late.drop(dropped)
  assert.deepEqual(
    [await resume(old), await resume(dropped), await resume(kept)],
    ['CHAIN_LOST', 'CHAIN_LOST', 7]
  )
})

test('one that cannot begin fails what waited for it, and is tried again', async (t) => {
  const parts = played(t)
  const { late, asked } = parts
  parts.create = async () => {
    throw new Error('no threads')
  }
  const outcome = await late.invoke(INVOCATION)
  assert(!outcome.ok)
  assert.equal(outcome.error.code, 'SANDBOX_FAULT')
  assert.match(outcome.error.message, /no threads/)
  parts.create = async () => undefined
  assert.deepEqual(await late.invoke(INVOCATION), FAILS)
  assert.deepEqual(asked, ['1 invoke'])
})

test('after closing, also while it begins, nothing runs', async (t) => {
  const parts = played(t)
  const { late, asked } = parts
  const begun = Promise.withResolvers<void>()
  parts.create = () => begun.promise
  const open = late.invoke(INVOCATION)
  const closed = late.close()
  begun.resolve()
  await closed
  await open
  assert.equal(asked.at(-1), '1 close')
  const refused = await late.invoke(INVOCATION)
  assert.equal(!refused.ok && refused.error.code, 'CLOSED')
})

test('a sandbox that cannot be created is stalled until a retry succeeds', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const reports: boolean[] = []
  const create = async (): Promise<Sandbox> => {
    if (reports.length === 0) throw new Error('no memory')
    return { close: async () => {} } as Sandbox
  }
  const late = new SandboxOnDemand(create, (isStalled) => reports.push(isStalled))
  await late.invoke(INVOCATION)
  t.mock.timers.tick(5_000)
  await late.close()
  assert.deepEqual(reports, [true, false])
})

test('a stalled sandbox is not closed as idle until it has recovered', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const close = t.mock.fn(async () => {})
  let report: ((isStalled: boolean) => void) | undefined
  const late = new SandboxOnDemand(async (onStalled) => {
    report = onStalled
    return { close, attempt: () => FAILS } as unknown as Sandbox
  })
  await late.invoke(INVOCATION)
  for (const isStalled of [true, false]) {
    report?.(isStalled)
    t.mock.timers.tick(2 * SANDBOX_IDLE_MS)
    assert.equal(close.mock.callCount() === 0, isStalled)
  }
})

test('no retry outlives the closing, whether the creation fails before or after it', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  for (const failsFirst of [true, false]) {
    const late = new SandboxOnDemand(() => Promise.reject(new Error('no memory')))
    const retry = t.mock.method(late, 'warmUp')
    const invoked = late.invoke(INVOCATION)
    if (failsFirst) await invoked
    await Promise.all([late.close(), invoked])
    t.mock.timers.tick(5_000)
    assert.equal(retry.mock.callCount(), 0)
  }
})
