// Migrations of many rows, in a simulated cluster with the real sandbox.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

interface Shop {
  fill(from: number, count: number, padding?: number): void
  census(): { old: number; moved: number; seen: number; pending: string[] }
  remind(): void
  reminders(): number
}

/**
 * A class with these migrations. `fill` stores orders as rows, the order number n with n euros.
 * `census` tells whether any is left (`old`), how many have moved, and which migrations are
 * pending.
 */
const shop = (migrations?: string, more = '') =>
  classCode(`import { comet, migrations } from 'halley-dht/object'
  export default class Shop {
    ${migrations === undefined ? '' : `static migrations = migrations({ ${migrations} })`}
    seen = 0
    fill(from, count, padding = 0) {
      for (let at = from; at < from + count; at++) comet.rows.put('order/' + String(at).padStart(6, '0'), { euros: at, padding: 'x'.repeat(padding) })
    }
    census() {
      const old = comet.rows.list({ prefix: 'order/', limit: 1 }).length
      return { old, moved: comet.rows.count() - old, seen: this.seen, pending: Shop.migrations?.pending(this) ?? [] }
    }
    ${more}
  }`)

/** Not idempotent: a row that is taken twice, or not at all, shows in `seen`. */
const MOVE = `cents: { prefix: 'order/', each({ key, value }, shop) {
  comet.rows.delete(key)
  comet.rows.put('sale/' + key, { cents: 100 * value.euros, padding: value.padding })
  shop.seen += value.euros
} }`

/**
 * 0 + 1 + … + (count - 1): the value of `seen` after `MOVE` has taken that many orders once each.
 */
const sumBelow = (count: number) => (count * (count - 1)) / 2

async function filled(t: TestContext, count: number, padding = 0) {
  const network = await createTestNetwork({ nodes: 3 })
  t.after(() => network.close())
  const node = network.nodes[0]!
  await node.classes.deploy('shop', { code: await shop() })
  const instance = node.object<Shop>('shop', 'a')
  const step = padding > 0 ? 10 : 1_000
  for (let from = 0; from < count; from += step)
    await instance.fill(from, Math.min(step, count - from), padding)
  return { network, node, instance }
}

test('each row is migrated once, although all nodes crash in turn', async (t) => {
  const { network, node, instance } = await filled(t, 10_000)
  await node.classes.deploy('shop', { code: await shop(MOVE) })
  assert.deepEqual((await instance.census()).pending, ['cents'])
  await network.advance(1_100)
  for (const crashed of network.nodes) {
    const { pending, seen } = await instance.census()
    assert.ok(pending.length === 1 && seen > 0, 'the migration is under way')
    crashed.crash()
    await network.advance(30)
    crashed.restart()
    if ((await instance.census()).pending.length === 0) break
  }
  await network.advance('20s')
  assert.deepEqual(await instance.census(), {
    old: 0,
    moved: 10_000,
    seen: sumBelow(10_000),
    pending: []
  })
  assert.deepEqual((await node.ordered.inspect('shop/a')).versions[0]?.timers ?? [], [])
})

test('a small instance is migrated with its upgrade, once, and a new one not at all', async (t) => {
  const { node, instance } = await filled(t, 50)
  await node.classes.deploy('shop', { code: await shop(MOVE) })
  assert.deepEqual(await instance.census(), { old: 0, moved: 50, seen: sumBelow(50), pending: [] })
  const fresh = node.object<Shop>('shop', 'b')
  for (const one of [instance, fresh]) await one.fill(1_000, 1)
  await node.classes.deploy('shop', { code: await shop(MOVE, 'other() {}') })
  assert.deepEqual([(await instance.census()).seen, (await fresh.census()).seen], [sumBelow(50), 0])
})

test('rows of the largest size stay within the limits of an event', async (t) => {
  const { network, node, instance } = await filled(t, 60, 60_000)
  await node.classes.deploy('shop', { code: await shop(MOVE) })
  await network.advance('20s')
  assert.deepEqual(await instance.census(), { old: 0, moved: 60, seen: sumBelow(60), pending: [] })
})

