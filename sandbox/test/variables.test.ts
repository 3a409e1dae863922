// An event fails if it changes a static field or a module's variable, or would store an instance
// without its private fields.
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { createSandbox, type Invocation } from '../src/index.ts'
import { event } from './support.ts'

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

/** The error's message, or else the reply. */
async function get(head: string, body: string, more: Partial<Invocation> = {}): Promise<unknown> {
  const code = `${head}\nexport default { async onGet() { ${body} } }`
  let outcome = await sandbox.invoke({ code, event: event('get'), ...more })
  while (outcome.ok && outcome.chain !== undefined) {
    const results = outcome.actions.map((action) => ({
      id: 'id' in action ? action.id : 0,
      ok: true as const
    }))
    outcome = await sandbox.resume(outcome.chain, results)
  }
  return outcome.ok ? outcome.reply : `${outcome.error.code}: ${outcome.error.message}`
}

// Handlers that change a variable of the module. Each row has the name that the error gives, the
// module's code and the handler's body.
const DISCARDED = [
  ['n', 'let n = 1', 'n++'],
  ['n', 'var n', 'n ??= {}'],
  ['n', 'let n = 1', 'n++; await comet.get("a"); await comet.get("b")'],
  ['n', 'const next = ((n) => () => n++)(5)', 'next()'],
  ['n', 'let n = 1; class A { id = n++ }', 'new A()'],
  ['text', 'let text = "a".repeat(9)', 'text = null; text = "b".repeat(9)'],
  ['A.n', 'class A { static n = 1 }', 'A.n++'],
  ['A.n', 'class A {}', 'A.n = 1'],
  ['A.#n', 'class A { static #n = 1; static next() { this.#n++ } }', 'A.next()'],
  ['A.all', 'class A { static all = [] }', 'A.all.push(1)'],
  ['f.calls', 'function f() { f.calls++ }; f.calls = 0', 'f()'],
  ['it', 'const it = new Map()', 'it.set(1, 2)'],
  ['it', 'const it = new Map([[1, 2]])', 'it.set(1, 3)'],
  ['it', 'const it = new Map([[1, { n: 0 }]])', 'it.get(1).n++'],
  ['it', 'const it = new Set([1])', 'it.clear()'],
  ['it', 'const it = []', 'it.push(1)'],
  ['it', 'const it = [2, 1]', 'it.sort()'],
  ['it', 'const it = []', 'it[1000] = 1'],
  ['it', 'const it = Array(5000).fill(0)', 'it[4321]++'],
  [
    'it',
    'const it = Array(5000).fill(0)',
    'it[4321]++; await comet.get("a"); await comet.get("b")'
  ],
  ['it', 'const it = { a: { b: [{}] } }', 'it.a.b[0].c = 1'],
  ['it', 'const it = { a: 1 }', 'delete it.a'],
  ['it', 'const it = Object.create(null)', 'it[7] = 1'],
  ['it', 'const it = Object.freeze({ all: [] })', 'it.all.push(1)'],
  ['it', 'const it = new Date(0)', 'it.setFullYear(2000)'],
  ['it', 'const it = new Uint8Array(3)', 'it[2] = 1'],
  ['it', 'const it = new (class { #n = 0; next() { this.#n++ } })()', 'it.next()'],
  ['it', 'const it = new Proxy({}, {})', 'it.n = 1'],
  ['it', 'const it = function () { this.n++ }.bind({ n: 0 })', 'it()'],
  ['it', 'const it = (function* () { yield 1 })()', 'it.next()'],
  ['it', 'const it = (function* () { for (let n = 0; ; ) yield n++ })(); it.next()', 'it.next()'],
  ['it', 'Array.prototype.toLocaleString; const it = []', 'it.push(1)'],
  ['it', 'const it = { n: 0 }', 'it.n++; this.copy = { ...it }; return it'],
  ['b', 'const a = { odd: 1 }, b = { odd: 1 }', 'this.a = a; a.x = 1; b.y = 1'],
  ['a', 'const a = { odd: 1 }, b = { odd: 1 }', 'this.odd = a.odd; this.b = b; b.x = 1; a.y = 1']
] as const

test('a change that would be discarded fails, and the error names the variable', async () => {
  // The later runs start from an image with the state.
  for (const [name, head, body] of DISCARDED)
    for (let run = 0; run < 3; run++) {
      const message = String(await get(head, body))
      assert.ok(
        message.startsWith(`VALUE_INVALID: the code changed \`${name}\`, `),
        `${head}; ${body}: ${message}`
      )
    }
})

