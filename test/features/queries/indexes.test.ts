// Tests the indexes of classes in the test network: queries, counts and cursors, values that an
// index cannot hold, and how an index follows calls, deploys and faults.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@halley/basics'
import type { IndexQuery } from '@halley/class-model'
import type { Value } from '@halley/model'
import {
  createTestNetwork,
  type TestNetworkOptions,
  type TestNode
} from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

const INDEXES = `
  price: { where: 'open', key: ['seller', 'price'], with: ['title'] },
  tags: { key: ['tags'] }`

/** The code of a class with these index definitions, or none for '', and `more` members. */
const lot = (indexes: string, more = '') =>
  classCode(`import { comet, indexes } from 'halley-dht/object'
  export default class Lot {
    ${indexes && `static indexes = indexes({ ${indexes} })`}
    open = true
    seller = ''
    price = 0
    title = ''
    views = 0
    tags: string[] = []
    set(fields: any) { Object.assign(this, fields) }
    fill(length: number) { this.tags = Array.from({ length }, (_, at) => 't' + at) }
    raise() { return ++this.price }
    read() { return { ...this } }
    ${more}
  }`)

/**
 * Starts a network with the class `lot`. Calls go through the node `a`, and queries through `b`.
 */
async function start(indexes = INDEXES, options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ nodes: 3, story: false, ...options })
  const [a, b] = network.nodes as [TestNode, TestNode]
  const deploy = async (indexes: string, more = '', percent = 100) =>
    a.classes.deploy('lot', { code: await lot(indexes, more), percent })
  await deploy(indexes)
  const call = async (id: string, method: string, ...args: Value[]) =>
    (await a.classes.call('lot', id, method, args)).value
  const set = (id: string, fields: Value) => call(id, 'set', fields)
  /** The ids on all pages of a query. Every page but the last must be full. */
  const ids = async (index: string, query: IndexQuery = {}, node = b) => {
    const found: string[] = []
    for (let after: string | undefined; ;) {
      const { items, next } = await node.classes.query('lot', index, { ...query, after })
      assert.ok(next === undefined || items.length === (query.limit ?? 100))
      found.push(...items.map(({ id }) => id))
      if (next === undefined) return found
      after = next
    }
  }
  /** Creates the lots l0, l1, …, whose price is their number. */
  const fill = (length: number) =>
    Promise.all(Array.from({ length }, (_, at) => set(`l${at}`, { price: at, title: `lot ${at}` })))
  return { network, a, b, deploy, call, set, ids, fill, [Symbol.asyncDispose]: network.close }
}

/** The cursor after the lot l0, in the index `price`. Clients keep cursors across an upgrade. */
const RELEASED_CURSOR = 'a2d67855BgADgAAAAAAAAABsMA'

const upTo = (length: number) => Array.from({ length }, (_, at) => `l${at}`)

test('queries and counts equal a scan, at a node that is no member of most groups', async () => {
  await using world = await start(INDEXES, { nodes: 6 })
  const prng = createPrng('indexes')
  const model = new Map<string, { open: boolean; seller: string; price: number; tags: string[] }>()
  const [sellers, prices] = [
    ['ann', 'an', 'bob', 'b\0', '😀'],
    [-2.5, -1, 0, 2, 10, 1e9]
  ]
  const order = (x: string, y: string) => Buffer.compare(Buffer.from(x), Buffer.from(y))
  for (let round = 0; round < 40; round++) {
    const changed = new Set(Array.from({ length: 4 }, () => `l${prng.below(30)}`))
    await Promise.all(
      [...changed].map((id) => {
        if (model.delete(id) && prng.chance(0.2)) return world.a.ordered.delete(`lot/${id}`)
        const tags = sellers.filter(() => prng.chance(0.3))
        model.set(id, {
          open: prng.chance(0.8),
          seller: prng.pick(sellers),
          price: prng.pick(prices),
          tags
        })
        return world.set(id, model.get(id)!)
      })
    )
    const [seller, gte, lt] = [prng.pick(sellers), prng.pick(prices), prng.pick(prices)]
    const [reverse, limit, node] = [
      prng.chance(0.5),
      prng.pick([1, 3, 100]),
      prng.pick(world.network.nodes)
    ]
    const open = [...model]
      .filter(([, one]) => one.open)
      .sort(([i, x], [j, y]) => order(x.seller, y.seller) || x.price - y.price || order(i, j))
    for (const [index, where, found] of [
      ['price', {}, open],
      [
        'price',
        { seller: { prefix: 'an' } },
        open.filter(([, one]) => one.seller.startsWith('an'))
      ],
      [
        'price',
        { seller, price: { gte, lt } },
        open.filter(([, one]) => one.seller === seller && one.price >= gte && one.price < lt)
      ],
      [
        'tags',
        { tags: seller },
        [...model].filter(([, one]) => one.tags.includes(seller)).sort(([i], [j]) => order(i, j))
      ]
    ] as const) {
      const expected = found.map(([id]) => id)
      assert.deepEqual(
        await world.ids(index, { where, reverse, limit }, node),
        reverse ? expected.reverse() : expected
      )
      assert.equal(await node.classes.count('lot', index, { where }), expected.length)
    }
  }
})

