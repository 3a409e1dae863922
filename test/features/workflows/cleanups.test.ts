// The limits of resuming a cleanup, the time that a cleanup has, and the failed cleanups of runs
// that nobody has cancelled. The tests share one network, in which each body is a run of its own.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { RULES } from '@halley/sandbox/rules'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { under } from '../../releases/released/programs/old-workflows.ts'
import { classCode } from '../../support/class-code.ts'

const BANK = `export default class Bank {
  isOpen = false
  released = []
  open() { this.isOpen = true }
  release(what) { if (!this.isOpen) throw new Error('closed'); this.released.push(what) }
  echo(value) { return value }
  all() { return this.released }
}`

const undoing = (cleanup: string, work = "await comet.receive('go')") =>
  `try { ${work} } catch (error) { await comet.cleanup(async () => { ${cleanup} }); throw error }`
const FAIL = "throw new Error('no')"

/**
 * The bodies of the workflow, by name. `pay(path)` throws unless the provider accepts. `IS_FIXED`
 * is true in the code that `withFix` deploys.
 */
const BODIES: Record<string, string> = {
  void: undoing("await pay('void')"),
  thrown: undoing(`await pay('void'); ${FAIL}`),
  value: undoing(`await bank.echo({ status: 500 }); ${FAIL}`),
  lookalike: undoing(`await bank.echo({ status: 500, headers: [] }); ${FAIL}`),
  stream: undoing("await (await post('void')).text()"),
  before: undoing(FAIL, "bank.release('work').catch(() => {}); await comet.receive('go')"),
  work: "await bank.release('work')",
  parallel: undoing(
    "await Promise.all(['a', 'b', 'c'].map((path) => pay(path, IS_FIXED ? 'fixed' : '')))"
  ),
  kind: undoing("await (IS_FIXED ? bank.release('a') : pay('void'))"),
  substitute: undoing("await bank.release('a').catch(() => pay('voucher'))"),
  inFlight: undoing("await bank.release('a')", "await pay('charge')"),
  many: undoing('await Promise.all(Array.from({ length: 201 }, (_, at) => bank.release(at)))'),
  pause: undoing(`await pay('void'); if (!IS_FIXED) ${FAIL}; await comet.sleep('1h')`),
  late: `await pay('charge'); if (!IS_FIXED) ${FAIL}; return 'done'`,
  timeout: undoing(
    "await post('void', '', AbortSignal.timeout(20_000)).then(({ ok }) => ok || null.no)"
  ),
  twice: undoing("await post('void').catch(() => post('void'))"),
  sleeping: undoing("await comet.sleep('1h')"),
  settling: undoing("await comet.sleep('1h')", "await pay('charge'); await comet.receive('go')"),
  early: FAIL,
  partial: `await post('void'); ${FAIL}`,
  dated: `await pay('charge'); post('note', String(Date.now())); if (!IS_FIXED) ${FAIL}`,
  signalled: `const answer = comet.receive('go', { timeout: '1m' }); await comet.sleep(100); if (!IS_FIXED) ${FAIL}; return answer`,
  listening: "comet.signal.onabort = () => {}; await pay('charge'); return 'done'",
  refund: undoing("await pay('refund')", FAIL),
  declined: undoing(`if ((await (await post('refund')).text()) === '202') ${FAIL}`, FAIL),
  both: undoing("await Promise.all([pay('a'), pay('b')])", FAIL),
  sequence: `try { await comet.cleanup(() => pay('a')) } finally { await comet.cleanup(() => pay('b')) }`,
  caught: "await comet.cleanup(() => pay('refund')).catch(() => {}); return 'done'",
  handled: "await comet.cleanup(() => pay('refund').catch(() => {})); return 'done'",
  restarted:
    "await comet.cleanup(() => pay('refund')).catch(() => {}); return comet.restart('waiting')",
  relapsed: `await comet.cleanup(() => pay('refund')).catch(() => {}); return comet.restart('late')`,
  released: undoing("await bank.open(); await bank.release('a')", FAIL),
  checked: `if (!(await comet.cleanup(() => post('refund'))).ok) ${FAIL}`,
  parent: "await comet.workflow('flow', await comet.receive('child')).result()",
  waiting: "await comet.receive('go'); return IS_FIXED",
  endless: undoing("await pay('refund'); while (!IS_FIXED);", FAIL),
  refundedEndless: "await comet.cleanup(() => pay('refund')); await comet.sleep(1); while (true);"
}

