// An object is stuck if nothing merges its versions, if their merge fails, or if a due timer cannot
// run. That shows in its log, in an inspection and in the node's health, until the advised remedy
// is applied. A conflict that is resolved at once shows nowhere.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { createOperatorKey, type PutOptions } from 'halley'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'

const objectWith = (members = '') =>
  `export default { items: [], onUpdate({ add }) { this.items.push(add) }, ${members} }`
const UNION =
  'onMerge(all) { this.items = [...new Set(all.flatMap(({ state }) => state.items))].sort() }'

/** A network of which either half can write. */
async function start(t: TestContext, options: TestNetworkOptions = {}) {
  t.mock.method(console, 'warn', () => {})
  const network = await createTestNetwork({ nodes: 4, n: 4, r: 2, w: 2, story: false, ...options })
  t.after(() => network[Symbol.asyncDispose]())
  const [west, , east] = network.nodes as [TestNode, TestNode, TestNode]
  /** Runs `meanwhile` during a partition between west and east. */
  const apart = async (meanwhile: () => Promise<unknown>) => {
    await network.advance('1s')
    network.partition(network.nodes.slice(0, 2))
    await network.advance('10s')
    await meanwhile()
    network.heal()
    await network.advance('25s')
  }
  const add = (node: TestNode, key: string, add = node.id) =>
    node.put(key, { value: { add }, update: true })
  /** Adds an item to each object on both sides of a partition. */
  const cross = (...keys: string[]) =>
    apart(async () => {
      for (const key of keys) await Promise.all([add(west, key), add(east, key)])
    })
  const logged = (key: string) =>
    network.nodes.flatMap((node) => node.logs(key).lines).filter(({ event }) => event === 'stuck')
  return { network, west, east, apart, add, cross, logged }
}

/** What an inspection says is stuck in the object, as "kind code". */
async function inspected(node: TestNode, key: string): Promise<string[]> {
  const { stuck = [] } = await node.inspect(key)
  return stuck.map(({ kind, code }) => `${kind} ${code}`)
}

/** The notices in the node's health, each as its kind and its keys. */
async function notices(node: TestNode): Promise<string[]> {
  const { notices = [] } = await node.health()
  return notices.map(({ kind, keys = [] }) => [kind, ...keys].join(' '))
}

test('the report is no failure of a handler', async (t) => {
  const { network, west, cross, logged } = await start(t)
  await west.put('bare', { code: objectWith() })
  await cross('bare')
  await network.advance('2m')
  assert.deepEqual(new Set(logged('bare').map(({ failed }) => failed)), new Set([undefined]))
})

test('siblings that last are reported with their cause, also after a restart, until the remedy', async (t) => {
  const { network, west, east, apart, add, logged } = await start(t)
  await west.put('bare', { code: objectWith() })
  await west.put('old', { code: objectWith(UNION) })
  const first = await west.set('plain', 0)
  const upgrade = `${UNION}, onUpgrade({ items }) { if (items.length > 0) throw new Error('no'); return { items } }`
  await apart(async () => {
    for (const node of [west, east])
      await Promise.all([
        add(node, 'bare'),
        node.put('plain', { value: node.id, context: first.context })
      ])
    await west.deploy('old', { code: objectWith(upgrade) })
    await add(east, 'old')
    await west.put('two', { code: `export default { items: ['a'], ${UNION} }` })
    await east.put('two', { code: `export default { items: ['b'], ${UNION} }` })
    await west.put('half', { code: objectWith(UNION) })
    await east.set('half', { items: ['b'] })
  })
  const causes = {
    bare: 'NO_MERGE',
    half: 'VALUE_BESIDE_CODE',
    old: 'NOT_UPGRADED',
    plain: 'NO_CODE',
    two: 'CODE_DIFFERS'
  }
  const keys = Object.keys(causes)
  assert.deepEqual(
    [await notices(west), keys.flatMap(logged), await inspected(west, 'bare')],
    [[], [], []]
  )

  await network.advance('1m')
  // Writes change the versions of an object with code, but not that it is stuck.
  await add(west, 'bare')
  await network.advance('10m')
  for (const [key, code] of Object.entries(causes)) {
    assert.deepEqual(await inspected(east, key), [`siblings ${code}`])
    assert.deepEqual(
      logged(key).map(({ text }) => text.split(':')[0]),
      Array(4).fill(code)
    )
  }
  const health = await west.health()
  const { problems, warnings, beforeStop, failing } = health
  assert.deepEqual(
    [problems, west.status().problems, warnings, beforeStop, failing],
    [[], [], [], [], undefined]
  )
  assert.deepEqual(
    health.notices?.map(({ message }) => message),
    ['5 objects have siblings that nothing merges']
  )
  assert.deepEqual(
    west.status().notices?.map(({ kind, keys }) => [kind, keys]),
    [['siblings-lasting', undefined]]
  )

  for (const node of network.nodes) node.crash()
  for (const node of network.nodes) node.restart()
  await network.advance('30s')
  assert.deepEqual(await notices(west), [`siblings-lasting ${keys.join(' ')}`])

  const { context } = await west.get('plain')
  await west.put('plain', { value: 1, context })
  await add(west, 'half')
  for (const key of ['bare', 'old', 'two'])
    await west.deploy(key, { code: objectWith(`${UNION}, fixed() {}`) })
  await network.advance('10s')
  assert.deepEqual(await notices(west), [])
  for (const key of keys) assert.deepEqual(await inspected(west, key), [], key)
})

