// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the sources under test are strings
// Tests the rules with small sources: some break a rule, and others look similar but do not.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkDeclared, checkReasons, readManifest } from './dependencies.ts'
import { checkComments, checkLinks, checkPaths } from './documents.ts'
import { checkHistory } from './history.ts'
import { exportsOf, importsOf } from './imports.ts'
import { checkIndexImports, checkLayers } from './layers.ts'
import { checkFolders, checkManual } from './layout.ts'
import { type Complaint, format, PACKAGES, readSources, type Source } from './packages.ts'
import { checkClocks, checkPurity } from './purity.ts'
import { tokenize } from './tokens.ts'
import { checkUnusedExports } from './unused-exports.ts'
import { checkWidth } from './width.ts'

/** Runs a rule, and returns `path:line found` for each complaint. */
function complaints(
  check: (sources: readonly Source[]) => Complaint[],
  files: Record<string, string>
): string[] {
  return check(readSources(files)).map(({ path, line, found }) => `${path}:${line} ${found}`)
}

describe('tokens', () => {
  const words = (text: string) =>
    tokenize(text).flatMap(({ kind, text: word }) => (kind === 'word' ? [word] : []))

  it('are not found in comments, strings, templates and regular expressions', () => {
    assert.deepEqual(
      words(
        '/* Date */ a // Date\nb("Date", \'Date\', `Date ${c} Date ${`${d} Date`}`, /Date"/g) / e / f'
      ),
      [...'abcdef']
    )
  })
  it('are found after a division, a regular expression in a template, and an object in a template', () => {
    assert.deepEqual(words('x / y; (1) / z; `${a.split(/}`/)}` + `${{ b: 1 }}`; c'), [
      ...'xyz',
      'a',
      'split',
      ...'bc'
    ])
  })
  it('know their lines', () => {
    const lines = tokenize('a\n/*\n*/ b\n`x\n${c}\ny` + d').filter(({ kind }) => kind === 'word')
    assert.deepEqual(
      lines.map(({ text, line }) => `${text}${line}`),
      ['a1', 'b3', 'c5', 'd6']
    )
  })
})

describe('imports and exports', () => {
  const imports = (text: string) =>
    importsOf(tokenize(text)).map(({ specifier, names }) => `${specifier}: ${names.join(' ')}`)

  it('are found in every form', () => {
    assert.deepEqual(imports("import './a'"), ['./a: '])
    assert.deepEqual(imports("import b from './b'"), ['./b: default'])
    assert.deepEqual(imports("import type { C, D as E } from './c'"), ['./c: C D'])
    assert.deepEqual(imports("import f, { type G, type as h, type } from './f'"), [
      './f: G type type'
    ])
    assert.deepEqual(imports("import * as i from './i'"), ['./i: *'])
    assert.deepEqual(imports("export { j, type K as L } from './j'\nexport * from './m'"), [
      './j: j K',
      './m: *'
    ])
    assert.deepEqual(imports("import.meta.resolve('q'); require.resolve('r/s'); require('t')"), [
      'q: *',
      'r/s: *',
      't: *'
    ])
    assert.deepEqual(imports("const n = await import('./n'); type O = import('./o').P"), [
      './n: *',
      './o: *'
    ])
  })
  it('are not found in similar code', () => {
    assert.deepEqual(
      imports("import.meta.url; x.import('a'); ({ import: 'b' }); export const from = 'c'"),
      []
    )
    assert.deepEqual(imports("export type X = 'a' | 'b'\nexport { y }\nconst z = 'from'"), [])
    assert.deepEqual(imports("// import './a'\nconst a = `import './b'`"), [])
  })
  it('exports are the declared names', () => {
    const text = `export const a = 1; export async function b() {} export class C {} export abstract class D {}
      export interface E {} export type F = 1; export function* g() {} export { h, i as j }; export { k } from './k'`
    assert.equal(
      exportsOf(tokenize(text))
        .map(({ name }) => name)
        .join(''),
      'abCDEFghj'
    )
  })
})

