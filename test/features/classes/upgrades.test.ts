// What a deploy does to the fields of an instance, for each ordinary edit of its class.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { Value } from '@halley/model'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/** A network with the class `shop`, to which each version adds `show()`. */
async function start(common = '') {
  const webhooks: unknown[] = []
  const receive = (request: unknown) => void webhooks.push(request)
  const network = await createTestNetwork({
    nodes: 1,
    n: 1,
    r: 1,
    w: 1,
    story: false,
    webhooks: { out: { receive } }
  })
  const node = network.nodes[0]!
  const { classes } = node
  const codeOf = (members: string) =>
    classCode(`export default class Shop { ${members}\n${common}\n show() { return { ...this } } }`)
  /** The messages of the upgrades that failed. */
  const swept = async () => {
    await network.until(async () => (await classes.list())[0]?.state === 'current')
    return (await classes.status('shop')).failures.map(({ message }) => message).join()
  }
  /** Deploys a version with these members. Resolves to the upgrades' errors, or to `''`. */
  const deploy = async (members: string, percent = 100) => {
    await classes.deploy('shop', { code: await codeOf(members), percent })
    return swept()
  }
  const rollback = () => classes.rollback('shop').then(swept)
  const call = async (method: string, ...args: Value[]) =>
    (await classes.call('shop', 'one', method, args)).value
  return {
    network,
    node,
    webhooks,
    codeOf,
    swept,
    deploy,
    rollback,
    call,
    [Symbol.asyncDispose]: network.close
  }
}

/** `take()` leaves the field `next` undefined, which the tests call "used up". */
const VOUCHER = `next = 'FIRST'; later = []; take() { this.next = this.later.shift() }`

for (const ordered of [true, false])
  test(`a deploy adds new fields, and not those that were used up (ordered: ${ordered})`, async () => {
    await using shop = await start(`static ordered = ${ordered}`)
    await shop.deploy(VOUCHER)
    await shop.call('take')
    await shop.deploy(`${VOUCHER}; coupon?: string = 'NEW'`)
    assert.deepEqual(await shop.call('show'), { later: [], coupon: 'NEW' })
    await shop.deploy('later = []')
    assert.equal(await shop.deploy(VOUCHER), '')
    assert.deepEqual(await shop.call('show'), { later: [], coupon: 'NEW' })
  })

test('onUpgrade may leave undefined in a field that had no value', async () => {
  await using shop = await start()
  await shop.deploy(VOUCHER)
  await shop.call('take')
  assert.equal(await shop.deploy(`${VOUCHER}; onUpgrade() { this.next = this.next?.trim() }`), '')
  assert.deepEqual(await shop.call('show'), { later: [] })
})

test('a removed field that returns with another visibility is not new', async () => {
  await using shop = await start()
  await shop.deploy(`${VOUCHER}; n = 0; gone = 1; add() { this.n++ }`)
  await shop.call('take')
  await shop.call('add')
  await shop.deploy('later = []; onUpgrade() { delete this.gone }')
  assert.match(await shop.deploy('later = []; _gone = 1'), /has removed the field _gone/)
  assert.equal(await shop.deploy(`later = []; _next = 'FIRST'; _n = 0`), '')
  assert.deepEqual(await shop.call('show'), { later: [], _n: 1 })
})

test('a used-up field never returns, however many fields were removed since', async () => {
  await using shop = await start()
  const many = (prefix: string, count: number) =>
    Array.from({ length: count }, (_, at) => `${prefix}WithALongAndTellingName${at} = 1`).join(';')
  await shop.deploy(VOUCHER)
  await shop.call('take')
  await shop.deploy(many('kept', 100))
  await shop.deploy(`${many('used', 60)}; use() { for (const name in this) delete this[name] }`)
  assert.equal(
    await shop.deploy(
      `next = 'FIRST'; ${many('used', 60)}; use() { for (const name in this) delete this[name] }`
    ),
    ''
  )
  assert.equal(Object.hasOwn((await shop.call('show')) as object, 'next'), false)
  await shop.call('use')
  await shop.deploy(many('used', 60))
  await shop.deploy('')
  assert.equal(await shop.deploy('gift = 1'), '')
  assert.equal(await shop.deploy(`gift = 1; next = 'FIRST'; ${many('used', 60)}`), '')
  assert.deepEqual(await shop.call('show'), { gift: 1 })
})

