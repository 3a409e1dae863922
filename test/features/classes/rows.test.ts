// Tests `comet.rows`, the sorted map that an ordered object has beside its state: reads, commits,
// limits, costs, exports and imports. The network is simulated, and the sandbox is real.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import type { Value } from '@halley/model'
import type { ExportedObject } from 'halley'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * A get runs its payload: a list of [method of comet.rows, …arguments], or of the commands here.
 */
const shelf = (more = '') => `export default {
  events: 0,
  onGet({ payload }) {
    return payload.map(([name, ...args]) => (name in comet.rows ? comet.rows[name](...args) : this[name](...args)) ?? null)
  },
  fill(from, to, size) {
    const text = 'x'.repeat(size)
    for (let at = from; at < to; at++) comet.rows.put(String(at).padStart(6, '0'), text)
    this.events++
  },
  fail() { throw new Error('no') },
  ${more}
}`

async function start(more = '', options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 3, story: false, ...options })
  const [a, b] = network.nodes as [TestNode, TestNode]
  await a.ordered.deploy('shelf', { code: shelf(more) })
  const run = async (...calls: Value[][]) =>
    (await b.ordered.get('shelf', { payload: calls })).value as Value[]
  const keys = async () =>
    (await b.ordered.rows('shelf', { limit: 1_000 })).rows.map(({ key }) => key)
  return { network, a, b, run, keys, [Symbol.asyncDispose]: network.close }
}

test('rows read like a sorted map, whether they are on the disk, in the log, or in the same event', async () => {
  await using world = await start()
  const prng = createPrng('rows')
  const key = () =>
    Array.from({ length: prng.below(3) }, () => prng.pick(['a', 'b', '\0', '\uffff', '😀'])).join(
      ''
    )
  const order = (x: string, y: string) => Buffer.compare(Buffer.from(x), Buffer.from(y))
  const model = new Map<string, Value>()
  /** A random call of `comet.rows`, with the result that the `Map` predicts for it. */
  const draw = (step: number): [call: Value[], result: Value] => {
    const [kind, name] = [
      prng.pick(['put', 'put', 'delete', 'get', 'list', 'list', 'count']),
      key()
    ]
    if (kind === 'put') model.set(name, step)
    if (kind === 'delete') model.delete(name)
    if (kind === 'put' || kind === 'delete') return [[kind, name, step], null]
    if (kind === 'get') return [[kind, name], model.get(name) ?? null]
    const [prefix, start, end, after] = [0, 1, 2, 3].map(() => (prng.chance(0.3) ? key() : null))
    const [reverse, limit] = [prng.chance(0.5), prng.pick([0, 1, 3, 100])]
    const within = [...model.keys()]
      .filter((one) => one.startsWith(prefix ?? '') && order(one, start ?? '') >= 0)
      .filter(
        (one) =>
          (end == null || order(one, end) < 0) &&
          (after == null || order(one, after) === (reverse ? -1 : 1))
      )
      .sort((x, y) => (reverse ? order(y, x) : order(x, y)))
    const rows = within.slice(0, limit).map((one) => ({ key: one, value: model.get(one)! }))
    return [
      [kind, { prefix, start, end, after, reverse, limit } as Value],
      kind === 'list' ? rows : within.length
    ]
  }
  for (let event = 0; event < 120; event++) {
    const steps = Array.from({ length: 8 }, (_, at) => draw(8 * event + at))
    assert.deepEqual(
      await world.run(...steps.map(([call]) => call)),
      steps.map(([, result]) => result)
    )
    if (prng.chance(0.2)) await world.network.advance('1s')
  }
})

