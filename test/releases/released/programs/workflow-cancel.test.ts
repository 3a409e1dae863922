// Under the rules of 0.4, which stored code has, a cancelled run begins no new work, and its
// cleanup runs without being declared, whatever the run was waiting for.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RULES } from '@halley/sandbox/rules'
import { startFlow as startAnyFlow } from '../../../features/workflows/network.ts'
import { cancelAtEveryStep } from '../../../features/workflows/payments.ts'
import { under } from './old-workflows.ts'

const startFlow: typeof startAnyFlow = (t, body, options) =>
  startAnyFlow(t, body, { ...options, compile: under(RULES.standards) })

const STYLES = {
  saga: `const undo = []
    try {
      await post('stock'); undo.push(() => post('stock', -1))
      try { await post('note', 0) } catch {}
      await charge(); undo.push(refund)
      await approval()
      await post('ledger')
    } catch (error) {
      for (const step of undo.reverse()) try { await step() } catch {}
      throw error
    }`,
  finally: `let isDone = false
    await post('stock')
    try {
      await charge()
      try { await delay(60_000); await post('ledger'); isDone = true } finally { if (!isDone) await refund() }
    } finally { if (!isDone) await post('stock', -1) }`,
  using: `let isDone = false
    const undoing = (undo) => ({ async [Symbol.asyncDispose]() { if (!isDone) await undo() } })
    await using stock = await post('stock').then(() => undoing(() => post('stock', -1)))
    await using payment = await charge().then(() => undoing(refund))
    await Promise.race([comet.receive('approved').then(Boolean), comet.sleep('1m')])
    await post('ledger')
    isDone = true`,
  afterCatch: `const done = []
    let hasFailed = false
    for (const [run, undo] of [[() => post('stock'), () => post('stock', -1)], [charge, refund], [approval], [() => post('ledger')]])
      try { await run(); if (undo) done.push(undo) } catch { hasFailed = true; break }
    if (hasFailed) for (const undo of done) await undo()`,
  results: `const attempt = async (step) => { try { await step(); return true } catch { return false } }
    await post('stock')
    const isCharged = await attempt(charge)
    if (isCharged && (await attempt(approval)) && (await post('ledger').then(() => true, () => false))) return
    await Promise.all([post('stock', -1), isCharged && refund()])`,
  chain: `return post('stock').then(() =>
      charge()
        .then(() => delay(60_000).then(() => post('ledger')).catch((error) => refund().then(() => { throw error })))
        .catch(async (error) => { await post('stock', -1); throw error }))`,
  parallel: `const undo = []
    try {
      await Promise.all([
        post('stock').then(() => undo.push(() => post('stock', -1))),
        (async () => { await charge(); undo.push(refund) })(),
        approval()
      ])
      await post('ledger')
    } catch (error) {
      await Promise.allSettled(undo.map((step) => step()))
      throw error
    }`,
  machine: `let state = 'stock'
    while (state !== 'done')
      try {
        switch (state) {
          case 'stock': await post('stock'); state = 'charge'; break
          case 'charge': await charge(); state = 'ledger'; break
          case 'ledger': await approval(); await post('ledger'); state = 'done'; break
          case 'refund': await refund(); state = 'release'; break
          case 'release': await post('stock', -1); state = 'done'
        }
      } catch { state = state === 'ledger' ? 'refund' : 'release' }`,
  branches: `const end = Promise.withResolvers()
    const hold = async (take, undo) => { await take(); try { await end.promise } catch (error) { await post('note', 0); await undo(); throw error } }
    const decide = async () => { await approval(); await post('ledger'); end.resolve() }
    await Promise.all([hold(() => post('stock'), () => post('stock', -1)), hold(charge, refund), decide()])`
}

test('the books of a payment balance, in each style and at whichever step it is cancelled', (t) =>
  cancelAtEveryStep(t, STYLES, { compile: under(RULES.standards) }))