test('a migration that throws waits for the fix, and the timers of the class go on', async (t) => {
  const { network, node, instance } = await filled(t, 1_000)
  const timers = `reminded = 0
    remind() { comet.setTimer('remind', { after: '1s' }) }
    reminders() { return this.reminded }
    onTimer({ name }) { if (name !== 'remind') throw new Error(name); this.reminded++ }`
  const faulty = MOVE.replace(
    'comet.rows.delete',
    "if (value.euros === 700) throw new Error('bug'); comet.rows.delete"
  )
  await node.classes.deploy('shop', { code: await shop(faulty, timers) })
  await instance.remind()
  await network.advance('20s')
  // Three batches of 200 rows have committed. The fourth has the row 700, and fails as a whole.
  assert.deepEqual([(await instance.census()).seen, await instance.reminders()], [sumBelow(600), 1])
  assert.equal((await node.classes.status('shop')).failingTimers[0]?.name, 'halley:migration')
  assert.deepEqual((await node.classes.list())[0]?.migrating, { instances: 1, failing: 1 })
  await node.classes.deploy('shop', { code: await shop(MOVE, timers) })
  await network.advance('20s')
  assert.deepEqual(await instance.census(), {
    old: 0,
    moved: 1_000,
    seen: sumBelow(1_000),
    pending: []
  })
})

test('a rollback stops a migration, and it continues when it returns', async (t) => {
  const { network, node, instance } = await filled(t, 1_000)
  const counting = 'count: { each(_, shop) { shop.seen++ } }'
  await node.classes.deploy('shop', { code: await shop(counting) })
  // Only the first batch of 200 rows has run.
  assert.equal((await instance.census()).seen, 200)
  assert.match(
    (await node.classes.rollback('shop')).warnings?.join() ?? '',
    /the migration count is gone/
  )
  await network.advance('20s')
  assert.equal((await instance.census()).seen, 200)
  assert.equal((await node.classes.status('shop')).timersFailing, 0)
  await node.classes.deploy('shop', { code: await shop(counting) })
  await network.advance('20s')
  assert.equal((await instance.census()).seen, 1_000)
})

test('neither warnings nor dry runs show the timer and the field of a migration', async (t) => {
  const { node } = await filled(t, 1)
  const idle = 'idle: { each() {} }'
  const [plain, migrating] = [await shop(), await shop(idle)]
  assert.partialDeepStrictEqual(await node.classes.tryUpgrade('shop', { code: migrating }), {
    tried: 1,
    changed: 0
  })
  const warns = async (code: string) =>
    /onTimer is gone/.test((await node.classes.deploy('shop', { code })).warnings?.join() ?? '')
  const timed = await shop(idle, 'onTimer() {}')
  const warned = []
  for (const code of [migrating, plain, timed, plain, timed, migrating])
    warned.push(await warns(code))
  assert.deepEqual(warned, [false, false, false, true, false, true])
})

test('a class is upgrading until its migrations have ended, and its status shows how far they are', async (t) => {
  const { network, node, instance } = await filled(t, 1_000)
  await node.classes.deploy('shop', { code: await shop(MOVE.replace('each(', 'batch: 5, each(')) })
  const view = async () => (await node.classes.list())[0]
  await network.until(async () => (await view())?.migrating !== undefined, '5s')
  assert.partialDeepStrictEqual(await node.classes.status('shop'), {
    ...{ state: 'upgrading', outdated: 0, migrating: { instances: 1, failing: 0 } },
    migrations: [{ id: 'a', name: 'cents', after: 'order/000004' }]
  })
  await network.until(async () => (await view())?.state === 'current')
  assert.deepEqual(await instance.census(), {
    old: 0,
    moved: 1_000,
    seen: sumBelow(1_000),
    pending: []
  })
  assert.equal(
    (await view())?.migrating ?? (await node.classes.status('shop')).migrating,
    undefined
  )
})

const CENTS = 'cents: { batch: 2, each: ({ key, value }) => comet.rows.put(key, value * 100) }'

/** Each of its handlers replaces the whole state. */
const priceList = (declared?: string, more = '') =>
  classCode(`import { comet, migrations } from 'halley-dht/object'
  export default class Prices {
    ${declared === undefined ? '' : `static migrations = migrations({ ${declared} })`}
    name = ''
    onPut() { return { name: 'new' } }
    onUpdate(incoming) { return { ...incoming } }
    reset() { for (const field of Object.keys(this)) delete this[field]; this.name = '' }
    add(key, price) { comet.rows.put(key, price) }
    prices() { return comet.rows.list().map(({ value }) => value) }
    ${more}
  }`)

interface PriceList {
  reset(): void
  add(key: string, price: number): void
  prices(): number[]
}

/**
 * Deploys `first`, and stores the prices 1, 2 and 3. `settled` reads them once the class is
 * current.
 */