test('an entry carries its fields, and follows a batch of calls', async () => {
  await using world = await start()
  const long = 'é'.repeat(500)
  await world.set(long, { title: 'vase' })
  await Promise.all(Array.from({ length: 50 }, () => world.call(long, 'raise')))
  assert.deepEqual(await world.b.classes.query('lot', 'price'), {
    items: [{ id: long, fields: { seller: '', price: 50, title: 'vase' } }]
  })
})

test('a call that an index cannot hold fails, and changes nothing', async () => {
  await using world = await start()
  await world.set('one', { price: 1 })
  for (const [refused, message] of [
    [
      () => world.set('one', { seller: 'x'.repeat(2_000) }),
      /index price .* the key takes 2002 bytes/
    ],
    [() => world.set('one', { price: '2' }), /price must be a number, and is a string/],
    [() => world.set('new', { price: new Date(0) }), /price must be a number, and is a date/],
    [() => world.set('one', { price: {} }), /price is an object/],
    [() => world.set('one', { tags: ['a', 1] }), /index tags .* mixed types/],
    [() => world.set('one', { title: 'x'.repeat(5_000) }), /"with" names takes 50\d\d bytes/],
    [() => world.call('one', 'fill', 100_000), /tags has 100000 items; at most 1000/]
  ] as const)
    await assert.rejects(refused, { code: 'INDEX_KEY_INVALID', message })
  await world.call('one', 'fill', 1_000)
  assert.equal(await world.b.classes.count('lot', 'tags'), 1_000)
  assert.deepEqual(await world.ids('price', { where: { seller: '', price: 1 } }), ['one'])
})

test('a call is refused also while it upgrades its instance, but the upgrade itself is not', async () => {
  await using world = await start('')
  await world.fill(200)
  await world.deploy(
    INDEXES,
    `onUpgrade() { if (this.price === 7) this.title = 'x'.repeat(5_000) }`
  )
  const late = upTo(200).slice(-20)
  const outcomes = await Promise.allSettled(
    late.map((id) => world.set(id, { seller: 'x'.repeat(2_000) }))
  )
  assert.ok(
    outcomes.every((one) => one.status === 'rejected' && one.reason.code === 'INDEX_KEY_INVALID')
  )
  await world.network.until(async () => (await world.a.classes.status('lot')).outdated === 0)
  assert.deepEqual(
    (await world.b.classes.indexes('lot'))[0]?.failures.map(({ id }) => id),
    ['l7']
  )
  assert.deepEqual(await world.b.classes.countEntries('lot', 'price'), { count: 199, unindexed: 1 })
})

test('a query that does not fit is refused', async () => {
  await using world = await start()
  await world.fill(2)
  const { next } = await world.b.classes.query('lot', 'price', { limit: 1 })
  await assert.rejects(world.ids('prize'), { code: 'INDEX_UNKNOWN', message: /it has price, tags/ })
  await assert.rejects(world.b.classes.count('lots', 'price'), { code: 'CLASS_UNKNOWN' })
  await assert.rejects(
    world.b.classes.query('lot', 'tags', { after: next }),
    /not the "next" of a page/
  )
  for (const [query, message] of [
    [{ where: { seller: undefined } }, /seller is undefined in "where"/],
    [{ where: { title: 'x' } }, /no field "title"/],
    [{ where: { price: 1 } }, /sorted by seller first/],
    [{ where: { seller: { gt: 'a' }, price: 1 } }, /seller has bounds/],
    [{ where: { seller: 1 } }, /seller is a string, and cannot be compared with a number/],
    [{ where: { seller: { from: 'a' } } }, /the bound "from"/],
    [{ where: { seller: 'x'.repeat(800) } }, /takes 802 bytes/],
    [{ limit: 1_001 }, /from 1 to 1000/],
    [{ descending: true }, /no option "descending"; the nearest one is "reverse"/],
    [{ after: 'nonsense' }, /not the "next"/]
  ] as const)
    await assert.rejects(world.b.classes.query('lot', 'price', query as IndexQuery), {
      code: 'REQUEST_INVALID',
      message
    })
})