const SOURCE = `export const retention = '1d'
const IS_FIXED = false
export default async function flow(body) {
  const bank = comet.object('bank', comet.runId)
  const post = (path, body, signal) => fetch(\`https://pay.test/\${comet.runId}/\${path}\`, { method: 'POST', body, signal })
  const pay = async (path, body) => { const { ok, status } = await post(path, body); if (!ok) throw new Error(path + ' ' + status) }
  ${Object.entries(BODIES)
    .map(([name, body]) => `if (body === '${name}') { ${body}; return }`)
    .join('\n')}
}`

/** A status, a closed connection, or a response that comes later. */
type Reply = number | 'reset' | Promise<Response> | Response
const NEVER = new Promise<Response>(() => {})

/**
 * For each run: the provider's next replies by path, and what it has received. It accepts a request
 * for which it has no reply.
 */
const providers = new Map<
  string,
  { replies: Record<string, Reply[]>; seen: string[]; keys: Set<unknown> }
>()

async function serve(request: Request): Promise<Response> {
  const [, id = '', path = ''] = new URL(request.url).pathname.split('/')
  const { replies, seen, keys } = providers.get(id)!
  seen.push(`${path} ${await request.text()}`.trim())
  keys.add(request.headers.get('idempotency-key'))
  const reply = replies[path]?.shift() ?? 200
  if (reply === 'reset') throw new Error('reset')
  return typeof reply === 'number' ? new Response(`${reply}`, { status: reply }) : reply
}

const network = await createTestNetwork({
  ...{ nodes: 1, n: 1, story: false, cacheLoss: 0, limits: { instructions: 2_000_000 } },
  servers: { 'https://pay.test': { fetch: serve, timeout: '10m' } }
})
after(() => network.close())
const node = network.nodes[0]!
const CODE = await classCode(SOURCE)
await node.classes.deploy('bank', { code: await classCode(BANK) })
await node.classes.deploy('flow', { code: CODE })
for (const rules of [RULES.first, RULES.standards])
  await node.classes.deploy(`revision${rules}`, { code: await under(rules)(SOURCE) })

/** Runs `task` while the code with `IS_FIXED` is deployed. */
async function withFix<T>(task: () => Promise<T>): Promise<T> {
  await node.classes.deploy('flow', { code: CODE.replace('IS_FIXED=false', 'IS_FIXED=true') })
  return task().finally(() => node.classes.deploy('flow', { code: CODE }))
}

/** Starts a run of the named body, whose requests get these `replies`, and lets a second pass. */
async function started(body: string, replies: Record<string, Reply[]> = {}, workflow = 'flow') {
  const id = `${body}-${providers.size}`
  const provider = { replies, seen: [] as string[], keys: new Set() }
  providers.set(id, provider)
  const run = node.workflow(workflow, id)
  await run.start(body)
  await network.advance('1s')
  /** The state and the code of the cleanup's error, after this time. */
  const after = async (time: string | number = '1s') => {
    await network.advance(time)
    const { state, cleanupError } = await run.status()
    return `${state} ${cleanupError?.code ?? 'clean'}`
  }
  const isListed = async () =>
    (await node.classes.runs(workflow, { state: 'cleanup-failed' })).runs.some(
      (one) => one.id === id
    )
  const bank = node.object<{ open(): void; all(): unknown[] }>('bank', id)
  return { ...provider, id, run, bank, after, isListed, retry: () => run.resume({ retry: true }) }
}

async function cancelled(...args: Parameters<typeof started>) {
  const one = await started(...args)
  await one.run.cancel()
  await network.advance('1s')
  return one
}

function endlessStream(): Response {
  const body = new ReadableStream({ start: (stream) => stream.enqueue(Buffer.from('data: 1\n\n')) })
  return new Response(body, { status: 500, headers: { 'content-type': 'text/event-stream' } })
}

