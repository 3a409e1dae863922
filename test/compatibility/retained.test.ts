// The check of the last release's tests must notice an adapted test, and repeat no other.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { temporaryFolder } from '../support/folder.ts'
import { retainedTests, withChangedInputs } from './retained.ts'

const page = (prose: string, code: string) => [prose, '```', code, '```'].join('\n')

const RELEASED = {
  'test/a.test.ts': "import { limit } from './helper.ts'",
  'test/helper.ts': '// The limit.\nexport const limit = 1',
  'test/page.test.ts': "pageOf('docs/page.md')",
  'docs/page.md': page('Install it.', 'npm install halley-dht-0.1.0.tgz'),
  'examples/one/one.test.ts': '',
  'examples/one/one.ts': 'export default {}',
  'examples/two/two.test.ts': '',
  'examples/test/all.test.ts': ''
}

test('a released file runs again if its helper, its example or the code of its page has changed', (t) => {
  const home = process.cwd()
  t.after(() => process.chdir(home))
  const checkout = (files: Record<string, string | undefined>) => {
    const folder = temporaryFolder(t)
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true })
      if (text !== undefined) writeFileSync(join(folder, name), text)
    }
    return folder
  }
  process.chdir(checkout(RELEASED))
  const affectedBy = (file: keyof typeof RELEASED, text: string | undefined) => [
    ...withChangedInputs(Object.keys(RELEASED), checkout({ ...RELEASED, [file]: text }))
  ]
  assert.deepEqual(affectedBy('test/a.test.ts', ''), [])
  assert.deepEqual(affectedBy('test/helper.ts', 'export const limit = 1\nexport const more = 2'), [])
  assert.deepEqual(affectedBy('test/helper.ts', 'export const limit = 2'), ['test/a.test.ts'])
  assert.deepEqual(affectedBy('test/helper.ts', undefined), ['test/a.test.ts'])
  assert.deepEqual(affectedBy('docs/page.md', page('Get it.', 'npm install halley-dht-0.2.0.tgz')), [])
  assert.deepEqual(affectedBy('docs/page.md', page('Install it.', 'npm ci')), ['test/page.test.ts'])
  assert.deepEqual(affectedBy('examples/one/one.ts', 'export default {}\nexport const rules = 1'), [
    'examples/one/one.test.ts',
    'examples/test/all.test.ts'
  ])
})

const TESTS = `import { check } from './before.ts'
const LIMIT = 1
async function start() { await check(2) }
test('a', () => check(3))
describe('suite', () => {
  it('b', () => check(4))
  it('c', () => check(5))
})`

test('only an adapted test runs again, unless the code around it has changed', () => {
  const retainedAfter = (from: string, to: string) =>
    retainedTests(TESTS, TESTS.replace(from, to), () => true)
  assert.equal(retainedAfter('before.ts', 'now.ts'), 'all')
  assert.equal(retainedAfter("it('c'", "it('new', () => {})\nit('c'"), 'all')
  assert.deepEqual(retainedAfter('3', '0'), ['b', 'c'])
  assert.deepEqual(retainedAfter('4', '0'), ['a', 'c'])
  for (const around of ['1', '2', 'suite']) assert.deepEqual(retainedAfter(around, '0'), [])
})

test('an adapted test brings along the earlier ones with which it shares state', () => {
  for (const shared of [
    'await start()',
    'let node',
    'before(start)',
    'const seen = []',
    'const node = start()'
  ]) {
    const released = `${shared}\n${TESTS}`
    assert.deepEqual(
      retainedTests(released, released.replace('4', '0'), () => true),
      ['c']
    )
  }
})

test('an adapted test that is left out does not make its file run', () => {
  assert.equal(
    retainedTests(TESTS, TESTS.replace('4', '0'), (names) => names.join() !== 'suite,b'),
    'all'
  )
})
