// Tests the linter. Each mistake gets a warning at its line. Similar but correct code gets none,
// and neither does any example.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { readObject } from '@halley/aso'
import * as fc from 'fast-check'
import { warningsOf } from '../src/lint.ts'

const messages = (code: string) => warningsOf(code, []).map(({ message }) => message)

/** Each warning, followed by programs that get it. */
const WARNED: readonly (readonly [RegExp, ...string[]])[] = [
  [
    /^a handler changes globalThis, which is forgotten/,
    'export default { onUpdate() { globalThis.n++ } }'
  ],
  [
    /^this\.kept has its old data when onUpgrade begins/,
    'export default { onUpgrade(previous) { this.kept.push(...previous.kept) } }',
    'export default { onUpgrade(old) { this.kept += old.kept ?? 0 } }',
    'export default { onUpgrade({ kept = [] }) { for (const item of kept) this.kept.push({ item }) } }',
    'export default { onUpgrade(previous) { previous.kept.forEach((item) => this.kept.unshift(item)) } }'
  ],
  [
    /^`self` is not the object/,
    'export default { onGet: () => self.value }',
    'export default { onPut() { return self } }',
    'export default { n: 0, onGet(self) { return self.n } }',
    'function onTimer(self, timer) { self.n++ } export default { n: 0, onTimer }',
    'export default { n: 0, onGet() { const { n } = self; return n } }',
    'export default { onTimer() { comet.put(self, []) } }'
  ],
  [
    /^comet\.\w+ does not exist: write comet\.(getNodeIP|lookup)$/,
    'export default { onGet: () => comet.getIP() }',
    'const { lookUp } = comet; export default { onGet: () => lookUp() }',
    'var comet2 = globalThis.comet; export default { onGet: () => comet2["getNodeIp"]() }'
  ],
  [/^comet\.now does not exist: docs/, 'export default { onGet: () => comet.now() }'],
  [/^onUpdate is an arrow function/, 'export default { onUpdate: (it) => { this.it = it } }'],
  [
    /gets a locale or options/,
    "export default { onGet() { return this.price.toLocaleString('de-DE') } }",
    "export default { onGet: () => ['a', 'B'].sort((a, b) => a.localeCompare(b, 'en')) }"
  ]
]

test('each mistake gives one warning', () => {
  for (const [expected, ...codes] of WARNED) {
    for (const code of codes) {
      const [message = '', ...others] = messages(code)
      assert.match(message, expected, code)
      assert.deepEqual(others, [], code)
    }
  }
})

test('correct code gives none', () => {
  for (const code of [
    'globalThis.n = 0; export default { onGet: () => globalThis.n }',
    'export default { onUpgrade(previous) { this.all.push(...previous.some); if (!previous.all) this.all.push(1) } }',
    'export default { onUpgrade({ all }) { this.all = []; for (const item of all) this.all.push({ item }) } }',
    'export default { onGet(caller) { return this.size(this) }, size(self) { return self.n } }',
    'export default { onGet() { const self = this; return self.n } }',
    'const root = Object(self); export default { onGet() { const { crypto } = self; return [this.self, typeof self, self.crypto, self.URL] } }',
    'const { rows } = comet, { caller } = globalThis.comet; export default { onGet: (name) => [rows.list(), caller.user, comet[name]] }',
    'export default { onUpdate(comet) { return [comet.tail, this.comet.tail] } }',
    'export default { onGet: () => (comet.now ? comet.now() : comet.later?.()) }',
    'export default { online() {}, once: 1, onGet: () => "a".localeCompare("b") }'
  ])
    assert.deepEqual(messages(code), [], code)
})

test('a counter of gets conflicts, unless it has a type or an onMerge', () => {
  const gathers = (body: string, more = '') =>
    warningsOf(`export default { onGet() { ${body} }, ${more} }`, [], { withSiblings: true }).some(
      ({ isAboutMerges }) => isAboutMerges
    )
  for (const body of [
    'this.n++',
    'this.n += 1',
    'this.n -= 1',
    'this.n = 1 + this.n',
    'this.by[id] = (this.by[id] ?? 0) + 1',
    'return "n" + ++this.n'
  ])
    assert.ok(gathers(body), body)
  assert.ok(gathers('this.count()', 'count() { this.n++ }'))
  for (const body of [
    'local.n++',
    'this.n = this.m + 1',
    'this.n = this.n % 2',
    'if (++this.n >= 3) this.text = null'
  ])
    assert.ok(!gathers(body), body)
  for (const more of ['onMerge() {}', 'n: crdt.counter()'])
    assert.ok(!gathers('this.n++', more), more)
  assert.ok(!gathers('this.by.n++', 'n: 0, by: { n: crdt.counter() }'))
  for (const more of ['n: 0, tags: crdt.set()', 'replication: { lifetime: "1h" }'])
    assert.ok(gathers('this.n++', more), more)
})

