// Tests unique indexes in the test network: at most one instance can take a key, and a call that
// tries to take it too fails with UNIQUE_TAKEN. The simulator tests them under faults
// (packages/measuring/simulator/src/ordered/signups.ts).
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import type { Value } from '@halley/model'
import { createTestNetwork, type TestNetworkOptions, type TestNode } from '@halley/testing'
import { Catalog } from '../../../packages/ordered/classes/src/classes/catalog.ts'
import { Sweeps } from '../../../packages/ordered/classes/src/classes/sweep.ts'
import { classCode } from '../../support/class-code.ts'

const PLAIN = "byEmail: { key: ['email'] }"
const UNIQUE = "byEmail: { key: ['email'], unique: true }"

/** The code of a class with these index definitions, or none for '', and `more` members. */
const user = (indexes: string, more = '') =>
  classCode(`import { comet, indexes, Room } from 'halley-dht/object'
  export default class User extends Room {
    ${indexes && `static indexes = indexes({ ${indexes} })`}
    email: string | null = null
    org = ''
    aliases: string[] = []
    isActive = true
    visits = 0
    heard: string[] = []
    set(fields: any) { Object.assign(this, fields) }
    visit() { return ++this.visits }
    read() { return { ...this, rows: comet.rows.count() } }
    ${more}
  }`)

const TAKEN = { code: 'UNIQUE_TAKEN' }

async function start(
  t: TestContext,
  indexes = UNIQUE,
  more = '',
  options: TestNetworkOptions = {}
) {
  const network = await createTestNetwork({ nodes: 3, story: false, ...options })
  t.after(() => network.close())
  const node = network.nodes[0] as TestNode
  const deploy = async (indexes: string, more = '', percent = 100) =>
    node.classes.deploy('user', { code: await user(indexes, more), percent })
  const { warnings = [] } = await deploy(indexes, more)
  const call = async (id: string, method: string, ...args: Value[]) =>
    (await node.classes.call('user', id, method, args)).value
  const set = (id: string, fields: Value) => call(id, 'set', fields)
  const read = async (id: string) => (await call(id, 'read')) as Record<string, Value>
  /** Lets instances try to set the same fields at once, through all nodes. Counts the outcomes. */
  const race = async (ids: readonly string[], fields: Value) => {
    const outcomes = await Promise.all(
      ids.map((id, at) =>
        network.nodes[at % network.nodes.length]!.classes.call('user', id, 'set', [fields]).then(
          () => 'won',
          ({ code }) => code
        )
      )
    )
    return Object.fromEntries(
      [...Map.groupBy(outcomes, String)].map(([one, all]) => [one, all.length])
    )
  }
  const duplicates = async () => (await node.classes.status('user')).indexes?.[0]?.duplicates
  const swept = () => network.until(async () => (await node.classes.status('user')).outdated === 0)
  return { network, node, warnings, deploy, call, set, read, race, duplicates, swept }
}

const ids = (length: number, prefix = 'u') => Array.from({ length }, (_, at) => prefix + at)

test('of many rivals exactly one wins, right after the first deploy', async (t) => {
  const { node, race, duplicates } = await start(t, UNIQUE, '', { nodes: 5, latencyMs: 20 })
  assert.deepEqual(await race(ids(100), { email: 'a' }), { won: 1, UNIQUE_TAKEN: 99 })
  assert.equal((await node.classes.status('user')).instances, 1)
  for (const email of ids(10, 'e'))
    assert.deepEqual(await race(ids(2, email), { email }), { won: 1, UNIQUE_TAKEN: 1 })
  assert.deepEqual(await duplicates(), { keys: 0, named: [] })
})

test('a leader that has not heard of the deploy does not miss the index', async (t) => {
  const { network, deploy, set } = await start(t, '')
  // At first, the node that has deployed leads all groups.
  await network.advance('30s')
  t.mock.method(Catalog.prototype, 'heard', () => {})
  await deploy(UNIQUE)
  const outcomes = await Promise.allSettled(ids(30).map((id) => set(id, { email: 'a' })))
  assert.equal(outcomes.filter(({ status }) => status === 'fulfilled').length, 1)
})

