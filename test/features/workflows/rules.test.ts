// The rules for races, cancellation and cleanup, and what holds under every revision of them.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { comet } from '@halley/aso'
import { RULES } from '@halley/sandbox/rules'
import { under } from '../../releases/released/programs/old-workflows.ts'
import { classCode } from '../../support/class-code.ts'
import { startFlow } from './network.ts'

// A helper that passes its arguments on has to compile.
type ReceiveArguments<T> = Parameters<typeof comet.receive<T>>
void (['rating', { timeout: 1_000 }] satisfies ReceiveArguments<number>)

/**
 * Helpers for the workflows' bodies. `post('held')` is answered after `release()`, and
 * `post('never')` never. `undoing` runs `work`, and if that throws, runs `undo` as a cleanup.
 */
const POST = `const post = (path, signal) => fetch('https://out.test/' + path, { method: 'POST', signal })
  const delay = (ms) => new Promise((done) => setTimeout(done, ms))
  const undoing = async (undo, work = () => comet.sleep('1d')) => {
    try { return await work() } catch (error) { await comet.cleanup(undo); throw error }
  }
  // Like p-queue, it begins each task from the end of the one before.
  const tasks = []
  const next = async () => { await tasks[0](); tasks.shift(); if (tasks.length > 0) next() }
  const queued = (task) => new Promise((resolve, reject) => {
    if (tasks.push(() => task().then(resolve, reject)) === 1) next()
  });`

/** One workflow with several bodies. A run is named after its body. */
async function startBodies(
  t: TestContext,
  bodies: Record<string, string>,
  compile = classCode,
  limits = {}
) {
  const cases = Object.entries(bodies).map(([name, body]) => `if (input === '${name}') { ${body} }`)
  const flow = await startFlow(t, cases.join('\n'), { compile, limits, more: POST })
  const begin = async (name: string) => {
    const run = flow.node.workflow('flow', name)
    await run.start(name)
    await flow.network.advance('1s')
    return run
  }
  const cancelled = async (name: string) => {
    const run = await begin(name)
    await run.cancel()
    await flow.network.advance('20s')
    return run.status()
  }
  /** Cancels a run of each body. Gives its state, what it has logged, and its `cleanupError`. */
  const outcomes = async () => {
    const names = Object.keys(bodies)
    const runs = names.map((name) => flow.node.workflow('flow', name))
    for (const [at, run] of runs.entries()) await run.start(names[at])
    await flow.network.advance('1s')
    for (const run of runs) await run.cancel()
    await flow.network.advance('1s')
    flow.release()
    await flow.network.advance('10s')
    const found: Record<string, string> = {}
    for (const [at, name] of names.entries()) {
      const { state, cleanupError } = await runs[at]!.status()
      found[name] = [state, ...(await flow.lines(name)), cleanupError?.code ?? 'clean'].join(' ')
    }
    return found
  }
  return { ...flow, begin, cancelled, outcomes }
}

test('a wait ends by its AbortSignal or a lost race, and the newest gets the signal', async (t) => {
  const { begin, network } = await startBodies(t, {
    aborted: `const signal = AbortSignal.timeout(100)
      const names = await Promise.all([comet.receive('a', { signal }), comet.sleep('1d', { signal })].map((wait) => wait.catch(({ name }) => name)))
      await comet.sleep('5s')
      return [...names, await comet.receive('a')]`,
    lost: `await Promise.race([comet.receive('a'), comet.sleep(100)]); await comet.sleep('5s'); return comet.receive('a')`,
    again: `const wait = comet.receive('a'); await Promise.race([wait, comet.sleep(100)]); await comet.sleep('5s'); return await wait`,
    newest: `comet.receive('a'); return comet.receive('a')`,
    listener: `let seen; await Promise.race([comet.receive('a').then((value) => { seen = value }), comet.sleep(100)]); await comet.sleep('5s'); return seen`
  })
  for (const name of ['aborted', 'lost', 'again', 'newest', 'listener']) {
    const run = await begin(name)
    await run.signal('a', 7)
    await network.advance('10s')
    assert.deepEqual(
      (await run.status()).result,
      name === 'aborted' ? ['TimeoutError', 'TimeoutError', 7] : 7,
      name
    )
  }
})