describe('layers', () => {
  const one = (path: string, specifier: string) =>
    complaints(checkLayers, { [path]: `import '${specifier}'` }).length

  it('imports from lower layers are allowed, from the same or a higher layer not', () => {
    assert.equal(one('packages/dht/request-path/src/a.ts', '@halley/objects'), 0)
    assert.equal(one('packages/dht/model/src/a.ts', '@halley/request-path'), 1)
    assert.equal(one('packages/dht/objects/src/a.ts', '@halley/replication'), 1)
    assert.equal(one('packages/dht/storage/src/a.ts', '@halley/network'), 1)
    assert.equal(one('sandbox/src/a.ts', '@halley/storage'), 1)
    assert.equal(one('packages/interfaces/library/src/a.ts', '@halley/simulator'), 1)
    assert.equal(one('examples/src/a.ts', 'halley'), 0)
  })
  it('the simulator imports pure packages only, and the command line may import the gateway', () => {
    assert.equal(one('packages/measuring/simulator/src/a.ts', '@halley/request-path'), 0)
    assert.equal(one('packages/measuring/simulator/src/a.ts', '@halley/storage'), 1)
    assert.equal(one('packages/tools/cli/src/a.ts', '@halley/gateway'), 0)
    assert.equal(one('packages/dht/request-path/src/a.ts', '@halley/order'), 1)
    assert.equal(one('packages/dht/local-client/src/a.ts', '@halley/node/cores'), 1)
    assert.equal(one('packages/node/node/src/cores/a.ts', '@halley/order'), 0)
    assert.equal(one('packages/node/node/src/cores/a.ts', '@halley/storage'), 1)
    assert.equal(one('packages/node/node/src/driver/a.ts', '@halley/storage'), 0)
    assert.equal(one('packages/measuring/simulator/src/a.ts', '@halley/node/cores'), 0)
    assert.equal(one('packages/measuring/simulator/src/a.ts', '@halley/node/health'), 1)
    assert.equal(one('packages/dht/network/src/a.ts', '@halley/order'), 1)
    assert.equal(one('packages/interfaces/gateway/src/a.ts', '@halley/lab'), 1)
    assert.equal(one('packages/interfaces/gateway/src/a.ts', '@halley/cli'), 1)
  })
  it('imports of types count', () => {
    assert.equal(
      checkLayers(
        readSources({
          'packages/dht/model/src/a.ts': "import type { A } from '@halley/request-path'"
        })
      ).length,
      1
    )
  })
  it('relative imports stay in their package, and sources do not import tests', () => {
    assert.equal(one('packages/dht/request-path/src/a.ts', './deep/b.ts'), 0)
    assert.equal(one('packages/dht/request-path/src/a.ts', '../../model/src/index.ts'), 1)
    assert.equal(one('packages/dht/request-path/test/a.test.ts', '../../model/src/index.ts'), 1)
    assert.equal(one('packages/dht/request-path/src/a.ts', '../test/words.ts'), 1)
    assert.equal(one('packages/dht/request-path/test/a.test.ts', '../../model/test/words.ts'), 0)
    assert.equal(one('packages/dht/model/test/a.test.ts', '../../request-path/test/words.ts'), 1)
    assert.equal(one('packages/dht/request-path/src/a.ts', '../../model/test/words.ts'), 1)
    assert.equal(one('packages/dht/request-path/test/a.test.ts', '../src/a.ts'), 0)
    assert.equal(one('packages/dht/request-path/src/a.ts', '@halley/model/src/index.ts'), 1)
  })
  it('tests may import packages of the same layer, and their own package by its name', () => {
    assert.equal(one('packages/dht/objects/test/a.test.ts', '@halley/replication'), 0)
    assert.equal(one('packages/dht/objects/test/a.test.ts', '@halley/request-path'), 1)
    assert.equal(one('packages/dht/objects/test/a.test.ts', '@halley/objects'), 0)
    assert.equal(one('packages/dht/objects/src/a.ts', '@halley/objects'), 1)
  })
})

