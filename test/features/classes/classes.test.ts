// Tests the life of a class: how instances are created, upgraded, rolled out, watched and removed.
// Most tests use a simulated network of five nodes, of which three hold each instance. An "edition"
// is the number that a test's code returns, and a "version" the number that the deploy gives that
// code.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sha256, stubOf } from '@halley/model'
import {
  createTestNetwork,
  type TestNetwork,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { type Counter, classCode, counterCode, MERGING } from '../../support/class-code.ts'
import { forReleaseIf } from '../../support/release.ts'

const KINDS = [
  { kind: 'ordered', members: '', placement: 'xor' },
  { kind: 'always-writable', members: MERGING, placement: 'xor' },
  { kind: 'always-writable', members: MERGING, placement: 'ring' }
] as const

const counter = (node: Pick<TestNode, 'object'> | undefined, id = 'c') =>
  node!.object<Counter>('counter', id)
const ids = (count: number) => Array.from({ length: count }, (_, at) => `c${at}`)

/** Waits until the background pass over idle instances, the sweep, has ended for every class. */
function untilSwept(network: TestNetwork, node = network.nodes[0]!): Promise<void> {
  return network.until(async () =>
    (await node.classes.list()).every(({ state }) => state === 'current')
  )
}

/** The number of instances of `counter`, by version. */
async function countsOf(node: TestNode): Promise<Record<number, number>> {
  const { versions } = await node.classes.status('counter')
  return Object.fromEntries(versions.map(({ version, instances }) => [version, instances]))
}

for (const { kind, members, placement } of KINDS) {
  const start = async (more = '') => {
    const network = await createTestNetwork({ placement, story: false })
    const [a, b, c] = network.nodes as [TestNode, TestNode, TestNode]
    const deployed = await a.classes.deploy('counter', {
      code: await counterCode(1, `${members}\n${more}`)
    })
    assert.equal(deployed.ordered, kind === 'ordered')
    const deploy = async (edition: number, others = '', percent = 100) =>
      a.classes.deploy('counter', {
        code: await counterCode(edition, `${members}\n${others}`),
        percent
      })
    const space = kind === 'ordered' ? c.ordered : c
    const remove = (key: string) => (kind === 'ordered' ? a.ordered : a).delete(key)
    return { network, a, b, c, deploy, remove, space, [Symbol.asyncDispose]: network.close }
  }
  const it = (title: string, run: () => Promise<void>) =>
    test(forReleaseIf(placement === 'ring', `${title} (${kind}, ${placement})`), run)

  it('an instance exists from its first change, and neither a read nor an error creates it', async () => {
    await using world = await start(
      `fail() { this.count++; throw Object.assign(new Error('sold out'), { code: 'BUSY' }) }`
    )
    const { network, a } = world
    for (const node of network.nodes) {
      assert.equal(await counter(node).read(), 0)
      await assert.rejects(
        node.classes.call('counter', 'c', 'fail'),
        (error: Error & { code: string; details: { method: string } }) => {
          assert.deepEqual(
            [error.code, error.message, error.details.method],
            ['BUSY', 'sold out', 'fail']
          )
          return true
        }
      )
    }
    assert.equal((await a.classes.status('counter')).instances, 0)
    const counts = await Promise.all(network.nodes.map((node) => counter(node).add()))
    assert.deepEqual(counts.sort(), [1, 2, 3, 4, 5])
    assert.deepEqual((await a.classes.instances('counter')).instances, [{ id: 'c', version: 1 }])
  })

  it('a retry gets the first answer although the class has a new version', async () => {
    await using world = await start()
    const add = (elapsedMs: number) =>
      world.a.classes.call('counter', 'c', 'add', [], { idempotencyKey: 'one', elapsedMs })
    await counter(world.a).add()
    await world.network.advance('1m')
    assert.equal((await add(0)).value, 2)
    await world.deploy(2)
    assert.equal((await add(1)).value, 2)
    assert.equal(await counter(world.c).read(), 2)
  })

  it('a new version reaches a called instance at once, and idle ones by the sweep', async () => {
    await using world = await start()
    const { network, a, c } = world
    await Promise.all(ids(40).map((id) => counter(a, id).add(5)))
    await world.deploy(
      2,
      'upgrades = 0\n onUpgrade() { this.count *= 10; this.upgrades++ }\n seen() { return this.upgrades }'
    )
    // The upgrade turns 5 into 50 before the call adds one.
    assert.equal(await counter(c, 'c39').add(), 51)
    await untilSwept(network)
    assert.deepEqual(await countsOf(a), { 1: 0, 2: 40 })
    for (const id of ids(40)) assert.equal((await a.classes.call('counter', id, 'seen')).value, 1)
  })

  it('an instance whose upgrade fails is named and keeps working, until a later version takes it', async () => {
    await using world = await start()
    const { network, a } = world
    await Promise.all([counter(a, 'good').add(), counter(a, 'bad').add(13)])
    await world.deploy(2, `onUpgrade() { if (this.count > 10) throw new Error('unlucky') }`)
    await untilSwept(network)
    const { failures, outdated } = await a.classes.status('counter')
    assert.deepEqual([outdated, failures.map(({ id }) => id)], [1, ['bad']])
    assert.match(failures[0]!.message, /unlucky/)
    assert.deepEqual((await a.classes.instances('counter', { outdated: true })).instances, [
      { id: 'bad', version: 1 }
    ])
    for (const node of network.nodes) assert.equal(await counter(node, 'bad').edition(), 1)
    assert.equal(await counter(a, 'bad').add(), 14)
    await world.deploy(3)
    await untilSwept(network)
    assert.deepEqual(await countsOf(a), { 1: 0, 2: 0, 3: 2 })
  })

  it('a rollout goes to a share, grows, and is taken back', async () => {
    await using world = await start()
    const { network, a } = world
    const editions = () => Promise.all(ids(60).map((id) => counter(a, id).edition()))
    await Promise.all(ids(60).map((id) => counter(a, id).add()))
    await world.deploy(2, '', 20)
    await untilSwept(network)
    const few = await editions()
    assert.equal((await countsOf(a))[2], few.filter((edition) => edition === 2).length)
    assert.equal((await world.deploy(2, '', 60)).versions.length, 2)
    const more = await editions()
    assert.ok(
      few.includes(2) && more.includes(1) && more.every((edition, at) => edition >= few[at]!)
    )
    assert.notDeepEqual(few, more)
    await a.classes.rollback('counter')
    await untilSwept(network)
    assert.deepEqual(await countsOf(a), { 1: 0, 2: 0, 3: 60 })
    await assert.rejects(a.classes.rollback('counter'), { message: /no earlier code/ })
    assert.deepEqual(new Set(await editions()), new Set([1]))
  })

  it('a paused rollout reaches no further instance until it is resumed, and hinders no removal', async () => {
    await using world = await start()
    const { network, a } = world
    const editions = () => Promise.all(ids(8).map((id) => counter(a, id).edition()))
    const addToAll = () => Promise.all(ids(8).map((id) => counter(a, id).add()))
    await addToAll()
    await assert.rejects(a.classes.pause('counter'), { message: /no rollout in progress/ })
    await world.deploy(2, 'onUpgrade() { if (this.count < 2) throw new Error("not yet") }', 70)
    await untilSwept(network)
    await a.classes.pause('counter')
    await addToAll()
    await network.advance('20s')
    assert.deepEqual(new Set(await editions()), new Set([1]))
    await a.classes.resume('counter')
    await untilSwept(network)
    assert.deepEqual(new Set(await editions()), new Set([1, 2]))

    await a.classes.pause('counter')
    await a.classes.remove('counter')
    await untilSwept(network)
    await world.deploy(1)
    assert.deepEqual((await a.classes.instances('counter')).instances, [])
  })

  it('another node finishes the sweep of one that dies', async () => {
    await using world = await start()
    const { network } = world
    await Promise.all(ids(100).map((id) => counter(world.a, id).add()))
    await world.deploy(2)
    await network.advance(20)
    const holder = network.ordered.replicas('halley:sweep/counter')[0]?.versions[0]?.state
    const other = network.nodes.find(({ id }) => id !== holder)!
    network.nodes.find(({ id }) => id === holder)!.crash({ forGood: true })
    await network.advance('5s')
    assert.ok((await other.classes.status('counter')).outdated > 0)
    await untilSwept(network, other)
    assert.deepEqual(await countsOf(other), { 1: 0, 2: 100 })
  })

  it('a removed class loses its instances despite onDelete, and its name begins again', async () => {
    await using world = await start('onDelete() { return false }')
    const { network, a, c, space } = world
    await counter(a).add(7)
    const remove = async (): Promise<void> => {
      await a.classes.remove('counter')
      await assert.rejects(counter(c).add(), { code: 'CLASS_UNKNOWN' })
      await network.until(async () => (await a.classes.list()).length === 0)
      assert.equal((await space.get('counter/c')).found, false)
    }
    await remove()
    await space.put('counter/foreign', { value: 'mine' })
    await world.deploy(2)
    assert.equal(await counter(c).add(), 1)
    await remove()
    assert.equal((await space.get('counter/foreign')).value, 'mine')
  })

  it('a watcher gets each different result, also of new code, and cannot watch a method that writes', async () => {
    await using world = await start()
    const { network, a } = world
    for (const node of network.nodes)
      await assert.rejects(counter(node).add.watch().next(), { code: 'METHOD_WRITES' })
    await using counts = counter(world.c).read.watch()
    await using editions = counter(world.b).edition.watch()
    assert.deepEqual(
      [(await counts.next()).value?.value, (await editions.next()).value?.value],
      [0, 1]
    )
    assert.equal((await a.classes.status('counter')).instances, 0)
    await counter(a).add(3)
    assert.equal((await counts.next()).value?.value, 3)
    await world.deploy(2)
    assert.equal((await editions.next()).value?.value, 2)
    await world.remove('counter/c')
    assert.equal((await counts.next()).value?.value, 0)
  })

  it('a watcher of an instance that does not exist notices a deploy, and the removal of its class', async () => {
    await using world = await start()
    await using editions = counter(world.c).edition.watch()
    assert.equal((await editions.next()).value?.value, 1)
    const next = editions.next()
    await world.deploy(2)
    assert.equal((await next).value?.value, 2)
    await world.a.classes.remove('counter')
    await assert.rejects(editions.next(), { code: 'CLASS_UNKNOWN' })
  })

  it('the requests for objects do not get around the methods', async () => {
    await using world = await start()
    const { a, space } = world
    await counter(a).add()
    await assert.rejects(space.get('counter/c', { payload: ['add'] }), { code: 'REFUSED' })
    await assert.rejects(space.get('counter/c'), { code: 'HANDLER_THREW' })
    await assert.rejects(space.put('counter/c', { value: { count: 9 }, update: true }), {
      code: 'REFUSED'
    })
    const code = stubOf((await a.classes.list())[0]!.versions[0]!)
    await space.put('forged', { value: 0 })
    await assert.rejects(space.put('forged', { code, value: { count: 9 } }), {
      code: 'CODE_INVALID'
    })
    for (const ask of [
      a.ordered.get('halley:classes'),
      a.ordered.put('halley:classes', { value: 0 })
    ])
      await assert.rejects(ask, { code: 'KEY_INVALID' })
    assert.equal(await counter(a).read(), 1)
  })

  it('no other object takes the key of an instance, and those that were there first keep working', async () => {
    await using world = await start('onUpdate(incoming) { return incoming }')
    const { network, a, c, space } = world
    await network.advance('1s')
    await counter(a).add()
    const taken = { code: 'REFUSED', message: /instance of a class/ }
    const code = 'export default {}'
    await assert.rejects(space.put('counter/c', { code }), taken)
    await world.remove('counter/c')
    for (const node of network.nodes) {
      const inSpace = space === c ? node : node.ordered
      for (const key of ['counter/c', 'counter/next'])
        for (const put of [{ code }, { value: 0 }])
          await assert.rejects(inSpace.put(key, put), taken)
    }
    assert.deepEqual([await counter(a).add(), await counter(a, 'next').add()], [1, 1])

    await (space === c ? c.ordered : c).set('counter/other-space', 1)
    for (const key of ['counter', 'counters/c', 'later/c']) await space.set(key, 1)
    await a.classes.deploy('later', { code: await counterCode(1, members) })
    await network.advance('1s')
    await space.set('later/c', 2)
    await assert.rejects(a.classes.call('later', 'c', 'add'), { code: 'NOT_AN_INSTANCE' })
    assert.equal((await space.get('later/c')).value, 2)
  })

  it('an instance that the sweep has left behind upgrades at a tick, a get, a put and a delete', async () => {
    const later = `later() { comet.setTimer('t', { after: '1m' }) }`
    await using world = await start(`${later}\n onTimer() {}\n onDelete() { return null }`)
    const { network, a, space } = world
    await a.classes.call('counter', 'tick', 'later')
    for (const id of ['get', 'put', 'delete']) await counter(a, id).add()
    await world.deploy(
      2,
      `onUpgrade() { if (Date.now() < ${network.time + 30_000}) throw new Error('too early'); this.count += 10 }
      onTimer() { this.count += 100 }
      onGet() { return this.count }
      onUpdate(by) { this.count += by }`
    )
    await untilSwept(network)
    assert.deepEqual(await countsOf(a), { 1: 4, 2: 0 })
    await network.advance('2m')
    assert.deepEqual(await countsOf(a), { 1: 3, 2: 1 })
    assert.equal((await space.get('counter/get')).value, 11)
    await space.put('counter/put', { value: 5, update: true })
    await world.remove('counter/delete')
    assert.deepEqual(await countsOf(a), { 1: 0, 2: 3 })
    const counts = await Promise.all(['tick', 'get', 'put'].map((id) => counter(a, id).read()))
    assert.deepEqual(counts, [110, 11, 16])
  })

  it('timers run, survive an upgrade, and exist only if a method has set them', async () => {
    const timed = `later() { comet.setTimer('t', { after: '1m' }) }\n onTimer() { this.count += 100 }`
    await using world = await start(timed)
    const { network, a } = world
    await Promise.all([a.classes.call('counter', 'c', 'later'), counter(a, 'quiet').add()])
    await world.deploy(2, timed)
    await network.advance('12m')
    assert.deepEqual([await counter(a).read(), await counter(a, 'quiet').read()], [100, 1])
  })
}

test('always-writable instances work on each side of a split, and merge across versions', async () => {
  await using network = await createTestNetwork({ story: false })
  const [small, , large] = network.nodes as [TestNode, TestNode, TestNode]
  await large.classes.deploy('counter', { code: await counterCode(1, MERGING) })
  await network.advance('1s')
  await counter(large).add()
  network.partition(network.nodes.slice(0, 2))
  await network.advance('1m')
  await counter(small).add(50)
  assert.equal(await counter(small, 'new').add(), 1)
  await counter(large).add(5)
  network.heal()
  await network.advance('30s')
  await large.classes.deploy('counter', { code: await counterCode(2, MERGING) })
  await untilSwept(network)
  assert.ok((await counter(large).read()) >= 50)
  assert.deepEqual(await countsOf(small), { 1: 0, 2: 2 })
})

test('concurrent versions of an instance are upgraded before a merge that no call causes', async () => {
  await using network = await createTestNetwork({ story: false })
  const [small, , large] = network.nodes as [TestNode, TestNode, TestNode]
  await large.classes.deploy('counter', { code: await counterCode(1, MERGING) })
  await counter(large).add()
  const summing = `onUpgrade() { if (Date.now() < ${network.time + 600_000}) throw new Error('too early') }
    onMerge(siblings) { this.count = siblings.reduce((sum, { state }) => sum + state.count, 0) }`
  await large.classes.deploy('counter', { code: await counterCode(2, summing) })
  await untilSwept(network)
  network.partition(network.nodes.slice(0, 2))
  await network.advance('1m')
  const counts = [await counter(small).add(50), await counter(large).add(5)] as const
  await network.advance('10m')
  network.heal()
  await network.until(async () => (await countsOf(large))[2] === 1)
  assert.equal(await counter(large).read(), counts[0] + counts[1])
})

test('a visitor creates instances at a limited rate, and keeps using those that exist', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const { classes } = network.nodes[0]!
  await classes.deploy('counter', { code: await counterCode(1) })
  const call = (id: string, method = 'add', address = '10.1.1.1') =>
    classes.call('counter', id, method, [], { isVisitor: true, address })
  const all = await Promise.allSettled(ids(120).map((id) => call(id)))
  const refused = all.flatMap((one) => (one.status === 'rejected' ? one.reason.code : []))
  // One address may create a burst of 100 instances.
  assert.deepEqual(refused, Array(20).fill('TOO_MANY_INSTANCES'))
  assert.equal((await classes.status('counter')).instances, 100)
  assert.equal(
    (await call(ids(120)[all.findIndex(({ status }) => status === 'fulfilled')]!)).value,
    2
  )
  assert.equal((await call('absent', 'read')).value, 0)
  assert.equal((await call('other', 'add', '10.1.1.2')).value, 1)
})

