// Tests the client's watches at a real node: which states they show, how they continue when a
// gateway stops and returns, and that only differences are sent.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { after, before, type TestContext, test } from 'node:test'
import { type Gateway, startGateway } from '@halley/gateway'
import { createNode, type HalleyNode } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { type Change, type ClientOptions, createClient, createUser } from '../src/index.ts'
import { startProxy } from './proxy.ts'

let node: HalleyNode
let gateway: Gateway

before(async () => {
  node = await createNode({ n: 1, r: 1, w: 1 })
  gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })
})

after(async () => {
  await gateway.stop()
  await node.stop()
})

function connected(t: TestContext, options: ClientOptions = {}) {
  const client = createClient({ nodes: gateway.url, ...options })
  t.after(() => client.close())
  return client
}

/** Waits for a state with this value. */
async function until<T>(
  states: AsyncIterator<Change<T>, void>,
  value: T | undefined
): Promise<Change<T>> {
  for (;;) {
    const next = await states.next()
    assert.ok(!next.done, 'the watch has ended')
    if (next.value.error === undefined && Object.is(next.value.value, value)) return next.value
  }
}

test('a conflict stays one while the node is unreachable', async (t) => {
  const own = await startGateway(node, { host: '127.0.0.1', port: 0 })
  const { context } = await node.get('disputed')
  for (const value of [1, 2]) await node.put('disputed', { value, context })
  const states = connected(t, { nodes: own.url, timeoutMs: 2_000 }).watch('disputed')
  await states.next().finally(() => own.stop())
  const { value: state } = await states.next()
  assert.ok(state?.error)
  assert.throws(() => state.value, { code: 'CONFLICT' })
})

test('a watch shows the current state and each later one, until it is left', async (t) => {
  const client = connected(t)
  const states = client.watch<string>('colour')
  assert.deepEqual((await states.next()).value?.found, false)
  const absent = await client.get('colour')
  const { versions, context } = await client.put('colour', { value: 'blue' })
  const { found, version } = await until(states, 'blue')
  assert.deepEqual([found, version], [true, versions[0]])
  await client.put('colour', { value: 'red', context: absent.context })
  const { value: conflict } = await states.next()
  assert.deepEqual(conflict?.siblings?.map(({ value }) => value).sort(), ['blue', 'red'])
  assert.throws(() => conflict?.value, { code: 'CONFLICT' })
  await client.delete('colour')
  assert.equal((await until(states, undefined)).found, false)
  assert.ok(context)
  const pending = states.next()
  await states.return?.()
  assert.deepEqual(
    [await pending, await states.next()].map(({ done }) => done),
    [true, true]
  )
})

test('a slow loop gets the last state', async (t) => {
  const client = connected(t)
  const states = client.watch<number>('count')
  await states.next()
  const other = client.watch<number>('count')
  for (let count = 1; count <= 20; count++) await client.update<number>('count', () => count)
  await until(other, 20)
  assert.equal((await states.next()).value?.value, 20)
})

test('a watch continues at another gateway, and repeats nothing', async (t) => {
  const first = await startGateway(node, { host: '127.0.0.1', port: 0 })
  const client = connected(t, { nodes: first.url })
  await client.put('k', { value: 1 })
  const states = client.watch<number>('k')
  await until(states, 1)
  await first.stop()
  const { port } = new URL(first.url)
  const next = states.next()
  const again = await startGateway(node, { host: '127.0.0.1', port: Number(port) })
  t.after(() => again.stop())
  await node.put('k', { value: 2, ifMatch: '*' })
  assert.equal((await next).value?.value, 2)
})

test('a watch reports an interruption, and its end', async (t) => {
  const first = await startGateway(node, { host: '127.0.0.1', port: 0 })
  const client = connected(t, { nodes: first.url, timeoutMs: 200 })
  await node.put('same', { value: 1 })
  const states = client.watch<number>('same')
  await until(states, 1)
  await first.stop()
  const { value, error } = (await states.next()).value ?? {}
  assert.deepEqual([value, error?.code], [1, 'NODE_UNREACHABLE'])
  const again = await startGateway(node, {
    host: '127.0.0.1',
    port: Number(new URL(first.url).port)
  })
  t.after(() => again.stop())
  await until(states, 1)
})

