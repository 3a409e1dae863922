// A write that may have tagged fields marks the database.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  applyEdits,
  bytesByOwner,
  digestOf,
  EMPTY_RECORD,
  encodeValue,
  type ObjectRecord,
  sha256
} from '@halley/model'
import { FIELDS_MARK, openLmdbStorage, type Storage } from '@halley/storage'
import { temporaryFolder } from '../../../../../test/support/folder.ts'
import { store } from '../../src/driver/disk/disk.ts'
import { writeOrder } from '../../src/driver/disk/order-disk.ts'

const code = { source: 's', hash: sha256('s'), handlers: ['onGet'], isDeployed: true } as const

function deployedRecord(): ObjectRecord {
  const content = {
    kind: 'value',
    code,
    state: encodeValue({}),
    born: '1'.repeat(16),
    writtenAt: 1
  } as const
  return applyEdits(EMPTY_RECORD, 'a'.repeat(16), [{ supersedes: [], content }])
}

function writeCopy(storage: Storage) {
  const record = deployedRecord()
  return store(storage, 0, {
    key: 'k',
    record,
    hints: [],
    unhints: [],
    index: {
      n: 1,
      digest: digestOf('k', record),
      epoch: 0,
      goneAt: 0,
      held: bytesByOwner(record, null)
    }
  })
}

function writeGroup(storage: Storage) {
  return writeOrder(storage, { type: 'order.write', changes: [['G\0dk', Uint8Array.of(1)]] })
}

for (const [what, write] of [
  ['a copy', writeCopy],
  ['a group', writeGroup]
] as const)
  test(`the first write of ${what} marks the database`, async (t) => {
    const storage = await openLmdbStorage({ folder: temporaryFolder(t) })
    try {
      assert.equal(storage.read('meta', FIELDS_MARK), undefined)
      await write(storage)
      assert.notEqual(storage.read('meta', FIELDS_MARK), undefined)
    } finally {
      await storage.close()
    }
  })
