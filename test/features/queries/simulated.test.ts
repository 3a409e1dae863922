// Query functions in the test network: calling and watching them, what they may do, and what
// watchers share.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createTestNetwork, type TestNode } from '@halley/testing'
import { HalleyError } from 'halley'
import { Indexes } from '../../../packages/ordered/classes/src/classes/indexes.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * The static async methods are the query functions. `top` logs each of its runs, so that a test can
 * count them. `who` reads the caller in the given way, and `misbehave` fails in the given way.
 */
const SOURCE = `import { comet, count, indexes, query, Refusal } from 'halley-dht/object'
const scores = async () => (await query(Player, 'best', { reverse: true, limit: 3 })).items.map(({ fields }) => fields.score)
export default class Player {
  score = 0
  owner = ''
  until = 0
  note?: string
  static indexes = indexes({ best: { key: ['score'] }, owned: { key: ['owner'], with: ['note'] }, ending: { key: ['until'] } })
  set(score: number, until = 0) { Object.assign(this, { score, until, owner: comet.caller.user ?? '' }) }
  static async top() { comet.log('top'); return scores() }
  static async rank(score: number, note?: Date) {
    const [above, all] = await Promise.all([count(this, 'best', { where: { score: { gt: score } } }), count(this, 'best')])
    return { rank: above + 1, all, first: (await scores())[0], note }
  }
  static async members() {
    if (!comet.caller.user) throw new Refusal('USER_MISSING')
    return scores()
  }
  static async mine() {
    const { items } = await query(Player, 'owned', { where: { owner: comet.caller.user ?? '' } })
    return items.map(({ id }) => id)
  }
  static async careless() { return count(Player, 'owned', { where: { owner: comet.caller.user } }) }
  static async first() { return (await query(Player, 'owned')).items[0] }
  static async running() { return count(Player, 'ending', { where: { until: { gt: Date.now() } } }) }
  static async who(way: string) {
    await scores()
    const { caller } = globalThis.comet
    try {
      if (way === 'in') return 'user' in caller
      if (way === 'keys') return Object.keys(caller).includes('user')
      if (way === 'copy') return { ...caller }.user
      if (way === 'cached') return comet.cached('user', () => caller.user)
      return way === 'claims' ? caller.claims?.role : way === 'address' ? caller.address : caller.user
    } catch {
      return 'swallowed'
    }
  }
  static async misbehave(way: string) {
    if (way === 'refuse') throw new Refusal('NOT_YOURS', 'no')
    if (way === 'timer') comet.setTimer('t', { after: '1s' })
    if (way === 'delete') comet.deleteSelf()
    if (way === 'send') comet.send('player/a').set(1)
    if (way === 'put') await comet.put('player/a', {})
    if (way === 'rows') comet.rows.put('a', 1)
    if (way === 'limit') await query(Player, 'best', { limit: 0 })
    if (way === 'index') await query(Player, way)
    if (way === 'other') await query(Date, 'best')
    while (way === 'endless') await scores()
  }
  static async forRuns() { return comet.caller.object }
  static async large() { return 'x'.repeat(70_000) }
  static helper() { return 'secret' }
}`

const code = await classCode(SOURCE)

/**
 * Starts three nodes, and the players a, b and c with the scores 10, 30 and 20. Each player is
 * owned by the user of the same name.
 */
async function start(t: TestContext) {
  const network = await createTestNetwork({ nodes: 3, story: false })
  t.after(() => network.close())
  const [node, other] = network.nodes as [TestNode, TestNode]
  await node.classes.deploy('player', { code })
  const set = (id: string, ...args: number[]) => other.as(id).object('player', id).set!(...args)
  for (const [id, score] of Object.entries({ a: 10, b: 30, c: 20 })) await set(id, score)
  return { network, node, set }
}

type Watch = ReturnType<TestNode['classes']['watchQuery']>

/** The next value of a watch, or the code of its error. */
async function next(watch: Watch): Promise<unknown> {
  const { value, error } = (await watch.next()).value ?? assert.fail('the watch has ended')
  return error?.code ?? value
}

