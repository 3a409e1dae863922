// Many watchers of one object, and many watches of one client. The gateway runs in this process, so
// its work can be counted.
import '../../../../test/support/warm-sandbox.ts'
import assert from 'node:assert/strict'
import { after, type TestContext, test } from 'node:test'
import { startGateway } from '@halley/gateway'
import { createNode, HalleyError } from 'halley'
import { classCode } from '../../../../test/support/class-code.ts'
import { LIMIT_MS } from '../../../../test/support/wait.ts'
import { type Client, type ClientOptions, createClient, createUser } from '../src/index.ts'

type States = AsyncIterator<{ readonly value?: unknown; readonly error?: unknown }, void>

const node = await createNode({ n: 1, r: 1, w: 1 })
const gateway = await startGateway(node, { host: '127.0.0.1', port: 0 })

after(async () => {
  await gateway.stop()
  await node.stop()
})

function connected(t: TestContext, options: ClientOptions = {}): Client {
  const client = createClient({ nodes: gateway.url, timeoutMs: LIMIT_MS, ...options })
  t.after(() => client.close())
  return client
}

async function nextOfAll(watches: readonly States[]): Promise<unknown[]> {
  const states = await Promise.all(watches.map((watch) => watch.next()))
  return states.map(({ value }) => value?.error ?? value?.value)
}

/** Returns a function that fires the timer with which the latest watch waits for its answer. */
function controlTimeout(t: TestContext): () => void {
  const timers = t.mock.method(globalThis, 'setTimeout')
  return () => {
    const timer = timers.mock.calls.findLast(({ arguments: [run] }) => run.name === 'report')
    assert.ok(timer)
    clearTimeout(timer.result)
    timer.arguments[0]()
  }
}

const NOTE = 'a long note '.repeat(30)

/**
 * Counts how often the gateway compares two results to make a patch. It parses both for that, and
 * nothing else parses a whole result, because the clients get only patches.
 */
function countComparisons(t: TestContext): () => number {
  const parse = t.mock.method(JSON, 'parse')
  const isResult = (text: string): boolean => text.startsWith(`{"note":"${NOTE}`)
  return () => parse.mock.calls.filter(({ arguments: [text] }) => isResult(String(text))).length / 2
}

for (const space of ['always-writable', 'ordered'])
  test(`the watchers of an ${space} key share one patch`, async (t) => {
    const objects = space === 'ordered' ? node.ordered : node
    await objects.set('board', { note: NOTE, n: 0 })
    const clients = Array.from({ length: 5 }, () => connected(t))
    const watches = clients.map((client) =>
      (space === 'ordered' ? client.ordered : client).watch('board')
    )
    await nextOfAll(watches)
    const comparisons = countComparisons(t)
    // The results of the two spaces must differ, or the second test would find the first one's
    // patch.
    const changed = { note: NOTE, n: space }
    await objects.set('board', changed)
    assert.deepEqual(await nextOfAll(watches), Array(5).fill(changed))
    assert.equal(comparisons(), 1)
  })

test('users share the patch of a method only if they get the same results', async (t) => {
  const code = await classCode(`import { comet } from 'halley-dht/object'
  export default class Table {
    round = 0
    deal() { this.round++ }
    open() { return { note: '${NOTE}', round: this.round } }
    hand() { return { note: '${NOTE}', round: this.round, cards: comet.caller.user + this.round } }
  }`)
  await node.classes.deploy('table', { code })
  const users = await Promise.all([createUser(), createUser(), createUser()])
  type Table = { open(): unknown; hand(): unknown }
  const tables = users.map((user) => connected(t, { user }).object<Table>('table', 'one'))
  const open = tables.map((table) => table.open.watch())
  const hands = tables.map((table) => table.hand.watch())
  await nextOfAll([...open, ...hands])
  const comparisons = countComparisons(t)
  for (const round of [1, 2]) {
    await node.classes.call('table', 'one', 'deal')
    const shown = { note: NOTE, round }
    assert.deepEqual(await nextOfAll(open), [shown, shown, shown])
    const own = users.map(({ id }) => ({ ...shown, cards: id + round }))
    assert.deepEqual(await nextOfAll(hands), own)
    // In each round: one patch for all watchers of `open`, and one for each user's `hand`.
    assert.equal(comparisons(), round * (1 + users.length))
  }
})

test('the watchers of an owned key share one patch', async (t) => {
  const user = await createUser()
  const key = `${user.id}/profile`
  const owner = connected(t, { user }).owned
  await owner.put(key, 'first')
  const watches = Array.from({ length: 5 }, () => connected(t).owned.watch(key))
  await nextOfAll(watches)
  const parse = t.mock.method(JSON, 'parse')
  await owner.put(key, 'second')
  assert.deepEqual(await nextOfAll(watches), Array(5).fill('second'))
  const entries = parse.mock.calls.filter(({ arguments: [text] }) =>
    /^\[\{.*"signature"/.test(text)
  )
  // One comparison, which parses the former entries and the new ones.
  assert.equal(entries.length, 2)
})

test('a client with more watches than it may have requests in flight can still get', async (t) => {
  const client = connected(t)
  await node.set('colour', 'blue')
  // MAX_IN_FLIGHT in src/connection.ts is 256.
  const watches = Array.from({ length: 1_100 }, () => client.watch('colour'))
  assert.deepEqual(new Set(await nextOfAll(watches)), new Set(['blue']))
  assert.equal((await client.get('colour')).value, 'blue')
})

for (const space of ['always-writable', 'ordered'])
  test(`watches of ${space} keys begin a few hundred at a time, and a get overtakes the rest`, async (t) => {
    const objects = space === 'ordered' ? node.ordered : node
    await objects.set('queued', 1)
    const released = Promise.withResolvers<void>()
    const watch = objects.watch.bind(objects)
    const begun = t.mock.method(
      objects,
      'watch',
      async function* (...given: Parameters<typeof watch>) {
        await released.promise
        yield* watch(...given)
      }
    )
    const timeOut = controlTimeout(t)
    const client = space === 'ordered' ? connected(t).ordered : connected(t)
    const watches = Array.from({ length: 600 }, () => client.watch('queued'))
    assert.equal((await client.get('queued')).value, 1)
    // MAX_STARTING in src/connection.ts.
    assert.equal(begun.mock.callCount(), 256)
    released.resolve()
    await watches[0]?.next()
    // The time of the last watch is up, but it only waits for its turn.
    timeOut()
    assert.deepEqual(new Set(await nextOfAll(watches.slice(1))), new Set([1]))
  })

for (const space of ['always-writable', 'ordered'])
  test(`a watch of an ${space} key that finds no room says so, and begins when there is room`, async (t) => {
    const objects = space === 'ordered' ? node.ordered : node
    const client = connected(t)
    const retried = Promise.withResolvers<void>()
    const full = t.mock.method(objects, 'watch', () => {
      if (full.mock.callCount() >= 1) retried.resolve()
      throw new HalleyError('BUSY', 'no room for more watches')
    })
    const timeOut = controlTimeout(t)
    const states = (space === 'ordered' ? client.ordered : client).watch('crowded')
    await retried.promise
    timeOut()
    assert.match(String((await states.next()).value?.error), /no room for more watches/)
    full.mock.restore()
    assert.equal((await states.next()).value?.error, undefined)
  })
