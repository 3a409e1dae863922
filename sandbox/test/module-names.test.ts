// Changes that a handler makes through a module variable are stored or refused, never lost
// silently. Locales are honoured or refused.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createSandbox, type Value } from '../src/index.ts'
import { code, event, reply } from './support.ts'

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

/** The state after 'tea' was put, or why that failed. */
async function updated(
  source: string,
  state: Value = { items: ['milk'] }
): Promise<Value | undefined> {
  const outcome = await sandbox.invoke({
    code: source,
    state,
    event: event('update', { incoming: 'tea' })
  })
  return outcome.ok ? outcome.state : `${outcome.error.code}: ${outcome.error.message}`
}

test('the default export is `this`, by whatever name a handler reaches it', async () => {
  for (const source of [
    'const cart = { items: [], onUpdate (item) { cart.items.push(item) } }; export default cart',
    'const cart = { items: [], onUpdate: (item) => { cart.items = [...cart.items, item] } }; export { cart as default }',
    'const cart = { items: [], add (item) { this.items.push(item) }, onUpdate: (item) => { cart.add(item); return cart } }; export default cart',
    'export default (() => { const self = { items: [], onUpdate (item) { self.items.push(item) } }; return self })()',
    'const cart = Object.freeze({ items: [], onUpdate (item) { this.items.push(item) } }); export default cart',
    'export default new Proxy({ items: [], onUpdate (item) { this.items.push(item) } }, { set () { throw 1 }, deleteProperty () { throw 1 } })',
    'Object.defineProperty(Object.prototype, "items", { set () { for (;;); } }); const cart = { onUpdate (item) { cart.items.push(item) } }; export default cart'
  ]) {
    // From the third time on, the state comes from the cache.
    for (let round = 0; round < 3; round++)
      assert.deepEqual(await updated(source), { items: ['milk', 'tea'] }, source)
  }
})

test('by its name, the object has the stored state and nothing else', async () => {
  const source =
    'const cart = { items: [], gone: 1, onGet: () => [cart.items, Object.keys(cart)] }; export default cart'
  for (const items of [['a'], ['a'], ['a'], ['b']]) {
    const outcome = await sandbox.invoke({ code: source, state: { items }, event: event('get') })
    assert.deepEqual(outcome.ok && [outcome.reply, outcome.stateChanged], [
      [items, ['items']],
      false
    ])
  }
})

test('a locale or options that would be ignored throw', async () => {
  for (const call of [
    '(1234.5).toLocaleString("de-DE")',
    '(5).toLocaleString("en-US", { style: "currency", currency: "EUR" })',
    '(5n).toLocaleString(["fr"])',
    '[1].toLocaleString("de")',
    'new Date(0).toLocaleDateString("en-GB")',
    'new Date(0).toLocaleTimeString(undefined, { timeZone: "Asia/Tokyo" })',
    '"i".toLocaleUpperCase("tr")',
    '"ä".localeCompare(String("z"), "de")',
    '"a10".localeCompare("a9", undefined, { numeric: true })'
  ])
    assert.equal(
      await reply(sandbox, `try { ${call} } catch (error) { return error.code }`),
      'ARGUMENT_INVALID',
      call
    )
  for (const call of [
    '(5).toLocaleString()',
    'new Date(0).toLocaleDateString("en-US", { timeZone: "UTC" })',
    '"ä".toLocaleUpperCase("de-DE")',
    '"a".localeCompare("b", "en")'
  ])
    assert.equal(await code(sandbox, `return ${call}`), 'ok', call)
  assert.deepEqual(
    await reply(sandbox, 'return ["b".localeCompare("a", "en"), "A".toLocaleLowerCase()]'),
    [1, 'a']
  )
})