/**
 * Starts a run for each piece of code, cancels them after a second, and returns what each has
 * logged, and its `cleanupError`.
 */
async function linesAfterCancel(t: TestContext, pieces: Record<string, string>) {
  const functions = Object.entries(pieces).map(([name, body]) => `async ${name}() { ${body} }`)
  const more = 'const delay = (ms) => new Promise((resolve) => setTimeout(resolve, ms))'
  const { network, node, lines, release } = await startFlow(
    t,
    `const held = () => fetch('https://out.test/held', { method: 'POST' })
    await { ${functions} }[input]()`,
    { more, cacheLoss: 0.5 }
  )
  const ids = Object.keys(pieces)
  for (const id of ids) await node.workflow('flow', id).start(id)
  await network.advance('1s')
  for (const id of ids) await node.workflow('flow', id).cancel()
  release()
  await network.advance('7s')
  const found: Record<string, string> = {}
  for (const id of ids) {
    const { endedAt, cleanupError } = await node.workflow('flow', id).status()
    assert.ok(endedAt, id)
    found[id] = [...(await lines(id)), ...(cleanupError ? [cleanupError.code] : [])].join()
  }
  return found
}

const each = (pieces: object, lines: string) =>
  Object.fromEntries(Object.keys(pieces).map((id) => [id, lines]))

test('cleanup runs, whatever the run was waiting for', async (t) => {
  const waits = {
    timers: 'for (;;) await delay(20_000)',
    promise: "await new Promise((done) => void (async () => done(await comet.receive('a')))())",
    interval: 'await new Promise(() => setInterval(() => {}, 60_000))',
    child: "await comet.workflow('flow', 'timers').result()",
    request: "await fetch('https://out.test/hangs')",
    stream: 'for await (const part of new ReadableStream({ pull: () => delay(1e9) })) part',
    generator:
      "for await (const one of (async function* () { yield await comet.receive('a') })()) one",
    branches: "await Promise.all([delay(1e9), comet.sleep('1d'), Promise.withResolvers().promise])",
    swallowed: "for (;;) try { await comet.receive('a') } catch {}",
    backoff: "for (;;) try { await log.refuse() } catch { await comet.sleep('1d') }"
  }
  const pieces = Object.fromEntries(
    Object.entries(waits).map(([id, wait]) => [
      id,
      `try { ${wait} } finally { await log.add('released') }`
    ])
  )
  assert.deepEqual(await linesAfterCancel(t, pieces), each(waits, 'released'))
})

test('a cancelled run begins no new work, although its code swallows errors', async (t) => {
  const send = "const send = async () => { await held(); await log.add('item') }; let failed = 0"
  const pieces = {
    loop: `${send}; for (let at = 0; at < 9; at++) try { await send() } catch { failed++ }`,
    helper: `${send}; const safely = async () => { try { await send() } catch { failed++ } }
      for (const at of [1, 2, 3]) await safely()`,
    chunks: `${send}; for (const at of [1, 2, 3]) await Promise.allSettled([send(), send()])`,
    recursion: `${send}; const next = async (left) => { try { await send() } catch { failed++ } if (left) await next(left - 1) }
      await next(3)`,
    retries: `${send}; for (const ms of [1, 1e9, 1e9]) try { return await send() } catch { await delay(ms) }`,
    optional: `${send}; try { await send().catch(() => {}); await log.add('next') } catch (error) { throw error }`,
    again: `${send}; const retry = async (left) => { try { await send() } catch { await delay(1); return retry(left - 1) } }
      await retry(3)`,
    againAsleep: `${send}; const retry = async () => { try { await log.refuse() } catch { await comet.sleep('1m'); return await retry() } }
      await retry()`,
    chained: `${send}; const retry = () => send().catch(() => retry()); await retry()`,
    flagged: `${send}; let isRetry = false; for (let at = 0; at < 9; at++) try { if (isRetry) await delay(4000); await send() } catch { isRetry = true }`,
    varied: `${send}; let isRetry = false; for (let at = 0; at < 9; at++) try { await send(isRetry) } catch { isRetry = true }`,
    sameState: `${send}; let state = 'send'
      for (let at = 0; at < 9; at++) try { if (state === 'send') await send(); else await delay(1); state = 'send' } catch { state = 'pause' }`,
    table: `${send}; const jobs = [send, send, send]; let at = 0; while (at < 3) { try { await jobs[at]() } catch { failed++ } at = at + 1 }`,
    beside: `await Promise.allSettled([comet.sleep('1d').finally(() => delay(3000)), delay(2000).then(() => log.add('item'))])`
  }
  assert.deepEqual(await linesAfterCancel(t, pieces), each(pieces, ''))
})