test('each way in which a merge fails is reported, until a deploy fixes it', async (t) => {
  const { network, west, east, cross, logged } = await start(t, {
    open: true,
    limits: { stateBytes: 4_096 }
  })
  const timers = `onTimer() {}, onUpdate({ add }) {
    this.items.push(add)
    for (let at = 0; at < 9; at++) comet.setTimer(add + at, { after: '1d' })
  }`
  const merges = {
    clock: ['HANDLER_THREW', 'onMerge() { Date.now() }'],
    endless: ['INSTRUCTIONS_EXCEEDED', 'onMerge() { for (;;); }'],
    invalid: ['VALUE_INVALID', 'onMerge() { return 1 }'],
    large: ['STATE_TOO_LARGE', `onMerge() { this.items = ['x'.repeat(5_000)] }`],
    timers: ['TIMER_INVALID', `${UNION}, ${timers}`]
  } as const
  const keys = Object.keys(merges)
  for (const [key, [, members]] of Object.entries(merges))
    await west.put(key, { code: objectWith(members) })
  await cross(...keys)
  assert.deepEqual(await inspected(east, 'clock'), ['merge HANDLER_THREW'])
  // A node with a lowered limit first leaves the merge to the next.
  await network.advance('1m')
  for (const [key, [code]] of Object.entries(merges)) {
    assert.deepEqual(await inspected(east, key), [`merge ${code}`])
    assert.match(logged(key)[0]?.text ?? '', new RegExp(`^${code}: .*merge keeps failing.*Deploy`))
  }
  for (const node of network.nodes) node.crash()
  for (const node of network.nodes) node.restart()
  await network.advance('90s')
  assert.deepEqual(await notices(west), [`merge-failing ${keys.join(' ')}`])

  const clearing = `onUpgrade({ items }) { for (let at = 0; at < 9; at++) comet.clearTimer('n0' + at); return { items } }`
  for (const key of keys)
    await west.deploy(key, { code: objectWith(`${UNION}, ${clearing}, onTimer() {}`) })
  await network.advance('2m')
  assert.deepEqual(await notices(west), [])
  for (const key of keys)
    assert.deepEqual((await west.get(key)).value, { items: ['n0', 'n2'] }, key)
})

test('what a merge, a client or an expiry resolves is not reported, or no longer', async (t) => {
  const { network, west, east, apart, add, logged } = await start(t)
  await west.put('merging', { code: objectWith(UNION) })
  const absent = await west.get('brief')
  await apart(async () => {
    for (const node of [west, east]) {
      await Promise.all([add(node, 'merging'), node.set('plain', node.id), node.set('equal', 1)])
      await node.put('brief', { value: node.id, ttl: '5m', context: absent.context })
    }
  })
  // Two clients keep crossing, and each replaces what it has read.
  for (let round = 0; round < 12; round++) {
    const { context } = await west.get('plain')
    for (const node of [west, east])
      await node.put('plain', { value: `${node.id} ${round}`, context })
    await network.advance('10s')
  }
  assert.equal((await west.get('plain')).siblings?.length, 2)
  assert.deepEqual(await notices(west), ['siblings-lasting brief'])
  const { versions, replicas } = await west.inspect('equal')
  assert.deepEqual(
    [versions, ...replicas.map((replica) => replica.versions)].map((all) => all?.length),
    [1, 1, 1, 1, 1]
  )
  await west.set('plain', 0)
  await network.advance('5m')
  assert.deepEqual([await notices(west), ['merging', 'plain', 'equal'].flatMap(logged)], [[], []])
})

