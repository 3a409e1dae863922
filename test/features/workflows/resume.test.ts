// A cleanup that has not finished: how it is found and resumed, and when a second cancellation
// gives it up.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { RULES } from '@halley/sandbox/rules'
import { under } from '../../releases/released/programs/old-workflows.ts'
import { classCode } from '../../support/class-code.ts'
import { startFlow } from './network.ts'

/** `release` fails until the bank is opened. `all` shows what was released. */
const BANK = await classCode(`export default class Bank {
  isOpen = false
  open() { this.isOpen = true }
  released = []
  release(what) { if (!this.isOpen) throw new Error('closed'); this.released.push(what) }
  all() { return this.released.toSorted().join('') }
}`)

/** A body that runs `work`, waits for a signal, and runs `cleanup` if it fails or is cancelled. */
const undoing = (
  cleanup: string,
  work = ''
) => `const { release } = comet.object('bank', comet.runId)
  const post = (path) => fetch('https://out.test/' + path, { method: 'POST' })
  try { ${work}; await comet.receive('go') } catch (error) { ${cleanup}; throw error }`

async function startBank(
  t: TestContext,
  body: string,
  options: Parameters<typeof startFlow>[2] = {}
) {
  const flow = await startFlow(t, body, options)
  await flow.node.classes.deploy('bank', { code: BANK })
  const bank = (id = 'one') => flow.node.object<{ open(): void; all(): string }>('bank', id)
  /**
   * After a while: the run's state, its cleanup's error or `clean`, and what the bank has released.
   */
  const ending = async (id = 'one', after = '5s') => {
    await flow.network.advance(after)
    const { state, cleanupError } = await flow.node.workflow('flow', id).status()
    return `${state} ${cleanupError?.code ?? 'clean'} ${await bank(id).all()}`.trim()
  }
  return { ...flow, bank, ending }
}

const STYLES = {
  sequence: "await comet.cleanup(async () => { await release('a'); await release('b') })",
  parallel: "await comet.cleanup(() => Promise.all([release('a'), log.add('once'), release('b')]))",
  separate: "for (const what of 'ab') await comet.cleanup(() => release(what))",
  nested:
    "try { await comet.cleanup(() => release('a')) } finally { await comet.cleanup(() => release('b')) }",
  stack: `await using stack = new AsyncDisposableStack()
    for (const what of 'ab') stack.defer(() => comet.cleanup(() => release(what)))`,
  retrying: `await comet.cleanup(async () => {
    for (let left = 2; ; left--) try { return await release('ab') } catch (e) { if (!left) throw e; await comet.sleep(100) }
  })`
}

for (const [kind, compile] of Object.entries({ new: classCode, stored: under(RULES.standards) }))
  test(`in ${kind} code, a failed cleanup is listed, counted and resumed, and repeats no success`, async (t) => {
    const styles = Object.entries(STYLES).map(
      ([name, code]) => `if (input === '${name}') { ${code} }`
    )
    const { node, bank, ending, lines } = await startBank(t, undoing(styles.join('\n')), {
      compile
    })
    for (const id of Object.keys(STYLES)) {
      const run = node.workflow('flow', id)
      await run.start(id)
      await run.cancel()
      assert.equal(await ending(id), 'cancelled METHOD_THREW', id)
      const { runs } = await node.classes.runs('flow', { state: 'cleanup-failed' })
      assert.deepEqual(
        runs.map((one) => [one.id, one.cleanupError]),
        [[id, 'METHOD_THREW']]
      )
      assert.equal(await node.classes.countFailedCleanups('flow'), 1)
      assert.equal((await run.resume()).cleanupError?.code, 'METHOD_THREW', id)
      await run.resume({ retry: true })
      assert.equal(await ending(id), 'cancelled METHOD_THREW', id)
      await bank(id).open()
      await run.resume({ retry: true })
      assert.equal(await ending(id), 'cancelled clean ab', id)
      await assert.rejects(run.resume({ retry: true }), { code: 'RUN_NOT_FAILED' })
    }
    assert.deepEqual(await lines('parallel'), ['once'])
  })