describe('purity', () => {
  const found = (text: string, path = 'packages/dht/objects/src/a.ts') =>
    complaints(checkPurity, { [path]: text }).length

  const impure = [
    'async function f() {}',
    'const x: Promise<void> = y',
    'Date.now()',
    'new Date()',
    'performance.now()',
    'Math.random()',
    'setTimeout(f, 1)',
    'queueMicrotask(f)',
    'process.env.X',
    'crypto.randomUUID()',
    'globalThis.Date',
    'a.localeCompare(b)',
    "import { randomBytes } from 'node:crypto'",
    "import { createHash, randomBytes } from 'node:crypto'",
    "import * as crypto from 'node:crypto'",
    "import { readFileSync } from 'node:fs'",
    "import 'node:fs'",
    "const fs = import('node:fs')"
  ]
  for (const text of impure) it(`refuses: ${text}`, () => assert.ok(found(text) >= 1))

  const pure = [
    "import { createHash } from 'node:crypto'",
    "import assert from 'node:assert/strict'",
    'x.process()',
    'const y = { process: 1, Date: 2 }',
    'interface Z { readonly process: string; async?: boolean }',
    'Math.floor(1)',
    '// await Date',
    "const constructor = 'Date'"
  ]
  for (const text of pure) it(`accepts: ${text}`, () => assert.equal(found(text), 0))

  it('lets the codecs of values convert a Date, but not read the clock', () => {
    const path = 'packages/dht/model/src/values/a.ts'
    assert.equal(found('x instanceof Date; new Date(5)', path), 0)
    assert.equal(found('Date.now(); new Date()', path), 2)
  })

  it('applies to the simulator without its command line, and not to tests and other packages', () => {
    assert.equal(found('await x', 'packages/measuring/simulator/src/world.ts'), 1)
    assert.equal(found('await x', 'packages/measuring/simulator/src/main.ts'), 0)
    assert.equal(found('await x', 'packages/measuring/simulator/src/cli/print.ts'), 0)
    assert.equal(found('await x', 'packages/dht/request-path/test/a.test.ts'), 0)
    assert.equal(found('await x', 'packages/dht/storage/src/a.ts'), 0)
  })
})

it('only packages/dht/clock reads clocks, and a Date of a given time does not read one', () => {
  const text =
    'Date.now()\nnew Date()\nnew Date\nperformance.now()\nprocess.hrtime()\nnew Date(5)\nx.Date\nlet d: Date'
  const found = complaints(checkClocks, {
    'packages/dht/storage/src/a.ts': text,
    'packages/dht/storage/test/a.test.ts': text,
    'packages/dht/clock/src/index.ts': text,
    'examples/a.ts': text
  })
  assert.deepEqual(
    found.map((one) => one.split(' ')[0]),
    [1, 2, 3, 4, 5].map((line) => `packages/dht/storage/src/a.ts:${line}`)
  )
})

describe('index.ts and unused exports', () => {
  it('a package does not import its own index.ts', () => {
    const files = {
      'packages/dht/request-path/src/deep/a.ts': "import { x } from '../index.ts'",
      'packages/dht/request-path/src/b.ts': "import { x } from './deep/index.ts'",
      'packages/dht/request-path/test/a.test.ts': "import { x } from '../src/index.ts'"
    }
    assert.deepEqual(complaints(checkIndexImports, files), [
      "packages/dht/request-path/src/deep/a.ts:1 imports the index of its own package '../index.ts'"
    ])
  })
  it('an export is unused if no test, no index.ts and no signature needs it', () => {
    const found = complaints(checkUnusedExports, {
      'packages/dht/request-path/src/a.ts': `export const used = 1
        export const tested = 1
        export const offered = 1
        export const dead = 1
        export interface Dead {}
        export interface Told {}
        export const told: Told = {}`,
      'packages/dht/request-path/src/b.ts': "import { told, used } from './a.ts'",
      'packages/dht/request-path/src/index.ts':
        "export { offered } from './a.ts'\nexport const ofBarrel = 1",
      'packages/dht/request-path/test/a.test.ts': "import { tested } from '../src/a.ts'",
      'packages/dht/request-path/src/all.ts': 'export const all = 1',
      'packages/dht/request-path/src/c.ts': "export * from './all.ts'"
    })
    assert.deepEqual(found, [
      "packages/dht/request-path/src/a.ts:4 nobody imports 'dead'",
      "packages/dht/request-path/src/a.ts:5 nobody imports 'Dead'"
    ])
  })
})