const TICKING = `export default { ticks: 0, onPut() { comet.setTimer('a', { after: '30s' }) }, onTimer() { this.ticks++ } }`

test('a timer without a quorum is reported after a minute, until it has run', async (t) => {
  const { network, west, logged } = await start(t, { nodes: 3, n: 3, r: 2, w: 2 })
  const [, second, third] = network.nodes as [TestNode, TestNode, TestNode]
  await west.put('job', { code: TICKING })
  await network.advance('5s')
  for (const node of [second, third]) node.crash()
  await network.advance('1m')
  assert.deepEqual([await notices(west), logged('job')], [[], []])
  await network.advance('10m')
  assert.deepEqual(await notices(west), ['timer-stuck job'])
  assert.deepEqual(
    logged('job').map(({ event, text }) => `${event} ${text.split(':')[0]}`),
    ['stuck READ_QUORUM_UNMET']
  )

  for (const node of [second, third]) node.restart()
  await network.advance('5m')
  assert.deepEqual([await notices(west), await inspected(west, 'job')], [[], []])
  assert.deepEqual((await west.get('job')).value, { ticks: 1 })
})

test('a timer of an object with too many siblings is reported, until they are resolved', async (t) => {
  const { network, west, east, apart } = await start(t)
  const code = 'export default { ticks: 0, onTimer() { this.ticks++ }, onUpdate() {} }'
  const { context } = await east.get('job')
  await apart(async () => {
    for (let at = 0; at < 16; at++) await east.put('job', { value: at, context })
    await west.put('job', { code })
  })
  await network.advance('12m')
  assert.deepEqual(await inspected(west, 'job'), [
    'siblings VALUE_BESIDE_CODE',
    'timer SIBLINGS_FULL'
  ])
  await west.put('job', { value: null, update: true })
  await network.advance('6m')
  assert.deepEqual([await notices(west), await inspected(west, 'job')], [[], []])
})

test('the versions of two owners are reported, until one of them is deleted', async (t) => {
  const { network, west, east, apart } = await start(t)
  const [first, second] = [createOperatorKey(), createOperatorKey()]
  await apart(async () => {
    await west.put('name', { code: objectWith(UNION), owned: true, ownerKey: first.privateKey })
    await east.put('name', { code: objectWith(UNION), owned: true, ownerKey: second.privateKey })
  })
  await network.advance('1m')
  assert.deepEqual(await inspected(west, 'name'), ['siblings OWNERS_DIFFER'])
  assert.equal((await west.inspect('name')).versions.length, 2)
  await east.delete('name', { ownedBy: second.publicKey, ownerKey: second.privateKey })
  assert.deepEqual([await notices(west), await inspected(west, 'name')], [[], []])
})

test('every node of a private cluster tells of an object, and no stranger does', async (t) => {
  for (const open of [false, true]) {
    const { network, west, east } = await start(t, { nodes: 6, n: 2, r: 1, w: 1, open })
    const { context } = await east.get('plain')
    await west.put('plain', { value: 1, context })
    await east.put('plain', { value: 2, context })
    await network.advance('2m')
    const homes = (await west.inspect('plain')).replicas
      .filter(({ role }) => role === 'home')
      .map(({ node }) => node)
    for (const node of network.nodes) {
      const isTold = !open || homes.includes(node.id)
      assert.deepEqual(await notices(node), isTold ? ['siblings-lasting plain'] : [])
    }
    await west.set('plain', 3)
    await network.advance('5s')
    for (const node of network.nodes) assert.deepEqual(await notices(node), [])
  }
})

test('only the owner sees the error of a merge if onGet hides the state', async (t) => {
  const { network, west, cross } = await start(t, { open: true })
  const asOwner = { owned: true, ownerKey: createOperatorKey().privateKey } satisfies PutOptions
  const quoting = `onMerge() { throw new Error('the secret') }`
  await west.put('hidden', {
    code: objectWith(`${quoting}, onGet() {}, onDelete: () => false`),
    ...asOwner
  })
  await west.put('public', { code: objectWith(quoting) })
  await cross('hidden', 'public')
  const messageOf = async (key: string, options = {}) =>
    (await west.inspect(key, options)).stuck?.[0]?.message
  assert.match(String(await messageOf('public')), /the secret/)
  assert.match(String(await messageOf('hidden', asOwner)), /the secret/)
  assert.deepEqual(
    [await inspected(west, 'hidden'), await messageOf('hidden')],
    [['merge HANDLER_THREW'], undefined]
  )
  assert.doesNotMatch(
    JSON.stringify(network.nodes.map((node) => node.logs('hidden'))),
    /the secret/
  )
})
