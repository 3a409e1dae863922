// A method does what its author wrote, or the call fails: no error is swallowed, and no value is
// dropped or changed unnoticed.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { AnyClass } from '@halley/aso/remote'
import type { HalleyError } from 'halley'
import { createTestNetwork } from '../../../packages/measuring/testing/src/index.ts'
import { classCode } from '../../support/class-code.ts'

/**
 * Has a group of methods for each test. `VALUES` makes unusual values by name, and `give`, `keep`,
 * `row`, `pass` and `post` put one into a reply, the state, a row, a message or a webhook.
 */
const SHOP = `import { comet, Refusal } from 'halley-dht/object'
class Money { cents = 1; plus() {} }
class Secret { #key = 1 }
class Point { x = 1 }
const VALUES = {
  money: () => new Money(), secret: () => new Secret(), point: () => new Point(), url: () => new URL('http://a/'),
  form: () => new URLSearchParams({ amount: '12 50' }),
  links() {
    const [link, form] = [new URL('http://a/?b=%20#c'), VALUES.form()]
    const changed = new URL(link)
    changed.searchParams.append('d', 'é')
    return [link, link, changed, new Map([[1, form]]), link.searchParams]
  },
  list: () => new Intl.ListFormat(), map: () => new WeakMap(), keys: () => new Map().keys(), nan: () => 0 / 0
}
export default class Shop {
  static senders = { take: ['shop'], need: ['shop'] }
  balance = 100
  items = []
  files = {}
  read() { return this }

  async #check(amount) { if (amount > this.balance) throw new Refusal('TOO_MUCH', 'too much') }
  withdraw(amount) { this.#check(amount); this.balance -= amount; comet.webhook('out', {}) }
  payAll(amounts) { amounts.forEach(async (amount) => { await this.#check(amount); this.balance -= amount }) }
  async careful(amount) { const checked = this.#check(amount); await 1; await 2; return checked.catch(({ code }) => code) }

  open(name) { delete this.files[name]; this.files[name] = true }
  names() { return Object.keys(this.files).join('') }

  page(after: string | undefined) { return after ?? 'first' }
  kinds(a?: string | null, b?: unknown) { return JSON.stringify([a, b].map((one) => one === undefined ? 'none' : one)) }

  take(...args) { this.items.push(args.map((arg) => arg === undefined ? 'none' : arg)) }
  need(one: unknown) { this.items.push(typeof one) }
  deal(to) {
    const card = { number: 0 }
    for (card.number of [1, 2]) comet.send(to).take(card)
    comet.send(to).take(undefined, null, { $undefined: true })
    comet.send(to).need(undefined)
    const cards = [card]
    comet.webhook('out', { body: { cards } })
    cards.length = 0
  }

  give(name) { return { it: VALUES[name]() } }
  keep(name) { this.items.push(VALUES[name]()) }
  both() { this.keep('money'); this.keep('list') }
  row(name) { comet.rows.put('a', { it: VALUES[name]() }) }
  rowOf() { return comet.rows.get('a') }
  pass(name) { comet.send('shop/nobody').take(1, VALUES[name]()) }
  post(name) { comet.webhook('out', { body: VALUES[name]() }) }

  fail() { console.log('before', Promise.resolve()); throw new Error('no') }
  spin() { console.log('spinning'); for (;;) this.balance++ }
  invalid() { comet.log('counting'); this.balance = 0 / 0 }
}`

const webhooks: unknown[] = []
const network = await createTestNetwork({
  nodes: 1,
  n: 1,
  story: false,
  webhooks: { out: { receive: ({ body }) => void webhooks.push(body) } }
})
after(() => network.close())
const node = network.nodes[0]!
await node.classes.deploy('shop', { code: await classCode(SHOP) })

const call = (id: string, method: string, ...args: unknown[]) =>
  node.object<AnyClass>('shop', id)[method]!(...args)
const stateOf = async (id: string) =>
  (await call(id, 'read')) as { balance: number; items: unknown[] }

test('a rejection that nothing handles fails the call, which then changes nothing', async () => {
  await assert.rejects(call('a', 'withdraw', 500), { code: 'TOO_MUCH', message: 'too much' })
  await assert.rejects(call('a', 'payAll', [10, 500, 20]), { code: 'TOO_MUCH' })
  await network.advance('1s')
  assert.deepEqual([(await stateOf('a')).balance, webhooks], [100, []])
  assert.equal(await call('a', 'careful', 500), 'TOO_MUCH')
  await call('a', 'payAll', [10, 20])
  assert.equal((await stateOf('a')).balance, 70)
})

test('another order of keys is stored', async () => {
  for (const name of 'abca') await call('b', 'open', name)
  assert.equal(await call('b', 'names'), 'bca')
})

