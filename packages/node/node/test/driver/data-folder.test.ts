// Tests the errors for a data folder that cannot be created or used.

import assert from 'node:assert/strict'
import test from 'node:test'
import { prepareDataFolder } from '../../src/driver/disk/data-folder.ts'

test('a data folder that cannot be is refused by name', () => {
  assert.throws(() => prepareDataFolder(' '), { code: 'FOLDER_UNUSABLE', message: /no name/ })
  assert.throws(() => prepareDataFolder('a'.repeat(5_000)), {
    code: 'FOLDER_UNUSABLE',
    message: /too long/
  })
  // As on Windows, where a drive may be missing.
  const nothing = () => undefined
  assert.throws(() => prepareDataFolder('/drive/node', nothing), {
    code: 'FOLDER_UNUSABLE',
    message: /\/drive\/node: there is no \/$/
  })
})
