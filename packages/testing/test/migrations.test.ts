// Migrations of many rows, in a simulated cluster with the real sandbox.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { classCode } from '../../../test/support/class-code.ts'
import { createTestNetwork } from '../src/index.ts'

interface Shop {
  fill(from: number, count: number, padding?: number): void
  census(): { old: number; moved: number; seen: number; pending: string[] }
  remind(): void
  reminders(): number
}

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
  assert.deepEqual(await instance.census(), { old: 0, moved: 10_000, seen: sumBelow(10_000), pending: [] })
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
  assert.deepEqual([(await instance.census()).seen, await instance.reminders()], [sumBelow(600), 1])
  assert.equal((await node.classes.status('shop')).failingTimers[0]?.name, 'halley:migration')
  await node.classes.deploy('shop', { code: await shop(MOVE, timers) })
  await network.advance('20s')
  assert.deepEqual(await instance.census(), { old: 0, moved: 1_000, seen: sumBelow(1_000), pending: [] })
})

test('a rollback stops a migration, and it begins anew when it returns', async (t) => {
  const { network, node, instance } = await filled(t, 1_000)
  const counting = 'count: { each(_, shop) { shop.seen++ } }'
  await node.classes.deploy('shop', { code: await shop(counting) })
  assert.equal((await instance.census()).seen, 200)
  await node.classes.rollback('shop')
  await network.advance('20s')
  assert.equal((await instance.census()).seen, 200)
  assert.equal((await node.classes.status('shop')).timersFailing, 0)
  await node.classes.deploy('shop', { code: await shop(counting) })
  await network.advance('20s')
  assert.equal((await instance.census()).seen, 1_200)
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