test('compensation after a catch block runs, and so does cleanup that was under way', async (t) => {
  const undo = "await log.add('undone')"
  const pieces = {
    empty: `try { await comet.sleep('1d') } catch {} ${undo}`,
    passed: `try { await held() } catch (error) { console.log(error) } ${undo}`,
    settled: `await Promise.allSettled([comet.receive('a')]); ${undo}`,
    retried: `for (const at of [1, 2]) try { await comet.receive('a') } catch {} ${undo}`,
    inCatch: `try { await log.refuse() } catch { await held(); ${undo} }`,
    afterCatch: `let error; try { await log.refuse() } catch (found) { error = found } if (error) { await held(); ${undo} }`,
    leftBehind: `await Promise.all([comet.sleep('1d'), (async () => { try { await comet.sleep('1d') } catch {} await held(); ${undo} })()])`,
    leftTimer: `await Promise.all([comet.sleep('1d'), delay(1e9).finally(async () => { ${undo} })])`,
    leftHandler: `await Promise.all([comet.sleep('1d'), log.refuse().catch(() => held().then(held).then(() => log.add('undone')))])`,
    timedOut: `try { await comet.sleep('1d') } finally { await Promise.race([log.add('undone'), delay(1e9)]) }`,
    thenable: `const result = comet.receive('a').catch(() => 'failed'); await { then: (...both) => result.then(...both) }; ${undo}`,
    lastAttempt: `for (let at = 1; ; at++) try { await comet.receive('a') } catch (error) { if (at === 3) { ${undo}; throw error } }`,
    namesake: `const undo = () => log.add('undone'); await { async undo() { try { await comet.receive('a') } catch { await undo() } } }.undo()`,
    otherCall: `const call = async (isUndo) => { try { if (isUndo) ${undo}; else await comet.receive('a') } catch { await call(true) } }
      await call(false)`,
    paused: `try { await log.refuse() } catch { await delay(1e9); ${undo} }`
  }
  assert.deepEqual(await linesAfterCancel(t, pieces), each(pieces, 'undone'))
})

