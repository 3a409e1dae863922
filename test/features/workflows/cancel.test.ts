// A cancelled run begins no new work, and its declared cleanup runs, whatever it was waiting for.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startFlow } from './network.ts'
import { cancelAtEveryStep } from './payments.ts'

/**
 * Three ways to write the same payment and its undoing. `cancelAtEveryStep` in payments.ts supplies
 * `post`, `charge`, `refund` and `approval`.
 */
const STYLES = {
  saga: `const undo = []
    try {
      await post('stock'); undo.push(() => post('stock', -1))
      await charge(); undo.push(refund)
      await approval()
      await post('ledger')
    } catch (error) {
      await comet.cleanup(async () => { for (const step of undo.reverse()) await step() })
      throw error
    }`,
  using: `let isDone = false
    const undoing = (undo) => ({ async [Symbol.asyncDispose]() { if (!isDone) await comet.cleanup(undo) } })
    await using stock = await post('stock').then(() => undoing(() => post('stock', -1)))
    await using payment = await charge().then(() => undoing(refund))
    await Promise.race([comet.receive('approved'), comet.sleep('1m')])
    await post('ledger')
    isDone = true`,
  parallel: `const undo = []
    try {
      await Promise.all([
        post('stock').then(() => undo.push(() => post('stock', -1))),
        (async () => { await charge(); undo.push(refund) })(),
        approval()
      ])
      await post('ledger')
    } catch (error) {
      await comet.cleanup(() => Promise.all(undo.map((step) => step())))
      throw error
    }`
}

test('the books of a payment balance, in each style and at whichever step it is cancelled', (t) =>
  cancelAtEveryStep(t, STYLES))

test('they also balance with an SDK, which retries the refund', (t) =>
  cancelAtEveryStep(t, { saga: STYLES.saga }, { hasSdk: true }))

test('the void of a cancelled run waits for its slow charge, and no further charge begins', async (t) => {
  const done: string[] = []
  const slow = Promise.withResolvers<void>()
  const provider = async ({ url }: Request) => {
    if (url.endsWith('/slow')) await slow.promise
    return Response.json(done.push(new URL(url).pathname))
  }
  const { network, node } = await startFlow(
    t,
    `const post = (path) => fetch('https://out.test/' + path, { method: 'POST' })
    if (input === 'order') {
      await Promise.allSettled([comet.receive('stock'), comet.receive('address')])
      return void (await post('late'))
    }
    try { await post('slow'); await comet.receive('confirm') } catch (error) { await comet.cleanup(() => post('void')); throw error }`,
    { servers: { 'https://out.test': provider } }
  )
  for (const id of ['checkout', 'order']) {
    await node.workflow('flow', id).start(id)
    await network.advance('1s')
    await node.workflow('flow', id).cancel()
  }
  await network.advance('20s')
  slow.resolve()
  await network.advance('2s')
  assert.deepEqual(done, ['/slow', '/void'])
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
