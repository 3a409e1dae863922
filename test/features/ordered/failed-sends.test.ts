// Messages and webhooks that have failed for good: they are kept, listed, resent and discarded.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Answer } from '@halley/aso'
import type { Value } from '@halley/model'
import type { ExportedSend } from 'halley'
import {
  createTestNetwork,
  type TestNode,
  type TestWebhook
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * `pay` sends webhooks, and `tell` a message. A closed order refuses messages, and fails on
 * answers.
 */
const ORDER = await classCode(`import { comet, Refusal } from 'halley-dht/object'
  export default class Order {
    static senders = { note: ['order'] }
    answers = []
    notes = 0
    isOpen = true
    pay(count = 1) { while (count--) comet.webhook('shop', { path: 'pay', body: { cents: 5 }, context: 'mine' }) }
    tell(to) { comet.send(to).note() }
    note() { if (!this.isOpen) throw new Refusal('CLOSED'); this.notes++ }
    open(isOpen) { this.isOpen = isOpen }
    onAnswer(answer) { if (!this.isOpen) throw new Error('closed'); if (this.answers.length < 9) this.answers.push(answer) }
    state() { return this }
  }`)

/**
 * Starts a network whose webhook destination, the `shop`, answers with `shop.status`: at first 401,
 * which is a final failure. `heard` lists an instance's answers, and `kept` the failed sends.
 */
async function start(nodes = 3) {
  const shop = { status: 401, requests: [] as TestWebhook[] }
  const receive = (request: TestWebhook) => {
    shop.requests.push(request)
    return { status: shop.status }
  }
  const network = await createTestNetwork({
    nodes,
    n: Math.min(nodes, 3),
    story: false,
    webhooks: { shop: { receive } }
  })
  const node = network.nodes[0] as TestNode
  await node.classes.deploy('order', { code: ORDER })
  const call = async (id: string, method: string, ...args: Value[]) => {
    const { value } = await node.classes.call('order', id, method, args)
    await network.advance('1s')
    return value as unknown as { answers: Answer[]; notes: number }
  }
  const { failed } = node.ordered
  const resend = async (options: Parameters<typeof failed.resend>[0]) => {
    const result = await failed.resend(options)
    await network.advance('1s')
    return result
  }
  const heard = async (id: string) =>
    (await call(id, 'state')).answers.map(
      ({ error, resent }) => error?.code ?? (resent ? 'resent' : 'ok')
    )
  const kept = async () => (await failed.list()).sends
  return {
    network,
    node,
    shop,
    call,
    failed,
    resend,
    heard,
    kept,
    [Symbol.asyncDispose]: network.close
  }
}

/** The result of a resend of exactly one send. */
const ONE = { resent: 1, needForce: 0, skipped: 0 }

test('a failed webhook outlasts crashes, is resent with its key, and its sender hears of one failure and of the success', async () => {
  await using world = await start(5)
  const { network, node, shop, failed } = world
  await world.call('a', 'pay')
  for (const step of ['crash', 'restart'] as const) for (const one of network.nodes) one[step]()
  await network.advance('10s')
  const [{ id }] = shop.requests as [TestWebhook]
  const [{ sentAt, failedAt, ...send } = assert.fail()] = await world.kept()
  const error = { code: 'WEBHOOK_FAILED', message: 'the destination answered 401' }
  const address = { kind: 'webhook', from: 'order/a', to: 'shop', method: 'POST' }
  assert.deepEqual(send, { id, ...address, attempts: 1, isAnswered: false, error })
  assert.ok(sentAt <= failedAt && failedAt < network.time)
  for (const other of [{ key: 'order/b' }, { to: 'bank' }, { id: 'msg_1' }]) {
    assert.deepEqual(await failed.list(other), { sends: [] })
    assert.equal((await failed.resend(other)).resent + (await failed.discard(other)), 0)
  }

  assert.deepEqual(await world.resend({ id }), ONE)
  assert.deepEqual([await world.heard('a'), (await world.kept()).length], [['WEBHOOK_FAILED'], 1])
  assert.deepEqual(
    (await node.ordered.inspect('order/a')).outbox?.failed.map((one) => one.id),
    [id]
  )
  shop.status = 200
  const both = await Promise.all([world.resend({ to: 'shop' }), world.resend({ all: true })])
  assert.equal(both[0].resent + both[1].resent, 1)
  assert.deepEqual(shop.requests, Array(3).fill(shop.requests[0]))
  const { answers } = await world.call('a', 'state')
  assert.deepEqual(answers.slice(1), [
    {
      kind: 'webhook',
      id,
      to: 'shop',
      method: 'POST',
      path: 'pay',
      status: 200,
      context: 'mine',
      resent: true
    }
  ])
  assert.deepEqual(
    [await world.kept(), (await node.ordered.inspect('order/a')).outbox],
    [[], undefined]
  )
})

test('a resend gets a new key on request, is silent if it is cancelled, and reaches no successor of its sender', async () => {
  await using world = await start()
  const { node, shop } = world
  await world.call('a', 'pay')
  shop.status = 503
  await world.resend({ key: 'order/a', newId: true })
  assert.notEqual(shop.requests[1]?.id, shop.requests[0]?.id)
  assert.equal(await node.ordered.cancel('order/a'), 1)
  assert.deepEqual([await world.heard('a'), await world.kept()], [['WEBHOOK_FAILED'], []])

  shop.status = 401
  shop.requests.length = 0
  await world.call('b', 'pay')
  await node.ordered.delete('order/b')
  shop.status = 200
  await world.call('b', 'pay')
  assert.deepEqual(await world.resend({ key: 'order/b' }), ONE)
  const [first, second, third] = shop.requests.map(({ id }) => id)
  assert.deepEqual(
    [first === second, first === third, await world.heard('b')],
    [false, true, ['ok']]
  )
})

test('a failed message is resent only by force, and takes effect once', async () => {
  await using world = await start()
  await world.call('b', 'open', false)
  await world.call('a', 'tell', 'order/b')
  await world.call('b', 'open', true)
  assert.deepEqual(await world.resend({ all: true }), { resent: 0, needForce: 1, skipped: 0 })
  assert.deepEqual(await world.resend({ to: 'order/b', force: true }), ONE)
  assert.deepEqual(
    [(await world.call('b', 'state')).notes, await world.heard('a')],
    [1, ['CLOSED', 'resent']]
  )
})

test('a success does not overtake the failure that onAnswer has yet to take', async () => {
  await using world = await start()
  await world.call('a', 'open', false)
  await world.call('a', 'pay')
  world.shop.status = 200
  assert.deepEqual(await world.resend({ all: true }), { resent: 0, needForce: 0, skipped: 1 })
  await world.call('a', 'open', true)
  await world.network.advance('10s')
  assert.deepEqual(await world.resend({ all: true }), ONE)
  assert.deepEqual(await world.heard('a'), ['WEBHOOK_FAILED', 'resent'])
})

test('an export keeps what has failed and what was resent apart', async () => {
  await using world = await start()
  await using other = await start()
  await world.call('a', 'pay', 2)
  const [first, second] = await world.kept()
  world.shop.status = 503
  await world.resend({ id: first?.id })
  const sends: ExportedSend[] = []
  const { ordered } = world.node
  for (let page = await ordered.export(); ; page = await ordered.export(page.next)) {
    for (const entry of page.objects)
      await other.node.ordered.import(entry.key, entry.versions, entry)
    sends.push(...(page.sends ?? []))
    if (page.next === undefined) break
  }
  assert.deepEqual(
    sends.map(({ send }) => send),
    [first?.id, `failed:${second?.id}`]
  )
  await other.network.advance('10s')
  await other.node.ordered.importSends(sends)
  await other.node.ordered.importSends(sends.slice(1))
  await other.network.advance('1s')
  assert.deepEqual(
    other.shop.requests.map(({ id }) => id),
    [first?.id]
  )
  assert.deepEqual((await other.kept()).map(({ id }) => id).sort(), [first?.id, second?.id].sort())
  other.shop.status = 200
  await other.resend({ all: true })
  assert.deepEqual(await other.heard('a'), ['WEBHOOK_FAILED', 'WEBHOOK_FAILED', 'resent', 'resent'])
  for (const fault of [
    { failure: { at: 1 } },
    { failure: null },
    { send: second?.id },
    { hasFailedBefore: 1 }
  ])
    await assert.rejects(ordered.importSends([{ ...sends[1], ...fault } as ExportedSend]), {
      code: 'REQUEST_INVALID'
    })
})

test('a listing has pages, and nothing is changed without a selection', async () => {
  await using world = await start(1)
  const { failed } = world
  for (let left = 9; left > 0; left--) await world.call('a', 'pay', 60)
  const page = await failed.list()
  const rest = await failed.list({ next: page.next })
  assert.deepEqual(
    [new Set([...page.sends, ...rest.sends].map(({ id }) => id)).size, rest.next],
    [540, undefined]
  )
  for (const options of [{}, { all: 'yes' }, { id: 'a b' }, { to: 5 }, { all: true, force: 'no' }])
    await assert.rejects(failed.resend(options as never), { code: 'REQUEST_INVALID' })
  await assert.rejects(failed.discard({}), { code: 'REQUEST_INVALID' })
  await assert.rejects(failed.list({ next: 'x' }), { code: 'REQUEST_INVALID' })
  assert.deepEqual([await failed.discard({ all: true }), await world.kept()], [540, []])
})