test('an instance that arrives after the code of its version was dropped keeps its fields used up', async () => {
  await using shop = await start()
  await shop.deploy(VOUCHER)
  await shop.call('take')
  const { objects } = await shop.node.ordered.exportOne('shop/one')
  for (let edition = 0; edition < 11; edition++) await shop.deploy(`${VOUCHER}; gift = ${edition}`)
  for (const { key, versions } of objects) await shop.node.ordered.import(key, versions)
  await shop.swept()
  assert.equal((await shop.node.classes.status('shop')).versions.at(-1)?.instances, 1)
  assert.deepEqual(await shop.call('show'), { later: [], gift: 10 })
})

test('a cleared field stays absent if it gets another visibility and an initial value at once', async () => {
  await using shop = await start('n = 0; add() { this.n++ }')
  await shop.deploy('#coupon?: string')
  await shop.call('add')
  await shop.deploy(`coupon?: string = 'NEW'`)
  assert.deepEqual(await shop.call('show'), { n: 1 })
})

test('a field of a version that the instance has skipped is new to it', async () => {
  await using shop = await start('n = 0; add() { this.n++ }')
  await shop.deploy('')
  await shop.call('add')
  assert.match(await shop.deploy('gift = 1; onUpgrade() { return null }'), /returned null/)
  await shop.deploy('')
  await shop.deploy('gift = 2')
  assert.deepEqual(await shop.call('show'), { n: 1, gift: 2 })
})

test('a rollback after a rename fails by name, also in another cluster, until onUpgrade sets the field', async () => {
  await using shop = await start()
  const credit = 'credit = 100; spend() { this.credit = 0 }'
  await shop.deploy(credit)
  await shop.call('spend')
  await shop.deploy(
    'balance = 100; onUpgrade(previous) { this.balance = previous.credit; delete this.credit }'
  )
  await using other = await start()
  let next: string | undefined
  do {
    const page = await shop.node.ordered.export(next)
    for (const { key, versions } of page.objects) await other.node.ordered.import(key, versions)
    next = page.next
  } while (next !== undefined)
  for (const one of [shop, other]) {
    assert.match(await one.rollback(), /removed the field credit/)
    assert.deepEqual(await one.call('show'), { balance: 0 })
    await one.deploy(
      `${credit}; onUpgrade(previous) { this.credit = previous.balance; delete this.balance }`
    )
    assert.deepEqual(await one.call('show'), { credit: 0 })
  }
  assert.doesNotMatch(JSON.stringify(await shop.node.ordered.inspect('shop/one')), /balance/)
})

test('a rollback after a rename does not bring back a value that was used up under its new name', async () => {
  await using shop = await start('n = 0; add() { this.n++ }')
  await shop.deploy(`gift = 'FREE'`)
  await shop.call('add')
  await shop.deploy(
    `coupon = 'FREE'; onUpgrade({ gift }) { this.coupon = gift; delete this.gift } take() { delete this.coupon }`
  )
  await shop.call('take')
  assert.match(await shop.rollback(), /removed the field gift/)
})