test('methods know their user, and onPut may refuse a creation', async () => {
  await using network = await createTestNetwork({ story: false })
  const code = await classCode(`export default class Room {
    owner = comet.caller.user
    seeds = [Math.random()]
    onPut(caller) { if (!caller.user) return null }
    join() { this.seeds.push(Math.random()); return [this.owner, comet.caller.user, comet.caller.claims?.role ?? null, new Set(this.seeds).size] }
  }`)
  const [a, b] = network.nodes as [TestNode, TestNode]
  await a.classes.deploy('room', { code })
  await assert.rejects(a.object('room', 'r').join!(), { code: 'REFUSED' })
  assert.deepEqual(await a.as('ann').object('room', 'r').join!(), ['ann', 'ann', null, 2])
  assert.deepEqual(await b.as('ben', { role: 'guest' }).object('room', 'r').join!(), [
    'ann',
    'ben',
    'guest',
    3
  ])
})

test('bad input is refused with its cause, and deploys nothing', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const { classes, ordered } = network.nodes[0]!
  assert.deepEqual([await classes.list(), await ordered.groups()], [[], []])
  const code = await counterCode(1)
  await classes.deploy('counter', { code })
  const merging = await counterCode(2, MERGING)
  const refusals: [() => Promise<unknown>, string, RegExp][] = [
    [() => classes.call('Counter', 'c', 'add'), 'CLASS_UNKNOWN', /but there is counter/],
    [() => classes.call('constructor', 'c', 'add'), 'CLASS_UNKNOWN', /no class/],
    [() => classes.call('a/b', 'c', 'add'), 'REQUEST_INVALID', /name of a class/],
    [() => classes.call('counter', '', 'add'), 'KEY_INVALID', /at least one/],
    [() => classes.call('counter', 'c', 'constructor'), 'METHOD_UNKNOWN', /it has add/],
    [() => classes.call('counter', 'c', 'add', ['1']), 'ARGUMENTS_INVALID', /by/],
    [
      () => classes.deploy('counter', { code: 'export default { onGet() { return 1 } }' }),
      'CODE_INVALID',
      /not the code of a class/
    ],
    [() => classes.deploy('counter', { code: 'export default {' }), 'CODE_INVALID', /./],
    [
      () => classes.deploy('counter', { code: `${code}//${'x'.repeat(2 ** 22)}` }),
      'CODE_TOO_LARGE',
      /at most/
    ],
    [() => classes.deploy('counter', { code, percent: 0 }), 'REQUEST_INVALID', /1 to 100/],
    [() => classes.deploy('counter', { code: merging }), 'CODE_INVALID', /static ordered = true/],
    [() => classes.rollback('counter'), 'CLASS_UNKNOWN', /no earlier code/],
    [() => classes.remove('other'), 'CLASS_UNKNOWN', /no class/]
  ]
  for (const [ask, expected, message] of refusals)
    await assert.rejects(ask, { code: expected, message })
  assert.deepEqual(await countsOf(network.nodes[1]!), { 1: 0 })
  assert.deepEqual(network.ordered.replicas(`halley:source/${sha256(merging)}`), [])
})