test('only an event that commits changes rows, and that gives a new revision', async () => {
  await using world = await start(`
    onUpdate({ key, result }) { comet.rows.put(key, 1); return result },
    onDelete() { comet.rows.put('while refusing a delete', 1); return false },
    later(name) { comet.setTimer(name, { after: '1s' }) },
    onTimer({ name }) {
      comet.rows.put(name, 1)
      if (name === 'failing tick') this.fail()
      if (name === 'rejected tick') for (let at = 0; at < 17; at++) this.later('t' + at)
    }`)
  const { network, a, run, keys } = world
  const revision = async () => (await a.ordered.inspect('shelf')).revision!
  const first = await revision()
  await assert.rejects(run(['put', 'thrown', 1], ['fail']), { code: 'HANDLER_THREW' })
  await assert.rejects(
    a.ordered.put('shelf', { value: { key: 'refused', result: null }, update: true }),
    {
      code: 'REFUSED'
    }
  )
  await assert.rejects(a.ordered.delete('shelf'), { code: 'REFUSED' })
  const upgrade = shelf(`onUpgrade() { comet.rows.put('dry run', 1) }`)
  await a.ordered.deploy('shelf', { code: upgrade, dryRun: true })
  await run(['delete', 'absent'], ['list'])
  assert.deepEqual([await keys(), await revision()], [[], first])
  await a.ordered.put('shelf', { value: { key: 'update' }, update: true })
  assert.ok((await revision()) > first)
  await run(['later', 'tick'], ['later', 'failing tick'], ['later', 'rejected tick'])
  await network.advance('2s')
  assert.deepEqual(await keys(), ['tick', 'update'])
})

test('a change of rows wakes a watcher, whose own changes fail', async () => {
  await using world = await start()
  const { a, run } = world
  await run(['put', 'n', 1])
  await using watch = a.ordered.watch('shelf', { payload: [['get', 'n']] })
  assert.deepEqual((await watch.next()).value?.value, [1])
  await run(['put', 'n', 10])
  assert.deepEqual((await watch.next()).value?.value, [10])
  await using writing = a.ordered.watch('shelf', { payload: [['put', 'n', 11]] })
  assert.equal((await writing.next()).value?.error?.code, 'METHOD_WRITES')
  assert.deepEqual(await run(['get', 'n']), [10])
})

test('the rows of a leader that is cut off are discarded, and all nodes crashing loses none', async () => {
  await using world = await start('', { nodes: 5 })
  const { network, a, run, keys } = world
  await run(['put', 'before', 1])
  await network.advance('10s')
  const [leader, follower] = (await a.ordered.lookup('shelf')).map(
    (id) => network.nodes.find((node) => node.id === id)!
  )
  network.partition([leader!])
  const put = (node: TestNode, key: string) =>
    node.ordered.get('shelf', { payload: [['put', key, 1], ['count']] })
  const [lost, kept] = await Promise.allSettled([put(leader!, 'discarded'), put(follower!, 'kept')])
  assert.deepEqual(
    [lost.status, kept.status === 'fulfilled' && kept.value.value],
    ['rejected', [null, 2]]
  )
  network.heal()
  await network.advance('10s')
  for (const node of network.nodes) node.crash()
  for (const node of network.nodes) node.restart()
  assert.deepEqual(await keys(), ['before', 'kept'])
})

test('a deploy keeps the rows, and its onUpgrade may change them; a new object of the same name has none', async () => {
  await using world = await start(`onUpdate() { comet.rows.put('asked', 1) }`)
  const { network, a, run, keys } = world
  await run(['put', 'old', 1])
  await a.ordered.deploy('shelf', {
    code: shelf(`onUpgrade() { comet.rows.put('new', comet.rows.get('old') + 1) }`)
  })
  assert.deepEqual(await run(['list']), [
    [
      { key: 'new', value: 2 },
      { key: 'old', value: 1 }
    ]
  ])
  assert.deepEqual((await a.ordered.inspect('shelf')).versions[0]?.rows, { count: 2, bytes: 10 })
  await a.ordered.delete('shelf')
  await assert.rejects(keys(), { code: 'NOT_FOUND' })
  await a.ordered.put('shelf', {
    code: shelf(`onPut() { comet.rows.put('born', comet.rows.count()) }`),
    ttl: '1m'
  })
  assert.deepEqual(await run(['list']), [[{ key: 'born', value: 0 }]])
  await network.advance('1m')
  await a.ordered.put('shelf', { code: shelf() })
  assert.deepEqual(await keys(), [])
})