test('a member that changes its kind keeps its value, or the upgrade fails by name', async () => {
  const edits: [members: string, expected: number | RegExp][] = [
    ['#count = 0; read() { return this.#count }', 7],
    ['private _count = 0; get count() { return this._count } read() { return this.count }', 7],
    [
      'n = 0; set count(n) { this.n = n } get count() { return this.n } read() { return this.count }',
      7
    ],
    [
      'n = 0; onUpgrade({ count }) { this.n = count } count() { return this.n } read() { return this.count() }',
      7
    ],
    ['onUpgrade() { delete this.count } get count() { return 1 } read() { return this.count }', 1],
    ['get count() { return 3 + 4 } read() { return this.count }', 7],
    ['get count() { return 0 } onUpgrade() {}', /field count is now a getter/],
    ['count() {} other() { this.count() }', /field count is now a method/]
  ]
  for (const [at, [members, expected]] of edits.entries()) {
    await using shop = await start()
    await shop.deploy('count = 0; set() { this.count = 7 } read() { return this.count }')
    await shop.call('set')
    const failure = await shop.deploy(members)
    assert.match(failure, typeof expected === 'number' ? /^$/ : expected, members)
    assert.equal(await shop.call('read'), typeof expected === 'number' ? expected : 7, members)
    if (at > 1) continue
    await shop.rollback()
    assert.deepEqual(await shop.call('show'), { count: 7 })
  }
})