test('a cursor serves any query in its order, but a live page refuses borders that its query cannot have', async () => {
  await using world = await start(
    `${INDEXES}, closed: { where: { open: false }, key: ['seller', 'price'] }`
  )
  await world.fill(3)
  const page = (query: IndexQuery, index = 'price') =>
    world.b.classes.query('lot', index, { limit: 1, ...query })
  const where = { seller: '', price: { gte: 0 } }
  const { next: plain } = await page({ where, limit: 2 })
  assert.equal((await page({ where, after: plain, reverse: true })).items[0]?.id, 'l0')
  assert.equal((await page({ after: plain })).items[0]?.id, 'l2')
  const { next: first } = await page({ where })
  // A live page's cursor is its two borders, joined by a dot. This page is after l0, up to l1.
  const after = `${first}.${plain}`
  assert.equal(
    (await page({ where: { ...where, price: { gte: 0.5 } }, after, limit: 5 })).items[0]?.id,
    'l1'
  )
  for (const other of [
    () => page({ where, after, reverse: true }),
    () => page({ where: { ...where, seller: 'ann' }, after }),
    () => page({ where: { seller: { prefix: 'a' } }, after })
  ])
    await assert.rejects(other, {
      code: 'REQUEST_INVALID',
      message: /not the "next" of a page of this query/
    })

  assert.equal((await page({ where, after: RELEASED_CURSOR })).items[0]?.id, 'l1')
})

test('a value of the wrong type is reported, and is on no page and in no count', async () => {
  await using world = await start('')
  await world.fill(4)
  const odd = { text: { price: 'free' }, flag: { price: true }, number: { seller: 7 } }
  for (const [id, fields] of Object.entries(odd)) await world.set(id, fields)
  await world.deploy(`${INDEXES}, best: { key: ['price'] }`)
  const { classes } = world.b
  const top = await classes.query('lot', 'best', { reverse: true, limit: 2 })
  // `best` lacks the two lots with a wrong price. `price` also lacks the one with a wrong seller.
  assert.deepEqual([top.items.map(({ id }) => id), top.unindexed], [['l3', 'l2'], 2])
  assert.deepEqual(await world.ids('price', { limit: 1 }), upTo(4))
  assert.deepEqual(await world.ids('price', { limit: 3, reverse: true }), upTo(4).reverse())
  assert.deepEqual(await classes.countEntries('lot', 'price'), { count: 4, unindexed: 3 })
  assert.deepEqual((await classes.indexes('lot'))[0]?.failures, [
    { id: 'text', reason: 'price must be a number, and is a string' },
    { id: 'flag', reason: 'price must be a number, and is a boolean' },
    { id: 'number', reason: 'seller must be a string, and is a number' }
  ])
  await world.set('text', { price: 9 })
  assert.deepEqual(await classes.countEntries('lot', 'price'), { count: 5, unindexed: 2 })
})

test('an index is built while the class serves, and names the instances that it cannot hold', async () => {
  await using world = await start('')
  await world.fill(900)
  await world.set('odd', { seller: 'x'.repeat(2_000) })
  await world.deploy(INDEXES)
  assert.equal((await world.b.classes.indexes('lot'))[0]?.state, 'building')
  const moved = upTo(900).filter((_, at) => at % 9 === 0)
  for (const id of moved) await world.set(id, { seller: 'zoe' })
  assert.deepEqual(await world.ids('price'), [
    ...upTo(900).filter((id) => !moved.includes(id)),
    ...moved
  ])
  assert.equal((await world.b.classes.query('lot', 'price')).unindexed, 1)
  const [{ state, entries, scanned, failures } = assert.fail()] =
    await world.b.classes.indexes('lot')
  assert.deepEqual(
    [state, entries, scanned, failures.map(({ id }) => id)],
    ['ready', 900, 901, ['odd']]
  )
  await world.call('odd', 'raise')
  await world.set('odd', { seller: 'mended' })
  assert.deepEqual(await world.b.classes.query('lot', 'price', { where: { seller: 'mended' } }), {
    items: [{ id: 'odd', fields: { seller: 'mended', price: 1, title: '' } }]
  })
})