test('the loser changes nothing, learns nothing of the winner, and holds up no later call', async (t) => {
  const signUp = `static senders = { note: ['user'] }
    note(text: string) { this.heard.push(text) }
    signUp(email: string) {
      this.email = email
      comet.rows.put('row', 1)
      comet.setTimer('welcome', { after: '1s' })
      comet.send('user/winner').note(email)
    }
    onTimer() { this.visits = 100 }`
  const { network, call, set, read } = await start(t, UNIQUE, signUp)
  await set('winner', { email: 'secret' })
  await call('loser', 'visit')
  const [before, refused, after] = await Promise.all([
    call('loser', 'visit'),
    call('loser', 'signUp', 'secret').catch((error) => error),
    call('loser', 'visit')
  ])
  assert.deepEqual(
    [before, refused.code, refused.details, after],
    [2, TAKEN.code, { index: 'byEmail' }, 3]
  )
  assert.doesNotMatch(refused.message, /winner|secret/)
  await network.advance('5s')
  const { email, visits, rows } = await read('loser')
  assert.deepEqual([email, visits, rows, (await read('winner')).heard], [null, 3, 0, []])
  assert.match(JSON.stringify(network.ordered.logs('user/loser')), /UNIQUE_TAKEN/)
})

test('a key is free again when it is given up, deleted or expired', async (t) => {
  const { network, node, set } = await start(t)
  await set('a', { email: 'x' })
  await Promise.all(['y', 'x', 'z'].map((email) => set('a', { email })))
  await set('b', { email: 'x' })
  await assert.rejects(set('a', { email: 'x' }), TAKEN)
  const [version] = (await node.ordered.exportOne('user/b')).objects[0]!.versions
  await node.ordered.delete('user/b')
  await node.ordered.import('user/brief', [
    { ...version!, expiresAt: Math.round(network.time) + 5_000 }
  ])
  await assert.rejects(set('c', { email: 'x' }), TAKEN)
  await network.advance('6s')
  await set('c', { email: 'x' })
})

test('a key may have several fields, a list and a condition, and one with a null is exempt', async (t) => {
  const indexes = `byEmail: { key: ['org', 'email'], where: 'isActive', unique: true },
    byAlias: { key: ['aliases'], unique: true }`
  const { set } = await start(t, indexes)
  for (const id of ['a', 'b']) await set(id, { org: 'acme' })
  await set('a', { email: 'x', aliases: ['p', 'q', 'q'] })
  await set('c', { org: 'other', email: 'x', aliases: ['pq'] })
  await set('b', { email: 'x', isActive: false })
  await assert.rejects(set('b', { isActive: true }), { details: { index: 'byEmail' } })
  await assert.rejects(set('b', { email: 'y', isActive: true, aliases: ['r', 'q'] }), {
    details: { index: 'byAlias' }
  })
  await set('a', { email: 'y', aliases: ['q', 'r'] })
  await set('b', { isActive: true, aliases: ['p'] })
})

test('constructors, messages, timers, workflows and joins are checked like calls', async (t) => {
  const ways = `static senders = { set: ['user', 'signup'], take: ['user'] }
    constructor() { super(); if (comet.getASOKey().endsWith('born')) this.email = 'x' }
    take(email: string) { this.email = email }
    tell(to: string, email: string) { comet.send('user/' + to).take(email) }
    onAnswer({ error }: any) { this.heard.push(error?.code ?? 'taken') }
    plan() { comet.setTimer('take', { after: '1s' }); comet.setTimer('visit', { after: '3s' }) }
    onTimer({ name }: any) { if (name === 'take') this.email = 'x'; else this.visits++ }
    onJoin(_: any, email: string) { this.email = email }`
  const { network, node, call, read } = await start(t, UNIQUE, ways)
  const code = await classCode(`export default async function signup(id, email) {
    return comet.object('user', id).set({ email }).then(() => 'taken', (error) => error.code)
  }`)
  await node.classes.deploy('signup', { code })
  assert.equal(await node.workflow('signup', '1').run('holder', 'x'), 'taken')
  assert.equal(await node.workflow('signup', '2').run('run', 'x'), TAKEN.code)
  await assert.rejects(call('born', 'visit'), TAKEN)
  await assert.rejects(node.room('user', 'joined', { args: ['x'] }).ready, TAKEN)
  const room = node.room('user', 'joined', { args: ['j'] })
  await room.ready
  for (const email of ['x', 'm']) await call('sender', 'tell', 'told', email)
  await call('timed', 'plan')
  await network.advance('5s')
  assert.deepEqual((await read('sender')).heard, [TAKEN.code, 'taken'])
  const { email, visits } = await read('timed')
  assert.deepEqual([email, visits, (await node.classes.status('user')).timersFailing], [null, 1, 1])
  await node.ordered.delete('user/holder')
  await network.until(async () => (await read('timed')).email === 'x', '1m')
})