async function priced(t: TestContext, first: string) {
  const network = await createTestNetwork({ nodes: 1, n: 1, r: 1, w: 1, story: false })
  t.after(() => network.close())
  const node = network.nodes[0]!
  const deploy = (code: string) => node.classes.deploy('prices', { code })
  await deploy(first)
  const list = node.object<PriceList>('prices', 'a')
  for (const price of [1, 2, 3]) await list.add(`item${price}`, price)
  const settled = async (): Promise<number[]> => {
    await network.until(async () => (await node.classes.list())[0]?.state === 'current')
    return list.prices()
  }
  return { node, list, deploy, settled }
}

test('no handler makes a migration run again, or not at all, whenever it replaces the state', async (t) => {
  const [without, first, second] = [
    await priceList(),
    await priceList(CENTS),
    await priceList(CENTS, 'x() {}')
  ]
  const { node, list, deploy, settled } = await priced(t, without)
  const replace = async (progress: object) => {
    await node.ordered.put('prices/a', {
      value: { name: 'forged', '#halley:migrations': { ...progress } },
      update: true
    })
    await Promise.all([list.reset(), list.add('item1', (await list.prices())[0]!)])
    await node.ordered.put('prices/a', { value: { name: 'plain' }, update: true })
  }
  await node.ordered.put('prices/a', {
    value: { name: 'forged', '#halley:migrations': { cents: true } },
    update: true
  })
  await deploy(first)
  assert.deepEqual(await list.prices(), [100, 200, 3])
  await replace({})
  assert.deepEqual(await settled(), [100, 200, 300])
  const later = node.object<PriceList>('prices', 'b')
  await later.add('item', 400)
  for (const code of [second, without, first]) {
    await replace({ cents: 'item1' })
    await deploy(code)
    assert.deepEqual([await settled(), await later.prices()], [[100, 200, 300], [400]])
  }
})

test('the progress is in no list of fields, and a call that reads writes nothing', async (t) => {
  const withLog = (declared?: string) =>
    classCode(`import { comet, migrations } from 'halley-dht/object'
    export default class Prices {
      ${declared === undefined ? '' : `static migrations = migrations({ ${declared} })`}
      seen = []
      onPut() { this.seen.push(Object.keys(this)) }
      onUpgrade(previous) { this.seen.push(Object.keys(this), Object.keys(previous)) }
      add(key, price) { comet.rows.put(key, price) }
      prices() { return comet.rows.list().map(({ value }) => value) }
      show() { return [...new Set(this.seen.flat()), ...Object.keys(this), ...Object.keys({ ...this })] }
      nested() { return { it: this } }
    }`)
  const noting =
    'cents: { batch: 1, each({ key, value }, it) { it.seen.push(Object.keys(it)); comet.rows.put(key, value * 100) } }'
  const { node, deploy, settled } = await priced(t, await withLog('first: { each() {} }'))
  for (const declared of [noting, undefined, noting]) {
    await deploy(await withLog(declared))
    assert.deepEqual(await settled(), [100, 200, 300])
    const shown = await node.classes.call('prices', 'a', 'show', [])
    const nested = await node.classes.call('prices', 'a', 'nested', [])
    assert.deepEqual(shown.value, ['seen', 'seen', 'seen'])
    assert.doesNotMatch(JSON.stringify(nested.value), /halley/)
    assert.equal(nested.revision, shown.revision)
  }
})

// The class has the migration `cents`, and an onPut that returns a state, which loses the progress.
const RELEASED = readFileSync(
  new URL('../../releases/released/programs/prices-be430ab1.txt', import.meta.url),
  'utf8'
)

test('an instance whose progress stored code has lost does not migrate again', async (t) => {
  const { deploy, settled } = await priced(t, RELEASED)
  await deploy(await priceList(CENTS))
  assert.deepEqual(await settled(), [1, 2, 3])
})

test('stored code keeps the progress of migrations that it does not declare', async (t) => {
  const { deploy, settled } = await priced(t, await priceList())
  const both = await priceList(
    `double: { batch: 1, each: ({ key, value }) => comet.rows.put(key, value * 2) }, ${CENTS}`
  )
  for (const code of [both, RELEASED, both]) await deploy(code)
  assert.deepEqual(await settled(), [200, 400, 600])
})

test('a wrong declaration is refused at the deploy', async (t) => {
  const { node } = await filled(t, 0)
  await assert.rejects(
    node.classes.deploy('shop', { code: await shop("a: { prefx: 'a', each() {} }") }),
    /may have prefix/
  )
  await assert.rejects(
    node.classes.deploy('other', { code: await shop(MOVE, 'onMerge() {}') }),
    /only an ordered class/
  )
})
