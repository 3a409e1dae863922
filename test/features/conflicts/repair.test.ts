// An object whose siblings have reached a limit is repaired as the error advises: by a deploy with
// an onMerge.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createOperatorKey } from 'halley'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const asOwner = { owned: true, ownerKey: createOperatorKey().privateKey }
const FULL = { code: 'SIBLINGS_FULL', message: /deploy its code with an onMerge/ }

/** A list without an onMerge, unless `more` has one. A get answers with the number of items. */
const list = (more = '') => `export default {
  items: [],
  onUpdate({ add, timers }) {
    this.items.push(add)
    for (let at = 0; at < timers; at++) comet.setTimer(add + '/' + at, { after: '5m' })
  },
  onGet() { return this.items.length },
  onTimer() {},
  onDelete() { return false },
  ${more}
}`
const union = 'this.items = [...new Set(siblings.flatMap(({ state }) => state.items))].sort()'
const MERGE = `onMerge(siblings) { ${union} },`
const BROKEN = "onMerge() { throw new Error('a typo') },"
const padding = (bytes: number) => `padding: 'x'.repeat(${bytes}),`

/** Two homes, each of which takes writes alone. */
async function begin(options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({
    open: true,
    nodes: 2,
    n: 2,
    r: 1,
    w: 1,
    story: false,
    ...options
  })
  const [west, east] = network.nodes as [TestNode, TestNode]
  const apart = async (meanwhile: () => Promise<unknown>) => {
    await network.advance('1s')
    network.partition([west])
    await network.advance('10s')
    await meanwhile()
    network.heal()
    await network.advance('25s')
  }
  let added = 0
  const add = async (node: TestNode, timers = 0) => {
    await node.put('list', { value: { add: `item-${added}`, timers }, update: true })
    added++
  }
  /** Leaves one sibling more. */
  const split = (timers = 0) => apart(() => add(west, timers).then(() => add(east, timers)))
  const siblings = () =>
    Math.max(...network.replicas('list').map(({ versions }) => versions.length))
  /** @param timers how many each side sets in the last split */
  const splitUntil = async (count: number, timers = 0) => {
    for (let left = count - 1; left > 0; left--) await split(left === 1 ? timers : 0)
    assert.equal(siblings(), count)
  }
  /**
   * Checks that the object has all items in one version, takes puts, and merges the next siblings.
   */
  const works = async () => {
    await add(east)
    await split()
    const { value, siblings: answers } = await west.get('list')
    assert.deepEqual([value, answers?.length ?? 1, siblings()], [added, 1, 1])
  }
  const close = () => network.close()
  return {
    network,
    west,
    east,
    apart,
    add,
    siblings,
    splitUntil,
    works,
    [Symbol.asyncDispose]: close
  }
}

for (const [kind, open, owner] of [
  ['an owned object', true, asOwner],
  ['an object without an owner', true, {}],
  ['an object in a private cluster', false, {}]
] as const)
  test(`${kind} has too many siblings`, async () => {
    await using all = await begin({ open })
    await all.west.put('list', { code: list(), ...owner })
    // One more than the 16 siblings that an object may have.
    await all.splitUntil(17)
    await assert.rejects(all.add(all.west), FULL)
    await all.west.deploy('list', { code: list(MERGE), dryRun: true, ...owner })
    assert.equal(all.siblings(), 17)
    await all.west.deploy('list', { code: list(MERGE), ...owner })
    await all.works()
  })

test('a failing onMerge is deployed, named by the error, and corrected', async () => {
  await using all = await begin()
  await all.west.put('list', { code: list(), ...asOwner })
  await all.splitUntil(17)
  for (const code of [list('other: 1'), list(BROKEN)])
    await all.east.deploy('list', { code, ...asOwner })
  await assert.rejects(all.add(all.east), {
    code: 'SIBLINGS_FULL',
    message: /its onMerge fails.*log/
  })
  await all.west.deploy('list', { code: list(MERGE), ...asOwner })
  await all.works()
})

