// Tests the errors for mistakes that beginners make in an object's code. Each error names the
// mistake, its place if there is one, and what to do instead.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { captured } from './captured.ts'

const get = (body: string): string => `export default {\n  async onGet () { ${body} }\n}`

const MISTAKES: Readonly<Record<string, readonly [source: string, says: RegExp]>> = {
  'no default export': [
    'export const counter = { n: 1 }',
    /no default export; write: export default \{ … \} /
  ],
  'an instance of a class': [
    'export default new (class Counter {})()',
    /; write export default class/
  ],
  'a function': ['export default () => ({ n: 1 })', /plain object; write export default class/],
  CommonJS: [
    'module.exports = { n: 1 }',
    /:1:1: .*'module' is not defined.*; write the object as an ES module/
  ],
  'an arrow function': [
    'export default { n: 1, onGet: () => this.n }',
    /:1:41: .*'n' of undefined; .*arrow function/
  ],
  'a property without this': [
    get('return count'),
    /:2:\d+: .*'count' is not defined; .* as this\.NAME/
  ],
  'a WeakMap': [
    get('this.seen = new WeakMap()'),
    /the state\.seen is an instance of WeakMap; .*; store a Map /
  ],
  'a WeakMap at the beginning': [
    'export default { seen: new WeakMap() }',
    /the state\.seen is an instance of WeakMap; /
  ],
  'an invalid Date': [
    get('this.at = new Date("soon")'),
    /the state\.at is an invalid Date.*; check what/
  ],
  'a function in an array': [
    get('this.all = [() => 1]'),
    /the state\.all\[0\] is a function; .* only be properties of the exported object/
  ],
  'not a number': [get('this.n = 0 / 0'), /the state\.n is NaN, .*; store null/],
  'typographic quotes': ['export default { value: “Hello” }', /:1:25: .*; use straight quotes/],
  'an import': [
    `import _ from 'lodash'\nexport default {}`,
    /:1:15: this file imports "lodash", which is not installed/
  ],
  'an import in a handler': [
    get(`return import('lodash')`),
    /at the top of the file, so that it is bundled/
  ],
  require: [get(`return require('fs')`), /:2:\d+: .*; write `import .* so that it is bundled/],
  fetch: [
    get(`return fetch('http://example.org')`),
    /:2:\d+: .*'fetch' is not defined; .* Fetch in a workflow/
  ],
  setTimeout: [
    get('setTimeout(() => {}, 10)'),
    /'setTimeout' is not defined; use comet\.setTimer\('name', \{ after/
  ],
  Node: [get('return process.env'), /'process' is not defined; .*nothing of Node or browsers/],
  Buffer: [get(`return Buffer.from('x')`), /'Buffer' is not defined; use Uint8Array for bytes/],
  storage: [
    get(`localStorage.setItem('a', 1)`),
    /; keep the state of the object in `this`, .* in `local`/
  ],
  'a promise of its own': [
    get('return new Promise(() => {})'),
    /; a handler can only wait for promises of comet/
  ],
  'the clock while loading': [
    'export default { at: Date.now() }',
    /; read the clock in onPut or onUpdate/
  ]
}

for (const [mistake, [source, says]] of Object.entries(MISTAKES))
  test(`the error for this mistake says what to do instead: ${mistake}`, async (t) => {
    const file = join(temporaryFolder(t), 'first.aso.js')
    await writeFile(file, source)
    const { code, err } = await captured('try', file)
    assert.equal(code, 1)
    assert.match(err, says)
    assert.match(err, /^halley: first\.aso\.js|^halley: .*\/first\.aso\.js/)
    assert.equal(err.split('\n').length, 1)
  })

test('try refuses a misspelt handler', async (t) => {
  const file = join(temporaryFolder(t), 'first.aso.js')
  await writeFile(file, 'export default { onRead () {}, once () {}, onget () {} }')
  const { code, out, err } = await captured('try', file)
  assert.equal(code, 1)
  assert.match(out + err, /onget is not a handler: write onGet/)
})

test('with --json, the advice is a property of its own', async (t) => {
  const file = join(temporaryFolder(t), 'first.aso.js')
  await writeFile(file, get(`Buffer.from('here')`))
  const { error } = JSON.parse((await captured('try', file, '--json')).err)
  assert.deepEqual([error.code, error.line], ['HANDLER_THREW', 2])
  assert.match(error.message, /'Buffer' is not defined$/)
  assert.match(error.advice, /^use Uint8Array/)
})
