// Tests that a program behaves the same as source and as a bundle: in its tsconfig.json settings,
// the names of its functions, and the builds of its packages.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import { pathToFileURL } from 'node:url'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readObject } from '../src/index.ts'
import { bundled, failed, instanceOf, run, succeeded, warningsOf, write } from './support.ts'

const settings = (compilerOptions: object, more = {}) =>
  JSON.stringify({ compilerOptions, ...more })

/** Bundles a class, and checks the result of its method `run`, and the bundle's warnings. */
async function check(
  t: TestContext,
  files: Record<string, string>,
  expected: unknown,
  warning = /^$/
) {
  const code = await bundled(t, files)
  assert.deepEqual(await (await instanceOf(code)).call('run'), expected, JSON.stringify(files))
  assert.match(warningsOf(code), warning)
  return code
}

/**
 * `run` returns '4' if fields are assigned in the constructor, as for targets before ES2022. If
 * they are defined as in modern JavaScript, `total` is computed before `count` is set, and is NaN.
 */
const ORDER = `class Line { total = this.count * 2; constructor(public count: number) {} }
  export default class Order { #n = 2; run() { return String(new Line(this.#n).total) }
    fail() { throw new Error('no') } }`

it('fields follow tsconfig.json, however it is written', async (t) => {
  const old = settings({ target: 'ES2020' })
  for (const files of [
    {
      'tsconfig.json': `\ufeff// ours\r\n{ "compilerOptions": { /* old */ "target": "es6", }, }\r\n// end`
    },
    {
      'src/tsconfig.json': '{ "extends": ["../new", "../old.json"] }',
      'new.json': settings({ target: 'esnext' }),
      'old.json': old
    },
    { 'tsconfig.json': '{ "extends": "@our/base" }', 'node_modules/@our/base/tsconfig.json': old },
    {
      'tsconfig.json':
        '{ "files": [], "references": [{ "path": "./tools.json" }, { "path": "./app.json" }] }',
      'tools.json': settings({}, { include: ['*.ts'] }),
      'app.json': settings(
        { useDefineForClassFields: false },
        { include: ['src/**/*'], extends: './app.json' }
      )
    }
  ])
    await check(t, { 'src/a.ts': ORDER, ...files }, '4')
  const code = await check(t, { 'a.ts': ORDER, 'tsconfig.json': old }, '4')
  const { file, line } = failed(await (await instanceOf(code)).attempt('fail'))
  assert.deepEqual([file, line], ['a.ts', 3])
  await check(
    t,
    {
      'a.ts': ORDER,
      'tsconfig.json': settings({ target: 'es2020', useDefineForClassFields: true })
    },
    'NaN'
  )
  const compiler = { 'node_modules/typescript/package.json': '{ "version": "5.9.2" }' }
  await check(t, { 'a.ts': ORDER, 'tsconfig.json': '{}', ...compiler }, '4')
  await check(t, { 'src/a.ts': ORDER, 'src/tsconfig.json': '', 'tsconfig.json': old }, 'NaN')
  await check(
    t,
    { 'a.ts': ORDER, 'tsconfig.json': '{ "extends": "gone" }' },
    'NaN',
    /extends "gone", which is missing/
  )
  await check(
    t,
    { 'a.ts': ORDER, 'tsconfig.json': '{\n"a" 1 }' },
    'NaN',
    /^tsconfig\.json:2:.* do not apply$/
  )
})

it('paths, enums and re-exported types work with any settings', async (t) => {
  const options = { target: 'es2020', paths: { '@/*': ['./lib/*'] } }
  const files = {
    'a.ts':
      "import { Size, Box } from '@/index'\nexport default class { n = Size.Large; run() { return [this.n, new Box().n] } }",
    'lib/index.ts': "export { Size, Shape } from '@/size'\nexport class Box { n = 1 }",
    'lib/size.ts': 'export const enum Size { Small, Large = 7 }\nexport interface Shape {}'
  }
  await check(t, { ...files, 'tsconfig.json': settings(options) }, [7, 1])
  const solution = '{ "files": [], "references": [{ "path": "app.json" }] }'
  await check(t, { ...files, 'tsconfig.json': solution, 'app.json': settings(options) }, [7, 1])
})

it('decorators are of the kind that tsconfig.json names', async (t) => {
  const text = (parameter: string) => `const seen: unknown[] = []
    const note = (_: unknown, second: any, third?: unknown) => void seen.push(second?.kind ?? typeof third)
    export default class Desk { @note run(${parameter}) { return [Desk.name, ...seen] } }`
  await check(t, { 'a.ts': text('') }, ['Desk', 'method'])
  const tsconfig = settings({ experimentalDecorators: true, emitDecoratorMetadata: true })
  await check(t, { 'a.ts': text('@note a?: 1'), 'tsconfig.json': tsconfig }, [
    'Desk',
    'number',
    'object'
  ])
  const inJavaScript = {
    'a.js':
      'let seen\nconst note = (_, name) => { seen = name }\nexport default class { @note run() { return seen } }',
    'tsconfig.json': settings({ experimentalDecorators: true, allowJs: true })
  }
  await check(t, inJavaScript, 'run')
  const reading = {
    'a.ts': `${text('')}\nseen.push(Reflect.getMetadata?.('design:type', Desk))`,
    'tsconfig.json': tsconfig
  }
  assert.match(warningsOf(await bundled(t, reading)), /^a\.ts:3:\d+: emitDecoratorMetadata/m)
})

