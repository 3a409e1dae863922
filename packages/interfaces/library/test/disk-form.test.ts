// In which form a node writes its disk, and how a downgrade converts it.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  applyEdits,
  bytesByOwner,
  digestOf,
  EMPTY_RECORD,
  encodeValue,
  keyBytes,
  type ObjectRecord,
  Reader,
  readCode,
  sha256,
  Writer,
  writeCode
} from '@halley/model'
import { FIELDS_MARK, openLmdbStorage, type Storage } from '@halley/storage'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import { readCopy, store } from '../src/driver/disk/disk.ts'
import { diskForm } from '../src/driver/disk/disk-form.ts'
import { orderDisk, writeOrder } from '../src/driver/disk/order-disk.ts'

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

/** Where group 0 keeps a code. */
const CODE_KEY = `G\0di${code.hash}`

async function writeBoth(storage: Storage): Promise<void> {
  const record = deployedRecord()
  const stored = await store(storage, 0, {
    key: 'k',
    record,
    hints: [],
    unhints: [],
    index: { n: 1, digest: digestOf('k', record), epoch: 0, goneAt: 0, held: bytesByOwner(record, null) }
  })
  const writer = new Writer()
  writeCode(writer, code)
  const written = await writeOrder(storage, { type: 'order.write', changes: [[CODE_KEY, writer.copied()]] })
  assert.deepEqual([stored.type, written.type], ['storage.written', 'order.written'])
}

/** The forms of the copy and of the group's code, and whether 0.3.0 would refuse the database. */
function formsOn(storage: Storage): unknown[] {
  const [copy, ordered] = [storage.read('record', keyBytes('k')), orderDisk(storage).read(CODE_KEY)] as [
    Uint8Array,
    Uint8Array
  ]
  assert.deepEqual([readCopy(copy).record.siblings[0]?.code, readCode(new Reader(ordered))], [code, code])
  const forms = [copy, ordered].map((bytes) => (Buffer.from(bytes).includes('(deployed)') ? 'old' : 'tagged'))
  return [...forms, storage.read('meta', FIELDS_MARK) !== undefined]
}

test('a disk has old forms until all members read tagged fields', async (t) => {
  const folder = temporaryFolder(t)
  const storage = await openLmdbStorage({ folder })
  try {
    for (const [mayBegin, forms] of [
      [false, ['old', 'old', false]],
      [true, ['tagged', 'tagged', true]],
      // A node of 0.3.0 that joins later changes nothing.
      [false, ['tagged', 'tagged', true]]
    ] as const) {
      diskForm(storage).mayBegin = () => mayBegin
      await writeBoth(storage)
      assert.deepEqual(formsOn(storage), forms)
    }
  } finally {
    await storage.close()
  }
})