test('a state machine compensates in its next rounds', async (t) => {
  const undo = "await log.add('undone')"
  const table = `const table = { wait: () => comet.receive('a'), fail: () => log.refuse(), hold: () => held().then(() => 'undo'), undo: async () => { ${undo} } }`
  const pieces = {
    tested: `let isFailed = false; for (;;) { if (isFailed) { ${undo}; return } try { await comet.receive('a') } catch { isFailed = true } }`,
    table: `${table}; let state = 'wait'; while (state) try { state = await table[state]() } catch { state = 'hold' }`,
    underWay: `${table}; let state = 'fail'; while (state) try { state = await table[state]() } catch { state = 'hold' }`,
    reducer: `${table}; const step = (state) => table[state](); let state = 'wait'
      while (state) try { state = await step(state) } catch { state = 'undo' }`,
    callback: `${table}; let state = 'wait'; while (state) state = await table[state]().catch(() => 'undo')`,
    union: `${table}; this.state = { kind: 'wait' }
      while (this.state.kind) {
        const next = table[this.state.kind]
        await comet.workflow('flow', 'tested').status()
        try { this.state = { kind: await next() } } catch { this.state = { kind: 'undo' } }
      }`,
    argument: `${table}; const perform = (state) => table[state](); let state = 'wait'
      for (;;) try { return await perform(state) } catch { state = 'undo' }`,
    direction: `${table}; const perform = (state) => table[state](); let step = 1
      for (;;) try { return await perform(step > 0 ? 'wait' : 'undo') } catch { step = -1 }`,
    field: `const job = { kind: 1 }; let isFailed = false
      while (job.kind) try { if (job.kind && isFailed) return log.add('undone'); if (job.kind) await comet.receive('a') }
        catch { isFailed = true; void ((kind) => { kind = 'local' })() }`,
    endless: `${table}; let state = 'wait'; for (let at = 0; at < 9; at++) try { await table[state](); state = 'wait' } catch { state = 'undo' }`
  }
  assert.deepEqual(await linesAfterCancel(t, pieces), each(pieces, 'undone'))
})

test('cleanup sleeps between its steps, and a backoff of new work ends at once', async (t) => {
  const helpers = `let tries = 0; const refund = () => (++tries < 3 ? log.refuse() : log.add('undone'))
    const retry = async () => { for (;;) try { return await refund() } catch { await comet.sleep(900) } }
    const again = async () => { try { await refund() } catch { await comet.sleep(900); return again() } }
    const backOff = async (round) => { const ms = round * 60_000; await comet.sleep(ms) }`
  const cancelled = (cleanup: string) =>
    `${helpers}; try { await comet.receive('a') } finally { ${cleanup} }`
  const sleeping = {
    loop: cancelled('await retry()'),
    recursion: cancelled('await again()'),
    timeout: cancelled("await Promise.race([comet.sleep('1m'), held()]); await log.add('undone')"),
    between: cancelled("await held(); await comet.sleep('1s'); await log.add('undone')"),
    underWay: `${helpers}; try { await log.refuse() } catch (error) { await retry(); throw error }`,
    afterCatch: `${helpers}; await comet.receive('a').catch(() => {}); await retry()`,
    inBatch: `${helpers}; for (const at of [1, 2]) try { await comet.receive('a') } catch { await retry() }`
  }
  const ending = {
    noted: "for (;;) try { await log.refuse() } catch { await held(); await comet.sleep('1m') }",
    helper: `${helpers}; for (;;) try { await comet.receive('a') } catch { await backOff(1) }`,
    continued:
      "for (;;) try { await log.refuse() } catch { if (log) { await comet.sleep('1m'); continue } await held() }",
    callback: "for (;;) await log.refuse().catch(() => comet.sleep('1m'))",
    polling: "for (;;) { try { await held() } catch {} await comet.sleep('1m') }",
    laterPolling:
      "try { await comet.receive('a') } catch {} for (;;) { await held(); await comet.sleep('1m') }",
    newCard: "for (;;) try { await log.refuse() } catch { await comet.receive('card') }"
  }
  assert.deepEqual(await linesAfterCancel(t, { ...sleeping, ...ending }), {
    ...each(sleeping, 'undone'),
    ...each(ending, '')
  })
})