test('versions that no instance has are dropped beyond the last ten', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const node = network.nodes[0]!
  const code = await counterCode(1, 'onUpgrade() { if (this.count === 13) return null }')
  for (let edition = 1; edition <= 14; edition++) {
    await node.classes.deploy('counter', { code: `${code}\n// ${edition}` })
    if (edition === 2) await counter(node).add(13)
    await untilSwept(network)
  }
  assert.deepEqual(
    Object.keys(await countsOf(node)).map(Number),
    // Version 2 stays, because its instance refuses every upgrade.
    [2, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14]
  )
  assert.equal(await counter(network.nodes[1]).add(), 14)
})

test('an upgrade fills in new fields, but not those that a method has cleared', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const { classes } = network.nodes[0]!
  const deploy = async (more: string) => {
    const code = await classCode(`export default class {
      optional?: string = 'a'; union: string | undefined = 'b'; #hidden = 'c'; deleted = 'd'; ${more}
      clear() { Object.assign(this, { optional: undefined, union: undefined }); this.#hidden = undefined; delete this.deleted }
      show() { return { ...this, hidden: this.#hidden } }
    }`)
    await classes.deploy('coupon', { code })
  }
  await deploy('')
  await classes.call('coupon', 'used', 'clear')
  await deploy('added = 1')
  assert.deepEqual((await classes.call('coupon', 'used', 'show')).value, { added: 1 })
  assert.equal(Object.keys((await classes.call('coupon', 'new', 'show')).value as object).length, 5)
})

