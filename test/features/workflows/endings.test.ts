// How runs end and begin again: a second or a forced cancellation, cleanup that fails, and the
// clock after a restart.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HalleyError } from 'halley'
import { startFlow } from './network.ts'

test('a second cancellation leaves the cleanup ten seconds, and a forced one none', async (t) => {
  const { network, node, lines, release } = await startFlow(
    t,
    `try {
      await comet.receive('go')
    } finally {
      await comet.cleanup(async () => {
        await (input === 'held' ? fetch('https://out.test/held') : comet.sleep('1h'))
        await log.add('cleaned')
      })
    }`,
    { nodes: 3, n: 3 }
  )
  const runOf = (id: string) => node.workflow('flow', id)
  const ending = async (id: string) => {
    const { state, cleanupError } = await runOf(id).status()
    return [state, cleanupError?.code, ...(await lines(id))]
  }
  const ABANDONED = ['cancelled', 'CLEANUP_ABANDONED']
  for (const id of ['quick', 'slow', 'patient', 'forced'])
    await runOf(id).start(id === 'quick' ? 'held' : 'never')
  for (const id of ['quick', 'slow', 'patient', 'quick', 'slow']) await runOf(id).cancel()
  await runOf('forced').cancel('at once', { force: true })
  assert.deepEqual(await ending('forced'), ABANDONED)
  await network.advance('7s')
  release()
  await network.advance('1s')
  assert.deepEqual(await ending('quick'), ['cancelled', undefined, 'cleaned'])
  assert.deepEqual(await ending('slow'), ['waiting', undefined])
  for (const one of network.nodes) one.crash()
  for (const one of network.nodes) one.restart()
  await network.advance('20s')
  assert.deepEqual(await ending('slow'), ABANDONED)
  assert.deepEqual(await ending('patient'), ['waiting', undefined])
  await runOf('patient').cancel()
  assert.deepEqual(await ending('patient'), ABANDONED)
})

test('"allow" learns whether a cancellation may cut the cleanup short', async (t) => {
  const { node, run } = await startFlow(
    t,
    "await comet.receive('go').finally(() => comet.cleanup(() => fetch('https://out.test/never')))",
    { more: 'export const allow = ({ force }) => !force' }
  )
  const visited = node.workflow('flow', 'one', { isVisitor: true })
  await run.start(null)
  await assert.rejects(visited.cancel('', { force: true }), { code: 'RUN_FORBIDDEN' })
  await visited.cancel()
  await assert.rejects(visited.cancel(), { code: 'RUN_FORBIDDEN' })
})

test('cleanup that fails is shown in the status, the result and the log', async (t) => {
  const { network, node } = await startFlow(
    t,
    `if (input === 'parent') return comet.workflow('flow', 'NO').result().catch(({ message }) => message)
    await using held = { [Symbol.asyncDispose]: async () => void (input === 'disposal' && (await comet.cleanup(() => log.refuse()))) }
    try {
      await comet.receive('go')
    } catch (cause) {
      throw new Error('Connection error.', { cause })
    } finally {
      if (input === 'NO') await comet.cleanup(() => log.refuse())
      if (input === 'INSTRUCTIONS_EXCEEDED') await comet.cleanup(() => { for (;;); })
      if (input === 'WORKFLOW_THREW') throw Object.create(null)
    }`,
    { limits: { instructions: 1_000_000 }, more: 'export const allow = () => true' }
  )
  const cancelled = async (id: string) => {
    const run = node.workflow('flow', id)
    await run.start(id)
    await run.cancel('enough')
    const error = (await run.result().catch((thrown) => thrown)) as HalleyError
    const { state, cleanupError } = await run.status()
    assert.deepEqual(
      [state, error.code, error.details.cleanupError],
      ['cancelled', 'RUN_CANCELLED', cleanupError?.code]
    )
    return {
      message: error.message,
      cleanupError,
      logs: JSON.stringify(network.ordered.logs(`flow/${id}`))
    }
  }
  assert.deepEqual(await cancelled('fine'), {
    message: 'the run was cancelled: enough',
    cleanupError: undefined,
    logs: '[]'
  })
  for (const code of ['INSTRUCTIONS_EXCEEDED', 'WORKFLOW_THREW', 'NO']) {
    const { cleanupError, logs } = await cancelled(code)
    assert.equal(cleanupError?.code, code)
    assert.match(logs, new RegExp(code))
  }
  assert.equal((await cancelled('disposal')).cleanupError?.code, 'NO')
  const message = 'the run was cancelled: enough; its cleanup has failed: not today'
  await assert.rejects(node.workflow('flow', 'NO').result(), { message })
  assert.equal(await node.workflow('flow', 'parent').run('parent'), message)
  assert.equal((await node.workflow('flow', 'NO').status()).cleanupError?.line, 11)
  const seen = await node.workflow('flow', 'NO', { isVisitor: true }).status()
  assert.deepEqual(seen.cleanupError, { code: 'NO', message: 'not today' })
})

test('the clock of a run that restarts after each signal is the real one', async (t) => {
  const { network, run } = await startFlow(
    t,
    `const began = Date.now()
    if (input === 'last') return began
    return comet.restart(await comet.receive('item'))`
  )
  await run.start(null)
  for (let item = 0; item < 20; item++) await run.signal('item', item)
  await run.signal('item', 'last')
  const began = (await run.result()) as number
  assert.ok(Math.abs(network.time - began) < 200, `${began - network.time} ms ahead`)
})

test('a resumed run has the real time, and sleeps as long as it says', async (t) => {
  const { network, run, deploy } = await startFlow(
    t,
    "await log.add('a')\nthrow new Error('a bug')"
  )
  await assert.rejects(run.run(null), { message: 'a bug' })
  await network.advance('3d')
  await deploy(
    "await log.add('a')\nconst began = Date.now()\nawait comet.sleep('1h')\nreturn began"
  )
  const resumedAt = network.time
  assert.equal((await run.resume()).state, 'waiting')
  assert.ok(((await run.result()) as number) >= resumedAt)
})

test('a run that a cancellation reaches too late can still return errors', async (t) => {
  const { network, run, release } = await startFlow(
    t,
    "await fetch('https://out.test/held')\nreturn [new Error('a')]"
  )
  await run.start(null)
  await network.advance(100)
  await run.cancel()
  release()
  assert.deepEqual(await run.result(), [{ name: 'Error', message: 'a' }])
})

test('comet.id is the id of the run', async (t) => {
  const { run } = await startFlow(t, 'return comet.id')
  assert.equal(await run.run(null), 'one')
})
