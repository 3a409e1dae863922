// Tests the outbox, through which an ordered object sends messages to other objects and webhooks to
// the outside: order, retries, answers, limits and cancelling. In simulated networks, with real
// handlers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Answer } from '@halley/aso'
import { orderedKey, type Value } from '@halley/model'
import { groupOf } from '@halley/node/cores'
import {
  createTestNetwork,
  type TestDestination,
  type TestNetworkOptions,
  type TestNode,
  type TestWebhook
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode, counterCode, MERGING } from '../../support/class-code.ts'

/** Sends what it is told to, and keeps what it gets. */
const peerCode = (members = '') =>
  classCode(`import { comet, Refusal } from 'halley-dht/object'
  export default class Peer {
    static senders = { note: ['peer', 'future'], refuse: ['peer'], bounce: ['peer'], large: ['peer'], deep: ['peer'], open: ['*'] }
    notes = []
    answers = []
    tell(to, method, lists, options?) { for (const args of lists) comet.send(to, options)[method](...args) }
    hook(to, options?, count = 1) { while (count--) comet.webhook(to, options) }
    tellAndFail(to) { comet.send(to).note('never'); comet.webhook('shop'); throw new Refusal('NO') }
    state() { return { notes: this.notes, answers: this.answers } }
    note(text: string | number) { return this.notes.push([comet.caller.object, text]) }
    open(text) { this.notes.push(text) }
    refuse() { this.notes.push('never'); throw new Refusal('SOLD_OUT', 'none is left') }
    bounce(times) { while (times--) comet.send(comet.caller.object).bounce(2) }
    large() { this.notes.push('never'); return 'x'.repeat(70_000) }
    deep() { this.notes.push('never'); return JSON.parse('['.repeat(64) + ']'.repeat(64)) }
    ${members}
  }`)

const KEEPS_ANSWERS = 'onAnswer(answer) { this.answers.push(answer) }'
const PEER = await peerCode(KEEPS_ANSWERS)

async function start(options: TestNetworkOptions = {}, code = PEER) {
  const network = await createTestNetwork({ story: false, ...options })
  let node = network.nodes[0] as TestNode
  await node.classes.deploy('peer', { code })
  const call = async (id: string, method: string, ...args: unknown[]) =>
    (await node.classes.call('peer', id, method, args as Value[])).value
  const outboxOf = async (id: string) => (await node.ordered.inspect(`peer/${id}`)).outbox
  const stateOf = async (id: string) =>
    (await call(id, 'state')) as unknown as { notes: unknown[]; answers: Answer[] }
  /** The state once nothing of the instance waits any more. */
  const settled = async (id: string, timeout = '1m') => {
    await network.until(async () => !(await outboxOf(id))?.size, timeout)
    return stateOf(id)
  }
  const leaderOf = async (id: string) => {
    const [leader] = await node.ordered.lookup(`peer/${id}`)
    return network.nodes.find((one) => one.id === leader) as TestNode
  }
  const use = (other: TestNode) => {
    node = other
  }
  return {
    network,
    node,
    call,
    outboxOf,
    stateOf,
    settled,
    leaderOf,
    use,
    [Symbol.asyncDispose]: network.close
  }
}

/**
 * A webhook destination that keeps its requests.
 * @param receive returns the response. Its argument counts all requests to this destination, from 1
 */
function shop(receive: (attempt: number) => ReturnType<TestDestination['receive']> = () => {}) {
  const requests: TestWebhook[] = []
  const destination: TestDestination = {
    classes: ['peer', 'future'],
    receive: (request) => receive(requests.push(request))
  }
  return { requests, webhooks: { shop: destination } }
}

const codesOf = ({ answers }: { answers: readonly Answer[] }) =>
  answers.map(({ error }) => error?.code)
const numbers = (count: number) => Array.from({ length: count }, (_, at) => at)

test('messages create their receiver, arrive in order, and are answered in order', async () => {
  await using world = await start()
  await world.call(
    'a',
    'tell',
    'peer/b',
    'note',
    numbers(50).map((at) => [at]),
    { context: { order: 7 } }
  )
  const { answers } = await world.settled('a')
  assert.deepEqual(
    (await world.stateOf('b')).notes,
    numbers(50).map((at) => ['peer/a', at])
  )
  assert.deepEqual(
    answers.map(({ id: _, ...answer }) => answer),
    numbers(50).map((at) => ({
      kind: 'message',
      to: 'peer/b',
      method: 'note',
      args: [at],
      value: at + 1,
      context: { order: 7 }
    }))
  )
  assert.equal(await world.outboxOf('a'), undefined)
})