test('a changed definition serves when its deploy returns, and the former one stays for a share', async () => {
  await using world = await start(`price: { key: ['price'] }`)
  await world.fill(120)
  const states = async () => (await world.b.classes.indexes('lot')).map(({ state }) => state)
  const first = async () =>
    (await world.b.classes.query('lot', 'price', { limit: 1 })).items[0]?.fields
  await world.deploy(`price: { key: ['price'], with: ['title'] }`, '', 50)
  assert.deepEqual(await first(), { price: 0, title: 'lot 0' })
  await world.network.advance('10s')
  assert.deepEqual(await states(), ['ready', 'replaced'])
  assert.deepEqual(await world.ids('price'), upTo(120))
  await world.deploy(`price: { key: ['price'], with: ['title'] }`)
  assert.deepEqual(await states(), ['ready'])
  await world.deploy(`price: { key: ['title'] }`)
  await world.network.until(async () => (await states()).length === 1)
  assert.deepEqual(await world.ids('price'), upTo(120).sort())
})

test('an index follows upgrades, failed upgrades, imports and the end of a lifetime', async () => {
  await using world = await start()
  await world.fill(4)
  const { objects } = await world.a.ordered.exportOne('lot/l1')
  await world.deploy(
    INDEXES,
    `onUpgrade() { this.price = -this.price; if (this.price === -2) throw new Error('no') }`
  )
  await world.network.until(async () => (await world.a.classes.status('lot')).state === 'current')
  // The upgrade negates the prices, which reverses the order. It fails for l2.
  assert.deepEqual(await world.ids('price'), ['l3', 'l1', 'l0'])
  assert.equal(await world.b.classes.count('lot', 'tags'), 0)
  await world.set('l2', { price: -2 })
  await world.call('l2', 'read')
  assert.deepEqual(await world.ids('price'), ['l3', 'l1', 'l0', 'l2'])
  const { versions } = (await world.a.ordered.exportOne('lot/l0')).objects[0]!
  await world.a.ordered.import('lot/brief', [
    { ...versions[0]!, expiresAt: Math.round(world.network.time) + 20_000 }
  ])
  await world.a.ordered.delete('lot/l1')
  assert.deepEqual(await world.ids('price'), ['l3', 'brief', 'l0', 'l2'])
  await world.a.ordered.import('lot/l1', objects[0]!.versions)
  await world.network.advance('21s')
  assert.deepEqual(await world.ids('price'), ['l3', 'l1', 'l0', 'l2'])
  assert.equal(await world.b.classes.count('lot', 'price'), 4)
  await world.a.classes.remove('lot')
  await assert.rejects(world.ids('price'), { code: 'CLASS_UNKNOWN' })
  await world.network.until(async () => (await world.a.classes.list()).length === 0)
  await world.deploy(INDEXES)
  assert.deepEqual(await world.ids('price'), [])
})

test('a query survives the loss of a node, and fails without a majority', async () => {
  await using world = await start()
  const { network, a, b } = world
  await world.fill(40)
  await network.advance('1m')
  network.partition([b])
  await world.set('l0', { price: 100 })
  await assert.rejects(world.ids('price'), { code: 'NO_MAJORITY', message: /Nothing was done/ })
  assert.deepEqual(await world.ids('price', {}, a), [...upTo(40).slice(1), 'l0'])
  network.heal()
  network.nodes[2]!.crash()
  assert.deepEqual(await world.ids('price'), [...upTo(40).slice(1), 'l0'])
})

test('a watcher hears of changes of its index, and of no others', async () => {
  await using world = await start()
  await world.fill(3)
  let notices = 0
  const stop = world.b.classes.watchIndex('lot', 'price', () => notices++)
  /** The number of notices that an action causes. */
  const after = async (action: () => unknown) => {
    notices = 0
    await action()
    await world.network.advance('1s')
    return notices
  }
  await world.network.advance('1m')
  assert.equal(await after(() => world.network.advance('1m')), 0)
  assert.equal(await after(() => world.set('l1', { views: 1, tags: ['a'] })), 0)
  assert.equal(await after(() => world.call('l1', 'raise')), 1)
  world.network.nodes[2]!.crash()
  await world.network.advance('20s')
  for (const id of upTo(12)) assert.ok((await after(() => world.call(id, 'raise'))) > 0, id)
  stop()
  assert.equal(await after(() => world.call('l1', 'raise')), 0)
})