test('reading past the limits is an error that names them, and changes nothing', async () => {
  await using world = await start()
  const { run } = world
  await run(['fill', 0, 16, 65_000])
  await run(['fill', 16, 20, 65_000])
  await assert.rejects(run(['put', 'a', 1], ['list']), /10000 rows, with 1048576 bytes in all/)
  await assert.rejects(run(['count', { prefix: '0' }]), /use a smaller limit or range/)
  assert.deepEqual(await run(['count']), [20])
})

test('an always-writable object is told that it has no rows', async () => {
  await using network = await createTestNetwork({ nodes: 3 })
  await network.nodes[0]!.put('shelf', { code: shelf() })
  await assert.rejects(
    network.nodes[1]!.get('shelf', { payload: [['put', 'a', 1]] }),
    /only in ordered objects; deploy this one with --ordered/
  )
})

test('an object pays for the rows that it touches, not for those that it has', async () => {
  await using world = await start()
  const { network, a, run } = world
  // The object is created again with a put, because deployed code is not charged to a budget.
  await a.ordered.delete('shelf')
  await a.ordered.put('shelf', { code: shelf('') })
  /** The processor time that one call is charged, after the budget has had time to recover. */
  const priceOf = async (call: Value[]) => {
    await network.advance('10m')
    await run(call)
    return (await a.ordered.inspect('shelf')).spent.cpuMicros.spent
  }
  const small = await priceOf(['fill', 0, 1, 100])
  const filling = await priceOf(['fill', 1, 1_000, 1_000])
  assert.ok(filling > 10 * small, `${filling} µs, and ${small} for one row`)
  assert.ok((await priceOf(['fill', 1_000, 1_001, 100])) <= small)
  assert.ok((await priceOf(['count', { prefix: '0' }])) > 10 * small)
})

test('in a class, a method sees the rows of onPut and onUpgrade, and commits with them', async () => {
  const codeOf = (members: string) =>
    classCode(`const notes = comet.rows.within('note/')
      export default class Notes {
        onPut() { notes.put('welcome', 1) }
        add(key) { notes.put(key, 1) }
        all() { return notes.list().map(({ key }) => key) }
        ${members}
      }`)
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const node = network.nodes[0]!
  const notes = node.object<{ add(key: string): void; all(): string[] }>('notes', 'n')
  await node.classes.deploy('notes', { code: await codeOf('') })
  assert.deepEqual(await notes.all(), ['welcome'])
  await assert.rejects(node.ordered.rows('notes/n'), { code: 'NOT_FOUND' })
  const watch = notes.all.watch()
  await watch.next()
  await notes.add('a')
  assert.deepEqual((await watch.next()).value?.value, ['a', 'welcome'])
  await watch.return()
  await node.classes.deploy('notes', {
    code: await codeOf(`onUpgrade() { notes.put('refused', 1); return null }`)
  })
  await notes.add('b')
  await node.classes.deploy('notes', {
    code: await codeOf(`onUpgrade() { notes.delete('welcome') }`)
  })
  assert.deepEqual(await notes.all(), ['a', 'b'])
})

test('rows commit with the messages that an event sends, and with the one that it receives', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const node = network.nodes[0]!
  const code = await classCode(`export default class Ledger {
    static senders = { note: ['ledger'] }
    tell(key, to) {
      comet.rows.put(key, to)
      comet.send('ledger/' + to, { context: key }).note(key)
    }
    note(key) {
      comet.rows.put(key, 'received')
      if (key === 'refused') throw new Error('no')
    }
    onAnswer({ error, context }) { if (error) comet.rows.delete(context) }
  }`)
  await node.classes.deploy('ledger', { code })
  for (const key of ['accepted', 'refused'])
    await node.classes.call('ledger', 'a', 'tell', [key, 'b'])
  await network.advance('10s')
  assert.deepEqual((await node.ordered.rows('ledger/a')).rows, [{ key: 'accepted', value: 'b' }])
  assert.deepEqual((await node.ordered.rows('ledger/b')).rows, [
    { key: 'accepted', value: 'received' }
  ])
})