test('an event that fails sends nothing, and neither does a watcher or an instance that is not created', async () => {
  const { requests, webhooks } = shop()
  await using world = await start(
    { webhooks },
    await peerCode(`onPut() { comet.webhook('shop', { path: 'new' }) }`)
  )
  await assert.rejects(world.call('a', 'tellAndFail', 'peer/b'), { code: 'NO' })
  await world.stateOf('a')
  await assert.rejects(world.node.classes.watch('peer', 'a', 'hook', ['shop']).next(), {
    code: 'METHOD_WRITES'
  })
  await world.network.advance('1m')
  assert.deepEqual(requests, [])
  assert.deepEqual((await world.node.classes.instances('peer')).instances, [])
  await world.call('a', 'hook', 'shop', { path: 'first' })
  await world.settled('a')
  assert.deepEqual(
    requests.map(({ path }) => path),
    ['new', 'first']
  )
})

test('the sender learns why a message was not taken', async () => {
  await using world = await start()
  const { node, call } = world
  await node.classes.deploy('counter', { code: await counterCode(1) })
  await node.classes.deploy('cart', { code: await counterCode(1, MERGING) })
  await node.classes.deploy('gone', { code: PEER })
  await node.ordered.put('plain', { value: 1 })
  await node.classes.remove('gone')
  const cases = [
    ['peer/b', 'refuse', [], 'SOLD_OUT', /^none is left$/],
    ['peer/b', 'note', [true], 'ARGUMENTS_INVALID', /wrong value for text/],
    ['peer/b', 'large', [], 'VALUE_TOO_LARGE', /65536/],
    ['peer/b', 'deep', [], 'VALUE_INVALID', /nested/],
    ['peer/b', 'state', [], 'SENDER_REFUSED', /takes no message state from the class peer/],
    ['counter/c', 'add', [], 'SENDER_REFUSED', /static senders/],
    ['Peer/b', 'note', [1], 'CLASS_UNKNOWN', /no class or workflow Peer, but there is peer/],
    ['gone/b', 'note', [1], 'CLASS_UNKNOWN', /was removed/],
    ['cart/c', 'add', [], 'OUTBOX_UNSUPPORTED', /always-writable/],
    ['plain', 'add', [], 'SENDER_REFUSED', /no onMessage/],
    ['nothing', 'add', [], 'NOT_FOUND', /CLASS\/ID/]
  ] as const
  for (const [to, method, args, code, message] of cases) {
    await call('a', 'tell', to, method, [args])
    const { error } = (await world.settled('a')).answers.at(-1) as Answer
    assert.equal(error?.code, code)
    assert.match(error.message, message)
  }
  assert.deepEqual((await world.stateOf('b')).notes, [])
  const failed = (await world.outboxOf('a'))?.failed ?? []
  assert.deepEqual(
    failed.map(({ to, error }) => [to, error?.code]),
    cases.map(([to, , , code]) => [to, code])
  )
  assert.match(
    world.network.ordered.logs('peer/a')[0]?.text ?? '',
    /^SOLD_OUT: the message refuse to peer\/b failed/
  )
})

test('clients cannot call what takes messages, and an object at the key of an instance has no class', async () => {
  const { requests, webhooks } = shop()
  await using world = await start({ webhooks })
  const { node, network } = world
  await assert.rejects(world.call('b', 'note', 1), { code: 'METHOD_UNKNOWN' })
  const code = `export default {
    codes: [],
    onPut() { comet.send('peer/b').note(1); comet.send('peer/b').open('from anybody') },
    onUpdate() { comet.webhook('shop') },
    onAnswer({ error }) { this.codes.push(error?.code ?? 'taken') }
  }`
  await node.ordered.put('future/impostor', { code })
  await assert.rejects(node.ordered.put('future/impostor', { value: {}, update: true }), {
    code: 'DESTINATION_UNKNOWN'
  })
  await network.advance('5s')
  assert.deepEqual((await node.ordered.get('future/impostor')).value, {
    codes: ['SENDER_REFUSED', 'taken']
  })
  assert.deepEqual([(await world.stateOf('b')).notes, requests], [['from anybody'], []])
})

