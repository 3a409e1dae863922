// Releases before 0.5.0 fail every request for a key whose `local` is a table of rivals.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { test } from 'node:test'
import { decodeValue, incarnationOf, keyBytes, unpackLocal } from '@halley/model'
import { unpack } from '../../../../test/released/archive.ts'
import { downgradeFolder, withStorage } from '../src/backup/folder.ts'

for (const to of ['0.4.0', '0.3.0'] as const)
  test(`a downgrade to ${to} leaves a key with rivals one plain local`, async (t) => {
    const folder = join(unpack(t, '3c16245f'), 'open/node-1/data')
    const local = () =>
      withStorage(folder, (storage) => {
        const packed = storage.read('local', keyBytes('name'))!
        return decodeValue(unpackLocal([incarnationOf(packed)], packed)!)
      })
    assert.ok(Array.isArray(await local()))
    await downgradeFolder(folder, to)
    assert.deepEqual(await local(), { count: 300 })
  })