test('a value moves from a field into a row, and back only through onUpgrade', async () => {
  await using shop = await start()
  const inField = '#count = 0; set() { this.#count = 7 } read() { return this.#count }'
  const inRow = `get count() { return comet.rows.get('n') ?? 0 } set count(n) { comet.rows.put('n', n) } read() { return this.count }`
  await shop.deploy(inField)
  await shop.call('set')
  assert.equal(await shop.deploy(inRow), '')
  assert.deepEqual([await shop.call('read'), await shop.call('show')], [7, {}])
  assert.match(await shop.rollback(), /field #count/)
  await using other = await start('set() { this.count = 7 }')
  await other.deploy(inRow)
  await other.call('set')
  assert.match(await other.deploy('count = 0'), /field count was an accessor/)
  await other.rollback()
  assert.equal(await other.call('read'), 7)
  assert.equal(await shop.deploy(`count = 0; onUpgrade() { this.count = comet.rows.get('n') }`), '')
  assert.deepEqual(await shop.call('show'), { count: 7 })
})

test('the rows, timers and webhooks of a constructor happen once, and those of a refused upgrade never', async () => {
  await using shop = await start(`ticks = 0
    constructor() { comet.rows.put('name', 'guest'); comet.setTimer('t', { after: '1m' }); comet.webhook('out') }
    onTimer() { this.ticks++ }
    rename() { comet.rows.put('name', 'Ann') }
    name() { return comet.rows.get('name') }`)
  await shop.deploy('')
  await shop.call('rename')
  await shop.network.advance('2m')
  await shop.deploy('rows = comet.rows.count()')
  await shop.deploy(`onUpgrade() { comet.webhook('out'); return null }`)
  await shop.call('rename')
  await shop.deploy('')
  await shop.network.advance('2m')
  assert.deepEqual(
    [await shop.call('name'), await shop.call('show'), shop.webhooks.length],
    ['Ann', { ticks: 1, rows: 1 }, 1]
  )
})

test('a constructor that needs a user fails a sweep only if there is a new field', async () => {
  await using shop = await start(
    'owner = comet.caller.user.toUpperCase(); n = 0; add() { this.n++ }'
  )
  await shop.deploy('')
  await shop.node.as('ann').object('shop', 'one').add!()
  assert.equal(await shop.deploy('other() {}'), '')
  assert.match(
    await shop.deploy('gift = 1'),
    /new field gift has no initial value, because the constructor threw TypeError/
  )
  assert.deepEqual(await shop.node.as('bob').object('shop', 'one').show!(), {
    owner: 'ANN',
    n: 1,
    gift: 1
  })
})

test('a stored bundle without a trial of its own upgrades in the same way, in both directions', async () => {
  await using shop = await start()
  const code = readFileSync(
    new URL('../../releases/released/programs/vouchers-687cd01b.txt', import.meta.url),
    'utf8'
  )
  await shop.node.classes.deploy('shop', { code })
  assert.deepEqual([await shop.call('take'), await shop.call('take')], ['FIRST', 'SECOND'])
  await shop.deploy(`${VOUCHER}; gift = 1`)
  assert.deepEqual(await shop.call('show'), { later: [], gift: 1 })
  assert.equal(await shop.rollback(), '')
  assert.deepEqual([await shop.call('take'), await shop.call('greeted')], ['none', 1])
})

test('a class that is a single object upgrades in the same way', async () => {
  await using shop = await start(`constructor() { comet.webhook('out') }`)
  const { ordered } = shop.node
  await ordered.deploy('single', { code: await shop.codeOf(VOUCHER) })
  await ordered.get('single', { payload: ['take'] })
  await ordered.deploy('single', { code: await shop.codeOf(`${VOUCHER}; gift = 1`) })
  await shop.network.advance('1m')
  assert.deepEqual((await ordered.get('single', { payload: ['show'] })).value, {
    later: [],
    gift: 1
  })
  assert.equal(shop.webhooks.length, 1)
})

test('onUpgrade changes `this` without changing `previous`, also if the node supplies no copy', async () => {
  const members = `tags = []; #deep = {}
    read() { return this.#deep }
    onUpgrade(previous) {
      this.tags.length = 0
      for (const tag of previous.tags) this.tags.push(tag.toLowerCase())
      this.#deep.list[0].bytes[0] = 0
      delete this.#deep.list[0].price
      const [{ price, bytes }] = previous.deep.list
      this.#deep = [price, bytes[0]]
    }`
  await using shop = await start()
  await shop.deploy(
    `tags = []; deep = {}; set() { this.tags = ['A', 'B']; this.deep = { list: [{ price: 5n, bytes: Uint8Array.of(9) }] } }`
  )
  await shop.call('set')
  assert.equal(await shop.deploy(members), '')
  assert.deepEqual(await shop.call('show'), { tags: ['a', 'b'] })
  assert.deepEqual(await shop.call('read'), [5n, 9])

  // `halley try` runs the upgrade like this.
  const url = `data:text/javascript,${encodeURIComponent(await shop.codeOf(members))}`
  const deep = () => ({ list: [{ price: 5n, bytes: Uint8Array.of(9) }] })
  const shared = deep()
  const previous = { tags: ['A'], deep: shared, '#deep': shared }
  assert.deepEqual((await import(url)).default.onUpgrade.call({}, previous, {}).tags, ['a'])
  assert.deepEqual(shared, deep())
})

test('the copy for onUpgrade costs a large state no instructions, and does not raise its limit', async () => {
  await using shop = await start(
    'items = []; add(items) { this.items = this.items.concat(items) } size() { return this.items.length }'
  )
  await shop.deploy('')
  const items = Array.from({ length: 4_500 }, () => ({ id: [1], on: true }))
  for (const _ of [1, 2]) await shop.call('add', items)
  assert.match(await shop.deploy(`text = 'x'.repeat(1_000_000); onUpgrade() {}`), /bytes/)
  assert.equal(
    await shop.deploy(
      'onUpgrade({ items }) { this.items.length = 0; this.items = items.slice(1) }'
    ),
    ''
  )
  // Twice 4,500 items, less the one that `onUpgrade` has dropped.
  assert.equal(await shop.call('size'), 8_999)
})

test('onMerge changes `this` without changing the siblings', async () => {
  await using network = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 1, story: false })
  const code = await classCode(`export default class Tags {
    tags = []
    add(tag) { this.tags.push(tag) }
    list() { return this.tags.toSorted() }
    onMerge(siblings) { this.tags.length = 0; for (const { state } of siblings) this.tags.push(...state.tags) }
  }`)
  const first = network.nodes[0]!
  await first.put('tags', { code })
  await network.advance('1s')
  network.partition([first])
  await Promise.all(network.nodes.map((node, at) => node.get('tags', { payload: ['add', at] })))
  network.heal()
  await network.advance('2m')
  assert.deepEqual((await first.get('tags', { payload: ['list'] })).value, [0, 1])
})