test('cleanup that is cut short or throws is shown, and an error that it passes on is not', async (t) => {
  const cancelled = (cleanup: string) =>
    `try { await comet.receive('a') } catch { ${cleanup}; await log.add('next') }`
  const cut = {
    first: cancelled("await comet.sleep('1s')"),
    long: cancelled("await held(); await comet.sleep('3d')"),
    signal: cancelled("await comet.receive('refunded')"),
    stuck: cancelled('await new Promise(() => {})'),
    underWay: "try { await log.refuse() } catch { await comet.sleep('1m'); await log.add('next') }"
  }
  const decline = "await held(); throw Object.assign(new Error('declined'), { code: 'NO' })"
  const passed = {
    plain: decline,
    rethrown: `try { ${decline} } catch (error) { await held(); throw error }`,
    wrapped: `try { ${decline} } catch (cause) { await held(); throw new Error('failed', { cause }) }`,
    earlier: 'try { await log.refuse() } finally { await held() }',
    chained: `await (async () => { ${decline} })().catch((error) => held().then(() => { throw error }))`
  }
  const failed = {
    inner: `try { await (async () => { try { await comet.receive('a') } finally { ${decline} } })() } finally { await held() }`,
    afterCatch: `await (async () => { try { await comet.receive('a') } catch {} ${decline} })()`,
    main: `try { await comet.receive('a') } catch {} ${decline}`,
    callback: `await comet.receive('a').catch(() => held().then(() => { throw Object.assign(new Error(), { code: 'NO' }) }))`
  }
  assert.deepEqual(await linesAfterCancel(t, { ...cut, ...passed, ...failed }), {
    ...each(cut, 'CLEANUP_ABANDONED'),
    ...each(passed, ''),
    ...each(failed, 'NO')
  })
})

test('cleanup may repeat an interrupted request, but only under its key', async (t) => {
  const keys: (string | null)[] = []
  const answer = ({ headers }: Request) =>
    keys.push(headers.get('idempotency-key')) === 1
      ? new Promise<Response>(() => {})
      : new Response('booked')
  const { network, run, lines } = await startFlow(
    t,
    `const book = (headers) => fetch('https://out.test', { method: 'POST', headers }).then((response) => response.text())
    try { await book() } catch {
      await log.add(await book({ 'Idempotency-Key': 'another' }).catch(({ code }) => code))
      await log.add(await book())
      await log.add(await book({ 'Idempotency-Key': 'another' }))
    }`,
    { servers: { 'https://out.test': answer }, cacheLoss: 1 }
  )
  await run.start(null)
  await network.advance('1s')
  await run.cancel()
  await network.advance('6s')
  assert.deepEqual(await lines(), ['RUN_CANCELLED', 'booked', 'booked'])
  assert.deepEqual(keys, [keys[0], keys[0], 'another'])
  assert.match(
    (await run.status()).cleanupError?.message ?? '',
    /only with the same Idempotency-Key/
  )
  assert.match(
    JSON.stringify(network.ordered.logs('flow/one')),
    /interrupted POST .* may have taken effect/
  )
})

test('the log names the steps that code has tried in vain after the cancellation', async (t) => {
  const { network, run, lines } = await startFlow(
    t,
    "for (let item = 0; item < 50; item++) try { await (item === 0 ? comet.receive('a') : log.add(item)) } catch {}",
    { cacheLoss: 1 }
  )
  await run.start(null)
  await run.cancel()
  await network.advance('1s')
  assert.deepEqual(await lines(), [])
  assert.equal(
    JSON.stringify(network.ordered.logs('flow/one')).match(/did not begin .*?add/g)?.length,
    10
  )
})

test('steps that were waiting for their turn are never sent', async (t) => {
  const { network, run, lines } = await startFlow(
    t,
    `await Promise.all(Array.from({ length: 300 }, (_, at) => at < 256 ? comet.workflow('flow', 'one').status() : log.add(at)))`,
    { cacheLoss: 0 }
  )
  await Promise.all([run.start(null), run.cancel()])
  await network.advance('5s')
  assert.deepEqual([(await run.status()).state, await lines()], ['cancelled', []])
})

test('a branch whose cleanup fails is shown, although another branch has thrown first', async (t) => {
  const { network, run } = await startFlow(
    t,
    "await Promise.all([comet.sleep('1d'), comet.sleep('1d').finally(() => log.refuse())])"
  )
  await run.start(null)
  await run.cancel()
  await network.advance('1s')
  assert.equal((await run.status()).cleanupError?.code, 'NO')
})