test('large siblings take an onMerge, also if onUpgrade enlarges them', async () => {
  await using all = await begin()
  const deploy = (more: string) => all.west.deploy('list', { code: list(more), ...asOwner })
  const grow = (bytes: number) => `onUpgrade() { this.padding = 'x'.repeat(${bytes}) },`
  await all.west.put('list', { code: list(padding(20_000)), ...asOwner })
  await all.splitUntil(16)
  await assert.rejects(deploy(grow(45_000)), FULL)
  await deploy(BROKEN + grow(45_000))
  await assert.rejects(all.add(all.west), { code: 'SIBLINGS_FULL' })
  await deploy(`${MERGE} ${grow(95_000)} /* ${'x'.repeat(63_000)} */`)
  // Three upgrades of 16 large siblings have used the object's CPU for this minute.
  await all.network.advance('1m')
  await all.works()
})

test('a write that crosses a merging deploy gets its code', async () => {
  await using all = await begin()
  await all.west.put('list', { code: list(padding(60_000)) })
  await all.splitUntil(8)
  await all.apart(async () => {
    await all.west.deploy('list', { code: `${list(MERGE)} // ${'x'.repeat(30_000)}` })
    await all.add(all.east)
  })
  await all.works()
})

test('deploys cannot grow a record beyond its limit, and name the onMerge that has failed', async () => {
  await using all = await begin()
  await all.west.put('list', { code: list(), ...asOwner })
  await all.splitUntil(12)
  const deploy = (merge: string) =>
    all.west.deploy('list', { code: `${list(merge)} // ${'x'.repeat(800_000)}`, ...asOwner })
  await assert.rejects(deploy(BROKEN), {
    code: 'HANDLER_THREW',
    message: /a typo.*in the new code/
  })
  await deploy(MERGE)
  // Loading that much code has overdrawn the object's budget.
  await all.network.advance('4m')
  await all.works()
})

test('siblings that are too much work together are merged in pairs', async () => {
  await using all = await begin()
  await all.west.put('list', { code: list(), ...asOwner })
  await all.splitUntil(17)
  const slow = `onMerge(siblings) { for (let at = 0; at < 2000 * siblings.length; at++); ${union} },`
  await all.west.deploy('list', { code: list(slow), ...asOwner })
  await all.works()
})

test('siblings with too many timers become as few as possible, and one once those have run', async () => {
  await using all = await begin()
  await all.west.put('list', { code: list(), ...asOwner })
  await all.splitUntil(16, 9)
  await all.west.deploy('list', { code: list(MERGE), ...asOwner })
  await all.network.advance('10s')
  assert.equal(all.siblings(), 2)
  await all.add(all.west)
  await all.network.advance('6m')
  await all.works()
})

test('an onMerge that clears timers makes one version of them at once', async () => {
  await using all = await begin()
  await all.west.put('list', { code: list(), ...asOwner })
  await all.splitUntil(17, 9)
  const clearing = `onMerge(siblings) { ${union}; for (let at = 0; at < 9; at++) comet.clearTimer('item-30/' + at); comet.setTimer('all', { at: 4e12 }) },`
  await all.west.deploy('list', { code: list(clearing), ...asOwner })
  await all.works()
})

test('an object is repaired after both sides have deployed to all its siblings', async () => {
  await using all = await begin()
  await all.west.put('list', { code: list(), ...asOwner })
  await all.splitUntil(17)
  await all.apart(async () => {
    for (const [side, node] of [all.west, all.east].entries())
      await node.deploy('list', {
        code: list(`onUpgrade(previous) { return { ...previous, side: ${side} } }`),
        ...asOwner
      })
  })
  await all.west.deploy('list', { code: list(MERGE), ...asOwner })
  await all.works()
})

for (const write of ['put', 'get'])
  test(`the tombstones of deletions that an object has survived make room for a ${write}`, async () => {
    await using all = await begin()
    const code = `export default {
      count: 0,
      onUpdate(isEnd) { if (isEnd) comet.deleteSelf(); else this.count++ },
      onGet() { return ++this.count }
    }`
    const count = () =>
      write === 'get' ? all.west.get('list') : all.west.put('list', { value: false, update: true })
    await all.west.put('list', { code })
    for (let round = 0; round < 16; round++)
      await all.apart(() => count().then(() => all.east.put('list', { value: true, update: true })))
    assert.equal(all.siblings(), 17)
    await count()
    await all.network.advance('5s')
    // 16 rounds, one further count, and this get, which counts too.
    assert.deepEqual([all.siblings(), (await all.east.get('list')).value], [1, 18])
  })