/** All entries of an export. `between` runs after each page that has some. */
async function exported(node: TestNode, between = async (): Promise<unknown> => 0, key?: string) {
  const [entries, unread]: [ExportedObject[], string[]] = [[], []]
  let next: string | undefined
  do {
    const page = await (key === undefined
      ? node.ordered.export(next)
      : node.ordered.exportOne(key, { next }))
    entries.push(...page.objects)
    unread.push(...page.unread)
    if (page.objects.length > 0) await between()
    next = page.next
  } while (next !== undefined)
  return { entries, unread }
}

/**
 * Imports the entries, and returns the number of rows, the last row, and how often `fill` had run.
 */
async function imported(node: TestNode, entries: readonly ExportedObject[], key = 'copy') {
  for (const entry of entries) await node.ordered.import(key, entry.versions, entry)
  const { count, rows } = await node.ordered.rows(key, { reverse: true, limit: 1 })
  return {
    count,
    last: rows[0],
    events: (entries.at(-1)!.versions[0]!.value as { events: number }).events
  }
}

test('an export has the rows and the state of one moment, while the object is written', async () => {
  await using world = await start()
  const { a, run } = world
  for (const from of [0, 1_000, 2_000]) await run(['fill', from, from + 900, 1])
  let changes = 0
  const { entries } = await exported(a, () =>
    run(['fill', 2_500 + changes++, 3_100, 2], ['delete', '002000'])
  )
  assert.deepEqual(
    entries.map(({ part, rows }) => [part, rows?.length]),
    [
      [0, 1_000],
      [1, 1_000],
      [2, 700],
      [3, undefined]
    ]
  )
  assert.deepEqual(await imported(a, entries), {
    count: 2_700,
    last: { key: '002899', value: 'x' },
    events: 3
  })
  assert.deepEqual(
    (await a.ordered.keys()).keys.map(({ key }) => key),
    ['copy', 'shelf']
  )
})

test('the export of one object begins again if its leader fails', async () => {
  await using world = await start()
  const { network, a, run } = world
  for (const from of [0, 1_000]) await run(['fill', from, from + 1_000, 1])
  let pages = 0
  const crashOnce = async () => {
    if (pages++ > 0) return
    for (const node of network.nodes) node.crash()
    for (const node of network.nodes) node.restart()
    await run(['fill', 2_000, 2_001, 2])
  }
  const { entries, unread } = await exported(a, crashOnce, 'shelf')
  assert.deepEqual([entries.map(({ part }) => part), unread], [[0, 0, 1, 2, 3], []])
  assert.deepEqual(await imported(a, entries), {
    count: 2_001,
    last: { key: '002000', value: 'xx' },
    events: 3
  })
})

test('an import replaces the rows at once, and not at all if a part is missing', async () => {
  await using world = await start()
  const { network, a, run, keys } = world
  for (const from of [0, 1_000, 2_000]) await run(['fill', from, from + 1_000, 1])
  const { entries } = await exported(a)
  const [first, second, , last] = entries as [
    ExportedObject,
    ExportedObject,
    ExportedObject,
    ExportedObject
  ]
  await run(['put', '', 'since the export'])
  await assert.rejects(imported(a, [first, second, second, last], 'shelf'), { code: 'CONFLICT' })
  assert.deepEqual(
    (await a.ordered.keys()).keys.map(({ key }) => key),
    ['shelf']
  )
  await network.advance('61m')
  await assert.rejects(imported(a, entries.slice(2), 'shelf'), { code: 'CONFLICT' })
  assert.equal((await keys())[0], '')
  for (let time = 0; time < 2; time++)
    assert.equal((await imported(a, entries, 'shelf')).count, 3_000)
  await a.ordered.import('shelf', last.versions, { rows: [{ key: 'only', value: 1 }] })
  assert.deepEqual(await keys(), ['only'])
  await a.ordered.import('shelf', last.versions)
  assert.deepEqual(await keys(), [])
})
