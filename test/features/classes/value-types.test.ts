// Dates, maps and sets wherever a class can have a value.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * An auction lot. Its timer fires at `endsAt`, and sends a message and a webhook. `heard` collects
 * the answer to that message. `spoil` makes a value that cannot be stored.
 */
const lotSource = (members = '') => `import { comet } from 'halley-dht/object'
interface Bid { amount: number; at: Date }
class Tally extends Map { total() {} }
export default class Lot {
  static senders = { hear: ['lot'] }
  bids = new Map<string, Bid>()
  #watchers = new Set<string>()
  endsAt?: Date
  heard: unknown[] = []
  open(endsAt: Date) { this.endsAt = endsAt; comet.setTimer('close', { at: endsAt }) }
  bid(user: string, amount: number) {
    this.bids.delete(user)
    this.bids.set(user, { amount, at: new Date() })
    this.#watchers.add(user)
  }
  tag(tags: ReadonlySet<string>, prices?: Record<string, number>) { return tags.size }
  view() { return { bids: this.bids, watchers: this.#watchers, endsAt: this.endsAt, heard: this.heard } }
  archive() { comet.rows.put('bids', this.bids); return comet.rows.list()[0].value.get('ann').at }
  hear(watchers: Set<string>) { return new Map([[watchers, new Date(7)]]) }
  onAnswer({ value, context }) { this.heard.push(value, context) }
  onTimer() {
    comet.send('lot/other', { context: new Set([1n]) }).hear(this.#watchers)
    comet.webhook('out', { body: { amounts: new Map([['ann', 5]]), watchers: this.#watchers, endsAt: this.endsAt } })
  }
  spoil(how: string) {
    if (how === 'cycle') this.bids.set('self', this.bids)
    if (how === 'date') this.endsAt = new Date('soon')
    if (how === 'timer') comet.setTimer('close', { at: new Date('soon') })
    if (how === 'subclass') this.heard.push(new Set([new Tally()]))
  }
  ${members}
}`

interface Lot {
  open(endsAt: Date): void
  bid(user: string, amount: number): void
  tag(tags: ReadonlySet<string>, prices?: Record<string, number>): number
  view(): {
    bids: Map<string, { amount: number; at: Date }>
    watchers: Set<string>
    endsAt?: Date
    heard: unknown[]
  }
  archive(): Date
  spoil(how: string): void
}

const bodies: unknown[] = []
const network = await createTestNetwork({
  nodes: 3,
  webhooks: { out: { receive: ({ body }) => void bodies.push(body) } }
})
after(() => network.close())
const [a, b] = [network.nodes[0]!, network.nodes[1]!]
await a.classes.deploy('lot', { code: await classCode(lotSource()) })

test('they are kept in fields and rows, in their order, and pass through messages, timers and webhooks', async () => {
  const lot = a.object<Lot>('lot', 'vase')
  const endsAt = new Date(network.time + 60_000)
  await lot.open(endsAt)
  for (const user of ['ann', 'ben', 'ann']) await lot.bid(user, 5)
  const { bids, watchers } = await b.object<Lot>('lot', 'vase').view()
  assert.deepEqual(
    [[...bids.keys()], [...watchers]],
    [
      ['ben', 'ann'],
      ['ann', 'ben']
    ]
  )
  assert.ok(bids.get('ann')!.at < endsAt)
  assert.deepEqual(await lot.archive(), bids.get('ann')!.at)
  await network.advance('58s')
  assert.deepEqual(bodies, [])
  await network.advance('5s')
  assert.deepEqual(bodies, [
    { amounts: { ann: 5 }, watchers: ['ann', 'ben'], endsAt: endsAt.toISOString() }
  ])
  assert.deepEqual((await lot.view()).heard, [new Map([[watchers, new Date(7)]]), new Set([1n])])
})

test('arguments are copied at once and checked, and ISO text stands for a Date', async () => {
  const lot = a.object<Lot>('lot', 'chair')
  const tags = new Set(['oak'])
  const sizes = Promise.all([lot.tag(tags), lot.tag(tags)])
  tags.add('old')
  assert.deepEqual(await sizes, [1, 1])
  await lot.open('2999-01-31T12:00:00+01:00' as never)
  assert.deepEqual((await lot.view()).endsAt, new Date('2999-01-31T11:00:00Z'))
  const wrong = { code: 'ARGUMENTS_INVALID' }
  for (const endsAt of ['soon', '2999-02-30', '2999-01-31T12:00', 1e20, {}])
    await assert.rejects(lot.open(endsAt as never), wrong)
  for (const given of [[1], new Set([1]), new Map()])
    await assert.rejects(lot.tag(given as never), wrong)
  await assert.rejects(lot.tag(tags, new Map() as never), wrong)
})

test('what cannot be stored fails its call, with the place, and changes nothing', async () => {
  const lot = a.object<Lot>('lot', 'clock')
  await lot.bid('ann', 1)
  const before = await lot.view()
  for (const [how, message] of Object.entries({
    cycle: /bids\.values\(\)\[1\] contains itself/,
    date: /endsAt is an invalid Date/,
    timer: /got an invalid Date/,
    subclass: /heard\[0\]\.values\(\)\[0\] is an instance of \w+, which would lose its methods/
  }))
    await assert.rejects(lot.spoil(how), { message })
  await assert.rejects(lot.open(new Date(Number.NaN)), {
    code: 'VALUE_INVALID',
    message: /an invalid Date/
  })
  assert.deepEqual(await lot.view(), before)
})

test('onUpgrade sees the previous ones unchanged while it changes its own', async () => {
  const lot = a.object<Lot>('lot', 'lamp')
  await lot.bid('ann', 1)
  const upgrade = `since = new Date(3)
    onUpgrade(previous) { this.bids.clear(); this.heard.push([...previous.bids.keys()], this.since) }`
  await a.classes.deploy('lot', { code: await classCode(lotSource(upgrade)) })
  await network.advance('1s')
  const { bids, heard } = await lot.view()
  assert.deepEqual([bids, heard], [new Map(), [['ann'], new Date(3)]])
})

test('onMerge combines the sets of both sides of a partition', async () => {
  const source = `export default class Cart {
    items = new Set<string>()
    add(item: string) { this.items.add(item) }
    read() { return this.items }
    onMerge(siblings) { return { items: new Set(siblings.flatMap(({ state }) => [...state.items]).sort()) } }
  }`
  await using split = await createTestNetwork({ nodes: 2, n: 2, r: 1, w: 1 })
  await split.nodes[0]!.classes.deploy('cart', { code: await classCode(source) })
  await split.advance('1s')
  const carts = split.nodes.map((node) =>
    node.object<{ add(item: string): void; read(): Set<string> }>('cart', 'ann')
  )
  await carts[0]!.add('cup')
  split.partition([split.nodes[0]!])
  await carts[0]!.add('tea')
  await carts[1]!.add('jam')
  split.heal()
  await split.advance('5m')
  for (const cart of carts) assert.deepEqual([...(await cart.read())], ['cup', 'jam', 'tea'])
})