describe('documents and dependencies', () => {
  it('a path between backticks has to exist', () => {
    const text =
      'See `packages/dht/request-path/src/a.ts`.\n`docs/gone.md`, `docs/here.md:12`, `sandbox/`, `npm run test`, packages/x\n'
    const exists = (path: string) => path === 'docs/here.md' || path === 'sandbox'
    assert.deepEqual(
      checkPaths('README.md', text, exists).map(({ line, found }) => `${line} ${found}`),
      ['1 `packages/dht/request-path/src/a.ts` does not exist', '2 `docs/gone.md` does not exist']
    )
  })
  it('a file that a comment names has to exist', () => {
    const text = [
      '// See chains.ts, ../src/chains.ts, objects/chains.ts, *.test.ts and NAME.aso.ts.',
      `const file = 'code.ts' // ${'gone'}.ts`,
      ' * (node/chains.ts, docs/gone.md)'
    ].join('\n')
    assert.deepEqual(
      checkComments('a.ts', text, ['packages/dht/objects/src/handlers/chains.ts']).map(
        ({ line, found }) => `${line} ${found}`
      ),
      [
        '2 gone.ts does not exist',
        '3 node/chains.ts does not exist',
        '3 docs/gone.md does not exist'
      ]
    )
  })
  it('a link has to lead to an existing document and heading', () => {
    const files: Record<string, string> = {
      'README.md': '# A',
      'docs/a.md': '## PUT /v1/{key}, `x`\n| <a id="CODE"></a> |'
    }
    const text =
      '[a](a.md#CODE) [b](a.md#put-v1key-x) [c](../README.md)\n[d](a.md#gone) [e](gone.md) [f](https://a.org/#b)'
    assert.deepEqual(
      checkLinks('docs/b.md', text, (path) => files[path]).map(
        ({ line, found }) => `${line} ${found}`
      ),
      ['2 a.md#gone leads nowhere', '2 gone.md leads nowhere']
    )
  })
  it('each dependency needs a reason, and each reason a dependency', () => {
    const manifest = readManifest(
      'packages/dht/request-path/package.json',
      '{ "dependencies": { "@halley/model": "*", "lmdb": "1", "zod": "1" }, "devDependencies": { "mocha": "1" } }'
    )
    const list =
      '# Dependencies\n\n- `lmdb`: the engine that keeps the bytes\n- `zod`: nice\n- `gone`: it was useful at one time\n'
    const found = checkReasons([manifest], list).map(({ found }) => found)
    assert.equal(found.length, 3)
    assert.match(
      found.join(),
      /`zod` has no reason.*'mocha' has no line.*no package depends on 'gone'/
    )
  })
  it('a package has to declare what it imports, and import what it declares', () => {
    const manifests = [
      readManifest('package.json', '{ "devDependencies": { "fast-check": "1" } }'),
      readManifest(
        'packages/dht/request-path/package.json',
        '{ "dependencies": { "@halley/model": "*", "lmdb": "1" } }'
      )
    ]
    const sources = readSources({
      'packages/dht/request-path/src/a.ts':
        "import 'lmdb/deep'; import '@halley/objects'; import 'fast-check'; import 'node:fs'",
      'packages/dht/request-path/test/a.test.ts': "import 'fast-check'; import '@halley/objects'"
    })
    assert.deepEqual(
      checkDeclared(manifests, sources).map(({ found }) => found),
      [
        "'@halley/objects' is not declared in packages/dht/request-path/package.json",
        "'fast-check' is not declared in packages/dht/request-path/package.json",
        "nothing in packages/dht/request-path imports '@halley/model'"
      ]
    )
  })
})