test('a run ends with its function and its cleanups, and its status says what went wrong', async (t) => {
  const { begin, cancelled, network, lines, release } = await startBodies(t, {
    unawaited: `comet.cleanup(async () => { await comet.sleep('2d'); await log.add(await comet.receive('a')) }); return 1`,
    timer: `await delay(60_000); await log.add('work')`,
    late: `await post('held'); return 'done'`,
    swallowed: `try { await comet.sleep('1d') } finally { await comet.cleanup(() => log.refuse()).catch(() => {}) }`,
    forgotten: `try { await comet.sleep('1d') } finally { await log.add('refund') }`,
    mistaken: `try { await comet.sleep('1d') } catch { null.refund() }`,
    stuck: `await new Promise((done) => comet.receive('a').then(done))`,
    aborted: `await post('never', comet.signal)`
  })
  const unawaited = await begin('unawaited')
  await unawaited.signal('a', 7)
  assert.deepEqual([await unawaited.result(), await lines('unawaited')], [1, [7]])

  assert.equal((await cancelled('timer')).endedAt, undefined)
  assert.equal((await cancelled('late')).state, 'running')
  release()
  await network.advance('1m')
  const [timer, late] = [
    await (await begin('timer')).status(),
    await (await begin('late')).status()
  ]
  assert.deepEqual(
    [timer.state, timer.cleanupError, timer.refused],
    ['cancelled', undefined, [{ kind: 'call', name: 'log/timer add' }]]
  )
  assert.deepEqual([late.state, late.result], ['completed', 'done'])

  const codes = {
    swallowed: 'NO',
    forgotten: 'CLEANUP_ABANDONED',
    mistaken: 'WORKFLOW_THREW',
    stuck: 'PROMISE_PENDING',
    aborted: 'REQUEST_UNANSWERED'
  }
  for (const [name, code] of Object.entries(codes))
    assert.equal((await cancelled(name)).cleanupError?.code, code, name)
})

test('a refund is made after a cancellation, or the status tells', async (t) => {
  const refund = `() => log.add('refund')`
  // The outcomes: the refund was made, or the status reports that the cleanup was given up.
  const [refunded, told] = ['cancelled refund clean', 'cancelled CLEANUP_ABANDONED']
  const cases: Record<string, [body: string, outcome: string]> = {
    helper: [
      `await undoing(async () => { await post('held', comet.signal); await log.add('refund') })`,
      refunded
    ],
    keptSignal: [`const { signal } = comet; await undoing(() => post('held', signal))`, told],
    threwBefore: [
      `await comet.cleanup(() => log.refuse()).catch(() => {}); await comet.sleep('1d')`,
      'cancelled NO'
    ],
    failed: [`await undoing(() => log.refuse(), () => log.nothing())`, 'cancelled NO'],
    busyQueue: [
      `const work = () => Promise.all(Array.from({ length: 9 }, () => queued(() => comet.sleep('1d'))))
      await undoing(() => queued(${refund}), work).catch(() => {})`,
      told
    ],
    behindRefund: [
      `const undone = comet.cleanup(() => queued(async () => { await delay(3_000); await log.add('refund') }))
      const charges = [1, 2, 3].map(() => queued(() => log.add('charge')))
      await Promise.allSettled([undone.then(() => comet.cleanup(() => log.add('second'))), ...charges])`,
      'cancelled refund second CLEANUP_ABANDONED'
    ],
    behindEarlierCleanup: [
      `const first = comet.cleanup(() => queued(() => delay(100)))
      const work = [() => delay(100), () => post('held'), () => log.add('charge')].map(queued)
      await undoing(${refund}, () => Promise.all([first, ...work]))`,
      refunded
    ],
    // Like p-limit and async-mutex, this queue lets each task await its turn.
    behindRefundByPromise: [
      `const inTurn = (task) => new Promise((go) => tasks.push(go) === 1 && go()).then(task).finally(() => { tasks.shift(); tasks[0]?.() })
      const undone = comet.cleanup(async () => { await inTurn(() => delay(3_000)); await inTurn(${refund}) })
      await Promise.allSettled([undone, inTurn(() => log.add('charge'))])`,
      refunded
    ],
    insideTask: [
      `const undone = queued(() => comet.cleanup(async () => { await delay(3_000); await log.add('refund') }))
      await Promise.allSettled([undone, queued(() => log.add('charge'))])`,
      refunded
    ],
    restart: [
      `try { await post('held'); return comet.restart(input) } catch { await comet.cleanup(${refund}) }`,
      refunded
    ],
    restartInside: [`await undoing(() => comet.restart(input))`, 'cancelled WORKFLOW_THREW'],
    leftTimer: [`await undoing(() => { setTimeout(${refund}, 500) })`, refunded],
    leftSleep: [
      `await undoing(() => { comet.sleep(100).then(() => delay(100)).then(${refund}) })`,
      refunded
    ],
    leftTimeout: [
      `await undoing(() => { AbortSignal.timeout(86_400_000); return log.add('refund') })`,
      refunded
    ],
    leftFailure: [`await undoing(() => { log.refuse() })`, told],
    leftInterval: [`await undoing(() => { setInterval(${refund}, 500) })`, told],
    leftAtEnd: [`await undoing(async () => { await delay(100); log.add('refund') })`, told],
    timerAtEnd: [
      `await undoing(async () => { await delay(100); setTimeout(${refund}, 500) })`,
      told
    ]
  }
  const column = (at: 0 | 1) =>
    Object.fromEntries(Object.entries(cases).map(([name, both]) => [name, both[at]]))
  const { outcomes, node } = await startBodies(t, column(0))
  assert.deepEqual(await outcomes(), column(1))
  const statusOf = (name: string) => node.workflow('flow', name).status()
  assert.match(
    (await statusOf('restartInside')).cleanupError?.message ?? '',
    /cannot be part of a cleanup/
  )
  assert.deepEqual((await statusOf('leftAtEnd')).refused, [
    { kind: 'call', name: 'log/leftAtEnd add' }
  ])
})