test('an object decides what each watcher sees', async (t) => {
  const code = `export default {
    text: 'a',
    onUpdate({ text }) { this.text = text },
    onGet({ user, payload }) { if (this.text === 'bad') throw new Error('bad'); return [this.text, user === payload] }
  }`
  const user = await createUser()
  const client = connected(t, { user })
  await client.put('secret', { code })
  const states = client.watch<[string, boolean]>('secret', { payload: user.id })
  assert.deepEqual((await states.next()).value?.value, ['a', true])
  await client.put('secret', { value: { text: 'bad' }, update: true })
  assert.equal((await states.next()).value?.error?.code, 'HANDLER_THREW')
  await client.put('secret', { value: { text: 'b' }, update: true })
  assert.deepEqual((await states.next()).value?.value, ['b', true])
})

test('a watch ends with its signal and its client, and fails if it cannot begin', async (t) => {
  const client = connected(t)
  const signal = AbortSignal.timeout(50)
  for await (const { found } of client.watch('none', { signal })) assert.equal(found, false)
  const open = client.watch('none')
  await open.next()
  const next = open.next()
  client.close()
  assert.equal((await next).done, true)
  await assert.rejects(connected(t).watch('').next(), { code: 'KEY_INVALID' })
})

test('a page follows a range of rows that it chooses, and is sent only what changes in it', async (t) => {
  const code = await classCode(`import { comet, type RowPage } from 'halley-dht/object'
  const cards = comet.rows.within('card/')
  export default class Board {
    put(keys: string[]) { for (const key of keys) cards.put(key, 'x'.repeat(200)) }
    cards(range: RowPage) { return cards.list(range) }
  }`)
  await node.classes.deploy('board', { code })
  const put = (...keys: string[]) => node.classes.call('board', 'plans', 'put', [keys])
  await put(...Array.from({ length: 200 }, (_, at) => `${at % 2 ? 'done' : 'todo'}/${at}`))
  const proxy = await startProxy(t, gateway.url)
  type Board = { cards(range: object): { key: string }[] }
  const pages = connected(t, { nodes: proxy.url })
    .object<Board>('board', 'plans')
    .cards.watch({ prefix: 'todo/', limit: 200 })
  assert.equal((await pages.next()).value?.value?.length, 100)
  const before = proxy.answered
  await put('done/new')
  await put('todo/new')
  assert.equal((await pages.next()).value?.value?.at(-1)?.key, 'todo/new')
  assert.ok(proxy.answered - before < 1_000)
  await pages.return()
})

test('a watcher is sent only the differences, and the whole value again if it has missed some', async (t) => {
  const proxy = await startProxy(t, gateway.url)
  const page = Array.from({ length: 200 }, (_, key) => ({ key, text: 'x'.repeat(100) }))
  const states = connected(t, { nodes: proxy.url }).ordered.watch<typeof page>('page')
  const bytesUntilShown = async (): Promise<number> => {
    const before = proxy.answered
    await node.ordered.set('page', page)
    let shown: typeof page | undefined
    while (JSON.stringify(shown) !== JSON.stringify(page))
      shown = (await states.next()).value?.value
    // What the loop does with a state does not affect the next one.
    shown?.reverse()
    return proxy.answered - before
  }
  const move = () => page.splice(20, 0, ...page.splice(150, 1))
  // The whole value has 200 texts of 100 characters. A patch for one move is far smaller.
  assert.ok((await bytesUntilShown()) > 20_000)
  move()
  assert.ok((await bytesUntilShown()) < 1_000)
  proxy.loses = 'answer'
  move()
  assert.ok((await bytesUntilShown()) > 20_000)
  move()
  assert.ok((await bytesUntilShown()) < 1_000)
  await states.return?.()
})