test('with a rival beside it, an object is repaired, and the rival cannot take its room', async () => {
  await using network = await createTestNetwork({ open: true, nodes: 6, story: false })
  const code = (more = '') =>
    `export default { items: [], onUpdate(item) { this.items.push(item) }, onGet() { return this.items.length }, ${more} }`
  const [owner] = network.nodes as [TestNode]
  await owner.put('k', { code: code(), value: { padding: 'x'.repeat(90_000) }, r: 1, w: 1 })
  await network.advance('1s')
  const strangers = network.nodes.filter(
    ({ id }) => !network.replicas('k').some(({ node }) => node === id)
  )
  const stranger = strangers.find((node) => node !== owner) as TestNode
  const asStranger = { owned: true, ownerKey: createOperatorKey().privateKey }
  network.partition(strangers)
  await network.advance('20s')
  await stranger.put('k', { code: code() })
  await stranger.deploy('k', { code: code('onDelete: () => false'), adopt: true, ...asStranger })
  network.heal()
  await network.advance('2m')
  const [west, east] = network.nodes.filter((node) => !strangers.includes(node)) as [
    TestNode,
    TestNode
  ]
  // Each partition leaves one sibling more.
  for (let round = 0; round < 7; round++) {
    network.partition([west])
    await network.advance('10s')
    for (const node of [west, east])
      await node.put('k', { value: `${node.id} ${round}`, update: true })
    network.heal()
    await network.advance('1m')
  }
  await assert.rejects(owner.put('k', { value: 'more', update: true }), FULL)

  const inflated = `${code(BROKEN)} // ${'x'.repeat(60_000)}`
  await assert.rejects(stranger.deploy('k', { code: inflated, ...asStranger }), {
    code: 'SIBLINGS_FULL'
  })
  await owner.deploy('k', { code: `${code(MERGE)} // ${'x'.repeat(10_000)}` })
  // Two items from each of the seven partitions.
  assert.equal((await owner.get('k')).value, 14)
})

test('an always-writable class takes a corrected onMerge', async () => {
  await using all = await begin({ open: false })
  const { west, east } = all
  const deploy = async (merge: string) =>
    west.classes.deploy('list', {
      code: await classCode(`export default class List {
        items = []
        add(item) { this.items.push(item) }
        count() { return this.items.length }
        onMerge(siblings) { ${merge} }
      }`)
    })
  let added = 0
  const add = (node: TestNode) =>
    node.classes.call('list', 'one', 'add', [added]).then(() => added++)
  await deploy("throw new Error('a typo')")
  await add(west)
  for (let round = 0; round < 16; round++) await all.apart(() => add(west).then(() => add(east)))
  await assert.rejects(add(west), { code: 'SIBLINGS_FULL', message: /its onMerge fails/ })
  await deploy(union)
  await add(west)
  assert.equal((await west.classes.call('list', 'one', 'count', [])).value, added)
})

test('the advice for plain values beside code works', async () => {
  await using all = await begin({ open: false })
  const { west, east } = all
  const code = (more = '') => `export default { gets: 0, onGet() { return ++this.gets }, ${more} }`
  const { context } = await east.get('list')
  await all.apart(async () => {
    await west.put('list', { code: code() })
    for (let at = 0; at < 16; at++) await east.put('list', { value: at, context })
  })
  await assert.rejects(west.get('list'), {
    code: 'SIBLINGS_FULL',
    message: /no onUpdate, deploy one first/
  })
  await west.deploy('list', { code: code('onUpdate() {}') })
  await west.put('list', { value: null, update: true })
  const { value, siblings } = await west.get('list')
  assert.deepEqual([value, siblings], [1, undefined])
})

test('a deploy takes plain siblings that are as large as its state may be', async () => {
  await using network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
  const node = network.nodes[0]!
  const { context } = await node.get('k')
  for (const item of ['a', 'b'])
    await node.put('k', { value: { items: [item], padding: 'x'.repeat(200_000) }, context })
  await node.deploy('k', { code: list(MERGE) })
  assert.equal((await node.get('k')).value, 2)
})