describe('packages and complaints', () => {
  it('the packages are in the order of their layers, and have unique names', () => {
    const layers = PACKAGES.map(({ layer }) => layer)
    assert.deepEqual(
      layers,
      layers.toSorted((a, b) => a - b)
    )
    assert.equal(new Set(PACKAGES.map(({ name }) => name)).size, PACKAGES.length)
  })
  it('a complaint names the place, the rule, the problem and a solution', () => {
    const [complaint] = checkPurity(readSources({ 'packages/dht/model/src/a.ts': '\nDate.now()' }))
    assert.equal(
      format(complaint!),
      "packages/dht/model/src/a.ts:2 [purity] 'Date' in a pure package. Instead: take the time as an argument, `now` of the input."
    )
  })
})

describe('the width', () => {
  const words = 'word '.repeat(20).trim()
  const lines = (text: string, path = 'a.ts') => checkWidth(path, text).map(({ line }) => line)

  it('refuses a long comment of any kind', () => {
    assert.deepEqual(lines(`// ${words}\na() // ${words}\n/**\n * ${words}\n */`), [1, 2, 4])
  })
  it('allows 100 characters, a long literal, and a stored object', () => {
    assert.deepEqual(lines(`// ${'𝑥'.repeat(97)}`), [])
    assert.deepEqual(lines(`// short\na(' // ${words}', \`\n// ${words}\`)`), [])
    assert.deepEqual(lines(`// ${words}`, 'src/bucket.aso.js'), [])
  })
})

describe('the layout', () => {
  it('refuses a loose file, and code from a higher folder', () => {
    const found = complaints(checkFolders, {
      'packages/interfaces/library/src/index.ts': "export * from './api/a.ts'",
      'packages/interfaces/library/src/loose.ts': '',
      'packages/node/node/src/start/a.ts': "import { b } from '../driver/b.ts'",
      'packages/node/node/src/driver/b.ts':
        "import type { A } from '../start/a.ts'\nimport { a } from '../start/a.ts'"
    })
    assert.deepEqual(found, [
      'packages/interfaces/library/src/loose.ts:1 is in no folder of its package',
      "packages/node/node/src/driver/b.ts:2 '../start/a.ts' is in a higher folder"
    ])
  })
  it('refuses a loose page, and one that the index lacks', () => {
    const pages = [
      'README.md',
      'docs/README.md',
      'docs/loose.md',
      'docs/build/a.md',
      'docs/build/b.md'
    ]
    assert.deepEqual(
      checkManual(pages, '- [A](build/a.md)').map(({ path, found }) => `${path} ${found}`),
      ['docs/loose.md is in no folder of the manual', 'docs/build/b.md is not in the index']
    )
  })
})

describe('the rule on history', () => {
  const linesOf = (path: string, ...lines: string[]) =>
    checkHistory(path, lines.join('\n'), '0.10.0').map(({ line }) => line)
  const comment = (text: string) => `/${'/'} ${text}`

  it('refuses an earlier release in a comment or on a page', () => {
    const texts = ['since 0.9.0.', 'under the 0.4 rules', 'the rules of 0.3', 'as in `bbe72deb`']
    assert.deepEqual(linesOf('a.ts', ...texts.map(comment)), [1, 2, 3, 4])
    assert.deepEqual(linesOf('a.md', ...texts), [1, 2, 3, 4])
  })
  it('allows this release, other numbers, and code', () => {
    const texts = ['Halley 0.10.0', '10.9.0.1 and 0.0.0.0', 'QuickJS 0.32.0', '0.4 s']
    assert.deepEqual(linesOf('a.ts', ...texts.map(comment), "const oldest = '0.9.0'"), [])
  })
  it('allows everything where old data is read, and upgrades are described', () => {
    for (const path of ['a/src/old-data/b.ts', 'test/releases/released/b.ts', 'CHANGELOG.md'])
      assert.deepEqual(linesOf(path, comment('0.3.0')), [])
  })
})
