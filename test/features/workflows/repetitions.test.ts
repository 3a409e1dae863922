// The node's own repetition of a workflow's request must not hide that the outcome of the first
// attempt is unknown.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { startFlow } from './network.ts'

const CHECKOUT = `const pay = async (what) => {
    const { ok, status } = await fetch('https://pay.test/' + what, { method: input })
    if (!ok) throw new Error(what + ': ' + status)
  }
  try { await pay('charges'); await comet.receive('confirm') } catch (error) { await comet.cleanup(() => pay('voids')); throw error }`

/** The first charge gets no response, and later ones get `provider.status`. */
async function startCheckout(t: TestContext, status: number, nodes = 1) {
  const provider = { status, voids: 0, keys: [] as unknown[] }
  const fetch = ({ url, headers }: Request) => {
    if (url.endsWith('voids')) return Response.json(++provider.voids)
    const isFirst = provider.keys.push(headers.get('idempotency-key')) === 1
    return isFirst
      ? new Promise<Response>(() => {})
      : new Response('wait', { status: provider.status })
  }
  const servers = { 'https://pay.test': { fetch, timeout: '5s' } }
  return { provider, ...(await startFlow(t, CHECKOUT, { servers, nodes, n: nodes })) }
}

test('a void waits for a charge whose repetition by the next leader gets 409', async (t) => {
  const { network, node, provider } = await startCheckout(t, 409, 3)
  const [leader] = await node.ordered.lookup('flow/one')
  const run = network.nodes.find(({ id }) => id !== leader)!.workflow('flow', 'one')
  await run.start('POST')
  await network.advance('1s')
  await run.cancel()
  network.nodes.find(({ id }) => id === leader)!.crash()
  await network.advance('15s')
  assert.ok(provider.keys.length > 1)
  assert.equal(provider.voids, 0)
  provider.status = 200
  await assert.rejects(run.result(), { message: 'the run was cancelled' })
  assert.deepEqual([provider.voids, new Set(provider.keys).size], [1, 1])
})

for (const [status, method, isInDoubt] of [
  [409, 'POST', true],
  [429, 'POST', true],
  [503, 'POST', true],
  [402, 'POST', false],
  [409, 'GET', false]
] as const)
  test(`a repeated ${method} that keeps getting ${status} is ${isInDoubt ? 'in doubt' : 'answered'}`, async (t) => {
    const { network, run } = await startCheckout(t, status)
    await run.start(method)
    await network.advance(status === 409 && isInDoubt ? '62m' : '2m')
    const { error, unanswered } = await run.status()
    assert.equal(error?.message, `charges: ${status}`)
    assert.equal(unanswered?.[0]?.name, isInDoubt ? 'POST https://pay.test/charges' : undefined)
  })

test("an operator's retry of a request without a response keeps its key", async (t) => {
  const keys = new Set<unknown>()
  let isDown = true
  const pay = ({ headers }: Request) => {
    keys.add(headers.get('idempotency-key'))
    if (isDown) throw new Error('reset')
    return Response.json({})
  }
  const body = "await fetch('https://pay.test', { method: 'POST' })"
  const { run } = await startFlow(t, body, { servers: { 'https://pay.test': pay } })
  await assert.rejects(run.run(null), { code: 'FETCH_FAILED' })
  isDown = false
  await run.resume({ retry: true })
  await run.result()
  assert.equal(keys.size, 1)
})