it('verbatimModuleSyntax runs a module whose names are unused', async (t) => {
  const files = {
    'a.ts':
      "import { type B } from './b.ts'\nimport { all } from './all.ts'\nexport default class { run() { return all } }",
    'b.ts': "import { all } from './all.ts'\nall.push('b')",
    'all.ts': 'export const all: string[] = []',
    'tsconfig.json': settings({ verbatimModuleSyntax: true })
  }
  await check(t, files, ['b'])
  await check(t, { ...files, 'b.ts': 'export type B = 1' }, [])
  await check(t, { ...files, 'b.ts': "import 'node:fs'" }, [], /^the bundle cannot run "\.\/b\.ts"/)
})

it('names, JSON and modules that wait are as in Node.js', async (t) => {
  const main = write(temporaryFolder(t), {
    'a.mjs': `import anonymous, * as other from './b.mjs'
      import data from './data.json' with { type: 'json' }
      function parse() {}
      class Problem extends Error { name = this.constructor.name }
      const { late } = await import('./late.mjs')
      export default class Seats {
        static make() { return new Seats() }
        run() {
          const inner = () => {}, named = function other() {}, table = { 'a,b': () => {}, c() {} }
          const all = [this.constructor, parse, anonymous, other.parse, other.Problem, other.local(), inner, named]
          return [[...all, ...Object.values(table)].map(({ name }) => name), new Problem().name, new other.Problem().name,
            (function self() { return self.name })(), Object.keys(data), late, import.meta.main ?? false]
        }
      }`,
    'b.mjs': `export const parse = () => {}
      export class Problem extends Error { name = this.constructor.name }
      export function local() { function Seats() {} return Seats }
      export default function () {}`,
    'late.mjs': 'export const late = await Promise.resolve(7)',
    'data.json': '\ufeff{ "b": 1,\r\n "a": 2 }'
  })
  const code = await readObject(main)
  const { default: Seats } = await import(pathToFileURL(main).href)
  assert.deepEqual(await (await instanceOf(code)).call('run'), new Seats().run())
})

it('the default import of compiled CommonJS works as written for Node.js, and as written for bundlers', async (t) => {
  const marked = "Object.defineProperty(exports, '__esModule', { value: true })"
  const packages = {
    'node_modules/named/index.js': `${marked}; exports.one = 1`,
    'node_modules/main/index.js': `${marked}; exports.default = () => 2`
  }
  for (const call of ['main()', 'main.default()']) {
    const text = `import named from 'named'\nimport main from 'main'\nexport default class { run() { return [named.one, ${call}] } }`
    await check(t, { 'a.ts': text, ...packages }, [1, 2])
  }
})

it('using disposes', async (t) => {
  const text = `export default class { async run() { const log: number[] = []
    { using a = { [Symbol.dispose]: () => log.push(2) }; await using b = { [Symbol.asyncDispose]: async () => log.push(1) } }
    return log } }`
  await check(t, { 'a.ts': text }, [1, 2])
})

it('a bundle in which nothing is renamed does not pay for names', async (t) => {
  const text =
    'function f() { const g = () => 1; return g }\nclass B { m = () => 1 }\nexport default { onGet: () => [f, B] }'
  assert.doesNotMatch(
    await bundled(t, { 'a.js': `import './b.js'\n${text}`, 'b.js': '' }),
    /__name|__defProp/
  )
})

it('the place of a file gets a warning where it is used', async (t) => {
  const unused = 'export function here() { return import.meta.dirname }'
  const main = "import './b.js'\nexport default class {\n run() { return import.meta.url } }"
  assert.match(
    warningsOf(await bundled(t, { 'a.js': main, 'b.js': unused })),
    /^a\.js:3:17: import\.meta.*$/
  )
})

it('tsconfig.json is among the files to watch', async (t) => {
  const folder = temporaryFolder(t)
  const read = new Set<string>()
  await readObject(write(folder, { 'a.ts': ORDER, 'tsconfig.json': '{}' }), {
    onImport: (path) => read.add(path)
  })
  assert.deepEqual([...read], [join(folder, 'tsconfig.json')])
})