/** A closed connection for each of the seven attempts that a node makes. */
const resets = (): Reply[] => Array(7).fill('reset')

test('a retry sends a refused request under a new key, and an unanswered one under the same', async () => {
  for (const [replies, keyCount] of [
    [[400], 2],
    [resets(), 1],
    [['reset', 503], 1]
  ] as [Reply[], number][]) {
    const { after, retry, keys, run } = await cancelled('void', { void: replies })
    assert.match(await after('5m'), /^cancelled [A-Z]/)
    await assert.rejects(run.signal('go'), { code: 'RUN_ENDED' })
    await retry()
    assert.deepEqual([await after(), keys.size], ['cancelled clean', keyCount])
    assert.equal((await run.status()).unanswered, undefined)
  }
})

test('a retry is refused unless a whole step of the cleanup has failed', async () => {
  for (const [body, replies, refusal] of [
    ['thrown', { void: [399] }, /no step has failed/],
    ['value', {}, /no step has failed/],
    ['before', {}, /no step has failed/],
    ['lookalike', {}, /it has succeeded/],
    ['stream', { void: [endlessStream()] }, /has read a part of its response/],
    ['work', {}, /that step is not cleanup/]
  ] as [string, Record<string, Reply[]>, RegExp][]) {
    const { after, retry, run } = await cancelled(body, replies)
    const ending = await after(body === 'stream' ? '20m' : '1s')
    const journal = await run.journal()
    await assert.rejects(retry(), { code: 'REPLAY_DIFFERS', message: refusal }, body)
    assert.deepEqual([await after(), await run.journal()], [ending, journal], body)
  }
})

test('a failed run is retried only if it has failed directly on a whole outcome', async () => {
  for (const body of ['early', 'signalled', 'partial', 'dated']) {
    const { retry } = await started(body, { void: [endlessStream()] })
    await assert.rejects(
      retry(),
      { code: 'REPLAY_DIFFERS', message: /did not fail directly/ },
      body
    )
  }
})

test('a resume keeps the time of an entry that began a step, or that came before a signal', async () => {
  const [dated, signalled] = [await started('dated'), await started('signalled')]
  await signalled.run.signal('go', 'in time')
  await network.advance('2m')
  await withFix(() => Promise.all([dated.run.resume(), signalled.run.resume()]))
  assert.deepEqual(
    [await dated.after(), await signalled.run.result()],
    ['completed clean', 'in time']
  )
})

test('the journal records that a listener has made no difference to a cancelled run', async () => {
  const charge = Promise.withResolvers<Response>()
  const { after, run } = await cancelled('listening', { charge: [charge.promise] })
  charge.resolve(new Response(''))
  assert.equal(await after(), 'completed clean')
  const cancellation = (await run.journal()).find(({ type }) => type === 'cancel')
  assert.partialDeepStrictEqual(cancellation, { isMuted: true })
})

test('fixed code may change the content of the retried steps, but not their kind', async () => {
  const parallel = await cancelled('parallel', { a: [500], c: [500] })
  await assert.rejects(withFix(parallel.retry), {
    message: /step 3 was .*\/b, and is now .* other content/
  })
  const { after, retry, seen } = await cancelled('parallel', { a: [500], b: [500], c: [500] })
  await withFix(retry)
  assert.deepEqual(
    [await after(), seen.slice(3)],
    ['cancelled clean', ['a fixed', 'b fixed', 'c fixed']]
  )

  const kind = await cancelled('kind', { void: [500] })
  const { version } = await kind.run.status()
  await withFix(async () => {
    await assert.rejects(kind.retry(), { message: /was fetch .* is now call/ })
    assert.equal((await kind.run.status()).version, version)
  })
})

