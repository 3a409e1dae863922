// Tests the example workflows that move money. Each meets an outage of 30 s at each of its
// requests, a cancellation at each of its steps, and both at once.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { readObject } from 'halley-dht/object'
import { serveSteps } from 'halley-dht/steps/server'
import { createTestNetwork, type TestNetworkOptions } from 'halley-dht/testing'
import type Account from '../agent/account.ts'
import { answerTo } from '../agent/model.ts'
import type Stock from '../orders/stock.ts'

/**
 * The request of a run from which its destination is away, if any, and when the run is cancelled.
 */
interface Trouble {
  readonly awayFrom: number | undefined
  readonly cancel: 'never' | 'at once' | 'later'
}

function troublesFor(requests: number): Trouble[] {
  return [undefined, ...Array(requests).keys()].flatMap((awayFrom) =>
    (['never', 'at once', 'later'] as const).map((cancel) => ({ awayFrom, cancel }))
  )
}

async function open(servers: NonNullable<TestNetworkOptions['servers']>, ...files: string[]) {
  const network = await createTestNetwork({ nodes: 1, n: 1, story: false, cacheLoss: 0, servers })
  const node = network.nodes[0]!
  for (const file of files) {
    const code = await readObject(new URL(`../${file}.ts`, import.meta.url))
    await node.classes.deploy(file.split('/')[1]!, { code })
  }
  let served = Number.POSITIVE_INFINITY
  let runs = 0
  /**
   * Returns the status in which the run ends.
   * @param goOn what the run waits for, ten seconds after its start
   */
  const play = async (
    { awayFrom, cancel }: Trouble,
    name: string,
    args: unknown[],
    goOn?: string
  ) => {
    served = awayFrom ?? Number.POSITIVE_INFINITY
    const run = node.as('ann').workflow(name, `${++runs}`)
    const operated = node.workflow(name, `${runs}`)
    const unlessEnded = (error: { code: string }) => assert.equal(error.code, 'RUN_ENDED')
    await run.start(...args)
    if (cancel === 'at once') await operated.cancel().catch(unlessEnded)
    await network.advance('5s')
    if (cancel === 'later') await operated.cancel().catch(unlessEnded)
    await network.advance('5s')
    if (goOn !== undefined) await operated.signal(goOn, true).catch(unlessEnded)
    await network.advance('20s')
    served = Number.POSITIVE_INFINITY
    await Promise.allSettled([operated.result()])
    return operated.status()
  }
  return { network, node, play, isAway: () => served-- <= 0 }
}

test('a purchase keeps the price only for goods that are shipped', async (t) => {
  const entries = new Map<string, number>()
  const ledger = {
    book(_account: string, cents: number, key: string) {
      if (isAway()) throw new Error('the database system is starting up')
      entries.set(key, cents)
      return { id: entries.size, bookedAt: new Date(0) }
    }
  }
  const secret = `whsec_${randomBytes(32).toString('base64')}`
  const { fetch } = serveSteps(ledger, { secret, onError: () => {} })
  const { network, play, isAway } = await open(
    { 'https://ledger.internal': { fetch, secret } },
    'postgres/purchase'
  )
  t.after(network.close)
  for (const trouble of troublesFor(2)) {
    entries.clear()
    const { state, cleanupError } = await play(trouble, 'purchase', ['ann', 500], 'shipped')
    const expected = trouble.cancel === 'never' ? ['completed', -500] : ['cancelled', -500, 500]
    assert.deepEqual(
      [state, ...entries.values(), cleanupError],
      [...expected, undefined],
      JSON.stringify(trouble)
    )
  }
})

test('an order takes its articles if, and only if, the buyer is charged', async (t) => {
  let [charges, answer] = [0, 200]
  const provider = () => {
    if (isAway()) return new Response(null, { status: 503 })
    if (answer === 200) charges++
    return new Response(null, { status: answer })
  }
  const { network, node, play, isAway } = await open(
    { 'https://pay.example/v1/': provider },
    'orders/stock',
    'orders/order'
  )
  t.after(network.close)
  const stock = node.object<Stock>('stock', 'tea')
  await stock.restock(100, 400)
  let paid = 0
  for (answer of [200, 402])
    for (const trouble of troublesFor(1)) {
      const { result, cleanupError } = await play(trouble, 'order', [{ tea: 1 }])
      if (Object(result).cents === 400) paid++
      assert.deepEqual(
        [charges, await stock.available(), cleanupError],
        [paid, 100 - paid, undefined],
        JSON.stringify(trouble)
      )
    }
  assert.ok(paid >= 4, `${paid} orders were paid`)
})

test('the agent refunds once, and only if the approval has reached a run that was not cancelled', async (t) => {
  const model = async (request: Request) => {
    if (isAway()) return new Response(null, { status: 503 })
    const { messages } = (await request.json()) as { messages: [] }
    return Response.json({ choices: [{ message: { role: 'assistant', ...answerTo(messages) } }] })
  }
  const { network, node, play, isAway } = await open(
    { 'https://api.openai.com/v1/': model },
    'agent/account',
    'agent/agent'
  )
  t.after(network.close)
  const account = node.object<Account>('account', 'ann')
  await account.bill('pot', 3_000)
  let refunds = 0
  let bills = 1
  for (const trouble of troublesFor(3)) {
    for (; bills < refunds + 2; bills++) await account.bill('pot', 3_000)
    const { cleanupError } = await play(trouble, 'agent', ['Why two pots?'], `approve R-${bills}`)
    if (trouble.cancel === 'never' && (trouble.awayFrom ?? 2) === 2) refunds++
    const refunded = (await account.invoices()).filter(({ isRefunded }) => isRefunded)
    // Without its model, the run fails before a later cancellation, which keeps that error.
    const kept =
      trouble.cancel === 'later' && (trouble.awayFrom ?? 2) < 2 ? 'WORKFLOW_THREW' : undefined
    assert.deepEqual(
      [refunded.length, cleanupError?.code],
      [refunds, kept],
      JSON.stringify(trouble)
    )
  }
})