test('an object that a handler returns replaces the state, unless it lacks a field with data', async () => {
  const edits: [members: string, expected: Value | RegExp][] = [
    [
      'onUpgrade() { return { migrated: 0 } }',
      /onUpgrade returned an object without the field balance/
    ],
    ['async onUpgrade() { return { migrated: 1 } }', /without the field balance/],
    ['onUpgrade() { return this.balance = 8 }', /onUpgrade returned a number/],
    ['onUpgrade() { return [] }', /onUpgrade returned an array/],
    ['onUpgrade() { return { balance: 1 } }', /without the field note/],
    ['onUpgrade({ cents }) { this.balance = cents }', /left undefined in the field balance/],
    ['#n = 0; onUpgrade({ cents }) { this.#n = cents }', /left undefined in the field #n/],
    [
      'n = 0; onUpgrade({ balance }) { delete this.note; return { balance: balance * 2 } }',
      { balance: 14 }
    ],
    ['n = 0; onUpgrade() { return { balance: 3, n: 0 } }', { balance: 3, n: 0 }],
    ['n = 0; onUpgrade({ gone }) { this.note = gone }', { balance: 3, n: 0 }]
  ]
  await using shop = await start(`balance = 0; note?: string = 'a'; set() { this.balance = 7 }`)
  await shop.deploy('')
  await shop.call('set')
  for (const [members, expected] of edits) {
    assert.match(await shop.deploy(members), expected instanceof RegExp ? expected : /^$/, members)
    assert.deepEqual(
      await shop.call('show'),
      expected instanceof RegExp ? { balance: 7, note: 'a' } : expected
    )
  }

  const { ordered } = shop.node
  const put = async (members: string) => ordered.put('single', { code: await shop.codeOf(members) })
  await assert.rejects(put('onPut() { return { user: 1 } }'), /without the field balance/)
  await assert.rejects(put('onPut() { return false }'), /onPut returned a boolean/)
  for (const field of ['owner', '#owner'])
    await assert.rejects(
      put(`${field} = ''; onPut({ user }) { this.${field} = user }`),
      new RegExp(`onPut left undefined in the field ${field}`)
    )
  await put('onPut({ user }) { this.note = user } onUpdate(incoming) { return { ...incoming } }')
  const send = (value: Value) => ordered.put('single', { value, update: true })
  await assert.rejects(
    send({ ok: true }),
    /onUpdate returned an object without the property balance/
  )
  await send({ balance: 2 })
  assert.deepEqual((await ordered.get('single', { payload: ['show'] })).value, { balance: 2 })
})

test('onPut may leave or set a private field that has an initial value', async () => {
  await using shop = await start('n() { return this.#n }')
  const bodies = { '': 1, 'this.#n = 2': 2, 'return this': 1, 'this.#n++; return { ...this }': 2 }
  for (const [body, n] of Object.entries(bodies)) {
    await shop.deploy(`a = 0; #n = 1; onPut() { ${body} }`)
    assert.equal((await shop.node.classes.call('shop', `of ${body}`, 'n')).value, n, body)
  }
})

test('two fields that differ only in their visibility get their own values back', async () => {
  await using shop = await start()
  await shop.deploy('n = 0; _n = 0; set() { this.n = 7; this._n = 8 }')
  await shop.call('set')
  for (const members of ['n = 0; _n = 0', '_n = 0; n = 0']) {
    await shop.deploy('#n = 0')
    assert.equal(await shop.deploy(members), '')
    assert.deepEqual(await shop.call('show'), { n: 7, _n: 8 })
  }
})

test('the advice for a private field that becomes a method works', async () => {
  await using shop = await start()
  await shop.deploy('#n = 0; set() { this.#n = 7 }')
  await shop.call('set')
  const [advice] = /previous\[.*\]/.exec(await shop.deploy('#n() {}')) ?? []
  assert.equal(await shop.deploy(`m = 0; #n() {} onUpgrade(previous) { this.m = ${advice} }`), '')
  assert.deepEqual(await shop.call('show'), { m: 7 })
})