test('a function awaits several queries, sees its caller, and has its arguments checked', async (t) => {
  const { node } = await start(t)
  const call = async (name: string, ...args: unknown[]) => node.queries('player')[name]!(...args)
  assert.deepEqual(await call('rank', 15, undefined), { rank: 3, all: 3, first: 30 })
  assert.deepEqual(await call('rank', 30, '2026-01-31'), {
    rank: 1,
    all: 3,
    first: 30,
    note: new Date('2026-01-31')
  })
  assert.deepEqual(await call('first'), { id: 'a', fields: { owner: 'a', note: null } })
  assert.deepEqual(await node.as('b').queries('player').mine!(), ['b'])
  assert.equal(await node.as('b', { role: 'admin' }).queries('player').who!('claims'), 'admin')
  await assert.rejects(call('rank', '15'), {
    code: 'ARGUMENTS_INVALID',
    message: /wrong value for score: number/
  })
  for (const name of ['helper', 'set', 'indexes', 'call'])
    await assert.rejects(call(name), {
      code: 'METHOD_UNKNOWN',
      message: /no query function .*it has top, rank/
    })
  await assert.rejects(node.object('player', 'a').top!(), { code: 'METHOD_UNKNOWN' })
  await assert.rejects(node.queries('nobody').top!(), { code: 'CLASS_UNKNOWN' })
})

test('a function cannot write, reach objects, or query without end', async (t) => {
  const { node } = await start(t)
  const expected = {
    refuse: 'NOT_YOURS',
    timer: 'METHOD_WRITES',
    delete: 'METHOD_WRITES',
    send: 'METHOD_WRITES',
    put: 'FOREIGN_KEY',
    rows: 'ROWS_UNAVAILABLE',
    limit: 'REQUEST_INVALID',
    index: 'INDEX_UNKNOWN',
    other: 'METHOD_THREW',
    endless: 'ACTIONS_EXCEEDED'
  }
  for (const [way, code] of Object.entries(expected))
    await assert.rejects(node.queries('player').misbehave!(way), { code }, way)
  await assert.rejects(
    node.queries('player').misbehave!('endless'),
    /64 actions, and each query is one/
  )
  assert.deepEqual(await node.queries('player').top!(), [30, 20, 10])
})

test('a condition on the user does not select everything for a caller without one', async (t) => {
  const { node } = await start(t)
  assert.equal(await node.as('a').queries('player').careless!(), 1)
  await assert.rejects(node.queries('player').careless!(), {
    code: 'REQUEST_INVALID',
    message: /owner is undefined/
  })
})

test('a count that leaves instances out says so in the log', async (t) => {
  const { network, node } = await start(t)
  const spoiling = SOURCE.replace(
    'static helper',
    "onUpgrade() { if (this.owner === 'b') this.owner = 'x'.repeat(2_000) }\n  static helper"
  )
  await node.classes.deploy('player', { code: await classCode(spoiling) })
  await network.until(async () => (await node.classes.status('player')).outdated === 0)
  assert.equal(await node.as('a').queries('player').careless!(), 1)
  assert.match(JSON.stringify(network.logs('player/')), /that the index owned cannot hold: 1/)
})

test('a watch follows changes, the clock and deploys, reports a partition, and ends with its class', async (t) => {
  const { network, node, set } = await start(t)
  const [top, running] = ['top', 'running'].map((name) =>
    node.classes.watchQuery('player', name)
  ) as [Watch, Watch]
  assert.deepEqual([await next(top), await next(running)], [[30, 20, 10], 0])
  await set('d', 40, network.time + 10_000)
  assert.deepEqual([await next(top), await next(running)], [[40, 30, 20], 1])
  // Nothing is written: the result changes because d's `until` passes.
  assert.equal(await next(running), 0)
  await running.return()

  network.partition([node])
  await assert.rejects(
    node.queries('player').top!(),
    ({ code, details }) => code === 'NO_MAJORITY' && !details.method
  )
  assert.equal(await next(top), 'NO_MAJORITY')
  await set('e', 50)
  network.heal()
  let result = await next(top)
  while (typeof result === 'string') result = await next(top)
  assert.deepEqual(result, [50, 40, 30])

  await node.classes.deploy('player', {
    code: await classCode(SOURCE.replace('limit: 3', 'limit: 1'))
  })
  assert.deepEqual(await next(top), [50])
  await node.classes.remove('player')
  await assert.rejects(next(top), { code: 'CLASS_UNKNOWN' })
})

