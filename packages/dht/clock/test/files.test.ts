// The readers of whole files stop at their limit, whether or not the file has a size.
import assert from 'node:assert/strict'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import test from 'node:test'
import { temporaryFolder } from '../../../../test/support/folder.ts'
import {
  CONTENT_HEAP_BYTES,
  FileTooLarge,
  readForParsing,
  readWhole,
  readWholeSync
} from '../src/files.ts'

for (const read of [readWhole, readWholeSync]) {
  test(`${read.name} reads a file up to the limit, and refuses a larger one`, async (t) => {
    const file = join(temporaryFolder(t), 'file')
    for (const content of ['', 'four']) {
      writeFileSync(file, content)
      assert.equal(String(await read(file, 4)), content)
    }
    await assert.rejects(async () => read(file, 3), /file is too large; at most 3 bytes/)
    await assert.rejects(async () => read(`${file}-absent`), { code: 'ENOENT' })
  })

  test(`${read.name} refuses an endless file`, { skip: !existsSync('/dev/zero') }, async () => {
    await assert.rejects(async () => read('/dev/zero', 100_000), FileTooLarge)
  })
}

test('readForParsing refuses a text that would take too much of the heap', async (t) => {
  const file = join(temporaryFolder(t), 'file')
  writeFileSync(file, 'four')
  assert.equal(await readForParsing(file, () => CONTENT_HEAP_BYTES), 'four')
  await assert.rejects(
    readForParsing(file, () => CONTENT_HEAP_BYTES + 1),
    /does not fit into memory/
  )
})
