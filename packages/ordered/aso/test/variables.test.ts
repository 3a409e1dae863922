// Tests that in a bundle, a change to a variable of the author's files fails the call. Packages and
// Halley's own code keep theirs.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bundled, failed, instanceOf, run } from './support.ts'

/**
 * Each `change…` method changes another kind of variable of the author. `usePackages` changes only
 * those of packages.
 */
const LEDGER = {
  'ledger.ts': `import { comet } from 'halley-dht/object'
    import { Lru, count, makeBound, makeLazy, makeParser, next, stats } from 'counting'
    import legacy from 'legacy'
    import { Base, nextId, seen } from './ids.ts'
    import * as ids from './ids.ts'
    import table from './table.json'
    const DEFAULTS = { tags: [] as string[] }
    const [lru, parser, rows] = [new Lru(), makeParser(), comet.rows.within('a/')]
    const ownWithText = { text: 'é😀', pattern: /😀/u, n: 0 }
    const [bound, lazy] = [makeBound(), makeLazy()]
    let made = 0
    class Entry { id = made++ }
    class Plain { static all: number[] = [] }
    export default class Ledger extends Base {
      static next = 1
      static #count = 0
      settings = DEFAULTS
      constructor() { super(); this.settings.tags.push('new') }
      tag(tag: string) { this.settings.tags.push(tag); return [this.settings.tags, DEFAULTS.tags] }
      usePackages() {
        lru.set(bound() + lazy.one)
        return [next(), count, stats.calls, parser.parse(), legacy.next(), typeof rows, Object.keys(ids).length]
      }
      changeStatic() { Ledger.next++ }
      changePrivate() { Ledger.#count++ }
      changeInherited() { Base.total++ }
      changeImported() { nextId() }
      changeSet() { seen.add(1) }
      changeJson() { table.rows.push(1) }
      changeInField() { new Entry() }
      changePlain() { Plain.all.push(1) }
      changeOwn() { ownWithText.n++ }
    }`,
  'ids.ts': `let lastId = 0
    export const nextId = () => ++lastId
    export const seen = new Set<number>()
    export class Base { static total = 0 }`,
  'table.json': '{ "rows": [] }',
  'node_modules/counting/index.js': `export let count = 0
    export const stats = { calls: 0 }
    export const next = () => { stats.calls++; return ++count }
    export class Lru { items = []; set(item) { this.items.push(item) } }
    export const makeBound = () => function () { return ++this.n }.bind({ n: 0 })
    export const makeLazy = () => new Proxy({}, { get: (known, name) => (known[name] ??= 1) })
    export const makeParser = () => ({ at: 0, parse() { return ++this.at } })`,
  'node_modules/legacy/index.js': 'module.exports = { n: 0, next() { return ++this.n } }'
}

test("a change to a variable of any of the author's files fails the call", async (t) => {
  const ledger = await instanceOf(await bundled(t, LEDGER))
  for (const [method, name] of Object.entries({
    changeStatic: 'Ledger.next',
    changePrivate: 'Ledger.#count',
    changeInherited: 'Base.total',
    changeImported: 'lastId',
    changeSet: 'seen',
    changeJson: 'table_default',
    changeInField: 'made',
    changePlain: 'Plain.all',
    changeOwn: 'ownWithText'
  })) {
    const { code, message } = failed(await ledger.attempt(method))
    assert.deepEqual([code, message.split('`')[1]], ['VALUE_INVALID', name], message)
  }
})

test('packages keep their counters, and a constant serves as an initial value', async (t) => {
  const ledger = await instanceOf(await bundled(t, LEDGER))
  assert.deepEqual(await ledger.call('usePackages'), [1, 1, 1, 1, 1, 'object', 3])
  assert.deepEqual(await ledger.call('tag', 'old'), [['new', 'old'], []])
})

test('a constant serves as the value of a private field', async (t) => {
  const source = `const NONE = []
    export default class { #tags; tag(tag) { (this.#tags ??= NONE).push(tag); return this.#tags } }`
  const item = await instanceOf(await bundled(t, { 'item.js': source }))
  assert.deepEqual(await item.call('tag', 'new'), ['new'])
})

test('loading a file with import() changes no variable', async (t) => {
  const code = await bundled(t, {
    'shop.ts': `let calls = 0
      export default class {
        async price() { return (await import('./prices.ts')).PRICES.tea }
        count() { calls++ }
      }`,
    'prices.ts': 'export const PRICES = { tea: 3 }'
  })
  const shop = await instanceOf(code)
  assert.equal(await shop.call('price'), 3)
  assert.match(failed(await shop.attempt('count')).message, /changed `calls`/)
})

test('a query function follows the rule too', async (t) => {
  const code = await bundled(t, {
    'a.ts': `import { indexes } from 'halley-dht/object'
      export default class Item {
        static indexes = indexes({ byName: { key: ['name'] } })
        static calls = 0
        name = ''
        static async read() { return this.calls }
        static async note() { this.calls++ }
      }`
  })
  const query = (name: string) =>
    run(code, { caller: { id: 'alice', payload: [name] } }, { hidden: [] }, 'item/')
  assert.ok((await query('read')).ok)
  assert.match(failed(await query('note')).message, /^the code changed `Item\.calls`/)
})