test('a run that learns of its cancellation from the signal does not complete', async (t) => {
  const { outcomes } = await startBodies(t, {
    flag: "let stop; comet.signal.onabort = () => { stop = true }; while (!stop) await post('held')",
    any: "const signal = AbortSignal.any([comet.signal]); while (!signal.aborted) await post('held')",
    reason: "while (!comet.signal.reason) await post('held')",
    throwing: `comet.signal.onabort = () => null.bug
      await undoing(() => log.add('refund'), () => new Promise((done, fail) => {
        setTimeout(done, 1e9); comet.signal.addEventListener('abort', () => fail(comet.signal.reason))
      }))`,
    unread: `const signal = AbortSignal.any([comet.signal])
      await Promise.race([comet.sleep(1), comet.receive('a', { signal })]); await post('held')`,
    committed: `const { signal } = comet; signal.onabort = () => signal.reason
      signal.throwIfAborted(); return comet.cleanup(() => post('held').then(() => log.add('done')))`
  })
  assert.deepEqual(await outcomes(), {
    flag: 'cancelled clean',
    any: 'cancelled clean',
    reason: 'cancelled clean',
    throwing: 'cancelled refund WORKFLOW_THREW',
    unread: 'completed clean',
    committed: 'completed done clean'
  })
})

test('a listener keeps a run from completing only if it has made a difference', async (t) => {
  const flag = 'let stop = false; comet.signal.onabort = () => { stop = true }'
  const bodies = {
    sdk: `const own = new AbortController(); comet.signal.addEventListener('abort', () => own.abort())
      await log.add('once'); await post('held'); return { id: crypto.randomUUID(), error: new Error('kept') }`,
    delay: `await new Promise((done, fail) => {
        setTimeout(done, 1); comet.signal.addEventListener('abort', () => fail(comet.signal.reason))
      }); return (await post('held')).status`,
    lastRound: `${flag}; for (const path of ['held']) if (!stop) await post(path)`,
    result: `${flag}; await post('held'); return stop`,
    skipped: `${flag}; await post('held'); if (!stop) await comet.cleanup(() => log.add('never'))`,
    batches: `${flag}; while (!stop) await comet.cleanup(() => post('held'))`,
    spinning: `${flag}; await post('held'); while (!stop);`
  }
  const { node, outcomes } = await startBodies(t, bodies, classCode, { instructions: 1_000_000 })
  assert.deepEqual(await outcomes(), {
    sdk: 'completed once clean',
    delay: 'completed clean',
    lastRound: 'completed clean',
    result: 'cancelled clean',
    skipped: 'cancelled clean',
    batches: 'cancelled clean',
    spinning: 'cancelled clean'
  })
  assert.equal(await node.workflow('flow', 'delay').result(), 200)
})