test('a retry repeats a request that was a substitute, and never the work before the cleanup', async () => {
  const substitute = await cancelled('substitute', { voucher: [500] })
  await substitute.bank.open()
  await substitute.retry()
  assert.equal(await substitute.after(), 'cancelled clean')
  assert.deepEqual([substitute.seen, await substitute.bank.all()], [['voucher', 'voucher'], []])

  const charge = Promise.withResolvers<Response>()
  const { after, retry, seen, bank, run } = await cancelled('inFlight', {
    charge: [charge.promise]
  })
  charge.resolve(new Response('', { status: 500 }))
  assert.equal(await after(), 'cancelled METHOD_THREW')
  assert.match(`${(await run.status()).cleanupError?.thrownAt}`, /:5:\d+$/)
  await bank.open()
  await retry()
  assert.deepEqual([await after(), seen, await bank.all()], ['cancelled clean', ['charge'], ['a']])
})

test('one resume retries 200 steps, and the next one the rest', async () => {
  const { after, retry, bank } = await cancelled('many')
  assert.equal(await after('10s'), 'cancelled METHOD_THREW')
  await bank.open()
  await retry()
  assert.deepEqual([await after('30s'), (await bank.all()).length], ['cancelled METHOD_THREW', 200])
})

test('under revision 1, any step after the cancellation can be retried', async () => {
  const { after, retry } = await cancelled('void', { void: [500] }, 'revision1')
  await retry()
  assert.equal(await after(), 'cancelled clean')
})

test('a pause that fixed code adds to a cleanup begins at the resume', async () => {
  const { after, run } = await cancelled('pause')
  await network.advance('2h')
  const status = await withFix(() => run.resume())
  assert.deepEqual(
    [status.isCancelling, status.endedAt, status.error],
    [true, undefined, undefined]
  )
  assert.deepEqual([await after('59m'), await after('2m')], ['waiting clean', 'cancelled clean'])
})

test('a failed run that was cancelled completes if fixed code returns before the cancellation', async () => {
  const { after, run } = await cancelled('late')
  assert.equal(await after(), 'cancelled WORKFLOW_THREW')
  await withFix(() => run.resume())
  assert.deepEqual([await after(), await run.result()], ['completed clean', 'done'])
})

test('a retried step keeps its timeout, and gets a minute if that has run out', async () => {
  for (const [pause, left] of [
    [1, 19_000],
    [60_000, 60_000]
  ] as const) {
    const { after, retry } = await cancelled('timeout', { void: [500, NEVER] })
    await network.advance(pause)
    await retry()
    assert.equal(await after(left - 2_000), 'running clean')
    assert.match(await after('6s'), /^cancelled [A-Z]/)
  }
})

test('only a conclusive response settles an earlier attempt that got none', async () => {
  const statuses = [200, 402, 500, 408, 409, 429, 502, 503, 504]
  const runs = []
  for (const status of statuses)
    runs.push(await cancelled('twice', { void: [...resets(), status] }))
  await network.advance('5m')
  for (const [at, { after }] of runs.entries())
    assert.equal(
      await after(1),
      at < 3 ? 'cancelled clean' : 'cancelled REQUEST_UNANSWERED',
      `${statuses[at]}`
    )
})

const ABANDONED = 'cancelled CLEANUP_ABANDONED'

test('a second cancellation leaves the cleanup ten seconds, and again after a resume', async () => {
  for (const workflow of ['flow', 'revision2']) {
    const { after, run } = await cancelled(
      workflow === 'flow' ? 'sleeping' : 'void',
      { void: [NEVER] },
      workflow
    )
    const state = workflow === 'flow' ? 'waiting clean' : 'running clean'
    await run.cancel()
    assert.deepEqual([await after('8s'), await after('2s')], [state, ABANDONED], workflow)
    await run.resume()
    assert.equal(await after('30s'), state, workflow)
    await run.cancel()
    assert.equal(await after(1), ABANDONED, workflow)
    await run.resume()
    await run.cancel()
    assert.deepEqual([await after('9s'), await after('2s')], [state, ABANDONED], workflow)
  }
})

test('the ten seconds begin when the earlier steps have ended, or at once under revision 1', async () => {
  const charge = Promise.withResolvers<Response>()
  const { after, run } = await cancelled('settling', { charge: [charge.promise] })
  await network.advance('30s')
  await run.cancel()
  assert.equal(await after('30s'), 'running clean')
  charge.resolve(new Response(''))
  assert.deepEqual([await after('9s'), await after('2s')], ['waiting clean', ABANDONED])

  const first = await cancelled('void', { void: [NEVER] }, 'revision1')
  await first.run.cancel()
  assert.deepEqual([await first.after('8s'), await first.after('2s')], ['running clean', ABANDONED])
})