test('undefined and null arrive as they were passed', async () => {
  assert.equal(await call('c', 'page', undefined), 'first')
  assert.equal(await call('c', 'kinds', undefined, null), '["none",null]')
  assert.equal(await call('c', 'kinds', null, undefined), '[null,"none"]')
  for (const lookalike of [{ $undefined: true }, { $undefined: { $undefined: true } }])
    assert.equal(await call('c', 'kinds', 'a', lookalike), JSON.stringify(['a', lookalike]))
})

test('a call takes its arguments as they are when it is made', async () => {
  const list = [1]
  const called = call('c', 'kinds', 'a', list)
  list.push(2)
  assert.equal(await called, '["a",[1]]')
})

test('messages and webhooks carry their values as they were when they were sent', async () => {
  await call('d', 'deal', 'shop/e')
  await network.advance('2s')
  assert.deepEqual((await stateOf('e')).items, [
    [{ number: 1 }],
    [{ number: 2 }],
    ['none', null, { $undefined: true }],
    'undefined'
  ])
  assert.deepEqual(webhooks.splice(0), [{ cards: [{ number: 2 }] }])
})

test('what is no value is refused with its place', async () => {
  const places = {
    give: 'the reply.it',
    keep: 'the state.items[0]',
    row: 'the row.it',
    pass: 'the message take: arguments[1]',
    post: 'the webhook out: options.body'
  }
  const refused = (method: string, name: string, text: string) =>
    assert.rejects(call('f', method, name), ({ code, message }: HalleyError) => {
      assert.ok(
        code === 'VALUE_INVALID' && message.includes(text),
        `${method} ${name}: ${code} ${message}`
      )
      return true
    })
  const kinds = {
    list: 'an instance of ListFormat',
    map: 'an instance of WeakMap',
    secret: 'an instance of Secret, which would lose its private fields',
    keys: 'an iterator',
    nan: 'NaN'
  }
  for (const [method, place] of Object.entries(places))
    for (const [name, kind] of Object.entries(kinds))
      await refused(method, name, `${place} is ${kind}`)
})

test('an instance of a class becomes a plain object, and the log says once what it loses', async () => {
  const warnings = (id: string) =>
    network.ordered.logs(`shop/${id}`).map(({ text }) => text.split(';')[0])
  await call('h', 'keep', 'point')
  assert.deepEqual(await call('h', 'give', 'money'), { it: { cents: 1 } })
  assert.deepEqual(warnings('h'), [])
  for (const id of ['h', 'h', 'i']) await call(id, 'keep', 'money')
  assert.deepEqual(await call('h', 'give', 'url'), { it: 'http://a/' })
  assert.deepEqual((await stateOf('h')).items, [{ x: 1 }, { cents: 1 }, { cents: 1 }])
  assert.deepEqual(warnings('h'), [
    'halley warning: the state.items[1] is an instance of Money, which loses its methods and all else that it inherits'
  ])
  assert.deepEqual(warnings('i'), [])
  await network.advance('10m')
  await call('i', 'keep', 'money')
  assert.equal(warnings('i').length, 1)
  await assert.rejects(call('i', 'both'), { message: /items\[3\] is an instance of ListFormat/ })
})

test('a URL and URLSearchParams keep their text, and are posted as a form', async () => {
  const texts = [
    'http://a/?b=%20#c',
    'http://a/?b=%20#c',
    'http://a/?b=+&d=%C3%A9#c',
    new Map([[1, 'amount=12+50']]),
    'b=+'
  ]
  for (const method of ['keep', 'row']) await call('j', method, 'links')
  assert.deepEqual((await stateOf('j')).items, [texts])
  for (const given of [await call('j', 'rowOf'), await call('j', 'give', 'links')])
    assert.deepEqual(given, { it: texts })
  await network.advance('5s')
  webhooks.length = 0
  for (const name of ['form', 'url']) await call('j', 'post', name)
  await network.advance('5s')
  assert.deepEqual(webhooks.sort(), ['amount=12+50', 'http://a/'])
})

test('the log keeps the lines of a call that fails, and it names the method like the error', async () => {
  await assert.rejects(call('g', 'fail'), { code: 'METHOD_THREW', message: 'no' })
  await assert.rejects(call('g', 'spin'), { code: 'INSTRUCTIONS_EXCEEDED', message: /^spin / })
  await assert.rejects(call('g', 'invalid'), { code: 'VALUE_INVALID', message: /^invalid: / })
  const lines = network.ordered.logs('shop/g')
  assert.deepEqual(
    lines.map(({ method, text, failed }) => `${method} ${failed ? /^\w+: \w+/.exec(text) : text}`),
    [
      'fail before Promise {}',
      'fail HANDLER_THREW: fail',
      'spin spinning',
      'spin INSTRUCTIONS_EXCEEDED: spin',
      'invalid counting',
      'invalid VALUE_INVALID: invalid'
    ]
  )
  assert.doesNotMatch(JSON.stringify(lines), /onGet/)
})