test('a watcher that joins others sees what was changed just before', async (t) => {
  const { node, set } = await start(t)
  await using first = node.classes.watchQuery('player', 'top')
  await next(first)
  for (let score = 100; score < 105; score++) {
    await set('a', score)
    await using later = node.classes.watchQuery('player', 'top')
    assert.deepEqual(await next(later), [score, 30, 20])
  }
})

test('a thousand users share each run, and a busy index makes four a second at most', async (t) => {
  const { network, node, set } = await start(t)
  await set('d', -1)
  const runs = () => network.logs('player/').length
  const watches = Array.from(
    { length: 1_000 },
    (_, at) => node.as(`user ${at}`).queries('player').top!.watch() as Watch
  )
  const results = async () => new Set((await Promise.all(watches.map(next))).map(String))
  assert.deepEqual(await results(), new Set(['30,20,10']))
  await set('a', 1)
  assert.deepEqual(await results(), new Set(['30,20,1']))
  // Neither time nor a change beyond the page runs the function.
  await set('d', 0)
  await network.advance('1m')
  assert.equal(runs(), 2)
  const since = network.now
  for (let score = 100; network.now < since + 2_000; score++) {
    await set('a', score)
    await network.advance(20)
  }
  // Two seconds at four runs a second, and one at the start. The first 2 runs were counted above.
  assert.ok(runs() - 2 >= 4 && runs() - 2 <= 9, `${runs() - 2} runs`)
  await Promise.all(watches.map((watch) => watch.return()))
})

test('a thousand users share each query, even if the function asks who they are', async (t) => {
  const { network, node, set } = await start(t)
  const watches = Array.from(
    { length: 1_000 },
    (_, at) => node.as(`user ${at}`).queries('player').members!.watch() as Watch
  )
  await using nobody = node.classes.watchQuery('player', 'members')
  const { mock } = t.mock.method(Indexes.prototype, 'query')
  const results = async () => new Set((await Promise.all(watches.map(next))).map(String))
  assert.deepEqual(await results(), new Set(['30,20,10']))
  // The node asks once more when it has begun to follow the index.
  assert.ok(mock.callCount() <= 2)
  assert.equal(await next(nobody), 'USER_MISSING')
  // A new leader counts as a change, and those of a new cluster still move.
  await network.advance('30s')
  mock.resetCalls()
  await set('a', 1)
  assert.deepEqual(await results(), new Set(['30,20,1']))
  await network.advance('10s')
  assert.equal(mock.callCount(), 1)
  await Promise.all(watches.map((watch) => watch.return()))
  await set('a', 2)
  await network.advance('10s')
  assert.equal(mock.callCount(), 1)
})

test('the earlier code answers until a changed index is built, so that no code reads an index that it does not know', async (t) => {
  const { network, node } = await start(t)
  await using top = node.classes.watchQuery('player', 'top')
  await next(top)
  // The groups do not learn of the deploy, so the new index stays unbuilt.
  const wanted = new Map<Indexes, Indexes['wanted']>()
  const { get } = Object.getOwnPropertyDescriptor(Indexes.prototype, 'wanted')!
  const { mock } = t.mock.getter(Indexes.prototype, 'wanted', function (this: Indexes) {
    return wanted.get(this) ?? wanted.set(this, get!.call(this)).get(this)!
  })
  for (const one of network.nodes) await one.classes.status('player')
  const changed = SOURCE.replace("key: ['score']", "key: ['owner', 'score']")
    .replace('fields.score', 'fields.owner')
    .replace('items.map(({ id }) => id)', 'items.length')
    .replace('static helper', 'static async added() { return scores() }\n  static helper')
  const { warnings = [] } = await node.classes.deploy('player', { code: await classCode(changed) })
  assert.match(warnings.join(), /the earlier query functions answer until the index \w+ is built/)
  const functions = node.as('b').queries('player')
  assert.deepEqual([await functions.top!(), await functions.mine!()], [[30, 20, 10], 1])
  await assert.rejects(functions.added!(), { code: 'INDEX_BUILDING' })
  mock.restore()
  assert.deepEqual(await next(top), ['c', 'b', 'a'])
  assert.deepEqual(await functions.added!(), ['c', 'b', 'a'])
})