test('a single object takes messages in onMessage, and sends from a timer and while it is deleted', async () => {
  await using world = await start()
  const { node, network } = world
  const code = `export default {
    onMessage(message) { comet.setTimer('later', { after: '1m' }); return message },
    onTimer() { comet.send('peer/b').open('tick') },
    onDelete() { comet.send('peer/b').open('gone'); return true }
  }`
  await node.ordered.put('single', { code })
  await world.call('a', 'tell', 'single', 'hello', [[1]])
  const [answer] = (await world.settled('a')).answers
  assert.deepEqual(answer?.kind === 'message' && answer.value, {
    from: 'peer/a',
    class: 'peer',
    method: 'hello',
    args: [1]
  })
  await network.advance('70s')
  await node.ordered.delete('single')
  await network.advance('5s')
  assert.deepEqual((await world.stateOf('b')).notes, ['tick', 'gone'])
})

test('messages and answers change rows, and a refused message does not', async () => {
  const code = await classCode(`import { comet } from 'halley-dht/object'
  export default class Peer {
    static senders = { keep: ['peer'] }
    tell() { for (const name of ['good', 'bad']) comet.send('peer/b').keep(name) }
    keep(name) { comet.rows.put(name, 1); if (name === 'bad') throw new Error('no') }
    onAnswer({ args, error }) { comet.rows.put(args[0], error?.code ?? 'kept') }
    state() { return comet.rows.list() }
  }`)
  await using world = await start({ nodes: 3 }, code)
  await world.call('a', 'tell')
  assert.deepEqual(await world.settled('a'), [
    { key: 'bad', value: 'METHOD_THREW' },
    { key: 'good', value: 'kept' }
  ])
  assert.deepEqual(await world.stateOf('b'), [{ key: 'good', value: 1 }])
})

