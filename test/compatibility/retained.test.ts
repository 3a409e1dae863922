// The check of the last release's tests must notice an adapted test.
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { temporaryFolder } from '../support/folder.ts'
import { isRetained } from './retained.ts'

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