test('a warning names its place', () => {
  const [forgotten] = warningsOf('\r\nexport default {\r\n  onPut() { globalThis.n = 1 }\r\n}', [])
  assert.deepEqual([forgotten?.line, forgotten?.column], [3, 13])
})

test('no example is warned of', async () => {
  const root = fileURLToPath(new URL('../../../../', import.meta.url))
  const files = globSync(
    ['examples/*/*.aso.[jt]s', 'packages/tools/cli/template/object/*.aso.ts'],
    {
      cwd: root
    }
  )
  assert.ok(files.length > 20)
  const found = await Promise.all(
    files.map(async (file) =>
      messages(await readObject(root + file)).map((text) => `${file}: ${text}`)
    )
  )
  assert.deepEqual(found.flat(), [])
})

test('broken code does not throw', async () => {
  const words = WARNED.flatMap(([, ...codes]) => codes.flatMap((code) => code.split(' ')))
  await fc.assert(
    fc.property(
      fc.array(fc.constantFrom(...words), { maxLength: 30, size: 'max' }),
      (parts) => void warningsOf(parts.join(' '), [])
    ),
    { seed: 1, numRuns: 300 }
  )
})

const repeat = (n: number, text: (at: number) => string) =>
  Array.from({ length: n }, (_, at) => text(at)).join('')
/** Programs with `n` uses of a part of size `n`, on which a careless check would be quadratic. */
const WIDE: Record<string, (n: number) => string> = {
  'changes of an object with many members': (n) =>
    `export default { ${repeat(n, (at) => `m${at}: 1,`)} onPut() { ${'this.a++;'.repeat(n)} } }`,
  'members that are one arrow function': (n) =>
    `const f = () => { ${'a;'.repeat(n)} }; export default { ${repeat(n, (at) => `m${at}: f,`)} }`,
  'methods of onGet that are one function': (n) =>
    `function f() { ${'a;'.repeat(n)} } export default { ${repeat(n, (at) => `m${at}: f,`)} onGet() { ${repeat(n, (at) => `this.m${at}();`)} } }`,
  'calls of a long method by onMerge': (n) =>
    `export default { m(${repeat(n, (at) => `p${at} = 1,`)}) { ${'a;'.repeat(n)} }, onMerge() { ${'this.m();'.repeat(n)} } }`,
  'spreads of a large object': (n) =>
    `const s = { ${repeat(n, (at) => `m${at}() {},`)} }; export default { ${'...s,'.repeat(n)} onMerge() {} }`,
  'parts of a large pattern in onMerge': (n) =>
    `const { ${repeat(n, (at) => `m${at},`)} } = comet; export default { onMerge() { ${repeat(n, (at) => `m${at}();`)} } }`,
  'names in a long chain': (n) => `let a; export default { onPut() { a${'[a]'.repeat(n)} } }`
}

test('the work is linear in the size of the code', (t) => {
  // Every step of every check looks something up, or reads the fields of a node.
  const [get, has, values] = [Map.prototype.get, Map.prototype.has, Object.values]
  const stepsFor = (code: string): number => {
    let steps = 0
    const counted = (original: (...given: never[]) => unknown) =>
      function (this: unknown, ...given: never[]) {
        const result = original.apply(this, given)
        steps += original === values ? (result as unknown[]).flat().length : 1
        return result
      }
    Object.assign(Map.prototype, { get: counted(get), has: counted(has) })
    Object.assign(Object, { values: counted(values) })
    try {
      warningsOf(code, [], { withSiblings: true })
    } finally {
      Object.assign(Map.prototype, { get, has })
      Object.assign(Object, { values })
    }
    return steps
  }
  for (const [name, programOf] of Object.entries(WIDE)) {
    const [small, large] = [stepsFor(programOf(100)), stepsFor(programOf(400))]
    t.diagnostic(`${name}: ${small}, ${large}`)
    // Linear work would grow fourfold, and quadratic work sixteenfold.
    assert.ok(large < 4.4 * small, `${name}: ${small} steps, and ${large} for four times the size`)
  }
})

test('code that is nested too deeply is not checked, and a warning says so', () => {
  const nested = (blocks: number) =>
    messages(
      `export default { onGet() { ${'{'.repeat(blocks)} globalThis.n++ ${'}'.repeat(blocks)} } }`
    ).join('\n')
  assert.match(nested(61), /^a handler changes globalThis/)
  assert.match(nested(62), /^blocks and functions are nested more than 64 deep.*$/)
})