test('a cleanup with a bug continues with fixed code, and so does a run that was cancelled after it failed', async (t) => {
  const body = (bug: string) =>
    undoing(
      `await comet.cleanup(async () => { await release('a'); ${bug}; await release('b') })`,
      "if (input === 'failed') throw new Error('no')"
    )
  const { node, network, deploy, bank, ending } = await startBank(
    t,
    body("while (input === 'loop'); null.bug"),
    {
      limits: { instructions: 1_000_000 }
    }
  )
  const ids = ['thrown', 'loop', 'failed']
  for (const id of ids) {
    await bank(id).open()
    await node.workflow('flow', id).start(id)
    await network.advance('1s')
    await node.workflow('flow', id).cancel()
    assert.match(await ending(id), /^cancelled [A-Z_]+ a$/)
  }
  await deploy(body(''))
  for (const id of ids) {
    await node.workflow('flow', id).resume()
    assert.equal(await ending(id), 'cancelled clean ab', id)
  }
})

test('a retry repeats neither the cancelled work, nor a step that has got a substitute', async (t) => {
  const body = `if (input === 'work') await comet.object('bank', input).release('a')
    ${undoing("await comet.cleanup(() => release('a')).catch(() => comet.cleanup(() => log.add('voucher')))")}`
  const { node, network, bank, ending } = await startBank(t, body)
  for (const id of ['work', 'substitute']) {
    const run = node.workflow('flow', id)
    await run.start(id)
    await network.advance('1s')
    await run.cancel()
    await network.advance('1s')
    await bank(id).open()
    await assert.rejects(run.resume({ retry: true }), { code: 'REPLAY_DIFFERS' })
    assert.equal(await ending(id), 'cancelled METHOD_THREW')
  }
})

test('a step that has failed in the middle of a cleanup is repeated as the refusal advises', async (t) => {
  const body = (handler: string) =>
    undoing(`let isDue; {
      await using stack = new AsyncDisposableStack()
      stack.defer(() => comet.cleanup(() => log.add('once')))
      stack.defer(() => comet.cleanup(() => release('a')${handler}))
    } if (isDue) await comet.cleanup(() => release('a'))`)
  const { run, deploy, bank, ending, lines } = await startBank(t, body(''))
  await run.start(null)
  await run.cancel()
  assert.equal(await ending(), 'cancelled METHOD_THREW')
  await bank().open()
  await assert.rejects(
    run.resume({ retry: true }),
    /catches its error inside the cleanup.*without --retry/
  )
  await deploy(body('.catch(() => { isDue = true })'))
  await run.resume()
  assert.deepEqual([await ending(), await lines()], ['cancelled clean a', ['once']])
})

test('a void that its destination has refused is retried, also after its timeout has run out', async (t) => {
  const slow = Promise.withResolvers<Response>()
  const responses = [new Response('busy', { status: 503 }), slow.promise]
  const cleanup = `await comet.cleanup(async () => {
    const { ok } = await fetch('https://out.test', { method: 'POST', signal: AbortSignal.timeout(30_000) })
    if (!ok) throw new Error('no')
  })`
  const servers = { 'https://out.test': () => responses.shift()! }
  const { run, ending } = await startBank(t, undoing(cleanup), { servers })
  await run.start(null)
  await run.cancel()
  assert.equal(await ending('one', '1m'), 'cancelled WORKFLOW_THREW')
  await run.resume({ retry: true })
  assert.equal(await ending(), 'running clean')
  slow.resolve(new Response(''))
  assert.equal(await ending(), 'cancelled clean')
})

test('a double click waits for the steps in flight, and a cleanup that was given up can be resumed', async (t) => {
  const cleanup = `await comet.cleanup(async () => {
    if (input === 'void') await post('held')
    else await comet.sleep(input === 'hang' ? '1m' : '3s')
    await release('a')
  })`
  const flow = await startBank(t, undoing(cleanup, "if (input !== 'void') await post('held')"))
  const { node, network, bank, ending } = flow
  for (const id of ['charge', 'void', 'hang', 'forced']) {
    const run = node.workflow('flow', id)
    await bank(id).open()
    await run.start(id)
    await run.cancel('', { force: id === 'forced' })
    await run.cancel()
  }
  await network.advance('30s')
  await node.workflow('flow', 'charge').cancel()
  flow.release()
  for (const id of ['charge', 'void']) assert.equal(await ending(id), 'cancelled clean a', id)
  for (const id of ['hang', 'forced']) {
    assert.equal(await ending(id), 'cancelled CLEANUP_ABANDONED', id)
    await node.workflow('flow', id).resume()
    assert.equal(await ending(id, '1m'), 'cancelled clean a', id)
  }
})