test('an import keeps later classes and later code, and hides no instance', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  await using other = await createTestNetwork({ nodes: 3, story: false })
  const [here, there] = [network.nodes[0]!, other.nodes[0]!]
  const copy = async (from: TestNode) => {
    const objects = []
    for (let page = await from.ordered.export(); ; page = await from.ordered.export(page.next)) {
      objects.push(...page.objects)
      if (page.next === undefined) return objects
    }
  }
  for (const edition of [11, 12, 13])
    await there.classes.deploy('counter', { code: await counterCode(edition) })
  await counter(there, 'foreign').add(7)
  await here.classes.deploy('counter', { code: await counterCode(1) })
  await counter(here, 'old').add()
  const older = await copy(here)
  await here.classes.deploy('counter', { code: await counterCode(2) })
  await here.classes.deploy('later', { code: await counterCode(1) })
  await Promise.all([counter(here, 'old').add(), counter(here, 'new').add()])
  await untilSwept(network)
  for (const { key, versions } of [...older, ...(await copy(there))])
    await here.ordered.import(key, versions)
  assert.equal((await here.classes.status('counter')).instances, 3)
  assert.equal(await here.object<Counter>('later', 'c').add(), 1)
  const all = (method: 'edition' | 'read') =>
    Promise.all(['old', 'new', 'foreign'].map((id) => counter(here, id)[method]()))
  assert.deepEqual(
    [await all('edition'), await all('read')],
    [
      [2, 2, 2],
      [1, 1, 7]
    ]
  )
  await here.classes.deploy('counter', { code: await counterCode(3) })
  assert.deepEqual(await all('edition'), [3, 3, 3])
})

test('an instance is upgraded that a call from before the deploy creates after the sweep', async () => {
  await using network = await createTestNetwork({ nodes: 3, story: false })
  const [deployer, late] = [network.nodes[0]!, network.nodes[1]!]
  await deployer.classes.deploy('counter', { code: await counterCode(1) })
  await counter(late, 'early').add()
  const code = await counterCode(2)
  const counts = async () =>
    (await deployer.classes.status('counter')).versions.map(({ instances }) => instances)
  late.pause(4_000)
  await Promise.all([counter(late, 'late').add(), deployer.classes.deploy('counter', { code })])
  assert.deepEqual([(await deployer.classes.list())[0]?.state, await counts()], ['current', [1, 1]])
  await network.advance('20s')
  assert.deepEqual(await counts(), [0, 2])
})