it('a package is bundled in the build that runs without a DOM and without Node.js', async (t) => {
  const builds = {
    'node_modules/p/dom.js': "export default document.createElement('i')",
    'node_modules/p/web.js': "export default typeof window === 'object' ? window.name : 'web'",
    'node_modules/p/plain.js': "export default 'plain'",
    'node_modules/p/node.js': "export { sep as default } from 'node:path'",
    'node_modules/outer/index.js': "export { default } from 'p'"
  }
  const main = "import p from 'outer'\nexport default class { run() { return p } }"
  for (const [manifest, expected] of [
    [{ exports: { worker: './plain.js', browser: './dom.js', default: './node.js' } }, 'plain'],
    [{ exports: { browser: './web.js', workerd: './plain.js' } }, 'plain'],
    [{ exports: { node: './node.js', worker: './plain.js' } }, 'plain'],
    [{ exports: { browser: './dom.js', default: './plain.js' } }, 'plain'],
    [{ main: './plain.js', browser: { './plain.js': './dom.js' } }, 'plain'],
    [{ exports: { workerd: './node.js', browser: './web.js' } }, 'web'],
    [{ exports: { browser: './web.js', default: './plain.js' } }, 'web']
  ] as const) {
    const files = {
      'a.js': main,
      ...builds,
      'node_modules/p/package.json': JSON.stringify({ name: 'p', ...manifest })
    }
    await check(t, files, expected)
  }
})

/** A class that imports a CommonJS module with this body, as a file or as the package `old`. */
const usesOld = (body: string, path = 'old.cjs') => ({
  'a.js': `import old from '${path === 'old.cjs' ? './old.cjs' : 'old'}'\nexport default class { run() { return old(1) } }`,
  [path]: body
})

it('CommonJS that relies on sloppy mode is named', async (t) => {
  const warningOf = async (body: string, path?: string) =>
    warningsOf(await bundled(t, usesOld(body, path)))
  for (const [body, expected] of [
    [
      'total = a; for (i in a); [x, { y }] = a',
      /^old\.cjs is CommonJS .* undeclared i, total, x, y throws$/
    ],
    ['a = 2; return arguments[0]', /do not change together$/],
    ['(() => arguments[0]++)(); return a', /do not change together$/],
    ['return arguments.callee', /callee throws$/],
    ['(function () { this.x = 1 })()', /this is undefined/],
    ['"use strict"; total = a; a = 2; return arguments[0]', /^$/],
    [
      'var n; n = a = arguments.length; try {} catch (e) { e = 1 } exports = n; return this.x',
      /^$/
    ],
    ['a = 2; return function () { return arguments[0] }', /^$/]
  ] as const)
    assert.match(await warningOf(`module.exports = function (a) { ${body} }`), expected, body)
  assert.equal(await warningOf('"use strict"\nmodule.exports = () => { total = 1 }'), '')
  assert.match(
    await warningOf('module.exports = () => { total = 1 }', 'node_modules/old/index.js'),
    /^old\/index\.js is CommonJS/
  )
  await assert.rejects(
    warningOf('module.exports = (a) => { with (a) return b }'),
    /old\.cjs:1:\d+: With/
  )
})

/**
 * A package that reads the clock twice while it loads, and twice in each call of `read`. WATCHES
 * has it as an ES module and as CommonJS.
 */
const WATCH =
  'const now = Date.now, start = [now(), +new Date()], read = () => [...start, now(), +new Date()]'
const WATCHES = [`${WATCH}\nexport { read }`, `${WATCH}\nexports.read = read`]

it('a package that starts sees the time 0, and later the real one', async (t) => {
  for (const watch of WATCHES) {
    const code = await bundled(t, {
      'a.js':
        "import { read } from 'watch'\nexport default { onGet() { return [...read(), Date.now()] } }",
      'node_modules/watch/index.js': watch
    })
    assert.deepEqual(succeeded(await run(code, { time: 7 })).reply, [0, 0, 7, 7, 7])
  }
})

it('what cannot be read while a module loads is refused with its package and its place', async (t) => {
  const refusal = async (top: string, watch: string) => {
    const code = await bundled(t, {
      'a.js': `import { read } from 'watch'\n${top}\nexport default { onGet() { return read() } }`,
      'node_modules/watch/index.js': watch
    })
    return failed(await run(code, { type: 'load' })).message
  }
  for (const watch of WATCHES) {
    assert.match(
      await refusal('read()', watch),
      /read the clock.*, in the package watch, at a\.js:2:\d+$/
    )
    assert.match(await refusal('Date.now()', watch), /read the clock.* result, at a\.js:2:\d+$/)
    assert.match(
      await refusal('', `Math.random()\n${watch}`),
      /Math\.random.*, in the package watch/
    )
  }
})

it('a tsconfig.json that holds no object is refused by its name', async (t) => {
  for (const text of ['```json\n{}\n```', '[]', '{}, {}']) {
    const main = write(temporaryFolder(t), {
      'a.ts': 'export default class { run() {} }',
      'tsconfig.json': text
    })
    assert.match(warningsOf(await readObject(main)), /tsconfig\.json.*one JSON object/)
  }
})