test('what cannot be sent fails the event, with the reason', async () => {
  await using world = await start({ webhooks: shop().webhooks })
  const hook = (options: unknown, to = 'shop') => ['hook', to, options] as const
  const cases = [
    [hook({}, 'bank'), 'DESTINATION_UNKNOWN', /no destination bank for the class peer/],
    [hook({}, 'constructor'), 'DESTINATION_UNKNOWN', /--webhooks/],
    [hook({}, 'https://shop.test/'), 'SEND_INVALID', /not a URL/],
    [hook({ headers: {} }), 'SEND_INVALID', /no option headers/],
    [hook('charges'), 'SEND_INVALID', /second argument/],
    [hook({ method: 'TRACE' }), 'SEND_INVALID', /one of GET/],
    [hook({ method: 'get', body: 1 }), 'SEND_INVALID', /no body/],
    [hook({ path: 'a/../../admin' }), 'SEND_INVALID', /"\.\."/],
    [hook({ body: '', contentType: 'text/plain\r\nx: y' }), 'SEND_INVALID', /media type/],
    [hook({ attempts: 0 }), 'SEND_INVALID', /from 1 to 440/],
    [hook({ body: ['\u0000'.repeat(20_000)] }), 'VALUE_TOO_LARGE', /at most 65536/],
    [['tell', '', 'note', [[]]], 'SEND_INVALID', /at least one character/],
    [['tell', 'peer/', 'note', [[]]], 'SEND_INVALID', /at least one character/],
    [['tell', 'halley:classes', 'note', [[]]], 'SEND_INVALID', /Halley's own/],
    [['hook', 'shop', {}, 65], 'ACTIONS_EXCEEDED', /at most 64/]
  ] as const
  for (const [[method, ...args], code, message] of cases)
    await assert.rejects(world.call('a', method, ...args), { code, message })
  const code = `export default { onPut() { comet.send('peer/b').open(1) } }`
  await assert.rejects(world.node.put('loose', { code }), {
    code: 'OUTBOX_UNSUPPORTED',
    message: /--ordered/
  })
  assert.deepEqual(await world.settled('a'), { notes: [], answers: [] })
})

test('a class with wrong senders is not deployed', async () => {
  await using world = await start({ nodes: 1, n: 1 })
  for (const [members, message] of [
    [`static senders = ['peer']`, /must list classes for each method/],
    [`static senders = { ad: ['peer'] }`, /names ad, which is not a public method/],
    [`static senders = { add: 'peer' }`, /must be an array/],
    [`static senders = { add: ['peer'] }\n${MERGING}`, /only ordered classes/]
  ] as const)
    await assert.rejects(
      world.node.classes.deploy('counter', { code: await counterCode(1, members) }),
      {
        message
      }
    )
})

test('a loop that doubles ends by itself', async () => {
  await using world = await start({ nodes: 1, n: 1 })
  // Thirty messages leave each of them a small part of the budget.
  await world.call('a', 'tell', 'peer/b', 'bounce', [[2], ...numbers(29).map(() => [0])])
  await world.network.advance('1m')
  for (const id of ['a', 'b']) assert.equal((await world.outboxOf(id))?.size ?? 0, 0)
  const codes = [...codesOf(await world.stateOf('a')), ...codesOf(await world.stateOf('b'))]
  assert.deepEqual(new Set(codes), new Set([undefined, 'SENDS_EXCEEDED']))
})

test('a message takes effect once although its sender is down for longer than receipts are kept', async () => {
  await using world = await start({ placement: 'ring' })
  const { network, node } = world
  await network.advance('30s')
  const ids = numbers(30).map((at) => `b${at}`)
  const [senders = [], ...groups] = await Promise.all(
    ['a', ...ids].map((id) => node.ordered.lookup(`peer/${id}`))
  )
  // This group keeps its majority, and so its clocks.
  const receiver =
    ids[
      groups.findIndex(
        (members) => members.filter((id) => senders.slice(0, 2).includes(id)).length < 2
      )
    ]!
  await world.call('a', 'tell', `peer/${receiver}`, 'note', [[1], [2]])
  while (network.ordered.replicas(`peer/${receiver}`).length < 2) await network.advance(1)
  const down = network.nodes.filter(({ id }) => senders.slice(0, 2).includes(id))
  for (const one of down) one.crash()
  await network.advance('21m')
  for (const one of down) one.restart()
  await network.advance('10s')
  const { answers } = await world.settled('a')
  assert.deepEqual(
    answers.map((answer) => answer.kind === 'message' && answer.value),
    [1, 2]
  )
  assert.deepEqual((await world.stateOf(receiver)).notes, [
    ['peer/a', 1],
    ['peer/a', 2]
  ])
})

test('a webhook is repeated with one id and growing pauses, also by a new leader, until it is answered', async () => {
  const times: number[] = []
  const { requests, webhooks } = shop((attempt) => {
    times.push(world.network.now)
    if (attempt === 1) throw new Error('refused')
    if (attempt === 3) return new Promise(() => {})
    if (attempt === 4) return { status: 429, retryAfter: 60 }
    return attempt < 7 ? { status: 503 } : { status: 201, body: { charge: 'c1' } }
  })
  await using world = await start({ webhooks })
  const { network } = world
  await network.advance('30s')
  await world.call('a', 'hook', 'shop', { path: 'charges', body: { cents: 5 }, context: 'order 7' })
  await network.until(() => requests.length === 5)
  const pauses = times.slice(1).map((time, at) => Math.round(time - (times[at] as number)) / 1_000)
  // The backoff doubles from a second. The third attempt first hangs for its timeout of 15 s, and
  // the fourth is told to wait a minute.
  for (const [at, least] of [1, 2, 15 + 4, 60].entries())
    assert.ok(pauses[at]! >= least && pauses[at]! < 1.25 * least, `${pauses}`)
  await network.advance('1s')
  const { id } = requests[0] as TestWebhook
  const { sentAt: _, ...waiting } = (await world.outboxOf('a'))!.waiting[0]!
  const error = { code: 'WEBHOOK_FAILED', message: 'the destination answered 503' }
  assert.deepEqual(waiting, {
    id,
    kind: 'webhook',
    to: 'shop',
    method: 'POST',
    attempts: 5,
    isAnswered: false,
    error
  })
  const leader = await world.leaderOf('a')
  world.use(network.nodes.find((node) => node !== leader) as TestNode)
  leader.crash({ forGood: true })
  const { answers } = await world.settled('a', '5m')
  const sent = { id, method: 'POST', path: 'charges' }
  assert.deepEqual(answers, [
    {
      ...sent,
      kind: 'webhook',
      to: 'shop',
      status: 201,
      body: { charge: 'c1' },
      context: 'order 7'
    }
  ])
  assert.deepEqual(
    requests,
    numbers(7).map(() => ({
      ...sent,
      from: 'peer/a',
      contentType: 'application/json',
      body: { cents: 5 }
    }))
  )
})

test('a refusal, a redirect, a huge answer and the last attempt each end a webhook', async () => {
  const responses = [
    { status: 402, body: 'declined' },
    { status: 302 },
    { body: 'x'.repeat(70_000) }
  ]
  const { requests, webhooks } = shop((attempt) => responses[attempt - 1] ?? { status: 500 })
  await using world = await start({ webhooks })
  for (let left = 4; left > 0; left--) {
    await world.call('a', 'hook', 'shop', { attempts: 3 })
    await world.settled('a')
  }
  assert.deepEqual(
    (await world.stateOf('a')).answers.map(
      (answer) => answer.kind === 'webhook' && [answer.status, answer.body, answer.error?.code]
    ),
    [
      [402, 'declined', 'WEBHOOK_FAILED'],
      [302, undefined, 'WEBHOOK_FAILED'],
      [200, undefined, undefined],
      [500, undefined, 'WEBHOOK_FAILED']
    ]
  )
  // One attempt each for the first three, and three for the one that gets a 500.
  assert.equal(requests.length, 6)
  assert.partialDeepStrictEqual((await world.stateOf('a')).answers[2], { missingBody: 'too-large' })
  assert.equal((await world.outboxOf('a'))?.failed.length, 3)
})

const HANGS = new Promise<never>(() => {})
const statusesOf = ({ answers }: { answers: readonly Answer[] }) =>
  answers.map((answer) => answer.kind === 'webhook' && answer.status)

test('a 409 to a retry means that the first attempt still runs, but not for more than an hour', async () => {
  const script = [{ status: 409 }, HANGS, { status: 409 }, { status: 409 }, { status: 201 }, HANGS]
  const { requests, webhooks } = shop((attempt) => script[attempt - 1] ?? { status: 409 })
  await using world = await start({ webhooks, nodes: 1, n: 1 })
  for (const attempts of [1, 5]) {
    await world.call('a', 'hook', 'shop')
    await world.settled('a')
    assert.equal(requests.length, attempts)
  }
  await world.call('a', 'hook', 'shop')
  await world.network.advance('55m')
  assert.deepEqual(statusesOf(await world.stateOf('a')), [409, 201])
  await world.network.advance('20m')
  assert.deepEqual(statusesOf(await world.stateOf('a')), [409, 201, 409])
})

test('a 409 from an attempt that still runs uses up no attempts, for an hour', async () => {
  const busy = { status: 409 }
  const script = [HANGS, busy, busy, busy, { status: 503 }, { status: 201 }, HANGS]
  const { webhooks } = shop((attempt) => script[attempt - 1] ?? busy)
  await using world = await start({ webhooks, nodes: 1, n: 1 })
  await world.call('a', 'hook', 'shop', { attempts: 3 })
  await world.network.advance('5m')
  assert.deepEqual(statusesOf(await world.stateOf('a')), [201])
  await world.call('a', 'hook', 'shop', { attempts: 2 })
  await world.network.advance('55m')
  assert.deepEqual(statusesOf(await world.stateOf('a')), [201])
  await world.network.advance('20m')
  assert.deepEqual(statusesOf(await world.stateOf('a')), [201, 409])
})

test('a 409 to the first attempt of a new leader is not final', async () => {
  const { requests, webhooks } = shop((attempt) => [HANGS, { status: 409 }][attempt - 1])
  await using world = await start({ webhooks })
  await world.network.advance('30s')
  await world.call('a', 'hook', 'shop')
  await world.network.until(() => requests.length === 1)
  const leader = await world.leaderOf('a')
  world.use(world.network.nodes.find((node) => node !== leader) as TestNode)
  leader.crash({ forGood: true })
  assert.deepEqual(statusesOf(await world.settled('a')), [200])
})

test('each destination has its own time-out', async () => {
  const [patient, usual] = [shop(() => HANGS), shop(() => HANGS)]
  const webhooks = { ...usual.webhooks, bank: { ...patient.webhooks.shop, timeout: '1m' } }
  await using world = await start({ webhooks, nodes: 1, n: 1 })
  for (const to of ['shop', 'bank']) await world.call('a', 'hook', to)
  await world.network.advance('45s')
  // With the default timeout of 15 s, the third attempt has begun by now.
  assert.deepEqual([usual.requests.length, patient.requests.length], [3, 1])
  await world.network.advance('20s')
  assert.equal(patient.requests.length, 2)
})

test('a full outbox refuses the event, gets few attempts, and loses nothing', async () => {
  let isDown = true
  const { requests, webhooks } = shop(() => ({ status: isDown ? 503 : 200 }))
  await using world = await start({ webhooks, nodes: 1, n: 1 }, await peerCode())
  for (let left = 40; left > 0; left--) await world.call('a', 'hook', 'shop', {}, 50)
  await assert.rejects(world.call('a', 'hook', 'shop', {}), {
    code: 'OUTBOX_FULL',
    details: { used: 2_001, allowed: 2_000 }
  })
  await world.network.advance('10s')
  assert.ok(requests.splice(0).length <= 16 * 12)
  isDown = false
  await world.settled('a')
  assert.equal(new Set(requests.map(({ id }) => id)).size, 2_000)
})

test('a destination that is down, and has filled the outbox of a group, stops no sends to others', async () => {
  const [down, up] = [shop(() => ({ status: 503 })), shop()]
  const webhooks = { ...down.webhooks, bank: up.webhooks.shop }
  const large = `large(to, count) { while (count--) comet.webhook(to, { body: 'x'.repeat(60_000) }) }`
  const code = await classCode(`import { comet } from 'halley-dht/object'
    export default class Peer { ${large} }`)
  await using world = await start({ webhooks, nodes: 1, n: 1 }, code)
  const isInFirstGroup = (id: number) => groupOf(orderedKey(`peer/${id}`), 16) === 0
  const [other = '', ...senders] = numbers(2_000).filter(isInFirstGroup).map(String)
  const fill = async () => {
    for (const sender of senders) {
      for (let at = 0; at < 10; at++) await world.call(sender, 'large', 'shop', 8)
      // On an open network, handlers get only a share of the time that passes.
      await world.network.advance('2s')
    }
  }
  await assert.rejects(fill(), { code: 'OUTBOX_FULL', message: /the objects of this group/ })
  await world.call(other, 'large', 'bank', 2)
  await world.network.advance('1s')
  assert.equal(up.requests.length, 2)
  await assert.rejects(world.call(other, 'large', 'shop', 8), { code: 'OUTBOX_FULL' })
})

test('an onAnswer that throws runs again after a deploy, and holds up no other answer', async () => {
  const broken = `onAnswer(answer) { if (answer.args[0] === 1) throw new Error('a bug'); this.answers.push(answer) }`
  await using world = await start({}, await peerCode(broken))
  const argsOf = ({ answers }: { answers: Answer[] }) =>
    answers.map((answer) => answer.kind === 'message' && answer.args[0])
  await world.call('a', 'tell', 'peer/b', 'note', [[1], [2]])
  await world.network.advance('1m')
  assert.deepEqual(argsOf(await world.stateOf('a')), [2])
  const [waiting] = (await world.outboxOf('a'))?.waiting ?? []
  assert.equal(waiting?.isAnswered, true)
  assert.match(waiting.error?.message ?? '', /a bug/)
  await world.node.classes.deploy('peer', { code: PEER })
  assert.deepEqual(argsOf(await world.settled('a', '5m')), [2, 1])
  assert.equal((await world.stateOf('b')).notes.length, 2)
})

test('an answer waits through a version without onAnswer, and runs at once after the next deploy', async () => {
  const { webhooks } = shop((attempt) => ({ status: attempt === 1 ? 429 : 200, retryAfter: 60 }))
  await using world = await start({ webhooks, nodes: 1, n: 1 })
  await world.call('a', 'hook', 'shop')
  await world.node.classes.deploy('peer', { code: await peerCode() })
  await world.network.advance('12m')
  assert.match((await world.outboxOf('a'))?.waiting[0]?.error?.message ?? '', /has no onAnswer/)
  await world.node.classes.rollback('peer')
  assert.deepEqual(statusesOf(await world.settled('a', '20s')), [200])
})

test('what a deleted object has sent is delivered, and its successor gets no answer', async () => {
  const { requests, webhooks } = shop((attempt) => ({ status: attempt < 3 ? 503 : 200 }))
  await using world = await start({ webhooks })
  await world.call('a', 'hook', 'shop', {})
  await world.node.ordered.delete('peer/a')
  await world.call('b', 'tell', 'peer/a', 'open', [['new']])
  assert.deepEqual(await world.settled('a'), { notes: ['new'], answers: [] })
  assert.equal(requests.length, 3)
})

test('the full outbox of a deleted object does not block its successor', async () => {
  const { requests, webhooks } = shop(() => new Promise(() => {}))
  await using world = await start({ webhooks, nodes: 1, n: 1 }, await peerCode())
  for (let left = 40; left > 0; left--) await world.call('a', 'hook', 'shop', {}, 50)
  await world.node.ordered.delete('peer/a')
  for (const path of ['first', 'second']) await world.call('a', 'hook', 'shop', { path })
  await world.network.advance('1s')
  assert.deepEqual(
    requests.map(({ path }) => path).filter((path) => path !== ''),
    ['first', 'second']
  )
  assert.equal((await world.outboxOf('a'))?.size, 2_002)
})

test('hanging webhooks leave room for those of other objects', async () => {
  const { requests, webhooks } = shop((attempt) =>
    requests[attempt - 1]?.path === 'hangs' ? new Promise(() => {}) : {}
  )
  await using world = await start({ webhooks, nodes: 1, n: 1 }, await peerCode())
  const countOf = (path: string) => requests.filter((request) => request.path === path).length
  await world.call('slow', 'hook', 'shop', { path: 'hangs' }, 64)
  await world.network.advance('900ms')
  assert.equal(countOf('hangs'), 16)
  await world.network.advance('5s')
  assert.equal(countOf('hangs'), 32)
  for (const at of numbers(16)) await world.call(`slow${at}`, 'hook', 'shop', { path: 'hangs' }, 64)
  for (const at of numbers(24)) await world.call(`quick${at}`, 'hook', 'shop', { path: 'works' })
  await world.network.advance('1s')
  assert.equal(countOf('works'), 24)
})

test('a chain of objects with an onAnswer has at most 13 messages', async () => {
  const code = await classCode(`import { comet } from 'halley-dht/object'
  export default class Peer {
    static senders = { pass: ['peer'] }
    failed = []
    begin() { this.pass(0) }
    pass(hops) { comet.send('peer/a').pass(hops + 1) }
    onAnswer({ args, error }) { if (error) this.failed.push([args[0], error.code]) }
    state() { return this.failed }
  }`)
  await using world = await start({ nodes: 1, n: 1 }, code)
  await world.call('a', 'begin')
  assert.deepEqual(await world.settled('a'), [[13, 'SENDS_EXCEEDED']])
})

test('onAnswer receives the largest arguments, context and value together', async () => {
  const code = await classCode(`import { comet } from 'halley-dht/object'
  export default class Peer {
    static senders = { echo: ['peer'] }
    lengths = []
    begin() { const part = 'x'.repeat(65_000); comet.send('peer/b', { context: part }).echo(part) }
    echo(part) { return part }
    onAnswer({ args, context, value }) { this.lengths = [args[0].length, context.length, value.length] }
    state() { return this.lengths }
  }`)
  await using world = await start({ nodes: 1, n: 1 }, code)
  await world.call('a', 'begin')
  assert.deepEqual(await world.settled('a'), [65_000, 65_000, 65_000])
})

test('removing a class ends the watches of its methods, but not its sends', async () => {
  const { requests, webhooks } = shop((attempt) => ({ status: attempt < 5 ? 503 : 200 }))
  await using world = await start({ webhooks, nodes: 1, n: 1 })
  await world.call('a', 'hook', 'shop', {})
  const states = world.node.classes.watch('peer', 'a', 'state', [])
  await states.next()
  await world.node.classes.remove('peer')
  await assert.rejects(states.next(), { code: 'CLASS_UNKNOWN' })
  await world.network.advance('1m')
  assert.equal(requests.length, 5)
})

test('any number of senders whose webhooks hang leaves room for the others', async () => {
  const { requests, webhooks } = shop((attempt) =>
    requests[attempt - 1]?.path === 'hangs' ? new Promise(() => {}) : {}
  )
  await using world = await start({ webhooks, nodes: 1, n: 1 }, await peerCode())
  const ids = numbers(3_000)
    .map(String)
    .filter((id) => groupOf(orderedKey(`peer/${id}`), 16) === 0)
  for (const id of ids.splice(0, 100)) await world.call(id, 'hook', 'shop', { path: 'hangs' }, 8)
  // First while the hanging senders are new, then while their requests are repeated.
  for (const [round, waitMs] of [4_000, 500, 500, 500].entries()) {
    await world.call(ids[round] as string, 'hook', 'shop', { path: 'works' }, 10)
    await world.network.advance(waitMs)
    assert.equal(requests.filter(({ path }) => path === 'works').length, 10 * (round + 1))
    await world.network.advance('23s')
  }
})

test('an operator cancels a webhook that is in flight, and its sender is told once', async () => {
  const responses: ((response: object) => void)[] = []
  const { requests, webhooks } = shop(() => new Promise((resolve) => responses.push(resolve)))
  await using world = await start({ webhooks })
  const { network, node } = world
  await world.call('a', 'hook', 'shop', {}, 3)
  await network.until(() => requests.length === 3)
  assert.equal(await node.ordered.cancel('peer/a', { id: 'msg_unknown' }), 0)
  assert.equal(await node.ordered.cancel('peer/a', { id: requests[1]?.id }), 1)
  for (const [at, respond] of responses.entries()) respond({ status: at === 0 ? 503 : 200 })
  await network.advance('500ms')
  assert.equal(await node.ordered.cancel('peer/a'), 1)
  await network.advance('5m')
  assert.deepEqual(codesOf(await world.settled('a')).sort(), [
    'SEND_CANCELLED',
    'SEND_CANCELLED',
    undefined
  ])
  assert.equal(requests.length, 3)
})

test('a repeated cancel leaves the answers to the first one, and those that only wait for their turn', async () => {
  const { webhooks } = shop(() => new Promise(() => {}))
  await using world = await start({ webhooks, nodes: 1, n: 1 })
  const { ordered } = world.node
  const { id } = await ordered.cut({ isImport: true, leaseMs: 60_000 })
  for (let left = 5; left > 0; left--) await world.call('a', 'hook', 'shop', {}, 50)
  assert.equal(await ordered.cancel('peer/a'), 250)
  assert.equal(await ordered.cancel('peer/a', { force: true }), 0)
  await ordered.cut({ id, isImport: true, leaseMs: 0 })
  assert.deepEqual(codesOf(await world.settled('a')), Array(250).fill('SEND_CANCELLED'))
})

test('a message without an answer is cancelled only by force, and the others keep their order', async () => {
  await using world = await start()
  const { node } = world
  const { id: cut } = await node.ordered.cut({ isImport: true, leaseMs: 60_000 })
  await world.call('a', 'tell', 'peer/b', 'note', [[1], [2], [3], [4]])
  const ids = (await world.outboxOf('a'))?.waiting.map(({ id }) => id) ?? []
  assert.equal(await node.ordered.cancel('peer/a'), 0)
  for (const id of [ids[0], ids[2]])
    assert.equal(await node.ordered.cancel('peer/a', { id, force: true }), 1)
  await node.ordered.cut({ id: cut, isImport: true, leaseMs: 0 })
  assert.deepEqual(codesOf(await world.settled('a')), [
    'SEND_CANCELLED',
    'SEND_CANCELLED',
    undefined,
    undefined
  ])
  assert.deepEqual((await world.stateOf('b')).notes, [
    ['peer/a', 2],
    ['peer/a', 4]
  ])
})

test('an operator cancels an answer that onAnswer does not take', async () => {
  const code = await peerCode(`onAnswer(answer) {
    if (answer.args[0] === 1) throw new Error('never')
    this.answers.push(answer)
  }`)
  await using world = await start({ nodes: 1, n: 1 }, code)
  await world.call('a', 'tell', 'peer/b', 'note', [[1], [2]])
  await world.network.advance('1m')
  assert.equal((await world.outboxOf('a'))?.size, 1)
  assert.equal(await world.node.ordered.cancel('peer/a'), 1)
  await world.network.advance('5m')
  assert.deepEqual(
    [(await world.outboxOf('a'))?.size, codesOf(await world.stateOf('a'))],
    [0, [undefined]]
  )
})