// Handlers that must not be refused. Each row has the module's code and the handler's body.
const HARMLESS = [
  [
    'const table = []; for (let n = 0; n < 9; n++) table.push({ n })',
    'table.map(({ n }) => n).sort()'
  ],
  ['const word = /a/g', 'word.test("aa")'],
  ['const decoder = new TextDecoder()', 'decoder.decode(new Uint8Array([0xc3]), { stream: true })'],
  ['let depth = 0', 'depth++; await comet.get("a"); depth--'],
  ['const it = { a: 1 }', 'it.b = 1; delete it.b; Object.freeze(it)'],
  ['const it = new Map([[1, 2]])', 'for (const one of it) it.get(one); it.set(2, 1); it.delete(2)'],
  ['const it = []', 'it.push(1); it.pop()'],
  ['const it = [1, {}]', 'Object.freeze(it)'],
  ['const root = globalThis, host = comet', 'root.n = host.hash("a"); root.local.n = 1'],
  ['const known = new WeakMap()', 'known.set(this, 1)'],
  ['function Point() { this.x = 1 }', 'new Point().x++'],
  ['const counter = () => { let n = 0; return () => n++ }', 'counter()()'],
  ['const DEFAULTS = { n: 0 }', 'this.settings = DEFAULTS; this.settings.n++'],
  [
    'const DEFAULTS = { tags: [] }',
    'this.all = new Map([[1, { ...DEFAULTS }]]); this.all.get(1).tags.push(1)'
  ],
  ['const NONE = new Uint8Array(1)', 'local.bytes = NONE; local.bytes[0]++'],
  ['', 'local.n = 1; comet.cached("it", () => []).push(1)']
] as const

test('constants, defaults and changes that are undone are harmless', async () => {
  for (const [head, body] of HARMLESS)
    assert.equal(await get(head, `${body}; return 1`), 1, `${head}; ${body}`)
})

test('a variable that holds initial data is not the state', async () => {
  for (const code of [
    'const items = []; export default { items, n: 0, onUpdate (item) { items.push(item); this.n++ } }',
    'const state = { items: [] }; export default { ...state, onUpdate (item) { state.items.push(item) } }',
    'const cart = Object.freeze({ items: [], onUpdate (item) { cart.items.push(item) } }); export default cart'
  ]) {
    const outcome = await sandbox.invoke({
      code,
      state: { items: [], n: 0 },
      event: event('update', { incoming: 1 })
    })
    assert.match(
      outcome.ok ? '' : outcome.error.message,
      /^the code changed `(items|state|cart)`/,
      code
    )
  }
})

test('in a bundle without a source map, no variable counts as the author’s', async () => {
  assert.equal(await get('// halley bundle\nlet n = 1', 'return n++'), 1)
})

const CLASSES = `class Money { #cents = 5 }
class Price { #cents = 5; currency = 'EUR' }
class Helped { n = 1; #help() {} }`

test('an instance that would lose private fields is neither stored nor sent', async () => {
  for (const body of [
    'this.it = [new Money()]',
    'this.it = new Price()',
    'local.it = new Price()',
    'await comet.put("key", { it: new Price() })',
    'this.a = new URL("http://a.example"); this.it = new Price()',
    'return new Money()'
  ])
    assert.match(
      String(await get(CLASSES, body)),
      /^VALUE_INVALID: .* is an instance of (Money|Price), which would lose its private fields; use a plain object/,
      body
    )
})

test('a reply may hide private fields behind public ones, and private methods hold no data', async () => {
  assert.deepEqual(await get(CLASSES, 'return new Price()'), { currency: 'EUR' })
  assert.deepEqual(await get(CLASSES, 'comet.answer(new Price())'), { currency: 'EUR' })
  assert.deepEqual(await get(CLASSES, 'this.it = new Helped(); return this'), { it: { n: 1 } })
})

test('initial data with private fields fails a put, but an object that exists still runs', async () => {
  const code = `${CLASSES}\nexport default { price: new Money(), onGet: () => 1 }`
  for (const type of ['load', 'put'] as const) {
    const outcome = await sandbox.invoke({ code, event: event(type) })
    assert.match(
      outcome.ok ? '' : outcome.error.message,
      /^the state\.price is an instance of Money/
    )
  }
  for (const type of ['get', 'upgrade'] as const)
    assert.ok((await sandbox.invoke({ code, state: { price: {} }, event: event(type) })).ok, type)
})