test('a request of a cleanup is given up by force, or by a cancellation after the ten seconds', async () => {
  for (const force of [true, false]) {
    const slow = Promise.withResolvers<Response>()
    const { after, run, seen, retry } = await cancelled('void', { void: [slow.promise] })
    if (!force) await network.advance('10s')
    await run.cancel('', { force })
    assert.equal(await after(1), ABANDONED)
    assert.equal((await run.status()).unanswered?.length, 1)
    // The journal still gets the response.
    slow.resolve(new Response(''))
    await network.advance('1s')
    await retry()
    assert.deepEqual([await after(), seen], ['cancelled clean', ['void']])
  }
})

test('a cancelled run that is stored without sentAtCancellation is resumed only if its function had ended', async () => {
  const [ended, forced] = [await cancelled('void', { void: [500] }), await started('void')]
  await forced.run.cancel('', { force: true })
  const cut = await node.ordered.cut({ isImport: true, leaseMs: 60_000 })
  const keys = [ended, forced].map(({ id }) => `flow/${id}`)
  for (const key of keys)
    for (const entry of (await node.ordered.exportOne(key)).objects) {
      const versions = entry.versions.map((one) => ({
        ...one,
        value: { ...Object(one.value), sentAtCancellation: undefined }
      }))
      await node.ordered.import(entry.key, versions, entry)
    }
  await node.ordered.cut({ id: cut.id, isImport: true, leaseMs: 0 })
  await assert.rejects(forced.run.resume(), {
    code: 'REPLAY_DIFFERS',
    message: /journal of this run is incomplete/
  })
  await ended.retry()
  assert.equal(await ended.after(), 'cancelled clean')
})

test('failed cleanups are listed in pages, the latest first', async () => {
  const [older, newer] = [
    await cancelled('thrown', {}, 'revision2'),
    await cancelled('thrown', {}, 'revision2')
  ]
  const first = await node.classes.runs('revision2', { state: 'cleanup-failed', limit: 1 })
  const second = await node.classes.runs('revision2', {
    state: 'cleanup-failed',
    limit: 1,
    next: first.next
  })
  assert.deepEqual(
    [...first.runs, ...second.runs].map(({ id, state, code, cleanupError }) => [
      id,
      state,
      code,
      cleanupError
    ]),
    [newer, older].map(({ id }) => [id, 'cancelled', 'RUN_CANCELLED', 'WORKFLOW_THREW'])
  )
  await assert.rejects(
    node.classes.runs('flow', { state: 'other' as 'failed' }),
    /one of .*cleanup-failed/
  )
  await assert.rejects(node.classes.countFailedCleanups('absent'), { code: 'CLASS_UNKNOWN' })
})

test('a failed run is listed until its refund has succeeded', async () => {
  const refunded = await started('refund')
  assert.deepEqual([await refunded.after(), await refunded.isListed()], ['failed clean', false])
  const count = (await node.classes.countFailedCleanups('flow')) ?? 0
  for (const [body, status] of [
    ['refund', 503],
    ['declined', 202]
  ] as const) {
    const { after, isListed, retry, run, seen } = await started(body, { refund: [status] })
    assert.deepEqual([await after(), await isListed()], ['failed WORKFLOW_THREW', true])
    assert.equal(await node.classes.countFailedCleanups('flow'), count + 1)
    await assert.rejects(run.result(), { message: /^(refund 503|no)$/ })
    await retry()
    assert.deepEqual(
      [await after(), await isListed(), seen],
      ['failed clean', false, ['refund', 'refund']]
    )
  }
})

