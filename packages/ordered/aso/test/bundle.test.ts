// Tests the bundler: what goes into a bundle, that it is the same everywhere, and that errors name
// the author's files.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { it } from 'node:test'
import { classNameOf, isBundle } from '@halley/model'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readObject, scriptOf } from '../src/source.ts'
import { bundled, failed, run, succeeded, write } from './support.ts'

/**
 * `old` is CommonJS, `both` has builds for browsers and for Node.js, and `disk` needs Node's `fs`.
 */
const PACKAGES = {
  'node_modules/old/package.json': '{}',
  'node_modules/old/index.js':
    "exports.twice = (n) => 2 * n\nexports.fail = () => { throw new Error('no') }",
  'node_modules/both/package.json':
    '{ "exports": { "browser": "./web.js", "default": "./node.js" } }',
  'node_modules/both/web.js': "export default 'web'",
  'node_modules/both/node.js': "export { sep as default } from 'node:path'",
  'node_modules/disk/index.js': "\nrequire('fs')"
}

const SHOP = `import { gross } from './prices.js'
import both from 'both'
import rates from './rates.json'
export default { onGet() { return [gross(2121), both, rates] } }`
const PRICES = "import { twice } from 'old'\nexport const gross = (net: number) => twice(net)"

it('bundles files, JSON, and packages as for a browser', async (t) => {
  const code = await bundled(t, {
    'shop.js': SHOP,
    'prices.ts': PRICES,
    'rates.json': '[7]',
    ...PACKAGES
  })
  assert.deepEqual(succeeded(await run(code, {})).reply, [4242, 'web', [7]])
  assert.deepEqual([isBundle(code), classNameOf(code)], [true, undefined])
})

it('gives the same bundle in any folder, under any settings, and with any line ends', async (t) => {
  const project = (folder: string, end: string) => ({
    [`${folder}/index.js`]: SHOP.replaceAll('\n', end),
    [`${folder}/prices.ts`]: PRICES.replaceAll('\n', end),
    [`${folder}/rates.json`]: '[7]',
    ...PACKAGES
  })
  const settings = {
    'package.json': '{ "type": "module" }',
    'tsconfig.json': '{ "compilerOptions": { "strict": true } }'
  }
  assert.equal(
    await bundled(t, project('one', '\n')),
    await bundled(t, { ...project('far/other', '\r\n'), ...settings })
  )
})

it('leaves a single file as it is', async (t) => {
  const texts = {
    'a.js':
      "// import x from 'y'\nclass Helper { #n = 1 }\nconst a = { n: 'export default class' }\nexport { a as default }",
    'b.ts': "import type X from 'x'\nexport type { Y } from 'y'\nexport default { n: 1 as X }",
    'broken.js': 'class A {}\nexport default {'
  }
  for (const [name, text] of Object.entries(texts))
    assert.equal(await bundled(t, { [name]: text }), scriptOf(text, name))
})

it('refuses what cannot be bundled, and says who imports it', async (t) => {
  const refusals = [
    [
      "import 'node:fs'",
      /^a\.js:1:8: this file imports "node:fs", but objects cannot use Node's modules/
    ],
    ["import 'disk'", /disk\/index\.js:2:9: the package disk imports "fs", but objects cannot/],
    ["import 'absent'", /"absent", which is not installed/],
    ["import './absent.js'", /"\.\/absent\.js", which does not exist/],
    ["import 'https://example.com/a.js'", /install it as a package/],
    ["import './broken.ts'", /^broken\.ts:2:9: /]
  ] as const
  for (const [line, message] of refusals) {
    const files = { 'a.js': `${line}\nexport default {}`, 'broken.ts': '\nlet é = ;', ...PACKAGES }
    await assert.rejects(bundled(t, files), { code: 'CODE_INVALID', message })
  }
  await assert.rejects(bundled(t, { 'a.js': "import 'old'", ...PACKAGES }), /no default export/)
})

it('a malformed source map does not hide the error', async () => {
  const maps = [
    '{',
    'null',
    '{"sources":[1],"mappings":"AAAA"}',
    '{"sources":["a"],"mappings":"!!,;gggggggggggg"}'
  ]
  for (const map of maps) {
    const code = `export default { onGet() { throw new Error('no') } }\n//# sourceMappingURL=data:application/json;base64,${btoa(map)}`
    assert.match(failed(await run(code, {})).message, /^onGet threw Error: no/)
  }
})

it('names the imported files, also if one is broken', async (t) => {
  const folder = temporaryFolder(t)
  const main = write(folder, {
    'a.js': "import 'old'\nexport { default } from './lib/b.js'",
    'lib/b.js': '{',
    ...PACKAGES
  })
  const imported: string[] = []
  await assert.rejects(readObject(main, { onImport: (path) => imported.push(path) }), {
    file: 'lib/b.js'
  })
  assert.deepEqual(imported, [join(folder, 'lib/b.js')])
})

it("errors, stacks and logs name the author's file and line", async (t) => {
  const code = await bundled(t, {
    'a.ts': `import { check, spin } from './lib/check.ts'
      export default {
        onGet() { check() },
        onTimer() { spin() },
        onDelete() { try { check() } catch (error) { comet.log(error.stack) } }
      }`,
    'lib/check.ts': `import { fail } from 'old'
      export function check(): void {
        fail()
      }
      export function spin() { for (;;) Math.abs(1) }`,
    ...PACKAGES
  })
  const { file, line, message, stack } = failed(await run(code, {}))
  assert.deepEqual([file, line], ['lib/check.ts', 3])
  assert.match(message, /^onGet threw Error: no, at lib\/check\.ts:3:\d+$/)
  assert.match(stack ?? '', /\(old\)\n.*check \(lib\/check\.ts:3:\d+\)\n.*onGet \(a\.ts:3:\d+\)/)
  assert.match(
    failed(await run(code, { type: 'timer' })).message,
    /instructions, near lib\/check\.ts:5:\d+$/
  )
  assert.match(JSON.stringify(succeeded(await run(code, { type: 'delete' })).actions), /a\.ts:5:/)
  const early = await bundled(t, {
    'a.js': "import './b.js'\nexport default {}",
    'b.js': '\n\nMath.random()'
  })
  assert.match(
    failed(await run(early, {})).message,
    /module loads; use it in a handler, at b\.js:3:\d+$/
  )
})