test('no watcher gets the result of another, however the function asks who calls', async (t) => {
  const { node, set } = await start(t)
  const callers = [
    { actAs: { user: 'a', claims: { role: 'admin' } }, address: '10.0.0.1' },
    { actAs: { user: 'a', claims: { role: 'guest' } }, address: '10.0.0.2' },
    { actAs: { user: 'b' }, address: '10.0.0.1' },
    {}
  ]
  const users = ['a', 'a', 'b', null]
  // For each way to ask, the results of the four callers.
  const expected = {
    user: users,
    copy: users,
    cached: users,
    in: [true, true, true, false],
    keys: [true, true, true, false],
    claims: ['admin', 'guest', null, null],
    address: ['10.0.0.1', '10.0.0.2', '10.0.0.1', null]
  }
  for (const [way, results] of Object.entries(expected)) {
    const watches = callers.map((caller) => node.classes.watchQuery('player', 'who', [way], caller))
    assert.deepEqual(await Promise.all(watches.map(next)), results, way)
    await Promise.all(watches.map((watch) => watch.return()))
  }
  await using ofA = node.as('a').queries('player').mine!.watch() as Watch
  await using ofB = node.as('b').queries('player').mine!.watch() as Watch
  assert.deepEqual(await Promise.all([ofA, ofB].map(next)), [['a'], ['b']])
  await set('c', 1)
  await node.as('b').object('player', 'a').set!(1)
  assert.deepEqual(await Promise.all([ofA, ofB].map(next)), [[], ['a', 'b']])
})

test('a workflow queries in steps, which wait for an unreachable group, and whose results a replay keeps', async (t) => {
  const { network, node, set } = await start(t)
  const flow = `import { comet } from 'halley-dht/object'
  export default async function flow() {
    const players = comet.queries('player')
    const first = await Promise.all([players.top(), players.rank(15, undefined), players.forRuns()])
    await comet.receive('again')
    const calls = [players.misbehave('refuse'), players.rank('15'), players.nothing(), players.large(), comet.queries('nobody').top()]
    const codes = await Promise.all(calls.map((call) => call.catch(({ code }) => code)))
    return [first, await players.top(), codes]
  }`
  await node.classes.deploy('flow', { code: await classCode(flow) })
  const run = node.workflow('flow', 'one')
  await run.start()
  await network.advance('5s')
  await set('a', 99)
  for (const one of network.nodes) one.crash()
  for (const one of network.nodes) one.restart()
  const { mock } = t.mock.method(Indexes.prototype, 'query')
  mock.mockImplementationOnce(() =>
    Promise.reject(new HalleyError('NO_MAJORITY', 'a group does not answer'))
  )
  await network.advance('10s')
  await run.signal('again')
  assert.deepEqual(await run.result(), [
    [[30, 20, 10], { rank: 3, all: 3, first: 30 }, 'flow/one'],
    [99, 30, 20],
    ['NOT_YOURS', 'ARGUMENTS_INVALID', 'METHOD_UNKNOWN', 'VALUE_TOO_LARGE', 'CLASS_UNKNOWN']
  ])
  // The last `top` and its retry. The replay after the restart has repeated no earlier query.
  assert.equal(mock.callCount(), 2)
  assert.equal((await node.classes.status('player')).instances, 3)
})
