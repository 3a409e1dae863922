// The check of the last release's tests must notice an adapted test, and excuse only the listed failures.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporaryFolder } from '../support/folder.ts'
import { isRetained } from './retained.ts'
import { surprisesOf } from './verdict.ts'

const TEST = "import { limit } from './helper.ts'\ntest('a', () => equal(limit, 1))"
const RELEASED = { 'a.test.ts': TEST, 'helper.ts': 'export const limit = 1' }

test('a released test runs again if it or its helper was adapted or removed, but not if tests were added', (t) => {
  const checkout = (files: Record<string, string>) => {
    const folder = temporaryFolder(t)
    mkdirSync(join(folder, 'test'))
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, 'test', name), text)
    return folder
  }
  const retains = (files: Record<string, string>) =>
    isRetained('test/a.test.ts', checkout(RELEASED), checkout(files))
  assert.equal(retains({ ...RELEASED, 'a.test.ts': `${TEST}\ntest('b', () => {})` }), true)
  assert.equal(retains({ ...RELEASED, 'a.test.ts': TEST.replace('1', '2') }), false)
  assert.equal(retains({ ...RELEASED, 'helper.ts': 'export const limit = 2' }), false)
  assert.equal(retains({}), false)
})

test('a difference excuses only its own test, and must occur', () => {
  const job = { name: '', command: [], minutes: 1, files: ['a.ts', 'b.ts'] }
  const surprises = (...failed: string[]) =>
    surprisesOf(
      [{ job, log: '', failures: failed.map((where) => ({ where, message: '' })) }],
      [{ file: 'a.ts', test: 'one', reason: '' }]
    )
  assert.deepEqual(surprises('a.ts:1 one'), [])
  assert.equal(surprises('a.ts:1 one', 'a.ts:2 two', 'b.ts:1 one').length, 2)
  assert.match(surprises().join(), /does not fail/)
})