test('the retry of a failed run repeats the refund that has failed, and not a later one', async () => {
  const slow = Promise.withResolvers<Response>()
  const both = await started('both', { a: [500], b: [slow.promise] })
  slow.resolve(new Response(''))
  assert.equal(await both.after(), 'failed WORKFLOW_THREW')
  await both.retry()
  assert.deepEqual([await both.after(), both.seen], ['failed clean', ['a', 'b', 'a']])

  const sequence = await started('sequence', { a: [500] })
  await assert.rejects(sequence.retry(), { message: /no step has failed/ })
})

test('a cleanup that a limit has cut short is listed, also after the run is cancelled', async () => {
  assert.equal(await (await started('refundedEndless')).after(), 'failed clean')
  const { after, run } = await started('endless')
  assert.equal(await after(), 'failed CLEANUP_ABANDONED')
  await run.cancel()
  assert.equal(await after(), ABANDONED)
  const fixed = await started('endless')
  await fixed.run.resume()
  assert.deepEqual(
    [await fixed.after(), await fixed.isListed()],
    ['failed CLEANUP_ABANDONED', true]
  )
  await withFix(() => fixed.run.resume())
  assert.equal(await fixed.after(), 'failed clean')

  const refunded = await started('refundedEndless')
  await refunded.run.resume()
  assert.equal(await refunded.after(), 'failed clean')
})

test('a resume does not clear the failure of a cleanup before a restart', async () => {
  const { after, run } = await started('relapsed', { refund: [500] })
  assert.equal(await after(), 'failed WORKFLOW_THREW')
  await withFix(() => run.resume())
  assert.equal(await after(), 'completed WORKFLOW_THREW')
})

test('the retry of a failed run does not repeat a cleanup that has succeeded', async () => {
  const [refund, released] = [await started('refund'), await started('released')]
  for (const { after, retry } of [refund, released]) {
    await assert.rejects(retry(), {
      code: 'REPLAY_DIFFERS',
      message: /a cleanup that has succeeded/
    })
    assert.equal(await after(), 'failed clean')
  }
  assert.deepEqual([refund.seen, await released.bank.all()], [['refund'], ['a']])

  const checked = await started('checked', { refund: [500] })
  await checked.retry()
  assert.deepEqual([await checked.after(), checked.seen], ['completed clean', ['refund', 'refund']])
  const late = await started('late')
  await late.retry()
  assert.deepEqual([await late.after(), late.seen], ['failed clean', ['charge', 'charge']])
})

test('a run that has ignored a failed cleanup is listed when it ends, also after a restart', async () => {
  assert.equal(await (await started('handled', { refund: [500] })).after(), 'completed clean')
  const { after, run, isListed } = await started('caught', { refund: [500] })
  assert.deepEqual(
    [await after(), await isListed(), await run.result()],
    ['completed WORKFLOW_THREW', true, 'done']
  )
  await assert.rejects(run.resume(), { code: 'RUN_NOT_FAILED' })
  for (const state of ['completed', 'cancelled']) {
    const restarted = await started('restarted', { refund: [500] })
    assert.equal(await restarted.after(), 'waiting clean')
    await (state === 'completed' ? restarted.run.signal('go') : restarted.run.cancel())
    assert.equal(await restarted.after(), `${state} WORKFLOW_THREW`)
  }
})

test('a failed cleanup outlasts the retention, but does not block the id', async () => {
  const owing = () => started('refund', { refund: [503] })
  const [resumed, replaced, deleted, refunded] = [
    await owing(),
    await owing(),
    await owing(),
    await started('refund')
  ]
  const completed = await started('caught', { refund: [500] })
  const status = await replaced.run.status()
  assert.deepEqual(await withFix(() => replaced.run.start('waiting')), { isNew: false })
  assert.deepEqual(await replaced.run.status(), status)
  await network.advance('25h')
  const listed = () =>
    Promise.all([resumed, replaced, deleted, completed].map(({ isListed }) => isListed()))
  assert.deepEqual(await listed(), [true, true, true, true])
  assert.deepEqual(await refunded.run.start('waiting'), { isNew: true })

  resumed.replies.refund = [NEVER]
  await resumed.retry()
  assert.deepEqual(await resumed.run.start('waiting'), { isNew: false })
  await node.ordered.delete(`flow/${deleted.id}`)
  await withFix(async () => {
    assert.deepEqual(await replaced.run.start('waiting'), { isNew: true })
    await network.advance('1s')
  })
  assert.deepEqual(await replaced.run.start('waiting'), { isNew: false })
  assert.deepEqual(await listed(), [false, true, false, true])
  await replaced.run.signal('go')
  assert.deepEqual([await replaced.run.result(), await replaced.after()], [true, 'completed clean'])
})

