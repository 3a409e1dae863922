// Tests which methods clients can call, for each form in which a base class may be imported.
import assert from 'node:assert/strict'
import { it, type TestContext } from 'node:test'
import { warningsIn } from '@halley/model'
import { transform } from 'esbuild'
import { bundled, instanceOf } from './support.ts'

const SOURCE = 'export class Members { list() {} protected promote() {} private audit() {} }'
const JS = 'export class Members { list() {} promote() {} audit() {} }'
const DTS =
  'export declare class Members { list(): void; protected promote(): void; private audit; }'

const club = (from: string, members = '') =>
  `import { Members } from '${from}'\nexport default class Club extends Members { ${members} }`

/** Bundles a class, and checks the names of its public methods, and the bundle's warnings. */
async function check(
  t: TestContext,
  files: Record<string, string>,
  expected: string,
  warning = /^$/
) {
  const code = await bundled(t, files)
  const { methods } = (await (await instanceOf(code)).call()) as { methods: { name: string }[] }
  assert.equal(methods.map(({ name }) => name).join(' '), expected, Object.keys(files).join())
  assert.match(
    warningsIn(code)
      .map((message) => message)
      .join('\n'),
    warning
  )
}

it('a compiled base class has the public methods of its declarations or its source', async (t) => {
  const { code: mapped } = await transform(SOURCE, {
    loader: 'ts',
    sourcefile: 'm.ts',
    sourcemap: 'inline'
  })
  for (const files of [
    { 'lib/m.d.ts': DTS },
    { 'lib/m.ts': SOURCE },
    { 'lib/m.js': mapped },
    { 'tsconfig.json': '{ "compilerOptions": { "outDir": "lib" } }', 'src/m.ts': SOURCE },
    {
      'tsconfig.json': '{ "compilerOptions": { "outDir": "lib", "rootDir": "a" } }',
      'a/m.ts': SOURCE
    },
    { 'lib/m.js.map': '{ "sources": ["../src/m.ts"] }', 'src/m.ts': SOURCE },
    { 'lib/m.js': 'var a=class{list(){}promote(){}};export{a as Members}', 'lib/m.d.ts': DTS },
    {
      'lib/package.json': '{ "exports": { "types": "./types/index.d.ts" } }',
      'lib/types/index.d.ts': "export * from './members.js'",
      'lib/types/members.d.ts': `\ufeff${DTS}\r\nexport declare const version: string`
    }
  ])
    await check(t, { 'club.ts': club('./lib/m.js'), 'lib/m.js': JS, ...files }, 'list')
})

it('without these, its methods are not public, and the author is told', async (t) => {
  const told =
    /m\.js seems to be compiled, and no \.d\.ts says whether list, promote, audit are public/
  const indirect = "import { Members as Base } from './m.js'\nexport class Members extends Base {}"
  for (const [main, path, more] of [
    ['club.js', 'shared/dist/m.js', {}],
    ['club.ts', 'vendor/m.js', {}],
    ['club.ts', 'm.js', {}],
    ['club.ts', 'base.js', { 'base.js': indirect, 'm.js': JS }],
    ['club.js', 'm.js', { 'm.js': `${JS}\n//# sourceMappingURL=gone.map` }],
    ['club.js', 'm.js', { 'm.d.ts': 'export declare class Members {' }],
    ['club.js', 'm.js', { 'm.d.ts': 'export declare class Members {}' }],
    ['club.js', 'shared/m.js', { 'shared/package.json': '{}' }],
    ['club.js', 'lib/m.js', { 'tsconfig.json': '{ "compilerOptions": { "outDir": "lib" } }' }]
  ] as const)
    await check(t, { [main]: club(`./${path}`, 'size() {}'), [path]: JS, ...more }, 'size', told)
  await assert.rejects(
    bundled(t, { 'dist/a.js': 'export default class { audit() {} }' }),
    /seems to be compiled/
  )
  const declared = 'export default class { list(): void; private audit }'
  await check(
    t,
    { 'dist/a.js': 'export default class { list() {} audit() {} }', 'dist/a.d.ts': declared },
    'list'
  )
})

it('JavaScript that is a source says what is public with JSDoc', async (t) => {
  const base = `export class Members { list() {}
    /** @protected */ promote() {}
    /**
     * @access private
     */
    audit() {}
    twice() {}
    /** @private */ twice() {} }`
  await check(t, { 'club.js': club('./lib/m.js'), 'lib/m.js': base }, 'list')
  await check(t, { 'club.js': club('./m.js'), 'm.js': JS }, 'list promote audit')
  const helper = 'export default class { list() { this.audit() } audit() {} }'
  await check(
    t,
    { 'club.js': helper },
    'list audit',
    /clients can call audit, which club.js also calls itself/
  )
  const allowed = { 'tsconfig.json': '{ "compilerOptions": { "allowJs": true } }' }
  await check(t, { 'club.ts': club('./lib/m.js'), 'lib/m.js': base, ...allowed }, 'list')
  const marked = 'export class Members { /** @public */ list() {} audit() {} }'
  await check(
    t,
    { 'club.js': club('./dist/m.js'), 'dist/m.js': marked },
    'list',
    /whether audit is public/
  )
})

it('an override opens a hidden method only if its language says so', async (t) => {
  const base = { 'node_modules/m/index.js': JS, 'node_modules/m/index.d.ts': DTS }
  await check(
    t,
    { 'club.js': club('m', 'promote() {} list() {}'), ...base },
    'list',
    /so clients cannot call it/
  )
  await check(t, { 'club.js': club('m', '/** @public */ promote() {}'), ...base }, 'promote')
  await check(
    t,
    { 'club.ts': club('m', 'promote() {}'), ...base },
    'promote',
    /and clients can call it/
  )
  await check(t, { 'club.ts': club('m', 'public promote() {}'), ...base }, 'promote')
})

it('overloads, accessors and methods that are mixed in open nothing', async (t) => {
  const members = `/** @private */ find(a: string): void\n find(a: unknown) {}\n get list() { return 1 }`
  const mixed = `${club('./m.ts', members)}\nObject.assign(Club.prototype, { reset() {} })`
  await check(t, { 'club.ts': mixed, 'm.ts': SOURCE }, '')
})
