// A cancelled run begins no new work, and its cleanup runs, whatever it was waiting for.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { MOMENTS, STYLES, startPayments } from './payments.ts'
import { startFlow } from './workflow-network.ts'

async function cancelAtEveryStep(t: TestContext, styles: Record<string, string>, hasSdk = false) {
  const { network, node, balanceOf } = await startPayments(t, styles, hasSdk)
  const runs = Object.keys(styles).flatMap((style) =>
    MOMENTS.map((moment) => ({ style, moment, run: node.workflow('pay', `${style}-${moment}`) }))
  )
  for (const { style, moment, run } of runs) await run.start(style, moment)
  await network.advance('10s')
  for (const { moment, run } of runs) if (moment === 'approval') await run.cancel()
  await network.advance('2m')
  for (const { style, moment, run } of runs) {
    const id = `${style}-${moment}`
    const { state, cleanupError } = await run.status()
    // Nothing can undo the last step.
    const isPaid = moment === 'ledger' || moment === 'never'
    assert.deepEqual(
      [id, state, cleanupError, await balanceOf(id)],
      [id, isPaid ? 'completed' : 'cancelled', undefined, isPaid ? [1, 1, 1] : [0, 0, 0]]
    )
  }
}

test('the books of a payment balance, in each style and at whichever step it is cancelled', (t) =>
  cancelAtEveryStep(t, STYLES))

test('they also balance with an SDK, which retries the refund', (t) =>
  cancelAtEveryStep(t, { saga: STYLES.saga }, true))

/** Starts a run for each piece of code, cancels them after a second, and returns what each has logged. */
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
    assert.ok((await node.workflow('flow', id).status()).endedAt, id)
    found[id] = (await lines(id)).join()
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
    generator: "for await (const one of (async function* () { yield await comet.receive('a') })()) one",
    branches: "await Promise.all([delay(1e9), comet.sleep('1d'), Promise.withResolvers().promise])",
    swallowed: "for (;;) try { await comet.receive('a') } catch {}",
    backoff: "for (;;) try { await log.refuse() } catch { await comet.sleep('1d') }"
  }
  const pieces = Object.fromEntries(
    Object.entries(waits).map(([id, wait]) => [id, `try { ${wait} } finally { await log.add('released') }`])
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
    paused: `try { await log.refuse() } catch { await delay(1e9); ${undo} }`
  }
  assert.deepEqual(await linesAfterCancel(t, pieces), each(pieces, 'undone'))
})

test('cleanup may repeat an interrupted request, but only under its key', async (t) => {
  const keys: (string | null)[] = []
  const answer = ({ headers }: Request) =>
    keys.push(headers.get('idempotency-key')) === 1 ? new Promise<Response>(() => {}) : new Response('booked')
  const { network, run, lines } = await startFlow(
    t,
    `const book = (headers) => fetch('https://out.test', { method: 'POST', headers }).then((response) => response.text())
    try { await book() } catch {
      await log.add(await book({ 'Idempotency-Key': 'another' }).catch(({ code }) => code))
      await log.add(await book())
    }`,
    { servers: { 'https://out.test': answer }, cacheLoss: 1 }
  )
  await run.start(null)
  await network.advance('1s')
  await run.cancel()
  await network.advance('6s')
  assert.deepEqual(await lines(), ['RUN_CANCELLED', 'booked'])
  assert.deepEqual(keys, [keys[0], keys[0]])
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