test('a cleanup waits for earlier requests without a cancellation too', async (t) => {
  const charge = `post('held').then(() => log.add('charge'))`
  const { begin, network, lines, release } = await startBodies(t, {
    refused: `await undoing(() => log.add('void'), () => Promise.all([${charge}, log.refuse()]))`,
    atOnce: `await undoing(() => log.add('void'), () => { ${charge}; throw new Error('early') })`,
    waits: `await undoing(() => log.add('void'), () => Promise.all([comet.receive('a'), log.refuse()]))`
  })
  const all = () => Promise.all(['refused', 'atOnce', 'waits'].map((name) => lines(name)))
  for (const name of ['refused', 'atOnce', 'waits']) await begin(name)
  assert.deepEqual(await all(), [[], [], ['void']])
  release()
  await network.advance('1s')
  assert.deepEqual(await all(), [['charge', 'void'], ['charge', 'void'], ['void']])
})

test('the status shows a cancellation that waits, and what a forced one leaves unanswered', async (t) => {
  const { begin, cancelled } = await startBodies(t, {
    backoff: `await delay(60_000)`,
    forced: `await post('never')`,
    controller: `await comet.receive('a', { signal: new AbortController() })`
  })
  const { state, isCancelling, waitsFor, startedAt } = await cancelled('backoff')
  assert.deepEqual(
    [state, isCancelling, waitsFor],
    ['waiting', true, [{ kind: 'sleep', name: '', until: startedAt + 60_000 }]]
  )
  const forced = await begin('forced')
  await forced.cancel('', { force: true })
  const ended = await forced.status()
  assert.deepEqual(
    [ended.isCancelling, ended.unanswered],
    [undefined, [{ kind: 'fetch', name: 'POST https://out.test/never' }]]
  )
  await assert.rejects((await begin('controller')).result(), /is an AbortSignal/)
})

for (const rules of Object.values(RULES))
  test(`under revision ${rules}, the language is JavaScript, and the status tells of requests and children`, async (t) => {
    const { begin, cancelled, node, network } = await startBodies(
      t,
      {
        kinds: `async function declared(a) { await a }
          const kindOf = [(f) => f.constructor.name === 'AsyncFunction', (f) => f[Symbol.toStringTag] === 'AsyncFunction',
            (f) => f instanceof (async () => {}).constructor, (f) => Object.getPrototypeOf(f) !== Function.prototype]
          const made = () => [async (a) => a, { async method() { return 1 } }.method, declared, () => async () => 1]
          return kindOf.map((isAsync) => made().map(isAsync).join())`,
        stack: `try { await using stack = new AsyncDisposableStack()
            for (const name of ['a', 'b']) stack.defer(() => comet.cleanup(() => log.add(name)))
            await comet.sleep('1d')
          } finally { comet.progress(await comet.cleanup(() => log.all())) }`,
        request: `await post('never', AbortSignal.timeout(10_000))`,
        child: `await comet.sleep('1d')`,
        parent: `return comet.workflow('flow', 'child').run('child').catch(({ code, run }) => [code, run])`,
        cleanup: `try { await comet.sleep('1d') } finally { await comet.cleanup(() => comet.workflow('flow', 'child').result()) }`
      },
      rules === RULES.declaredCleanup ? classCode : under(rules)
    )
    assert.deepEqual(
      (await (await begin('kinds')).status()).result,
      Array(4).fill('true,true,true,false')
    )
    assert.deepEqual((await cancelled('stack')).progress, ['b', 'a'])
    const { cleanupError, unanswered } = await cancelled('request')
    assert.deepEqual(
      [cleanupError?.code, unanswered],
      ['REQUEST_UNANSWERED', [{ kind: 'fetch', name: 'POST https://out.test/never' }]]
    )
    const parent = await begin('parent')
    await node.workflow('flow', 'child').cancel()
    await network.advance('1s')
    assert.deepEqual((await parent.status()).result, ['RUN_CANCELLED', 'flow/child'])
    assert.equal(
      (await cancelled('cleanup')).cleanupError?.code,
      rules === RULES.first ? 'CLEANUP_ABANDONED' : 'RUN_CANCELLED'
    )
  })