test('later runs under the same id keep a failed cleanup apart from their own, until they are deleted', async () => {
  const { after, id, isListed, replies, retry, run } = await started('caught', { refund: [500] })
  const { endedAt = 0 } = await run.status()
  const inherited = `in an earlier run with this id, which ended at ${new Date(endedAt).toISOString()}: refund 500`
  const reported = async () => [await after(), (await run.status()).inheritedCleanupError?.message]
  await network.advance('25h')
  replies.refund = [503, NEVER]
  await run.start('refund')
  assert.deepEqual(await reported(), ['failed WORKFLOW_THREW', inherited])
  assert.equal((await run.status()).cleanupError?.message, 'refund 503')
  await retry()
  assert.deepEqual(await reported(), ['running clean', inherited])
  await run.cancel('', { force: true })
  await network.advance('25h')
  await run.start('waiting')
  await run.cancel()
  assert.deepEqual(await reported(), ['cancelled clean', inherited])
  await node.ordered.delete(`flow/${id}`)
  await run.start('handled')
  assert.deepEqual([await after(), await isListed()], ['completed clean', false])
})

/** A run that has taken the id of an expired one, whose refund had failed with the status 500. */
async function successor(body: string, replies: Record<string, Reply[]> = {}, expired = 'caught') {
  const one = await started(expired, { refund: [500] })
  await one.run.cancel().catch(({ code }) => assert.equal(code, 'RUN_ENDED'))
  await network.advance('25h')
  Object.assign(one.replies, replies)
  assert.deepEqual(await one.run.start(body), { isNew: true })
  await network.advance('1s')
  return one
}

test("nothing tells a program that a refund has failed if only an expired run's has", async () => {
  for (const expired of ['caught', 'restarted']) {
    const { after, id, retry, run, seen } = await successor('twice', { void: [404] }, expired)
    const count = await node.classes.countFailedCleanups('flow')
    const parent = await started('parent')
    await parent.run.signal('child', id)
    await run.cancel()
    assert.equal(await after(), 'cancelled clean')
    for (const one of [run, parent.run])
      await assert.rejects(
        one.result(),
        ({ message }) => /was cancelled/.test(message) && !/cleanup/.test(message)
      )

    const listed = async (state: 'cancelled' | 'cleanup-failed') =>
      (await node.classes.runs('flow', { state })).runs
        .filter((one) => one.id === id)
        .map((one) => one.cleanupError)
    assert.deepEqual(await listed('cancelled'), [undefined])
    assert.deepEqual(await listed('cleanup-failed'), ['WORKFLOW_THREW'])
    assert.equal(await node.classes.countFailedCleanups('flow'), count)
    await retry()
    assert.deepEqual([await after(), seen], ['cancelled clean', ['refund', 'void']])
  }
})

test("an expired run's failed cleanup neither hides nor causes one of its successor", async () => {
  const early = await successor('early')
  await early.run.cancel()
  assert.equal((await early.run.status()).cleanupError?.message, 'no')
  const { runs } = await node.classes.runs('flow', { state: 'cancelled' })
  assert.equal(runs.find(({ id }) => id === early.id)?.cleanupError, 'WORKFLOW_THREW')

  const endless = await successor('refundedEndless')
  await endless.run.resume()
  assert.equal(await endless.after(), 'failed clean')

  const { after, run } = await successor('relapsed', { refund: [503] })
  assert.equal(await after(), 'failed WORKFLOW_THREW')
  await withFix(() => run.resume())
  const { cleanupError, inheritedCleanupError } = await run.status()
  assert.equal(cleanupError?.message, 'refund 503')
  assert.match(`${inheritedCleanupError?.message}`, /earlier run.*refund 500$/)
})