test('while a group is down, only calls that take a key fail, and they leave it free', async (t) => {
  const { network, node, call, set, race } = await start(t, UNIQUE, '', { n: 1 })
  const all = ids(12)
  for (const id of all) await set(id, { email: id })
  const down = network.nodes[2] as TestNode
  const id = all.find(
    (one) => network.ordered.replicas(`user/${one}`)[0]?.node === node.id
  ) as string
  down.crash()
  await assert.rejects(
    set(id, { email: 'x' }),
    (error: Error & { code: string; details: object }) => {
      assert.deepEqual([error.code, error.details], ['BUSY', {}])
      return /unique key \(byEmail\).*does not answer/.test(error.message)
    }
  )
  assert.equal(await call(id, 'visit'), 1)
  await set(id, { email: id })
  await set(id, { email: null })
  down.restart()
  await network.advance('10s')
  assert.deepEqual(await race(all, { email: 'x' }), { won: 1, UNIQUE_TAKEN: 11 })
})

test('a rollout enforces the index for all versions, and a deploy without it ends that', async (t) => {
  const { deploy, set, race } = await start(t, '')
  for (const id of ids(20)) await set(id, { email: id })
  await deploy(UNIQUE, '', 10)
  assert.deepEqual(await race(ids(20), { email: 'x' }), { won: 1, UNIQUE_TAKEN: 19 })
  await deploy(UNIQUE)
  await deploy(PLAIN, '', 50)
  assert.deepEqual(await race(ids(20), { email: 'y' }), { won: 1, UNIQUE_TAKEN: 19 })
  await deploy(PLAIN)
  assert.deepEqual(await race(ids(20), { email: 'z' }), { won: 20 })
})

test('duplicates from older data, upgrades and imports are named, and keep working', async (t) => {
  const { node, deploy, call, set, duplicates, swept } = await start(t, PLAIN)
  for (const [id, email] of Object.entries({
    a: 'x',
    b: 'x',
    c: 'y',
    d: 'Y',
    e: 'z',
    f: null,
    g: null
  }))
    await set(id, { email })
  const lowering = 'onUpgrade() { this.email &&= this.email.toLowerCase() }'
  const code = await user(UNIQUE, lowering)
  let instances = 0
  for (
    let next: string | undefined, isFirst = true;
    isFirst || next !== undefined;
    isFirst = false
  ) {
    const page = await node.classes.tryUpgrade('user', { code, limit: 1, ...(next && { next }) })
    instances += page.duplicates?.[0]?.instances ?? 0
    next = page.next
  }
  // The dry run counts those that would have the key of an earlier instance: one each for x and y.
  assert.equal(instances, 2)

  await deploy(UNIQUE, lowering)
  assert.equal(await call('d', 'visit'), 1)
  await assert.rejects(set('e', { email: 'x' }), TAKEN)
  await swept()
  await node.ordered.import('user/h', (await node.ordered.exportOne('user/e')).objects[0]!.versions)
  const named = ['ab', 'cd', 'eh'].map((pair) => ({ instances: 2, ids: [...pair] }))
  assert.deepEqual(await duplicates(), { keys: 3, named })
  for (const id of 'abcdeh') await set(id, { org: 'acme' })
  await set('a', { email: 'w' })
  await assert.rejects(set('a', { email: 'x' }), TAKEN)
  assert.deepEqual(await duplicates(), { keys: 2, named: named.slice(1) })
})

test('a call that upgrades its instance is refused only for the keys that its method takes', async (t) => {
  const { node, deploy, call, set, read } = await start(t)
  for (const [id, email] of Object.entries({ a: 'x', b: 'X', c: 'y' })) await set(id, { email })
  // The sweep would upgrade the instances before the calls do.
  t.mock.method(Sweeps.prototype, 'review', () => {})
  await deploy(UNIQUE, 'onUpgrade() { this.email = this.email!.toLowerCase() }')
  assert.equal((await node.classes.status('user')).outdated, 3)
  assert.equal(await call('b', 'visit'), 1)
  await assert.rejects(set('c', { email: 'x' }), TAKEN)
  assert.deepEqual([(await read('b')).email, (await read('c')).email], ['x', 'y'])
})

test('an open network needs --allow-query, as for queries', async (t) => {
  const closed = await start(t, UNIQUE, '', { nodes: 6, open: true })
  assert.match(closed.warnings.join(), /calls that take a unique key fail with NOT_A_HOME/)
  await assert.rejects(closed.set('a', { email: 'x' }), {
    code: 'NOT_A_HOME',
    message: /--allow-query/
  })
  const { race } = await start(t, UNIQUE, '', { nodes: 6, open: true, allowQuery: ['*'] })
  assert.deepEqual(await race(ids(6), { email: 'x' }), { won: 1, UNIQUE_TAKEN: 5 })
})
